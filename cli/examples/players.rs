//! A server with probes, metrics, certificates and a clean shutdown. The chapter "Operation" uses it for drills.
//!
//! | HTTP request | reply |
//! |---|---|
//! | `PUT /players/NAME/LEVEL` | stores a player |
//! | `PUT /history/COUNT` | appends COUNT lines of 1 kB to a queue that nothing reads |
//! | `GET /players` | all players |
//! | `GET /live`, `GET /ready` | 200 or 503 |
//! | `GET /metrics` | for Prometheus |

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Parser;
use hamok_tokio::{Cbor, Map, Node, Queue, Tls};
use metrics_exporter_prometheus::{PrometheusBuilder, PrometheusHandle};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::{interval, timeout};

#[derive(Serialize, Deserialize)]
struct Player {
    level: u32,
    /// The field that the next version of the program adds. `--gold` stands for that version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    gold: Option<u64>,
}

const PLAYERS: Map<String, Player, Cbor> = Map::new("players");
const HISTORY: Queue<String> = Queue::new("history");

#[derive(Parser)]
struct Options {
    /// Where the other servers reach this one
    #[arg(long)]
    address: String,
    /// The local address, if it differs
    #[arg(long)]
    listen: Option<String>,
    /// The addresses of the servers, separated by commas
    #[arg(long, required = true, value_delimiter = ',')]
    seeds: Vec<String>,
    /// The data folder
    #[arg(long)]
    data: PathBuf,
    /// The address for HTTP
    #[arg(long)]
    http: String,
    /// A folder with servers.crt, operators.crt, server.crt and server.key. SIGHUP reads it again
    #[arg(long)]
    tls: Option<PathBuf>,
    /// Act as the next version of the program, whose players have gold
    #[arg(long)]
    gold: bool,
}

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

#[tokio::main(worker_threads = 2)]
async fn main() {
    tracing_subscriber::fmt().with_ansi(false).with_writer(std::io::stderr).init();
    if let Err(error) = run(Options::parse()).await {
        tracing::error!("{error}");
        std::process::exit(1);
    }
}

async fn run(options: Options) -> Result {
    let buckets = [0.001, 0.005, 0.025, 0.1, 0.5, 2.5];
    let metrics = PrometheusBuilder::new().set_buckets(&buckets)?.install_recorder()?;
    let (mut terminate, mut hangup) =
        (signal(SignalKind::terminate())?, signal(SignalKind::hangup())?);
    let tls = options.tls.as_deref().map(certificates).transpose()?;
    let builder = Node::builder(&options.address)
        .listen(options.listen.unwrap_or(options.address))
        .seeds(options.seeds)
        .data_dir(options.data)
        .configure(move |config| config.schema_version = options.gold.into());
    let node = tls.iter().cloned().fold(builder, |builder, tls| builder.tls(tls)).start().await?;
    // Probes and metrics must also work while the node is not ready.
    let listener = TcpListener::bind(options.http).await?;
    let mut upkeep = interval(Duration::from_secs(5));
    loop {
        tokio::select! {
            client = listener.accept() => {
                let reply = serve(client?.0, node.clone(), metrics.clone());
                tokio::spawn(timeout(Duration::from_secs(30), reply));
            }
            _ = upkeep.tick() => metrics.run_upkeep(),
            _ = hangup.recv() => match options.tls.as_deref().map(certificates).transpose() {
                Ok(new) => tls.iter().zip(new).for_each(|(tls, new)| tls.replace(&new)),
                Err(error) => tracing::error!("keeping the former certificates: {error}"),
            },
            _ = terminate.recv() => return Ok(node.shutdown().await?),
            stopped = node.stopped() => return Ok(stopped?),
        }
    }
}

fn certificates(folder: &Path) -> Result<Tls> {
    let read = |name| std::fs::read(folder.join(name)).map_err(|error| format!("{name}: {error}"));
    let tls = Tls::from_pem(read("servers.crt")?, read("server.crt")?, read("server.key")?)?;
    Ok(tls.with_operators(read("operators.crt")?)?)
}

/// Stands in for the web framework of a real service.
async fn serve(mut client: TcpStream, node: Node, metrics: PrometheusHandle) -> Result {
    let mut lines = BufReader::new((&mut client).take(8 << 10)).lines();
    let request = lines.next_line().await?.unwrap_or_default();
    while lines.next_line().await?.is_some_and(|header| !header.is_empty()) {}
    let route: Vec<_> = request.split(' ').take(2).flat_map(|it| it.split('/')).collect();
    let (status, body) = match respond(&route, &node, &metrics).await {
        Ok(Some(body)) => ("200 OK", body),
        Ok(None) => ("404 Not Found", "not found".into()),
        Err(error) => ("503 Service Unavailable", error.to_string()),
    };
    let reply = format!("HTTP/1.0 {status}\r\nContent-Type: text/plain\r\n\r\n{body}\n");
    Ok(client.write_all(reply.as_bytes()).await?)
}

async fn respond(
    route: &[&str],
    node: &Node,
    metrics: &PrometheusHandle,
) -> Result<Option<String>> {
    Ok(Some(match *route {
        ["GET", "", "live"] => "live".into(),
        ["GET", "", "ready"] => {
            timeout(Duration::from_secs(2), node.ready()).await??;
            "ready".into()
        }
        ["GET", "", "metrics"] => metrics.render(),
        ["GET", "", "players"] => {
            node.retry(hamok::sync()).await?;
            let players: std::result::Result<BTreeMap<_, _>, _> =
                node.read(|view| view.map(&PLAYERS).iter().collect());
            serde_json::to_string(&players?)?
        }
        ["PUT", "", "players", name, level] => {
            // An old server would drop the field, so it is only written once all are upgraded.
            let gold = (node.read(|view| view.schema_version()) >= 1).then_some(100);
            node.retry(PLAYERS.set(name, Player { level: level.parse()?, gold })).await?;
            "stored".into()
        }
        ["PUT", "", "history", count] => {
            let (line, count) = ("x".repeat(1000), count.parse::<usize>()?);
            for done in (0..count).step_by(100) {
                node.retry(HISTORY.push_all(vec![&line; (count - done).min(100)])).await?;
            }
            "stored".into()
        }
        _ => return Ok(None),
    }))
}
