//! Removed members. They do not receive the entry that removes them, so the members notify them.

use crate::interface::{DropReason, Event};
use crate::log::AutomaticReturn;
use crate::raft::parts::Notice;
use crate::raft::roles::Leader;
use crate::raft::state::{Core, Raft, Role};
use crate::types::{EntryId, GroupId, Identity, Index, Peer};
use crate::wire::{JoinRole, Message};

/// On the members.
impl Leader {
    /// Notifies the members that a committed change has removed, unless a later one has added them again.
    pub(super) fn notify_removed_members(&mut self, core: &mut Core) {
        if self.removed_members.is_empty() {
            return;
        }

        for node in core::mem::take(&mut self.removed_members) {
            core.notify_if_removed(core.hard.group, node);
        }
    }
}

impl Core {
    /// Rejects a request that only members may send.
    pub(crate) fn reject_non_member(&mut self, sender: Identity) {
        self.notify_if_removed(self.hard.group, sender);
        self.drop_envelope(sender, DropReason::NotAMember);
    }

    /// Notifies a node of this group if the committed configuration does not contain it.
    pub(crate) fn notify_if_removed(&mut self, group: Option<GroupId>, node: Identity) {
        let (_, committed) = self.configurations.at(self.commit_index);
        let may_be_member = committed.is_empty()
            || committed.contains(node.peer)
            || self.configurations.configuration().contains(node.peer);
        if group.is_some() && group == self.hard.group && !may_be_member {
            self.notify_removed(node);
        }
    }

    /// Notifies a node that the committed configuration does not contain it.
    fn notify_removed(&mut self, node: Identity) {
        let by = self.committed_configuration_id();
        let rejoins = self.is_absent(node.peer);
        self.send_in_group(node, Message::Removed { by, rejoins });
    }

    /// Whether the committed configuration lists a node as absent.
    fn is_absent(&self, peer: Peer) -> bool {
        self.configurations.at(self.commit_index).1.absent_peer(peer).is_some()
    }

    /// Returns the entry of the committed configuration. If only the snapshot has it, its term is
    /// unknown, and that of the log's start is returned.
    pub(super) fn committed_configuration_id(&self) -> EntryId {
        let (index, _) = self.configurations.at(self.commit_index);
        EntryId::new(index, self.log.term_at(index).unwrap_or(self.log.start().term))
    }
}

/// On the removed node.
impl Raft {
    /// Returns the index of the committed configuration that removed this node, unless it has asked
    /// to rejoin since.
    pub(crate) fn removal_index(&self) -> Option<Index> {
        self.core.hard.removed.filter(|_| !self.core.hard.join_requested).map(|entry| entry.index)
    }

    /// Handles a member's notification that the committed configuration in entry `by` does not
    /// contain this node.
    ///
    /// The sender may be behind this node, so the notification is dropped unless it is later than
    /// this node's own record of its membership.
    pub(crate) fn on_removed(&mut self, from: Identity, by: EntryId, rejoins: bool) {
        let me = self.core.me.peer;
        if rejoins
            && from.peer.id != me.id
            && let Some(discovery) = &mut self.core.discovery
        {
            // All members that this node lists may have left while it was absent.
            discovery.add_contact(from.peer.id);
        }

        let is_member = self.core.configurations.configuration().contains(me);
        let is_voter = self.core.configurations.configuration().is_voter(me);
        let (index, committed) = self.core.configurations.at(self.core.commit_index);
        let is_outdated = by.index < index || committed.contains(me) && by.index == index;
        // This node's own committed entries confirm that it was removed.
        let is_confirmed = self.core.configurations.was_removed(self.core.commit_index)
            && by.index >= index
            && !is_voter;
        let is_joining = self.core.hard.join_requested && self.core.discovery.is_some();
        let is_newly_admitted = self.core.is_newly_admitted();
        // The join succeeded, and the group removed this node afterwards.
        let was_admitted =
            is_newly_admitted && self.core.is_after_configuration(by) && !self.core.may_be_lost(by);
        let is_new = match self.core.hard.removed {
            Some(removed) => {
                was_admitted || by.index > removed.index && self.core.is_new_reason(rejoins)
            }
            None if is_member => {
                was_admitted
                    || (self.core.is_after_configuration(by) || is_confirmed)
                        && !(is_joining && is_newly_admitted)
            }
            // A joining node is not a member yet, so the notification adds nothing.
            None => !is_joining && !self.core.has_vote_after(by),
        };
        if matches!(self.role, Role::Leader(_)) || is_outdated || !is_new {
            return self.core.drop_envelope(from, DropReason::Unexpected);
        }
        self.core.hard.join_requested &= !was_admitted;
        self.core.record_removal(by, rejoins);
        self.become_follower(None);
    }
}

