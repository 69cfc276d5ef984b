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

use crate::raft::roles::Leader;
use crate::raft::state::Core;
use crate::types::{Configuration, Peer};

impl Leader {
    /// Removes or demotes a member that has been silent for too long. A lobby also demotes its second voter.
    /// Does nothing while another change is in progress, so there is one such change at a time.
    pub(in crate::raft) fn change_silent_members(&mut self, core: &mut Core) {
        if !self.may_begin_change(core) {
            return;
        }
        if let Some(target) = self.silent_removal(core) {
            core.counters.silent_removals += 1;
            self.append_configuration(core, target);
        } else if let Some(target) =
            self.silent_demotion(core).or_else(|| core.demotion_by_policy())
        {
            core.counters.demotions += 1;
            self.append_configuration(core, target);
        }
    }

    /// Returns the configuration without a member that has been silent for too long: a learner, or
    /// a voter if enough voters remain.
    fn silent_removal(&self, core: &Core) -> Option<Configuration> {
        let limit = |peer| core.config.remove_after.into_iter().chain(core.seat_expiry(peer)).min();
        let configuration = core.configurations.configuration();
        let may_remove = |peer: &Peer| {
            !configuration.is_voter(*peer)
                || core.has_spare_voters()
                || core.is_replaced_player(*peer)
        };
        configuration
            .peers()
            .filter(|&peer| {
                limit(peer).is_some_and(|limit| self.is_silent(core, peer, limit.get()))
            })
            .filter(may_remove)
            .filter_map(|peer| configuration.without_silent(peer).ok())
            .find(|target| self.has_responsive_majority(core, target))
    }

    /// Returns the configuration in which a voter that has been silent for too long is a learner,
    /// if enough voters remain.
    fn silent_demotion(&self, core: &Core) -> Option<Configuration> {
        let limit = core.config.demote_after?.get();
        let configuration = core.configurations.configuration();
        if !core.has_spare_voters() {
            return None;
        }
        let silent = configuration.voters().find(|&peer| self.is_silent(core, peer, limit))?;
        configuration.demoted(silent).ok()
    }

    /// Whether a member has not responded to this leader for `limit` ticks. The time before its
    /// election does not count.
    fn is_silent(&self, core: &Core, peer: Peer, limit: u64) -> bool {
        let last_reply_at = self.progress.get(&peer).map(|progress| progress.last_reply_at);
        last_reply_at.is_some_and(|at| core.clock.now.saturating_sub(at) >= limit)
    }
}

impl Core {
    /// Contacts the absent member that was contacted longest ago.
    pub(in crate::raft) fn greet_absent_member(&mut self) {
        let committed = self.configurations.at(self.commit_index).1;
        let ids = committed.absent().map(|peer| peer.id);
        if let Some(id) = ids.min_by_key(|&id| self.peers.last_hello(id)) {
            self.send_hello(id, 0);
        }
    }

    fn has_spare_voters(&self) -> bool {
        self.configurations.configuration().voters().count() as u64 > self.config.min_voters
    }
}
