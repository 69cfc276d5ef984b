//! Silent members: how a leader demotes and removes them.
//!
//! A dead voter raises the number of votes needed, and a group has at most 63 members. So a leader
//! can [demote](crate::Config::demote_after) silent voters and [remove](crate::Config::remove_after)
//! silent members. The group remembers those that it removed, as *absent*, since the leader cannot
//! distinguish a dead member from one that is cut off:
//!
//! 1. The configuration without the member lists it as absent. All members thus have the reason for
//!    its removal, whichever leads later.
//! 2. When the member returns, it contacts the group, and any member sends it that reason in a
//!    [`Removed`](crate::wire::Message::Removed) message. A member that had been removed before, and
//!    was down or cut off while it was added again, does not contact the group. So the leader sends
//!    a `Hello` to one absent member in each heartbeat interval.
//! 3. It asks to join in its former role, also after a restart, until it is a member again. The
//!    leader refuses if the group no longer lists it as absent, since an administrator may have
//!    removed it.

use crate::raft::state::{Raft, Role};
use crate::types::{Configuration, Peer};

impl Raft {
    /// Removes or demotes a member that has been silent for too long. Does nothing while another
    /// change is in progress, so there is one such change at a time.
    pub(in crate::raft) fn change_silent_members(&mut self) {
        if !self.may_begin_change() {
            return;
        }
        if let Some(target) = self.silent_removal() {
            self.counters.silent_removals += 1;
            self.append_configuration(target);
        } else if let Some(target) = self.silent_demotion() {
            self.counters.demotions += 1;
            self.append_configuration(target);
        }
    }

    /// Contacts the absent member that was contacted longest ago.
    pub(in crate::raft) fn greet_absent_member(&mut self) {
        let committed = self.configurations.at(self.commit_index).1;
        let ids = committed.absent().map(|peer| peer.id);
        if let Some(id) = ids.min_by_key(|&id| self.peers.last_hello(id)) {
            self.send_hello(id, 0);
        }
    }

    /// Returns the configuration without a member that has been silent for too long: a learner, or
    /// a voter if enough voters remain.
    fn silent_removal(&self) -> Option<Configuration> {
        let limit = |peer| self.config.remove_after.into_iter().chain(self.seat_expiry(peer)).min();
        let configuration = self.configurations.configuration();
        let may_remove = |peer: &Peer| !configuration.is_voter(*peer) || self.has_spare_voters();
        configuration
            .peers()
            .filter(|&peer| limit(peer).is_some_and(|limit| self.is_silent(peer, limit.get())))
            .filter(may_remove)
            .filter_map(|peer| configuration.without_silent(peer).ok())
            .find(|target| self.has_responsive_majority(target))
    }

    /// Returns the configuration in which a voter that has been silent for too long is a learner,
    /// if enough voters remain.
    fn silent_demotion(&self) -> Option<Configuration> {
        let limit = self.config.demote_after?.get();
        let configuration = self.configurations.configuration();
        if !self.has_spare_voters() {
            return None;
        }
        let silent = configuration.voters().find(|&peer| self.is_silent(peer, limit))?;
        configuration.demoted(silent).ok()
    }

    fn has_spare_voters(&self) -> bool {
        self.configurations.configuration().voters().count() as u64 > self.config.min_voters
    }

    /// Whether a member has not responded to this leader for `limit` ticks. The time before its
    /// election does not count.
    fn is_silent(&self, peer: Peer, limit: u64) -> bool {
        let Role::Leader(leader) = &self.role else { return false };
        let last_reply_at = leader.progress.get(&peer).map(|progress| progress.last_reply_at);
        last_reply_at.is_some_and(|at| self.now.saturating_sub(at) >= limit)
    }
}
