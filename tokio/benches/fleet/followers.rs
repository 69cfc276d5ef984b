//! 2,000 clients follow a counter and write, while each server is killed in turn.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use hamok_tokio::events::MapEvent;
use hamok_tokio::{Client, Collection, Map};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::{Result, Servers, connect, kill, pause, require, total_memory};

const CLIENTS: u64 = 2000;
const MAX_IDLE_KIB: f64 = 20.0;

const COUNTER: Map<(), i64> = Map::new("counter");
/// Each client counts its own writes.
const WRITES: Map<u64, i64> = Map::new("writes");

pub(crate) async fn run(servers: &mut Servers) -> Result<()> {
    let before = total_memory(servers)?;
    let follow = async |client: &Client, _| Ok(client.retry(COUNTER.follow()).await?);
    let clients = connect(servers, CLIENTS, follow).await?;
    pause(7).await;
    let idle = total_memory(servers)?.saturating_sub(before) as f64 / CLIENTS as f64;
    require(idle <= MAX_IDLE_KIB, format!("an idle client costs {idle:.1} KiB"))?;

    let (is_over, mut observers, mut writers) =
        (Arc::new(AtomicBool::new(false)), JoinSet::new(), JoinSet::new());
    for (client, number) in clients.iter().zip(0..) {
        observers.spawn(observe(client.changes(&COUNTER)));
        writers.spawn(count(client.clone(), number, Arc::clone(&is_over)));
    }
    let counter = tokio::spawn(tick(clients[0].clone(), Arc::clone(&is_over)));
    let mut longest = Duration::ZERO;
    for number in 0..servers.processes.len() {
        pause(3).await;
        longest = longest.max(kill(servers, number, &clients).await?);
        servers.processes[number] = servers.commands[number].spawn()?;
    }
    is_over.store(true, Relaxed);
    let (changes, writes) =
        (counter.await??, writers.join_all().await.into_iter().sum::<Result<i64>>()?);
    clients[0].retry(COUNTER.remove(())).await?;
    for seen in timeout(Duration::from_secs(30), observers.join_all()).await? {
        require(seen? == changes, "a client has missed the last changes".into())?;
    }
    println!(
        "{CLIENTS} followers: each saw all {changes} changes in order, and {writes} writes ran once; back within \
         {longest:.1?} after each of 5 kills; {idle:.1} KiB per idle client"
    );
    Ok(())
}

/// Returns the last value before the counter is removed.
async fn observe(mut changes: hamok_tokio::Changes<Map<(), i64>>) -> Result<i64> {
    let mut last = 0;
    loop {
        let change = changes.next().await.ok_or("the client has stopped")??;
        if let MapEvent::Insert { value, .. } | MapEvent::Update { new: value, .. } = change
            && value == last + 1
        {
            last = value;
        } else if let MapEvent::Remove { .. } = change {
            return Ok(last);
        } else {
            return Err(format!("{change:?} follows {last}").into());
        }
    }
}

/// Raises the counter ten times per second. Returns its last value.
async fn tick(client: Client, is_over: Arc<AtomicBool>) -> Result<i64> {
    let mut last = 0;
    while !is_over.load(Relaxed) {
        last += 1;
        client.retry(COUNTER.set((), last)).await?;
        sleep(Duration::from_millis(100)).await;
    }
    Ok(last)
}

/// Adds to the client's own sum once per second. A lost or repeated write makes the sum wrong.
async fn count(client: Client, number: u64, is_over: Arc<AtomicBool>) -> Result<i64> {
    let mut writes = 0;
    sleep(Duration::from_millis(number % 1000)).await;
    while !is_over.load(Relaxed) {
        writes += 1;
        let sum = client.retry(WRITES.add(number, 1)).await?;
        require(
            sum == Some(writes),
            format!("write {writes} of client {number} has made {sum:?}"),
        )?;
        pause(1).await;
    }
    Ok(writes)
}
