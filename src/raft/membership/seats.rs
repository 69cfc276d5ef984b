//! Free seats: how a leader replaces members that are not expected to return.
//!
//! The embedder marks members as [replaceable](crate::Node::set_replaceable). The seat of such a
//! member is *free* while it does not respond. The joint change that promotes a learner also removes
//! one voter with a free seat, so the majority does not grow with each replaced node.
//!
//! The removed member becomes [absent](super::silence). If it was only cut off, it joins again.

use alloc::vec::Vec;

use crate::raft::roles::Leader;
use crate::raft::state::{Core, Raft};
use crate::types::{Configuration, MemberRole, Peer, Ticks};

impl Raft {
    pub(crate) fn set_replaceable(&mut self, members: impl Iterator<Item = (Peer, Ticks)>) {
        self.core.seats.replaceable =
            members.filter(|(peer, _)| *peer != self.core.me.peer).collect();
    }
}

impl Leader {
    /// Adds to the promotion of `learners` that each takes a free seat, if there is one. Returns
    /// `None` if the promotion must wait, since it is not known yet whether a seat is free.
    pub(super) fn take_free_seats(
        &self,
        core: &Core,
        mut promoted: Configuration,
        learners: &[Peer],
    ) -> Option<Configuration> {
        let current = core.configurations.configuration();
        let metadata = |peer| current.member(peer).map(|member| &member.metadata);
        for &learner in learners.iter().filter(|&&learner| !has_predecessor(current, learner)) {
            let may_be_free = |voter: &Peer| {
                core.seats.replaceable.contains_key(voter)
                    && current.is_voter(*voter)
                    && !self.has_replied_since_change(core, *voter)
            };
            let voters: Vec<Peer> = promoted.new_voters().filter(may_be_free).collect();
            // Equal metadata, such as an address, indicates whom the learner succeeds.
            let rank = |voter: &Peer| {
                (metadata(*voter) != metadata(learner), self.is_responsive(core, *voter))
            };
            match voters.into_iter().min_by_key(rank) {
                Some(voter) if self.is_responsive(core, voter) => return None,
                Some(voter) => promoted.remove_silent_voter(voter),
                None => break,
            }
        }
        Some(promoted)
    }

    /// Returns the time at which the next seat becomes free, if a promotion may wait for that.
    #[inline]
    pub(in crate::raft) fn next_free_seat(&self, core: &Core) -> u64 {
        let replaceable = &core.seats.replaceable;
        if replaceable.is_empty() || !core.configurations.configuration().has_pending_promotion() {
            return u64::MAX;
        }
        let timeout = core.config.election_timeout.get();
        let members = replaceable.keys().filter_map(|peer| self.progress.get(peer));
        let silent_at = members.map(|progress| progress.last_reply_at.saturating_add(timeout));
        silent_at.filter(|at| *at > core.clock.now).min().unwrap_or(u64::MAX)
    }

    /// Whether a member responds, and has done so since the last learner was admitted. Its successor
    /// may arrive within an election timeout of its end.
    fn has_replied_since_change(&self, core: &Core, peer: Peer) -> bool {
        let has_replied = self.progress.get(&peer).is_some_and(|progress| {
            // The time of a reply proves nothing, since the network may have delayed it.
            progress.match_index() >= core.configurations.index()
                || progress.acked_round > self.round_at_change
        });
        has_replied && self.is_responsive(core, peer)
    }
}

impl Core {
    /// Returns the silence after which a member is removed although no node takes its seat.
    pub(super) fn seat_expiry(&self, peer: Peer) -> Option<Ticks> {
        self.seats.replaceable.get(&peer).map(|ticks| self.config.election_timeout.max(*ticks))
    }
}

/// Whether the promotion of a learner removes another member anyway.
fn has_predecessor(configuration: &Configuration, learner: Peer) -> bool {
    let role = configuration.member(learner).map(|member| member.role);
    matches!(role, Some(MemberRole::Learner { replaces: Some(_), .. }))
        || configuration.incarnations(learner.id).count() > 1
}
