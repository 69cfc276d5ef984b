//! How long a node waits for its disk, including a write that never ends.

use std::mem;
use std::time::Duration;

use tokio::time::Instant;

#[derive(Debug, Default)]
pub(crate) struct DiskWait {
    /// The start of the current wait.
    since: Option<Instant>,
    longest: Duration,
}

impl DiskWait {
    pub(crate) fn update(&mut self, since: Option<Instant>) {
        if since != self.since {
            (self.longest, self.since) = (self.longest.max(self.current()), since);
        }
    }

    pub(crate) fn current(&self) -> Duration {
        self.since.map_or(Duration::ZERO, |since| since.elapsed())
    }

    /// Returns the longest wait since the last call.
    pub(crate) fn take_longest(&mut self) -> Duration {
        mem::take(&mut self.longest).max(self.current())
    }
}
