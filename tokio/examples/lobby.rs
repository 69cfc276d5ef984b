//! A lobby that several servers share: players who join on one server are visible on all.
//!
//! The arguments are the address for players, the address for other servers, and the addresses of
//! the servers that start the cluster. Start these in three terminals:
//!
//! ```text
//! SEEDS="127.0.0.1:7401 127.0.0.1:7402 127.0.0.1:7403"
//! cargo run --example lobby -- 127.0.0.1:8001 127.0.0.1:7401 $SEEDS
//! cargo run --example lobby -- 127.0.0.1:8002 127.0.0.1:7402 $SEEDS
//! cargo run --example lobby -- 127.0.0.1:8003 127.0.0.1:7403 $SEEDS
//! ```
//!
//! A fourth server joins with the same command and its own two addresses. Players send the lines
//! `JOIN name level`, `LEAVE name`, `SHOW name` and `WATCH`:
//!
//! ```text
//! printf 'JOIN ada 7\nSHOW ada\n' | nc -N 127.0.0.1 8001
//! ```

use std::error::Error;

use hamok_tokio::{AppNode, Map, Node, folder_name};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Player {
    level: u32,
}

pub(crate) const ONLINE: Map<String, Player> = Map::new("online");

type Result<T> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

#[tokio::main]
async fn main() -> Result<()> {
    let log = hamok_tokio::StderrLog::start()?;
    tracing_subscriber::fmt().with_writer(log.writer()).init();
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [players, address, seeds @ ..] = &arguments[..] else {
        return Err("expected PLAYERS_ADDRESS SERVER_ADDRESS SEED…".into());
    };
    let folder = format!("target/lobby/{}", folder_name(address));
    let node = Node::builder(address).seeds(seeds).data_dir(folder).start().await?;
    node.ready().await?;
    tokio::select! {
        result = run(&node, players) => result,
        // The node has ended, for example because the disk is full.
        stopped = node.stopped() => Ok(stopped?),
    }
}

/// `clients.rs` runs this on a client.
pub(crate) async fn run(node: &AppNode, players: &str) -> Result<()> {
    let listener = TcpListener::bind(players).await?;
    loop {
        tokio::spawn(serve(node.clone(), listener.accept().await?.0));
    }
}

async fn serve(node: AppNode, mut stream: TcpStream) -> Result<()> {
    let (reader, mut writer) = stream.split();
    let mut lines = BufReader::new(reader).lines();
    while let Some(line) = lines.next_line().await? {
        let reply = match line.split(' ').collect::<Vec<_>>()[..] {
            ["JOIN", name, level] => {
                let player = Player { level: level.parse()? };
                format!("{:?}", node.retry(ONLINE.insert(name, player)).await)
            }
            ["LEAVE", name] => format!("{:?}", node.retry(ONLINE.remove(name)).await),
            ["SHOW", name] => format!("{:?}", node.read(|view| view.map(&ONLINE).get(name))),
            ["WATCH"] => break,
            _ => "expected JOIN name level, LEAVE name, SHOW name or WATCH".to_owned(),
        };
        writer.write_all(format!("{reply}\n").as_bytes()).await?;
    }
    let mut changes = node.changes(&ONLINE);
    while let Some(change) = changes.next().await {
        writer.write_all(format!("{change:?}\n").as_bytes()).await?;
    }
    Ok(())
}
