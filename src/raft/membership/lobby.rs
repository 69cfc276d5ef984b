//! What the leader of a lobby does differently. Its server decides the rest, and sets a
//! [`LobbyPolicy`].
//!
//! Players crash often, and nobody starts them again. So a silent voter must not keep the others from leaving.

use crate::raft::admin_requests::are_removals;
use crate::raft::roles::Leader;
use crate::raft::state::{Core, Raft, Role};
use crate::types::{Configuration, LobbyPolicy, Peer};
use crate::wire::Task;

impl Raft {
    pub(crate) fn set_lobby_policy(&mut self, policy: LobbyPolicy) {
        let former = self.core.seats.lobby();
        if former.is_none_or(|former| former.promotable != policy.promotable)
            && let Role::Leader(leader) = &mut self.role
        {
            leader.round_at_nomination = leader.round;
        }
        self.core.seats.lobby = Some(policy);
    }
}

impl Leader {
    /// Whether a removal waits until each voter has replied since the request, or is silent. A change that needs
    /// a voter that has just crashed can neither be completed nor reverted.
    ///
    /// The silence is measured at `next_check`, so that the wait ends in a tick that is announced.
    pub(in crate::raft) fn awaits_voters(&self, core: &Core, task: &Task) -> bool {
        let Task::Change(changes) = task else { return false };
        let limit = core.config.election_timeout.get() + core.config.heartbeat_interval.get();

        core.seats.lobby().is_some()
            && are_removals(changes)
            && self.progress.iter().any(|(peer, progress)| {
                progress.acked_round <= self.admin.waits_since_round
                    && self.next_check.saturating_sub(progress.last_reply_at) < limit
                    && core.configurations.configuration().is_voter(*peer)
            })
    }

    /// Whether the policy names a learner. An only voter will depend on that learner, so it first waits for a reply:
    /// a learner that has waited for its vote may have crashed a moment ago.
    pub(super) fn may_promote(&self, core: &Core, learner: Peer) -> bool {
        let Some(policy) = core.seats.lobby() else { return true };
        if policy.index != core.configurations.index() || !policy.promotable.contains(&learner) {
            return false;
        }

        let progress = self.progress.get(&learner);
        let has_replied = progress.is_some_and(|it| it.acked_round > self.round_at_nomination);
        has_replied || core.configurations.configuration().voters().count() > 1
    }

    /// Adds to a change that the silent voters become learners.
    pub(super) fn demote_silent_voters(&self, core: &Core, target: &mut Configuration) {
        for &peer in core.configurations.others() {
            if !self.is_responsive(core, peer) {
                target.demote_if_voter(peer);
            }
        }
    }
}

impl Core {
    pub(in crate::raft) fn is_in_lobby(&self) -> bool {
        self.seats.lobby().is_some()
    }

    /// Returns the configuration in which the voter that the policy names is a learner.
    pub(super) fn demotion_by_policy(&self) -> Option<Configuration> {
        self.configurations.configuration().demoted(self.voter_to_demote()?).ok()
    }

    pub(super) fn voter_to_demote(&self) -> Option<Peer> {
        let policy = self.seats.lobby()?;
        policy.demoted.filter(|_| policy.index == self.configurations.index())
    }

    pub(super) fn is_replaced_player(&self, voter: Peer) -> bool {
        self.seats.lobby().is_some_and(|policy| policy.replaced == Some(voter))
    }
}
