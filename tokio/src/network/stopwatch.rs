//! Timeouts that do not count the time in which this process did not run.
//!
//! A process that was paused must not conclude that another one has ended.

use std::pin::pin;
use std::time::Duration;

use tokio::time::{Instant, timeout_at};

#[derive(Debug)]
pub(super) struct Stopwatch {
    counted: Duration,
    next: Instant,
}

/// A pause of any length counts as this time.
const SLICE: Duration = Duration::from_millis(50);

impl Stopwatch {
    pub(super) fn start() -> Self {
        Self { counted: Duration::ZERO, next: Instant::now() + SLICE }
    }

    /// Waits for a future until the time since the start reaches `limit`.
    pub(super) async fn until<F: Future>(
        &mut self,
        limit: Duration,
        future: F,
    ) -> Option<F::Output> {
        let mut future = pin!(future);
        while self.counted < limit {
            match timeout_at(self.next, &mut future).await {
                Ok(output) => return Some(output),
                Err(_) => {
                    (self.counted, self.next) = (self.counted + SLICE, Instant::now() + SLICE)
                }
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::{advance, sleep};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_pause_does_not_use_up_the_time() {
        let mut stopwatch = Stopwatch::start();
        advance(100 * SLICE).await;
        assert_eq!(stopwatch.until(10 * SLICE, sleep(6 * SLICE)).await, Some(()));
        assert_eq!(stopwatch.until(10 * SLICE, sleep(6 * SLICE)).await, None);
    }
}
