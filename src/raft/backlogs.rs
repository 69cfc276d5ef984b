//! Messages that are late because their link is slow, and must not be taken for lost.
//!
//! A backlog only postpones repetitions. It confirms no lock, read or quorum, so a wrong report
//! costs only time.

use alloc::vec::Vec;

use crate::types::NodeId;

/// The reports of the last election timeout. In that time, the end of a message arrives, and so do
/// the replies to it and to the heartbeats that overtook it.
#[derive(Debug, Default)]
pub(super) struct Backlogs(Vec<Backlog>);

#[derive(Debug)]
struct Backlog {
    to: NodeId,
    /// Messages from this time on may not have arrived.
    since: u64,
    /// When the report expires.
    until: u64,
}

impl Backlogs {
    /// Whether a message that was sent at time `sent_at` may still arrive.
    pub(super) fn contain(&self, to: NodeId, sent_at: u64, now: u64) -> bool {
        self.0.iter().any(|it| it.to == to && it.since <= sent_at && now < it.until)
    }

    /// Records a report. At most one per node and tick remains.
    pub(super) fn add(&mut self, to: NodeId, since: u64, until: u64, now: u64) {
        self.0.retain(|it| now < it.until && (it.to != to || it.since < since));
        if !self.0.iter().any(|it| it.to == to && it.until == until) {
            self.0.push(Backlog { to, since, until });
        }
    }
}
