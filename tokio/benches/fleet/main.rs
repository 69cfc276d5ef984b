//! Checks that five servers carry thousands of clients. Fails if a promise or a limit does not hold.
//!
//! ```text
//! ulimit -n 20000
//! cargo bench -p hamok-tokio --features clients --bench fleet [-- followers | leases | stalled | excess | costly]
//! ```
//!
//! All clients run in this process, and each server in another one. It needs Linux.

mod costly;
mod excess;
mod followers;
mod leases;
#[path = "../../tests/support/ports.rs"]
mod ports;
mod process;
mod raw;
mod stalled;

use std::error::Error;
use std::time::{Duration, Instant};

use futures_util::{StreamExt, TryStreamExt, stream};
use hamok_tokio::Client;
use tokio::time::sleep;

use self::process::{Servers, TOKEN};

type Result<T> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

/// The time in which the clients of a killed server must be back.
const MAX_OUTAGE: Duration = Duration::from_secs(5);

#[tokio::main]
async fn main() -> Result<()> {
    process::serve_if_asked().await?;
    if let Ok(address) = std::env::var(costly::WRITER) {
        return costly::write(address).await;
    }

    let only = std::env::args().skip(1).find(|it| !it.starts_with('-'));
    for name in ["followers", "leases", "stalled", "excess", "costly"] {
        if only.as_ref().is_none_or(|only| only == name) {
            let folder = tempfile::tempdir()?;
            let servers = &mut Servers::start(folder.path(), 5)?;
            for address in &servers.addresses {
                Client::connect([address]).token(TOKEN).await?;
            }
            match name {
                "followers" => followers::run(servers).await?,
                "leases" => leases::run(servers).await?,
                "excess" => excess::run(servers).await?,
                "costly" => costly::run(servers).await?,
                _ => stalled::run(servers).await?,
            }
        }
    }
    Ok(())
}

/// Connects clients, and prepares each of them.
async fn connect(
    servers: &Servers,
    count: u64,
    prepare: impl AsyncFn(&Client, u64) -> Result<()>,
) -> Result<Vec<Client>> {
    let one = async |number| {
        let client = Client::connect(&servers.addresses).token(TOKEN).await?;
        prepare(&client, number).await.map(|()| client)
    };
    stream::iter(0..count).map(one).buffered(200).try_collect().await
}

/// Kills a server. Returns how long it takes until all clients have made a linearizable read again.
async fn kill(servers: &mut Servers, number: usize, clients: &[Client]) -> Result<Duration> {
    let begun = Instant::now();
    servers.processes[number].kill()?;
    servers.processes[number].wait()?;
    let reads = clients.iter().map(|client| client.retry(hamok_tokio::hamok::sync()));
    futures_util::future::try_join_all(reads).await?;
    let outage = begun.elapsed();
    require(outage <= MAX_OUTAGE, format!("clients were back after {outage:.1?}")).map(|()| outage)
}

/// Returns the resident memory of a server, in KiB.
fn memory(servers: &Servers, number: usize) -> Result<u64> {
    let status =
        std::fs::read_to_string(format!("/proc/{}/status", servers.processes[number].id()))?;
    let line =
        status.lines().find_map(|line| line.strip_prefix("VmRSS:")).ok_or("unknown format")?;
    Ok(line.trim_end_matches("kB").trim().parse()?)
}

fn total_memory(servers: &Servers) -> Result<u64> {
    (0..servers.processes.len()).map(|number| memory(servers, number)).sum()
}

async fn pause(seconds: u64) {
    sleep(Duration::from_secs(seconds)).await;
}

fn require(holds: bool, text: String) -> Result<()> {
    if holds { Ok(()) } else { Err(text.into()) }
}
