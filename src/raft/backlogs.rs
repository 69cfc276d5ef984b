//! Messages that are late because their link is slow, and must not be taken for lost.
//!
//! A backlog only postpones repetitions. It confirms no lock, read or quorum, so a wrong report
//! costs only time.

use alloc::vec::Vec;

use super::state::{Raft, Role};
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
}

impl Raft {
    pub(crate) fn on_backlog(&mut self, to: NodeId, since: u64) {
        let until = self.elapsed.saturating_add(self.config.election_timeout.get());
        let backlogs = &mut self.backlogs.0;
        backlogs.retain(|it| self.now < it.until && (it.to != to || it.since < since));
        // At most one report per node and tick remains.
        if !backlogs.iter().any(|it| it.to == to && it.until == until) {
            backlogs.push(Backlog { to, since, until });
        }
    }

    /// Whether a message that was sent at this time may wait for a slow link.
    pub(crate) fn is_delayed(&self, to: NodeId, sent_at: u64) -> bool {
        self.backlogs.contain(to, sent_at, self.now)
    }

    /// Whether a message that was sent to the leader at this time may wait for a slow link.
    pub(crate) fn is_delayed_to_leader(&self, sent_at: u64) -> bool {
        let Role::Follower(follower) = &self.role else { return false };
        follower.leader.is_some_and(|leader| self.is_delayed(leader.peer.id, sent_at))
    }
}
