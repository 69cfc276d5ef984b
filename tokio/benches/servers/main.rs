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
use std::sync::LazyLock;
use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use tokio::sync::mpsc;
use tokio::time::sleep;

use self::process::Servers;

type Result<T> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

/// As the manual recommends for busy servers. The clients of both systems use it, too.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const CALLERS: [u64; 3] = [1, 50, 500];
/// The systems take turns, so that a change in the speed of the machine affects both.
const TURNS: usize = 5;
const TURN: Duration = Duration::from_secs(2);
/// Lets the background work of one system end before the turn of the other.
const PAUSE: Duration = Duration::from_millis(200);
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
    let only = Vec::from_iter(
        arguments.iter().filter_map(|it| it.parse().ok()).filter(|callers| *callers > 0),
    );
    let folder = tempfile::tempdir()?;
    let mut own =
        Group::<hamok_tokio::Client>::connect("hamok", Servers::start(folder.path(), 3)?).await?;
    let mut other = None;
    if !arguments.iter().any(|it| it == "hamok") {
        match etcd::start(folder.path())? {
            Some(servers) => {
                other = Some(Group::<etcd::Connection>::connect("etcd", servers).await?)
            }
            None => println!("etcd is not installed"),
        }
    }
    for &callers in if only.is_empty() { &CALLERS[..] } else { &only } {
        for _ in 0..TURNS {
            own.write(callers).await?;
            if let Some(other) = &mut other {
                other.write(callers).await?;
            }
        }
        let rate = own.report(callers);
        if let Some(ratio) = other.as_mut().map(|other| rate / other.report(callers)) {
            println!("{:>6} {callers:>5} callers   {ratio:>9.2}", "ratio");
        }
    }
    if only.is_empty() {
        own.measure_followers().await?;
        if let Some(other) = other {
            other.measure_followers().await?;
        }
    }
    Ok(())
}

/// Three servers, and a connection to each.
struct Group<S> {
    name: &'static str,
    servers: Servers,
    connections: Vec<S>,
    writes: Writes,
}

/// The measurements of all turns since the last report.
#[derive(Default)]
struct Writes {
    times: Vec<Duration>,
    elapsed: Duration,
    processor_time: Duration,
}

impl<S: System> Group<S> {
    async fn connect(name: &'static str, servers: Servers) -> Result<Self> {
        let mut connections = Vec::new();
        for address in &servers.addresses {
            connections.push(connect_when_ready(address).await?);
        }
        Ok(Self { name, servers, connections, writes: Writes::default() })
    }

    /// Writes for one turn.
    async fn write(&mut self, callers: u64) -> Result<()> {
        let (before, begun) = (self.processor_time()?, Instant::now());
        let first = self.writes.times.len() as u64 / callers;
        let writers = (0..callers).zip(self.connections.iter().cycle());
        let tasks = Vec::from_iter(
            writers
                .map(|(caller, it)| tokio::spawn(write(it.clone(), caller, first, begun + TURN))),
        );
        let times = try_join_all(tasks).await?;
        self.writes.elapsed += begun.elapsed();
        for times in times {
            self.writes.times.extend(times?);
        }
        sleep(PAUSE).await;
        self.writes.processor_time += self.processor_time()?.saturating_sub(before);
        Ok(())
    }

    fn processor_time(&self) -> Result<Duration> {
        self.servers.processes.iter().map(|it| usage::processor_time(it.id())).sum()
    }

    /// Prints a row, and returns the writes per second.
    fn report(&mut self, callers: u64) -> f64 {
        let Writes { times, elapsed, processor_time } = std::mem::take(&mut self.writes);
        let (name, count) = (self.name, times.len() as f64);
        let (rate, cost) =
            (count / elapsed.as_secs_f64(), processor_time.as_secs_f64() * 1e5 / count);
        println!(
            "{name:>6} {callers:>5} callers   {rate:>9.0} {} {cost:>14.2}",
            percentiles(times)
        );
        rate
    }

    async fn measure_followers(self) -> Result<()> {
        let times = announce(&self.servers.addresses, &self.connections[0]).await?;
        println!("{:>6} {FOLLOWERS:>5} followers {:>9} {}", self.name, "", percentiles(times));
        Ok(())
    }
}

/// Writes until `end`, beginning with the caller's key number `first`. Returns the duration of each write.
async fn write(
    connection: impl System,
    caller: u64,
    first: u64,
    end: Instant,
) -> Result<Vec<Duration>> {
    static VALUE: LazyLock<String> = LazyLock::new(|| "x".repeat(VALUE_BYTES));
    let (mut times, mut begun) = (Vec::new(), Instant::now());
    for number in first.. {
        if begun >= end {
            break;
        }
        connection.put(caller * KEYS + number % KEYS, &VALUE).await?;
        let now = Instant::now();
        times.push(now - std::mem::replace(&mut begun, now));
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
