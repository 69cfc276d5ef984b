//! The workloads in which clients wait for the changes of others.

use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use futures_util::stream::FuturesUnordered;
use futures_util::{StreamExt, TryStreamExt, stream};
use tokio::time::interval;

use crate::Result;
use crate::measurement::{Laps, Measurement};
use crate::system::Coordinator;
use crate::turn::Turn;

pub(crate) const WATCHERS: usize = 1000;
const CONCURRENT_CONNECTS: usize = 50;

impl Turn {
    /// Two clients of different servers write as soon as they see the other's change. Each change is one operation.
    pub(crate) async fn answers<S: Coordinator>(&self) -> Result<Measurement> {
        let clients = self.connect::<S>(2).await?;
        let topics = [topic("first"), topic("second")];
        let mut watchers = [
            clients[1].clone().watch(&topics[0]).await?,
            clients[0].clone().watch(&topics[1]).await?,
        ];

        let time = self.time;
        let exchange = async move {
            let mut writes = FuturesUnordered::new();
            let mut laps = Laps::begin();
            while laps.total() < time {
                let number = laps.latencies.len() as u64;
                let side = laps.latencies.len() % 2;
                writes.push(clients[side].announce(&topics[side], number));

                // The watcher does not wait until the writer has its acknowledgement.
                let seen = loop {
                    tokio::select! {
                        Some(written) = writes.next() => written?,
                        seen = S::next(&mut watchers[side]) => break seen?,
                    }
                };
                assert_eq!(seen, number);
                laps.end_lap();
            }
            Ok(laps.latencies)
        };
        Measurement::of(vec![exchange], &self.processes).await
    }

    /// Each watcher has its own connection. An operation lasts from the call until the last watcher has the change.
    pub(crate) async fn watchers<S: Coordinator>(&self, per_second: u32) -> Result<Measurement> {
        let writer = self.connect::<S>(1).await?.remove(0);
        let topic = topic("all");
        let count = (f64::from(per_second) * self.time.as_secs_f64()) as usize;

        let addresses = stream::iter(self.addresses.iter().cycle().take(WATCHERS));
        let watching =
            addresses.map(async |address| S::connect(address).await?.watch(&topic).await);
        let watchers: Vec<_> = watching.buffered(CONCURRENT_CONNECTS).try_collect().await?;
        let mut tasks = Vec::new();
        for watcher in watchers {
            tasks.push(tokio::spawn(arrivals::<S>(watcher, count)));
        }

        let announcements = async move {
            let calls = announce_steadily(writer, topic, count, per_second).await?;
            let mut latencies = vec![Duration::ZERO; count];
            for arrivals in try_join_all(tasks).await? {
                for (number, arrival) in arrivals?.into_iter().enumerate() {
                    latencies[number] = latencies[number].max(arrival - calls[number]);
                }
            }
            Ok(latencies)
        };
        Measurement::of(vec![announcements], &self.processes).await
    }
}

/// Returns when each write was due. No write waits for an earlier one, which would hide a delay.
async fn announce_steadily(
    writer: impl Coordinator,
    topic: String,
    count: usize,
    per_second: u32,
) -> Result<Vec<Instant>> {
    let mut clock = interval(Duration::from_secs(1) / per_second);
    let mut calls = Vec::new();
    let mut writes = Vec::new();
    for number in 0..count as u64 {
        calls.push(clock.tick().await.into_std());
        let writer = writer.clone();
        let topic = topic.clone();
        writes.push(tokio::spawn(async move { writer.announce(&topic, number).await }));
    }

    for write in writes {
        write.await??;
    }
    Ok(calls)
}

/// Returns when each number has arrived.
async fn arrivals<S: Coordinator>(mut watcher: S::Watcher, count: usize) -> Result<Vec<Instant>> {
    let mut times = vec![None; count];
    for _ in 0..count {
        let number = S::next(&mut watcher).await?;
        times[number as usize] = Some(Instant::now());
    }

    // To close the connection now would delay the other watchers.
    std::mem::forget(watcher);
    Ok(times.into_iter().collect::<Option<_>>().ok_or("a watcher has missed a change")?)
}

/// Returns a topic that no earlier turn has used.
fn topic(name: &str) -> String {
    format!("{name}-{}", std::process::id())
}
