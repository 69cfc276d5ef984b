//! Finds out why a node has no leader, or why the heartbeats of a leader are answered late.
//!
//! Such a node sends a *probe* to the voters once per election timeout. A probe is a `Hello` whose
//! number contains the time, so the reply of any release shows the round trip. The first probe follows
//! an election timeout after the symptom, so a healthy group sends none, and most elections need none.

use super::PATIENCE;
use crate::interface::Problem;
use crate::raft::roles::Leader;
use crate::raft::state::{Core, Raft, Role};
use crate::raft::symptoms::{Probes, Reply};
use crate::types::{GroupId, Identity, Peer};
use crate::wire::{Address, Message};

impl Raft {
    /// Sends the next round of probes, or ends them if the symptom has passed.
    pub(in crate::raft) fn probe(&mut self) {
        if !self.has_symptom() {
            self.core.probes = Probes { checked: self.core.probes.checked, ..Probes::new() };
            return;
        }
        let core = &mut self.core;
        core.probes.rounds += 1;
        core.probes.next_at = core.earliest_election();
        let configuration = core.configurations.configuration();
        core.probes.replies.retain(|peer, _| configuration.is_voter(*peer));
        for Peer { id, .. } in core.other_voters() {
            let hello = Message::Hello { attempt: Message::PROBE | core.clock.now };
            core.send_envelope(core.hard.group, Address { id, run: None }, hello);
        }
    }

    /// Returns the problem if no quorum answers the probes, or none in time.
    pub(super) fn quorum_problem(&self) -> Option<Problem> {
        let Core { probes, clock, config, me, .. } = &self.core;
        if probes.rounds <= PATIENCE || !self.has_symptom() {
            return None;
        }
        let timeout = config.election_timeout.get();
        let round_trip = |peer: Peer| {
            let is_recent = |it: &&Reply| clock.now - it.received_at <= PATIENCE * timeout;
            let reply = probes.replies.get(&peer).filter(is_recent);
            reply.map(|it| it.round_trip).or((peer == me.peer).then_some(0))
        };
        let configuration = self.configuration();
        let suffices = |limit: &u64| {
            configuration.is_quorum(|peer| round_trip(peer).is_some_and(|it| it <= *limit))
        };
        match configuration.voters().filter_map(round_trip).filter(suffices).min() {
            Some(ticks) => (ticks >= timeout).then(|| Problem::slow_network(ticks, timeout)),
            // A follower needs no links to the other followers.
            None if self.leader().is_some() => None,
            None => {
                let silent = configuration.voters().filter(|peer| round_trip(*peer).is_none());
                Some(Problem::no_majority(silent.map(|peer| peer.id)))
            }
        }
    }

    /// Whether this member lacks a leader that has committed an entry, or leads with late replies. On
    /// slow links, leaders are elected now and then, and step down before their first commit.
    fn has_symptom(&self) -> bool {
        let core = &self.core;
        let has_committed = core.log.term_at(core.commit_index) == Some(core.hard.term);
        let is_late = matches!(self.role, Role::Leader(_)) && core.probes.is_late;
        core.is_member() && (self.leader().is_none() || !has_committed || is_late)
    }
}

impl Leader {
    /// Starts to probe if heartbeats are answered late. Called after each quorum check. That check
    /// passes with any round trip, as long as replies to earlier heartbeats keep arriving.
    pub(in crate::raft) fn check_round_trip(&self, core: &mut Core) {
        let (term, round) =
            core::mem::replace(&mut core.probes.checked, (core.hard.term, self.round));
        let has_answered = |peer| {
            peer == core.me.peer
                || self.progress.get(&peer).is_some_and(|it| it.acked_round >= round)
        };
        core.probes.is_late =
            term == core.hard.term && !core.configurations.configuration().is_quorum(has_answered);
        if core.probes.is_late {
            core.begin_probes();
        }
    }
}

impl Core {
    pub(in crate::raft) fn begin_probes(&mut self) {
        if self.is_member() {
            self.probes.next_at = self.probes.next_at.min(self.earliest_election());
        }
    }

    pub(in crate::raft) fn on_probe_reply(
        &mut self,
        group: Option<GroupId>,
        from: Identity,
        sent_at: u64,
    ) {
        let (now, timeout) = (self.clock.now, self.config.election_timeout.get());
        let latest = self.probes.replies.get(&from.peer);
        let is_expected = self.probes.rounds > 0
            && sent_at <= now
            && latest.is_none_or(|it| it.sent_at < sent_at)
            && (group.is_none() || group == self.hard.group)
            && self.configurations.configuration().is_voter(from.peer);
        if !is_expected {
            return;
        }
        // After an outage, old replies arrive in a burst. On slow links, they arrive one by one.
        let earlier = latest.map_or(0, |it| match now - it.received_at {
            gap if gap > PATIENCE * timeout => 0,
            gap if gap < timeout.div_ceil(2) => it.round_trip,
            _ => it.received_at - it.sent_at,
        });
        let round_trip = earlier.min(now - sent_at);
        self.probes.replies.insert(from.peer, Reply { sent_at, received_at: now, round_trip });
    }
}
