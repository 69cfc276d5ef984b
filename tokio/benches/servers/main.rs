//! Measures clients of three servers that sync their files, next to those of etcd if it is installed.
//!
//! ```text
//! cargo bench -p hamok-tokio --features clients --bench servers
//! cargo bench -p hamok-tokio --features clients --bench servers -- hamok 500    # one row, for a profiler
//! ```
//!
//! - **Writes.** The callers share one connection to each server. Each makes its next write when the last one is
//!   acknowledged.
//! - **Followers.** Each has its own connection. The time is from the call until the last of them has the change.
//!
//! All processes run on this machine, so they share its processors and its disk. Debian's package `etcd-server`
//! contains etcd. Its clients use gRPC, as its own client does.

mod etcd;
mod hamok;
#[path = "../../tests/support/ports.rs"]
mod ports;
mod process;
mod usage;

use std::error::Error;
use std::time::{Duration, Instant};

use tokio::sync::mpsc;
use tokio::time::sleep;

use self::process::Servers;

type Result<T> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

const CALLERS: [u64; 3] = [1, 50, 500];
const DURATION: Duration = Duration::from_secs(5);
const VALUE_BYTES: usize = 256;
/// The number of keys that each caller writes in turn.
const KEYS: u64 = 100;
const FOLLOWERS: usize = 1000;
const ANNOUNCEMENTS: u64 = 40;

/// A connection to one of the servers.
trait System: Clone + Send + Sync + 'static {
    type Follower: Send;

    fn connect(address: String) -> impl Future<Output = Result<Self>> + Send;
    /// Sets the value of a key. Completes when the write is acknowledged.
    fn put(&self, key: u64, value: &str) -> impl Future<Output = Result<()>> + Send;
    /// Changes the key that the followers observe.
    fn announce(&self, number: u64) -> impl Future<Output = Result<()>> + Send;
    fn follow(self) -> impl Future<Output = Result<Self::Follower>> + Send;
    /// Waits for the next change.
    fn next(follower: &mut Self::Follower) -> impl Future<Output = Result<()>> + Send;
}

#[tokio::main]
async fn main() -> Result<()> {
    process::serve_if_asked().await?;
    println!(
        "{:>6} {:>15} {:>9} {:>9} {:>9} {:>14}",
        "", "", "writes/s", "median", "99 %", "CPU s/100,000"
    );
    let arguments = Vec::from_iter(std::env::args().skip(1));
    let only = arguments.iter().find_map(|it| it.parse().ok());
    let folder = tempfile::tempdir()?;
    let servers = Servers::start(folder.path(), 3)?;
    let own = measure::<hamok_tokio::Client>("hamok", servers, only).await?;
    if arguments.iter().any(|it| it == "hamok") {
        return Ok(());
    }
    let Some(servers) = etcd::start(folder.path())? else {
        println!("etcd is not installed");
        return Ok(());
    };
    let other = measure::<etcd::Connection>("etcd", servers, only).await?;
    for ((callers, own), (_, other)) in own.into_iter().zip(other) {
        println!("{:>6} {callers:>5} callers   {:>9.1}", "ratio", own / other);
    }
    Ok(())
}

/// Prints all rows, or `only` the one with this number of callers. Returns the writes per second for each number.
async fn measure<S: System>(
    name: &str,
    servers: Servers,
    only: Option<u64>,
) -> Result<Vec<(u64, f64)>> {
    let mut connections = Vec::new();
    for address in &servers.addresses {
        connections.push(connect_when_ready::<S>(address).await?);
    }
    let processor_time = || {
        servers.processes.iter().map(|it| usage::processor_time(it.id())).sum::<Result<Duration>>()
    };
    let mut rates = Vec::new();
    for callers in only.map_or(CALLERS.into(), |it| vec![it]) {
        let (before, end) = (processor_time()?, Instant::now() + DURATION);
        let writers = (0..callers).zip(connections.iter().cycle());
        let tasks = Vec::from_iter(
            writers.map(|(caller, it)| tokio::spawn(write(it.clone(), caller, end))),
        );
        let mut times = Vec::new();
        for task in tasks {
            times.extend(task.await??);
        }
        let (used, count) = (processor_time()?.saturating_sub(before), times.len() as f64);
        let (rate, cost) = (count / DURATION.as_secs_f64(), used.as_secs_f64() * 1e5 / count);
        println!(
            "{name:>6} {callers:>5} callers   {rate:>9.0} {} {cost:>14.2}",
            percentiles(times)
        );
        rates.push((callers, rate));
    }
    if only.is_none() {
        let times = announce(&servers.addresses, &connections[0]).await?;
        println!("{name:>6} {FOLLOWERS:>5} followers {:>9} {}", "", percentiles(times));
    }
    Ok(rates)
}

/// Writes until `end`, and returns the duration of each write.
async fn write(connection: impl System, caller: u64, end: Instant) -> Result<Vec<Duration>> {
    let (mut times, value) = (Vec::new(), "x".repeat(VALUE_BYTES));
    for number in 0.. {
        let begun = Instant::now();
        if begun >= end {
            break;
        }
        connection.put(caller * KEYS + number % KEYS, &value).await?;
        times.push(begun.elapsed());
    }
    Ok(times)
}

/// Returns the time that each of some changes takes to reach all followers.
async fn announce<S: System>(addresses: &[String], writer: &S) -> Result<Vec<Duration>> {
    let ((sender, mut arrivals), mut followers) =
        (mpsc::unbounded_channel(), tokio::task::JoinSet::new());
    for address in addresses.iter().cycle().take(FOLLOWERS) {
        let (mut follower, sender) =
            (S::connect(address.clone()).await?.follow().await?, sender.clone());
        followers.spawn(async move { while sender.send(S::next(&mut follower).await).is_ok() {} });
    }
    let mut times = Vec::new();
    for number in 0..ANNOUNCEMENTS {
        sleep(Duration::from_millis(50)).await;
        let begun = Instant::now();
        writer.announce(number).await?;
        for _ in 0..FOLLOWERS {
            arrivals.recv().await.ok_or("no followers")??;
        }
        times.push(begun.elapsed());
    }
    Ok(times)
}

fn percentiles(mut times: Vec<Duration>) -> String {
    times.sort_unstable();
    let [median, high] = [50, 99].map(|it| times[times.len() * it / 100].as_secs_f64() * 1e3);
    format!("{median:>6.1} ms {high:>6.1} ms")
}

async fn connect_when_ready<S: System>(address: &str) -> Result<S> {
    let begun = Instant::now();
    loop {
        let attempt = async {
            let connection = S::connect(address.to_owned()).await?;
            connection.put(0, "").await.map(|()| connection)
        };
        match attempt.await {
            Err(_) if begun.elapsed() < Duration::from_secs(30) => {
                sleep(Duration::from_millis(50)).await
            }
            result => return result,
        }
    }
}
