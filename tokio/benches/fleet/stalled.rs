//! A follower stops reading, while another client of its server writes a gigabyte.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};

use hamok_tokio::{Client, Collection, Map};
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy};
use tokio::net::{TcpListener, TcpStream};

use crate::{Result, Servers, TOKEN, memory, pause, require};

const BLOBS: Map<u64, String> = Map::new("blobs");
const VALUE_BYTES: usize = 32 << 10;
const WRITES: u64 = 16_384;

/// The limit for one connection, and what the allocator may waste.
const MAX_GROWTH_KIB: u64 = 128 << 10;

pub(crate) async fn run(servers: &mut Servers) -> Result<()> {
    let (address, is_stalled) = (servers.addresses[0].clone(), Arc::new(AtomicBool::new(false)));
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let proxy = listener.local_addr()?.to_string();
    let _proxy = tokio::spawn(forward(listener, address.clone(), Arc::clone(&is_stalled)));
    let (writer, follower) = (
        Client::connect([address]).token(TOKEN).await?,
        Client::connect([proxy]).token(TOKEN).await?,
    );
    // This also fills the history.
    let (usual, before) = write(&writer, servers).await?;
    follower.retry(BLOBS.follow()).await?;
    is_stalled.store(true, Relaxed);
    let (delayed, most) = write(&writer, servers).await?;
    let growth = most.saturating_sub(before);
    require(growth <= MAX_GROWTH_KIB, format!("the server has grown by {growth} KiB"))?;
    require(delayed <= 2 * usual, format!("a write takes {delayed:.1?} instead of {usual:.1?}"))?;
    writer.retry(BLOBS.set(0, "last")).await?;
    is_stalled.store(false, Relaxed);
    follower.retry(hamok_tokio::hamok::sync()).await?;
    let found = follower.read(|view| view.map(&BLOBS).get(0))?;
    require(found.as_deref() == Some("last"), "the follower has not caught up".into())?;
    println!(
        "a stalled follower: the median write takes {delayed:.1?}, and {usual:.1?} without it; its server has grown \
         by {} MiB during {} MiB of changes",
        growth >> 10,
        (2 * WRITES * VALUE_BYTES as u64) >> 20
    );
    Ok(())
}

/// Returns the median time of a write, and the most memory of the first server.
async fn write(client: &Client, servers: &Servers) -> Result<(Duration, u64)> {
    let (mut times, mut most, value) = (Vec::new(), 0, "x".repeat(VALUE_BYTES));
    for number in 0..WRITES {
        let begun = Instant::now();
        client.retry(BLOBS.set(number % 8, &value)).await?;
        times.push(begun.elapsed());
        most = most.max(memory(servers, 0)?);
    }
    times.sort_unstable();
    Ok((times[times.len() / 2], most))
}

/// Forwards connections. While it is stalled, it reads nothing from the server, and keeps the connections open.
async fn forward(listener: TcpListener, server: String, is_stalled: Arc<AtomicBool>) -> Result<()> {
    loop {
        let (mut from_client, mut to_client) = listener.accept().await?.0.into_split();
        let (mut from_server, mut to_server) = TcpStream::connect(&server).await?.into_split();
        let (is_stalled, mut buffer) = (Arc::clone(&is_stalled), vec![0; 1 << 16]);
        tokio::spawn(async move {
            drop(copy(&mut from_client, &mut to_server).await);
            to_server.forget();
        });
        tokio::spawn(async move {
            while let Ok(bytes @ 1..) = from_server.read(&mut buffer).await {
                while is_stalled.load(Relaxed) {
                    pause(1).await;
                }
                to_client.write_all(&buffer[..bytes]).await?;
            }
            Result::Ok(())
        });
    }
}
