//! Measures writes to three servers that sync their files, next to etcd if it is installed.
//!
//! ```text
//! cargo bench -p hamok-tokio
//! ```
//!
//! Each client has its own connection, and sends its next write when the last one is acknowledged.
//! All processes run on this machine, so they share its processors and its disk. Debian's package
//! `etcd-server` contains etcd. Its clients use gRPC, as its own client does; those of hamok send
//! the key and the value.

mod etcd;
mod hamok;
#[path = "../../tests/support/ports.rs"]
mod ports;
mod usage;

use std::error::Error;
use std::process::Child;
use std::time::{Duration, Instant};

type Result<T> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

const CLIENTS: [u64; 3] = [1, 50, 500];
const DURATION: Duration = Duration::from_secs(5);
const VALUE: [u8; 256] = [7; 256];
/// The number of keys that each client writes in turn.
const KEYS: u64 = 100;

/// A connection to one of the servers.
trait Client: Sized + Send + 'static {
    fn connect(address: String) -> impl Future<Output = Result<Self>> + Send;
    /// Sets the value of a key. Completes when the write is acknowledged.
    fn put(&mut self, key: u64, value: &[u8]) -> impl Future<Output = Result<()>> + Send;
}

/// Three servers, which are killed on drop.
struct Servers {
    processes: Vec<Child>,
    /// The addresses for clients.
    addresses: Vec<String>,
}

fn main() -> Result<()> {
    if let Ok(arguments) = std::env::var(hamok::ARGUMENTS) {
        return runtime()?.block_on(hamok::serve(&arguments));
    }
    println!(
        "{:>6} {:>8} {:>9} {:>9} {:>9} {:>14}",
        "", "clients", "writes/s", "median", "99 %", "CPU s/100,000"
    );
    runtime()?.block_on(async {
        let folder = tempfile::tempdir()?;
        measure::<hamok::Connection>("hamok", hamok::start(folder.path())?).await?;
        match etcd::start(folder.path())? {
            Some(servers) => measure::<etcd::Connection>("etcd", servers).await?,
            None => println!("etcd is not installed"),
        }
        Ok(())
    })
}

fn runtime() -> Result<tokio::runtime::Runtime> {
    Ok(tokio::runtime::Builder::new_multi_thread().enable_all().build()?)
}

async fn measure<C: Client>(name: &str, servers: Servers) -> Result<()> {
    servers.wait_until_ready::<C>().await?;
    for clients in CLIENTS {
        let before = servers.processor_time()?;
        let end = Instant::now() + DURATION;
        let mut tasks = Vec::new();
        for client in 0..clients {
            let address = servers.addresses[usize::try_from(client % 3)?].clone();
            tasks.push(tokio::spawn(write::<C>(address, client, end)));
        }
        let mut times = Vec::new();
        for task in tasks {
            times.extend(task.await??);
        }
        times.sort_unstable();
        let used = servers.processor_time()?.saturating_sub(before);
        let count = times.len();
        println!(
            "{name:>6} {clients:>8} {:>9.0} {:>6.1} ms {:>6.1} ms {:>14.2}",
            count as f64 / DURATION.as_secs_f64(),
            times[count / 2].as_secs_f64() * 1e3,
            times[count * 99 / 100].as_secs_f64() * 1e3,
            used.as_secs_f64() * 1e5 / count as f64,
        );
    }
    Ok(())
}

/// Writes until `end`, and returns the duration of each write.
async fn write<C: Client>(address: String, client: u64, end: Instant) -> Result<Vec<Duration>> {
    let mut connection = C::connect(address).await?;
    let mut times = Vec::new();
    for number in 0.. {
        let begun = Instant::now();
        if begun >= end {
            break;
        }
        connection.put(client * KEYS + number % KEYS, &VALUE).await?;
        times.push(begun.elapsed());
    }
    Ok(times)
}

impl Servers {
    async fn wait_until_ready<C: Client>(&self) -> Result<()> {
        for address in &self.addresses {
            let begun = Instant::now();
            loop {
                let attempt = async { C::connect(address.clone()).await?.put(0, &VALUE).await };
                match attempt.await {
                    Ok(()) => break,
                    Err(error) if begun.elapsed() > Duration::from_secs(30) => return Err(error),
                    Err(_) => tokio::time::sleep(Duration::from_millis(50)).await,
                }
            }
        }
        Ok(())
    }

    /// Returns the processor time that the servers have used.
    fn processor_time(&self) -> Result<Duration> {
        self.processes.iter().map(|process| usage::processor_time(process.id())).sum()
    }
}

impl Drop for Servers {
    fn drop(&mut self) {
        for process in &mut self.processes {
            // It may have ended already.
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}