impl Core {
    /// Whether a later notification changes the reason for the removal: the group has forgotten
    /// this node, or has added it again and then removed it for not responding.
    fn is_new_reason(&self, rejoins: bool) -> bool {
        let recorded = if rejoins { AutomaticReturn::No } else { AutomaticReturn::Active };
        self.hard.automatic_return == recorded
    }

    /// Records the removal of a leader that steps down after it was removed. It needs no
    /// notification.
    pub(crate) fn record_own_removal(&mut self) {
        let is_member = self.configurations.configuration().contains(self.me.peer);
        let is_committed = self.configurations.index() <= self.commit_index;
        if !is_member && is_committed && self.hard.removed.is_none() {
            self.record_committed_removal();
        }
    }

    /// Records that this node's committed configuration does not contain it.
    pub(super) fn record_committed_removal(&mut self) {
        self.record_removal(self.committed_configuration_id(), self.is_absent(self.me.peer));
    }

    fn record_removal(&mut self, by: EntryId, rejoins: bool) {
        self.hard.removed = Some(by);
        // A node that the application has left stays outside.
        let has_left = self.hard.automatic_return == AutomaticReturn::Stopped;
        let rejoins = rejoins && !has_left;
        if !has_left {
            self.hard.automatic_return =
                if rejoins { AutomaticReturn::Active } else { AutomaticReturn::No };
        }
        if rejoins {
            self.return_to_group();
        } else {
            // A join that the application requested continues: the request may be later than the
            // removal. Otherwise this node only contacts the group again after such a request.
            self.hard.join_requested &= !self.is_joining_as(JoinRole::Former);
            if !self.hard.join_requested {
                self.discovery = None;
            }
        }
        self.outbox.save_hard_state();
        self.emit(Event::Removed { index: by.index, rejoins });
        self.outgoing.notify(Notice::MembersChanged);
    }

    /// Whether an entry is later than the configuration in force, which may not be committed.
    pub(super) fn is_after_configuration(&self, entry: EntryId) -> bool {
        let index = self.configurations.index();
        match self.log.term_at(index) {
            Some(term) => (entry.term, entry.index) > (term, index),
            // The configuration is in the snapshot and therefore committed.
            None => entry.index > index,
        }
    }

    /// Whether this node votes in a configuration after a removal. Only admitted learners are promoted, so that removal has ended.
    fn has_vote_after(&self, removal: EntryId) -> bool {
        let Some(index) = self.configurations.last_with_vote() else { return false };
        // A configuration of an earlier term may be in another branch of the log.
        index > removal.index && self.log.term_at(index).is_none_or(|term| term >= removal.term)
    }

    /// Whether the configuration in force admits this node after its removal, or after a committed
    /// configuration that does not keep it.
    fn is_newly_admitted(&self) -> bool {
        let me = self.me.peer;
        let was_member = match self.hard.removed {
            Some(by) => self.is_after_configuration(by),
            None => self.configurations.at(self.commit_index).1.remains_member(me),
        };
        self.configurations.configuration().remains_member(me) && !was_member
    }

    /// Whether the configuration in force may have been lost, although the later entry `committed`
    /// was not.
    ///
    /// That is impossible if both are of the same term, since a leader commits its entries in
    /// order. It is also impossible if this node votes, since only admitted learners are promoted.
    fn may_be_lost(&self, committed: EntryId) -> bool {
        let index = self.configurations.index();
        index > self.commit_index
            && self.log.term_at(index) != Some(committed.term)
            && !self.configurations.configuration().is_voter(self.me.peer)
    }
}
