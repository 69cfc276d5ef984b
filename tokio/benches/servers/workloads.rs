//! The list of workloads, and those in which each caller waits for its last operation.

use std::fmt;

use futures_util::{StreamExt, TryStreamExt, stream};
use serde::{Deserialize, Serialize};

use crate::Result;
use crate::group::SERVERS;
use crate::measurement::{Laps, Measurement};
use crate::system::{Coordinator, JobQueue, Store};
use crate::turn::Turn;
use crate::watching::WATCHERS;

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) enum Workload {
    Answers,
    Writes { bytes: usize, callers: usize },
    Reads { callers: usize },
    Locks { clients: usize },
    Jobs { workers: usize },
    Watchers { per_second: u32 },
}

/// The large values come last, so that they do not slow the snapshots of the other workloads.
pub(crate) const WORKLOADS: &[Workload] = &[
    Workload::Answers,
    Workload::Writes { bytes: SMALL, callers: 1 },
    Workload::Writes { bytes: SMALL, callers: 50 },
    Workload::Writes { bytes: SMALL, callers: 500 },
    Workload::Reads { callers: 1 },
    Workload::Reads { callers: 500 },
    Workload::Locks { clients: 1 },
    Workload::Locks { clients: 8 },
    Workload::Jobs { workers: 1 },
    Workload::Jobs { workers: 60 },
    Workload::Watchers { per_second: 10 },
    Workload::Watchers { per_second: 200 },
    Workload::Writes { bytes: 64 << 10, callers: 16 },
];

/// The size of a value, in bytes.
pub(crate) const SMALL: usize = 256;
/// The number of keys that each caller uses in turn.
const KEYS: usize = 100;

/// The jobs for each second of a turn: for each worker, and for all together.
const JOBS_PER_WORKER: usize = 1000;
const MOST_JOBS: usize = 12_000;
const CONCURRENT_PUSHES: usize = 200;

impl Turn {
    pub(crate) async fn writes<S: Store>(
        &self,
        bytes: usize,
        callers: usize,
    ) -> Result<Measurement> {
        let time = self.time;
        let mut tasks = Vec::new();
        for (caller, connection) in self.share::<S>(callers).await?.into_iter().enumerate() {
            // A write of an equal value would change nothing.
            let mut value = format!("{}", std::process::id()).repeat(bytes);
            tasks.push(async move {
                let mut laps = Laps::begin();
                while laps.total() < time {
                    let number = laps.latencies.len();
                    value.truncate(bytes - 1);
                    value.push(char::from(b'a' + (number / KEYS % 26) as u8));
                    connection.put((caller * KEYS + number % KEYS) as u64, &value).await?;
                    laps.end_lap();
                }
                Ok(laps.latencies)
            });
        }
        Measurement::of(tasks, &self.processes).await
    }

    pub(crate) async fn reads<S: Coordinator>(&self, callers: usize) -> Result<Measurement> {
        let connections = self.share::<S>(callers).await?;
        connections[0].put(0, &"x".repeat(SMALL)).await?;

        let time = self.time;
        let mut tasks = Vec::new();
        for connection in connections {
            tasks.push(async move {
                let mut laps = Laps::begin();
                while laps.total() < time {
                    assert_eq!(connection.get(0).await?, SMALL);
                    laps.end_lap();
                }
                Ok(laps.latencies)
            });
        }
        Measurement::of(tasks, &self.processes).await
    }

    pub(crate) async fn locks<S: Coordinator>(&self, clients: usize) -> Result<Measurement> {
        let time = self.time;
        let mut tasks = Vec::new();
        for connection in self.connect::<S>(clients).await? {
            let connection = connection.with_lease().await?;
            tasks.push(async move {
                let mut laps = Laps::begin();
                while laps.total() < time {
                    connection.lock_and_release().await?;
                    laps.end_lap();
                }
                Ok(laps.latencies)
            });
        }
        Measurement::of(tasks, &self.processes).await
    }

    /// Fills a queue, and then measures how workers empty it.
    pub(crate) async fn jobs<S: JobQueue>(&self, workers: usize) -> Result<Measurement> {
        let connections = self.share::<S>(workers).await?;
        let per_second = JOBS_PER_WORKER.min(MOST_JOBS / workers);
        let count = (per_second as f64 * self.time.as_secs_f64()) as usize;

        let value = "x".repeat(SMALL);
        let pushes = stream::iter(0..count * workers).map(Ok);
        pushes.try_for_each_concurrent(CONCURRENT_PUSHES, |_| connections[0].push(&value)).await?;

        let mut tasks = Vec::new();
        for connection in connections {
            tasks.push(async move {
                let mut laps = Laps::begin();
                connection.work(count, || laps.end_lap()).await?;
                assert_eq!(laps.latencies.len(), count);
                Ok(laps.latencies)
            });
        }
        Measurement::of(tasks, &self.processes).await
    }

    /// Returns the connection of each caller. They share one for each server.
    async fn share<S: Store>(&self, callers: usize) -> Result<Vec<S>> {
        let connections = self.connect::<S>(callers.min(SERVERS)).await?;
        Ok(connections.into_iter().cycle().take(callers).collect())
    }
}

impl fmt::Display for Workload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let counted = |count: usize, noun: &str| match count {
            1 => format!("1 {noun}"),
            _ => format!("{count} {noun}s"),
        };
        match *self {
            Self::Answers => write!(f, "two clients answer each other's changes"),
            Self::Writes { bytes, callers } => {
                write!(f, "writes of {bytes} bytes, {}", counted(callers, "caller"))
            }
            Self::Reads { callers } => {
                write!(f, "linearizable reads, {}", counted(callers, "caller"))
            }
            Self::Locks { clients } => {
                write!(f, "lock and release, {}", counted(clients, "client"))
            }
            Self::Jobs { workers } => write!(f, "jobs, {}", counted(workers, "worker")),
            Self::Watchers { per_second } => {
                write!(f, "{WATCHERS} watchers, {per_second} changes per second")
            }
        }
    }
}
