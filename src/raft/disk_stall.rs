//! How a follower detects that its disk keeps it from completing requests.
//!
//! A follower applies committed entries before they are on its own disk. But the leader limits the
//! entries that are not acknowledged, so a follower whose disk hangs soon receives no more of them.
//! A leader whose disk hangs [transfers](super::transfer) its leadership.

use super::state::{Core, DiskStall, Raft};
use crate::types::Index;

impl Raft {
    /// Whether this node lacks committed entries, and its disk has confirmed no write for a request
    /// timeout. Requests can outlast a shorter delay.
    pub(crate) fn is_stalled_by_disk(&self) -> bool {
        self.core.current_disk_stall().is_some_and(|stall| {
            stall.leader_commit > self.core.commit_index
                && self.core.clock.now.saturating_sub(stall.since)
                    >= self.core.config.request_timeout.get()
        })
    }
}

impl Core {
    /// Records the progress of the disk when a heartbeat arrives.
    pub(super) fn observe_disk(&mut self, leader_commit: Index) {
        let since = self.current_disk_stall().map_or(self.clock.now, |stall| stall.since);
        let stall = DiskStall { confirmed: self.outbox.confirmed(), since, leader_commit };
        self.disk_stall = (self.outbox.unconfirmed_writes() > 0).then_some(stall);
    }

    fn current_disk_stall(&self) -> Option<DiskStall> {
        self.disk_stall.filter(|stall| stall.confirmed == self.outbox.confirmed())
    }
}
