//! Keeps commands out of the log until the group has their format version.
//!
//! A node proposes such a command only after it has applied the change to that version. So the command
//! follows the change in every log, and no member that lacks the version applies it.

use super::pending::RequestKey;
use super::table::PendingCalls;
use crate::interface::{NotExecuted, Outcome};
use crate::raft::Raft;

impl PendingCalls {
    /// Handles a command that needs a later version than this node has applied. It fails, unless the
    /// group may have that version soon.
    pub(super) fn wait_for_version(
        &mut self,
        key: RequestKey,
        needed: u8,
        raft: &mut Raft,
        now: u64,
    ) {
        if self.limits.newest_version >= needed && self.may_get_version(needed, raft, now) {
            return self.postpone(key, now);
        }
        let reason = NotExecuted::GroupTooOld { version: raft.version(), needed };
        self.finish(key, Outcome::NotExecuted(reason));
    }

    /// Returns false once a leader has had the time to raise the version, and this node to apply that. Every
    /// group begins with version 1. In a lobby, it demands the version.
    fn may_get_version(&self, needed: u8, raft: &mut Raft, now: u64) -> bool {
        let has_caught_up = raft.catch_up_index().is_some_and(|index| self.applied >= index);
        if !has_caught_up || raft.leader().is_none() || raft.configuration().version() >= needed {
            return true;
        }

        let unchanged_for = now.saturating_sub(self.group_changed_at);
        raft.demand_version(needed) || unchanged_for < self.limits.retry.saturating_mul(2)
    }
}
