//! The times of operations, and their cost.

use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use serde::{Deserialize, Serialize};

use crate::{Result, usage};

#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Measurement {
    /// One for each operation.
    pub(crate) latencies: Vec<Duration>,
    elapsed: Duration,
    /// Of all servers together.
    processor_time: Duration,
}

/// Measures operations that follow each other.
pub(crate) struct Laps {
    pub(crate) latencies: Vec<Duration>,
    begun: Instant,
    last: Instant,
}

impl Measurement {
    /// Runs tasks that return their latencies.
    pub(crate) async fn of<F>(tasks: Vec<F>, servers: &[u32]) -> Result<Self>
    where
        F: Future<Output = Result<Vec<Duration>>> + Send + 'static,
    {
        let before = processor_time(servers)?;
        let begun = Instant::now();
        let running = tasks.into_iter().map(|task| async { tokio::spawn(task).await? });
        let latencies = try_join_all(running).await?;
        let elapsed = begun.elapsed();

        let processor_time = processor_time(servers)? - before;
        Ok(Self { latencies: latencies.concat(), elapsed, processor_time })
    }

    pub(crate) fn add(&mut self, other: Self) {
        self.latencies.extend(other.latencies);
        self.elapsed += other.elapsed;
        self.processor_time += other.processor_time;
    }

    pub(crate) fn per_second(&self) -> f64 {
        self.latencies.len() as f64 / self.elapsed.as_secs_f64()
    }

    /// Returns the processor time for each operation, in microseconds.
    pub(crate) fn cost(&self) -> f64 {
        self.processor_time.as_secs_f64() * 1e6 / self.latencies.len() as f64
    }
}

impl Laps {
    pub(crate) fn begin() -> Self {
        let now = Instant::now();
        Self { latencies: Vec::new(), begun: now, last: now }
    }

    pub(crate) fn end_lap(&mut self) {
        let now = Instant::now();
        self.latencies.push(now - self.last);
        self.last = now;
    }

    pub(crate) fn total(&self) -> Duration {
        self.last - self.begun
    }
}

/// Returns the latency that this share of the operations does not exceed, in milliseconds.
pub(crate) fn percentile(latencies: &mut [Duration], percent: usize) -> f64 {
    let (_, latency, _) = latencies.select_nth_unstable(latencies.len() * percent / 100);
    latency.as_secs_f64() * 1e3
}

fn processor_time(processes: &[u32]) -> Result<Duration> {
    processes.iter().copied().map(usage::processor_time).sum()
}
