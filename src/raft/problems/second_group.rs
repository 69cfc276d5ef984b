//! Detects another group that keeps sending to the id of this node.

use super::PATIENCE;
use crate::interface::Problem;
use crate::raft::state::Core;
use crate::raft::symptoms::SecondGroup;
use crate::types::{GroupId, NodeId};

impl Core {
    /// Records the sender of a `Hello` or of a rejected message, if it belongs to another group.
    pub(in crate::raft) fn record_group_of(&mut self, member: NodeId, group: Option<GroupId>) {
        let is_other = |group: &GroupId| self.hard.group.is_some_and(|ours| ours != *group);
        let Some(group) = group.filter(is_other) else { return };
        let (now, memory) = (self.clock.now, PATIENCE * self.config.election_timeout.get());
        match &mut self.second_group {
            Some(series) if now - series.last_at <= memory => series.last_at = now,
            series => *series = Some(SecondGroup { group, member, first_at: now, last_at: now }),
        }
    }

    /// The late messages of a group that has ended stop too soon to be reported.
    pub(super) fn second_group(&self) -> Option<Problem> {
        // After the recovery of a lobby, the players of the former group keep sending until they follow. A
        // server detects a real split by its surveys, which show whether the other group has a leader.
        if self.is_in_lobby() {
            return None;
        }

        let SecondGroup { group, member, first_at, last_at } = *self.second_group.as_ref()?;
        let patience = PATIENCE * self.config.election_timeout.get();
        (last_at - first_at >= patience && self.clock.now - last_at <= patience)
            .then(|| Problem::second_group(member, group))
    }
}
