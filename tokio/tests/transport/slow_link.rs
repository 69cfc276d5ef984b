//! At 128 kbit/s, a client loads 1 MB, stores 1 MB and executes a large job. It keeps its connection and a lock.
//!
//! It takes three minutes, and needs root:
//!
//! ```text
//! cargo build --features clients --example slow_link
//! .ci/slow-link target/debug/examples/slow_link
//! ```

use std::error::Error;
use std::time::{Duration, Instant};

use hamok_tokio::hamok::events::Event;
use hamok_tokio::{Client, ClientPort, Collection, Jobs, Lock, Map, Node};
use tokio::sync::Notify;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

const LOADED: Map<(), String> = Map::new("loaded");
const STORED: Map<(), String> = Map::new("stored");
const JOBS: Jobs<String> = Jobs::new("jobs");
const TURN: Lock<()> = Lock::new("turn");

const BYTES: usize = 1_000_000;
/// Its transfer takes longer than the attempt of a member's worker.
const JOB_BYTES: usize = 600_000;
const BYTES_PER_SECOND: f64 = 16_000.0;

#[tokio::main]
async fn main() -> Result<()> {
    tracing_subscriber::fmt().with_ansi(false).init();
    let address = std::env::var("HAMOK_SLOW_ADDRESS").map_err(|_| "run this with .ci/slow-link")?;
    let node = Node::builder("127.0.0.1:0")
        .in_memory()
        .clients(ClientPort::new(&address, "0123456789abcdef"))
        .start()
        .await?;
    let client = Client::connect([address]).token("0123456789abcdef").await?;
    let guard = client.lock(&TURN, ()).await?;

    let mut events = client.events();
    let report = async {
        while let Some(event) = events.next().await {
            if let Ok(Event::Client(report)) = event {
                return report.to_string();
            }
        }
        "the client has stopped".into()
    };
    tokio::select! {
        result = transfer(&node, &client) => result,
        report = report => Err(report.into()),
        () = guard.lost() => Err("the guard is invalid".into()),
        _ = node.lock(&TURN, ()) => Err("the lock has passed on".into()),
    }
}

/// The calls of the client have the default timeout.
async fn transfer(node: &Node, client: &Client) -> Result<()> {
    let value = "x".repeat(BYTES);
    node.retry(LOADED.set((), &value)).await?;
    timed("load", BYTES, client.call(LOADED.follow())).await??;
    assert!(client.read(|view| view.map(&LOADED).get(()))?.as_ref() == Some(&value));

    timed("store", BYTES, client.call(STORED.set((), &value))).await??;
    assert!(node.retry(STORED.read(())).await?.as_ref() == Some(&value));

    node.retry(JOBS.push(&value[..JOB_BYTES])).await?;
    let done = Notify::new();
    let work = client.work_until(&JOBS, done.notified(), async |job| {
        if job.attempt == 1 && job.value.len() == JOB_BYTES {
            done.notify_one();
        }
        Ok::<_, String>(())
    });
    Ok(timed("job", JOB_BYTES, work).await??)
}

/// Checks that a transfer takes between once and twice the time that the link needs for its bytes.
async fn timed<T>(name: &str, bytes: usize, transfer: impl Future<Output = T>) -> Result<T> {
    let least = Duration::from_secs_f64(bytes as f64 / BYTES_PER_SECOND);
    let begun = Instant::now();
    let output = tokio::time::timeout(2 * least, transfer).await?;

    let taken = begun.elapsed();
    println!("{name}: {bytes} bytes in {taken:.1?}");
    if taken < least {
        Err(format!("the {name} has failed, or the link is not slow").into())
    } else {
        Ok(output)
    }
}
