//! The program of the processes: a node with a text protocol.
//!
//! | line | reply |
//! |---|---|
//! | `STATUS` | the role, the term, the applied index and the digest |
//! | `PUT key value` | the previous value in the replicated map, `VALUE value` or `NONE` |
//! | `READ key` (linearizable) | `VALUE value` or `NONE` |
//! | `SET key value`, `INSERT key value` | on a remote map: the previous value, `VALUE value` or `NONE` |
//! | `UPDATE key value expected` | `true` if the key had the expected value, or `false` |
//! | `GET key` (linearizable) | `VALUE value` or `NONE` |
//! | `ADOPT` | `DONE` |
//! | `OPEN` | `SESSION number` |
//! | `AS session number …`, followed by a command on a remote map | the same |
//!
//! A failed command returns `ERROR` and the reason. It may have taken effect. To retry safely, open
//! a session and number the commands upwards. Such a command takes effect once.

use std::error::Error;
use std::process::Command;
use std::time::Duration;

use hamok_tokio::hamok::embedding::{Sequence, SessionId, open_session};
use hamok_tokio::hamok::operating::Index;
use hamok_tokio::{Call, Map, Node, RemoteMap};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::sleep;
use tracing_subscriber::filter::LevelFilter;

type Result<T> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

const REPLICATED: Map<String, String> = Map::new("replicated");
const SHARED: RemoteMap<String, String> = RemoteMap::new("shared");
/// Contains the arguments of a process.
const ARGUMENTS: &str = "HAMOK_TEST_NODE";

/// Returns the command that starts a node: this program, which then runs only [`run_if_started`].
///
/// `store` is the URL of the external store, or empty. `limits` are commands of the shell that run
/// before.
pub(crate) fn command(
    (store, limits): (&str, &str),
    folder: &str,
    clients: &str,
    peers: &[String],
) -> Command {
    let mut command = Command::new("/bin/sh");
    command.arg("-c").arg(format!("{limits} exec \"$0\" \"$@\""));
    command.arg(std::env::current_exe().expect("the test is a file"));
    command.args(["--exact", "node::run", "--nocapture"]);
    command
        .env(ARGUMENTS, [&[store, folder, clients].map(str::to_owned), peers].concat().join("\n"));
    command
}

/// The program that the tests start. It does nothing as one of the tests.
#[test]
fn run() {
    run_if_started();
}

/// Runs a node until it ends, if [`command`] has started this process.
pub(crate) fn run_if_started() {
    let Ok(arguments) = std::env::var(ARGUMENTS) else { return };
    let arguments: Vec<&str> = arguments.split('\n').collect();
    let log = tracing_subscriber::fmt().with_ansi(false).with_writer(std::io::stderr);
    log.with_max_level(LevelFilter::DEBUG).init();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let result = runtime.expect("a runtime starts").block_on(serve(&arguments));
    // Not a panic, so that the supervisor sees only the reason.
    eprintln!("the node has ended: {result:?}");
    std::process::exit(1);
}

async fn serve(arguments: &[&str]) -> Result<()> {
    let [store, folder, clients, address, seeds @ ..] = arguments else {
        return Err("expected STORE FOLDER CLIENTS ADDRESS SEED…".into());
    };
    let builder = Node::builder(*address).seeds(seeds.iter().copied()).data_dir(folder);
    let builder = builder.tick(crate::TICK);
    let builder = match store.split(':').next() {
        #[cfg(feature = "redis")]
        Some("redis") => builder.remote_store(hamok_tokio::RedisStore::new(store)?),
        #[cfg(feature = "postgres")]
        Some("postgres") => builder.remote_store(hamok_tokio::PostgresStore::new(store)?),
        Some(_) | None => builder,
    };
    let node = builder.start().await?;
    let listener = TcpListener::bind(clients).await?;
    loop {
        tokio::select! {
            client = listener.accept() => match client {
                Ok((client, _)) => drop(tokio::spawn(reply(node.clone(), client))),
                // There are too many open files.
                Err(_) => sleep(Duration::from_millis(100)).await,
            },
            stopped = node.stopped() => return Ok(stopped?),
        }
    }
}

async fn reply(node: Node, mut stream: TcpStream) -> Result<()> {
    let (reader, mut writer) = stream.split();
    let mut lines = BufReader::new(reader).lines();
    while let Some(line) = lines.next_line().await? {
        let words: Vec<&str> = line.split(' ').collect();
        let reply = execute(&node, &words).await.unwrap_or_else(|error| format!("ERROR {error}"));
        writer.write_all(format!("{reply}\n").as_bytes()).await?;
    }
    Ok(())
}

async fn execute(node: &Node, words: &[&str]) -> Result<String> {
    Ok(match *words {
        ["STATUS"] => {
            let status = node.status();
            format!("{} {} {} {:x}", status.role, status.term, status.applied, status.digest)
        }
        ["PUT", key, new] => value(node.call(REPLICATED.set(key, new)).await?),
        ["READ", key] => value(node.call(REPLICATED.read(key)).await?),
        ["GET", key] => value(node.call(SHARED.read(key)).await?),
        ["ADOPT"] => node.call(SHARED.adopt()).await.map(|()| "DONE".to_owned())?,
        ["OPEN"] => format!("SESSION {}", node.call(open_session()).await?.opened_at().get()),
        ["AS", session, number, ref words @ ..] => {
            let session = SessionId::new(Index::try_from(session.parse::<u64>()?)?);
            let number = Sequence::try_from(number.parse::<u64>()?)?;
            change(node, words, Some((session, number))).await?
        }
        _ => change(node, words, None).await?,
    })
}

/// Executes a command on the remote map, as a numbered one if it has a session.
async fn change(
    node: &Node,
    words: &[&str],
    place: Option<(SessionId, Sequence)>,
) -> Result<String> {
    Ok(match *words {
        ["SET", key, new] => value(node.call(put(SHARED.set(key, new), place)).await?),
        ["INSERT", key, new] => value(node.call(put(SHARED.insert(key, new), place)).await?),
        ["UPDATE", key, new, expected] => {
            node.call(put(SHARED.update_if(key, new, expected), place)).await?.to_string()
        }
        _ => return Err("unknown command".into()),
    })
}

fn put<R>(call: Call<R>, place: Option<(SessionId, Sequence)>) -> Call<R> {
    match place {
        // The client has received the replies to all lower numbers.
        Some((session, number)) => call.in_session(session, number, number),
        None => call,
    }
}

fn value(value: Option<String>) -> String {
    value.map_or("NONE".to_owned(), |value| format!("VALUE {value}"))
}
