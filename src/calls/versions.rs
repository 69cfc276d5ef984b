//! Holds calls back until the group has their format version.
//!
//! A node proposes a command only after it has applied the change to that version. So the command
//! follows the change in every log, and no member that lacks the version applies it.
//!
//! Below [`OLDEST_RUNNING_VERSION`], all calls wait as they do without a leader. Only those that change the members or
//! the leader proceed, so that an administrator can remove the member that prevents the switch.

use alloc::vec::Vec;

use super::pending::{PendingCommand, RequestKey};
use super::table::PendingCalls;
use crate::commands::{ALL_SHAPES_FROM_VERSION, Statement, shapes_for_version_8};
use crate::config::Config;
use crate::interface::{NotExecuted, Outcome, Problem};
use crate::raft::Raft;
use crate::replica::ReplicatedState;
use crate::types::{Name, OLDEST_RUNNING_VERSION, Shape};

impl PendingCommand {
    /// Returns the format version that it needs, if this node has applied an earlier one.
    #[inline(always)]
    pub(super) fn lacked_version(&self, raft: &Raft, state: &ReplicatedState) -> Option<u8> {
        let version = raft.version();
        if version == Config::LATEST_VERSION {
            return None;
        }

        let mut needed = self.operation.first_version();
        if version < ALL_SHAPES_FROM_VERSION && self.needs_all_shapes(raft, state) {
            needed = needed.max(ALL_SHAPES_FROM_VERSION);
        }
        (needed > version).then_some(needed)
    }

    #[cold]
    fn needs_all_shapes(&self, raft: &Raft, state: &ReplicatedState) -> bool {
        // The command would follow the switch in the log, where it must state everything.
        let is_switching = raft.configuration().version() >= ALL_SHAPES_FROM_VERSION;
        // An older group would record CBOR for that data.
        let guesses =
            |(name, shape): &(Name, Shape)| shape.is_default() && state.has_unrecorded_data(name);

        let shapes = self.shapes();
        (is_switching && !shapes.is_empty())
            || (self.proposals.is_empty() && shapes.iter().any(guesses))
            || self.shapes_for_version_8().is_none()
    }

    /// Returns what it states in a group of format version 8.
    #[cold]
    pub(super) fn older_statement(&self, state: &ReplicatedState) -> Statement {
        let mut shapes = self.shapes_for_version_8().expect("otherwise it lacks its version");
        // If its collection is dropped meanwhile, a handle without a codec would leave data that it cannot read.
        let must_state =
            self.operation.schedules() || self.shapes().iter().any(|(_, it)| it.is_default());
        shapes.retain(|(name, shape)| must_state || state.shape(name) != Some(shape));
        Statement::Shapes(shapes)
    }

    fn shapes_for_version_8(&self) -> Option<Vec<(Name, Shape)>> {
        shapes_for_version_8(self.shapes(), |name| self.operation.has_shape_in_version_8(name))
    }

    fn shapes(&self) -> &[(Name, Shape)] {
        match &self.statement {
            Statement::Shapes(shapes) => shapes,
            Statement::Recorded(_) => &[],
        }
    }
}

impl PendingCalls {
    /// Forwards the waiting calls if the group has begun to accept them.
    #[cold]
    pub(super) fn check_switch(&mut self, raft: &Raft, state: &ReplicatedState, now: u64) {
        if state.accepts_calls() {
            self.awaits_switch = false;
            self.forward_again(raft, now);
        }
    }

    /// Returns a problem if the group has had a leader for a while, and still accepts no calls.
    pub(crate) fn switch_problem(&self, raft: &Raft, now: u64) -> Option<Problem> {
        let version = raft.configuration().version();
        let is_overdue = self.has_had_leader_for(SWITCH_PATIENCE, raft, now);
        (version < OLDEST_RUNNING_VERSION && is_overdue).then(|| Problem::old_group(version))
    }

    /// Handles a command that needs a later version than this node has applied. It fails, unless the
    /// group may have that version soon.
    pub(super) fn wait_for_version(&mut self, key: RequestKey, needed: u8, raft: &Raft, now: u64) {
        let may_follow = raft.configuration().version() >= needed
            || !self.has_had_leader_for(RAISE_PATIENCE, raft, now);
        if self.limits.newest_version >= needed && may_follow {
            return self.postpone(key, now);
        }
        let reason = NotExecuted::GroupTooOld { version: raft.version(), needed };
        self.finish(key, Outcome::NotExecuted(reason));
    }

    /// Returns whether this node has caught up, and the leader and the members are the same as so many election
    /// timeouts ago.
    fn has_had_leader_for(&self, timeouts: u64, raft: &Raft, now: u64) -> bool {
        let has_caught_up = raft.catch_up_index().is_some_and(|index| self.applied >= index);
        let unchanged_for = now.saturating_sub(self.group_changed_at);
        has_caught_up
            && raft.leader().is_some()
            && unchanged_for >= self.limits.retry.saturating_mul(timeouts)
    }
}

/// The election timeouts in which a leader raises the version, and this node receives that entry.
const RAISE_PATIENCE: u64 = 2;
/// The same if the leader must first notice that a member is silent.
const SWITCH_PATIENCE: u64 = RAISE_PATIENCE + 1;
