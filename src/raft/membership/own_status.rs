//! Whether this node is a member of its group.
//!
//! The group *admits* this node when it commits a configuration in which the node is a member that
//! is to stay, after one in which it is not. A configuration that is only appended may be lost, so
//! it neither ends a removal nor completes a join. The exception is a configuration in which this
//! node votes: only admitted learners are promoted.

use crate::log::AutomaticReturn;
use crate::raft::state::{Core, Raft};
use crate::types::{Index, Member};

impl Raft {
    pub(crate) fn is_member(&self) -> bool {
        self.core.is_member()
    }

    /// Whether the log shows that this node has been a member since `index`, without a break.
    pub(crate) fn is_member_since(&self, index: Index) -> bool {
        self.core.configurations.contains_me_since(index)
    }

    /// Returns the index of the committed configuration if it contains this node.
    pub(crate) fn membership_index(&self) -> Option<Index> {
        let (index, committed) = self.core.configurations.at(self.core.commit_index);
        let is_member = committed.contains(self.core.me.peer) && self.core.hard.removed.is_none();
        is_member.then_some(index)
    }

    /// Whether this node is a member that stays one, by a configuration that cannot be lost: it is
    /// committed, or this node votes in it or follows a leader. False while the result of a join is
    /// unknown.
    pub(crate) fn is_admitted_member(&self) -> bool {
        let (me, configuration) = (self.core.me.peer, self.core.configurations.configuration());
        let is_certain = self.core.configurations.at(self.core.commit_index).1.contains(me)
            || configuration.is_voter(me)
            || self.leader().is_some();
        self.core.is_member()
            && configuration.remains_member(me)
            && !self.core.hard.join_requested
            && is_certain
    }

    /// Whether the committed configuration keeps this node as a member, and if `voter` is set also
    /// makes it a voter now or later.
    pub(crate) fn is_admitted(&self, voter: bool) -> bool {
        let (_, committed) = self.core.configurations.at(self.core.commit_index);
        let votes = committed.member(self.core.me.peer).is_some_and(Member::will_vote);
        self.is_admitted_member()
            && committed.remains_member(self.core.me.peer)
            && (votes || !voter)
    }

    /// Whether the committed configuration contains this node with its current metadata, and the
    /// one in force has no other.
    pub(super) fn is_registered(&self) -> bool {
        let metadata = &self.core.config.metadata;
        let committed =
            self.core.configurations.at(self.core.commit_index).1.member(self.core.me.peer);
        self.is_admitted_member()
            && !self.core.has_new_metadata()
            && committed.is_some_and(|me| metadata.is_empty() || me.metadata == *metadata)
    }
}

impl Core {
    /// Whether the configuration in force contains this node, committed or not.
    pub(crate) fn is_member(&self) -> bool {
        self.hard.removed.is_none() && self.configurations.configuration().contains(self.me.peer)
    }

    /// Records that the configuration at index `at` admitted this node, unless it was removed
    /// later. Returns whether this ended a removal or completed a join.
    pub(crate) fn record_admission(&mut self, at: Index) -> bool {
        let was_outside = self.hard.join_requested || self.hard.removed.is_some();
        let is_new = was_outside && self.hard.removed.is_none_or(|by| at > by.index);
        if is_new {
            self.hard.join_requested = false;
            self.hard.removed = None;
            self.hard.automatic_return = AutomaticReturn::No;
            self.outbox.save_hard_state();
            // An earlier life may have asked to join.
            self.announce_new_metadata();
        }
        is_new
    }

    /// Records an admission if this node votes in the configuration in force.
    ///
    /// That proves a committed admission, even if this node has not received the entry or the
    /// commit index yet. The group may need its vote before it does.
    pub(crate) fn record_admission_of_voter(&mut self) {
        let (me, configuration) = (self.me.peer, self.configurations.configuration());
        let votes = configuration.is_voter(me) && configuration.remains_member(me);
        if votes && self.hard.removed.is_some_and(|by| !self.is_after_configuration(by)) {
            self.record_admission(self.configurations.index());
        }
    }

    /// Records whether the configurations committed after `previous` admitted this node, and
    /// whether they removed it again.
    pub(crate) fn record_committed_membership(&mut self, previous: Index) {
        let is_member = self.configurations.at(self.commit_index).1.contains(self.me.peer);
        let Some(at) = self.configurations.admitted_at(previous, self.commit_index) else { return };
        if self.record_admission(at) && !is_member {
            self.record_committed_removal();
        }
    }
}
