//! How long a node waits for its disk, including a write that never ends.

use std::mem;
use std::time::Duration;

use hamok::WriteId;
use tokio::time::Instant;

#[derive(Debug, Default)]
pub(crate) struct DiskWait {
    /// The last write, and the time since which the disk has confirmed none.
    pending: Option<(WriteId, Instant)>,
    longest: Duration,
}

impl DiskWait {
    pub(crate) fn on_requested(&mut self, write: WriteId) {
        self.pending = Some((write, self.pending.map_or_else(Instant::now, |(_, since)| since)));
    }

    pub(crate) fn on_confirmed(&mut self, write: WriteId) {
        self.longest = self.longest.max(self.current());
        self.pending = self.pending.filter(|it| it.0 != write).map(|it| (it.0, Instant::now()));
    }

    pub(crate) fn current(&self) -> Duration {
        self.pending.map_or(Duration::ZERO, |(_, since)| since.elapsed())
    }

    /// Returns the longest wait since the last call.
    pub(crate) fn take_longest(&mut self) -> Duration {
        mem::take(&mut self.longest).max(self.current())
    }
}
