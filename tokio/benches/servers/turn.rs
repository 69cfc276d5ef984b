//! One turn of one system. It has its own process, so that each build of hamok is measured with its own client.

use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;
use std::{env, io};

use hamok_tokio::Client;
use serde::{Deserialize, Serialize};
use tokio::runtime::Runtime;
use tokio::time::timeout;

use crate::measurement::Measurement;
use crate::retry::{LONGEST_START, until_ready};
use crate::system::{Coordinator, Store, System};
use crate::workloads::Workload;
use crate::{Result, etcd, redis};

#[derive(Serialize, Deserialize)]
pub(crate) struct Turn {
    pub(crate) system: System,
    pub(crate) workload: Workload,
    pub(crate) addresses: Vec<String>,
    /// Those of the servers.
    pub(crate) processes: Vec<u32>,
    pub(crate) time: Duration,
}

/// Contains the encoded turn of a process.
const VARIABLE: &str = "HAMOK_BENCH_TURN";

impl Turn {
    /// Lets a new process of `program` take the turn.
    pub(crate) fn run_in(&self, program: &Path) -> Result<Measurement> {
        let encoded = hex::encode(postcard::to_vec(self)?);
        let output =
            Command::new(program).env(VARIABLE, encoded).stderr(Stdio::inherit()).output()?;
        if !output.status.success() {
            return Err("the client has failed".into());
        }
        Ok(postcard::from_bytes(&output.stdout)?)
    }

    pub(crate) fn of_this_process() -> Result<Option<Self>> {
        let Ok(encoded) = env::var(VARIABLE) else { return Ok(None) };
        Ok(Some(postcard::from_bytes(&hex::decode(encoded)?)?))
    }

    /// Measures, and writes the result to the standard output.
    pub(crate) fn take(self) -> Result<()> {
        let limit = 2 * LONGEST_START + 50 * self.time;
        let measurement =
            Runtime::new()?.block_on(async { timeout(limit, self.measure()).await })??;
        Ok(io::stdout().write_all(&postcard::to_vec(&measurement)?)?)
    }

    /// Opens connections to the servers in turn. Each has made one write.
    pub(crate) async fn connect<S: Store>(&self, count: usize) -> Result<Vec<S>> {
        let mut connections = Vec::new();
        for address in self.addresses.iter().cycle().take(count) {
            connections.push(until_ready(|| connect_and_write(address)).await?);
        }
        Ok(connections)
    }

    async fn measure(&self) -> Result<Measurement> {
        match (self.system, self.workload) {
            (System::Hamok, Workload::Jobs { workers }) => self.jobs::<Client>(workers).await,
            (System::Hamok, _) => self.measure_coordinator::<Client>().await,
            (System::Etcd, _) => self.measure_coordinator::<etcd::Connection>().await,
            (System::Nats, Workload::Writes { bytes, callers }) => {
                self.bucket_writes(bytes, callers).await
            }
            (System::Nats, _) => unreachable!("a bucket is only measured with writes"),
            (System::Redis, Workload::Jobs { workers }) => {
                self.jobs::<redis::Connection>(workers).await
            }
            (System::Redis, Workload::Writes { bytes, callers }) => {
                self.writes::<redis::Connection>(bytes, callers).await
            }
            (System::Redis, _) => unreachable!("one server coordinates nothing"),
        }
    }

    async fn measure_coordinator<S: Coordinator>(&self) -> Result<Measurement> {
        match self.workload {
            Workload::Answers => self.answers::<S>().await,
            Workload::Writes { bytes, callers } => self.writes::<S>(bytes, callers).await,
            Workload::Reads { callers } => self.reads::<S>(callers).await,
            Workload::Locks { clients } => self.locks::<S>(clients).await,
            Workload::Watchers { per_second } => self.watchers::<S>(per_second).await,
            Workload::Jobs { .. } => unreachable!("only a queue has jobs"),
        }
    }
}

async fn connect_and_write<S: Store>(address: &str) -> Result<S> {
    let connection = S::connect(address).await?;
    connection.put(u64::MAX, "").await?;
    Ok(connection)
}
