//! Heartbeats: how a leader keeps its followers from starting an election, and steps down when a
//! quorum does not reply.

use alloc::vec::Vec;

use super::roles::{Follower, Leader};
use super::state::{Core, Raft, Role};
use crate::config::Priority;
use crate::interface::{DropReason, Event, ProtocolViolation};
use crate::types::{Identity, Index, Peer};
use crate::wire::{Capabilities, Message};

/// The content of a [`Message::HeartbeatReply`].
#[derive(Clone, Copy, Debug)]
pub(super) struct FollowerReport {
    pub(super) round: u64,
    pub(super) matched: Index,
    pub(super) durable: Index,
    pub(super) capabilities: Capabilities,
}

impl Raft {
    /// Accepts the sender as the leader of the current term. Returns false if that is impossible:
    /// Raft §5.2 allows at most one leader per term.
    #[inline]
    pub(super) fn accept_leader(&mut self, from: Identity) -> bool {
        let earliest_election = self.core.earliest_election();
        if let Role::Follower(follower) = &mut self.role
            && follower.leader == Some(from)
        {
            follower.earliest_election = earliest_election;
            follower.leader_alive_until = earliest_election;
            return true;
        }
        self.accept_new_leader(from)
    }

    #[cold]
    fn accept_new_leader(&mut self, from: Identity) -> bool {
        match &self.role {
            Role::Follower(Follower { leader: None, .. })
            | Role::PreCandidate(_)
            | Role::Candidate(_) => {}
            Role::Follower(_) | Role::Leader(_) => {
                let reason = DropReason::ProtocolViolation(ProtocolViolation::SecondLeader);
                self.core.drop_envelope(from, reason);
                return false;
            }
        }
        // Raft §5.2: a candidate that gets a message from the leader of its term follows it.
        self.become_follower(Some(from));
        true
    }

    pub(super) fn is_led_by(&self, node: Identity) -> bool {
        matches!(&self.role, Role::Follower(follower) if follower.leader == Some(node))
    }
}

impl Leader {
    /// Starts a round of heartbeats. Once a quorum has replied to it, the reads that were requested
    /// before it are confirmed.
    ///
    /// Raft Figure 2, leaders: heartbeats prevent election timeouts.
    pub(super) fn send_heartbeats(&mut self, core: &mut Core) {
        let commit = core.commit_index;
        self.round += 1;
        let round = self.round;
        self.next_heartbeat = core.clock.now.saturating_add(core.config.heartbeat_interval.get());
        if commit >= self.first_index {
            self.reads.on_round_started(commit, self.announcements.demand(round));
        }
        for (_, progress) in &mut self.progress {
            progress.on_heartbeat_sent(round);
            progress.renew_goal(commit, core.clock.elapsed, core.config.election_timeout.get());
        }
        if core.config.verbose {
            core.emit(Event::Heartbeat { leader: core.me });
        }
        self.begin_confirmation(core);
        for position in 0..core.configurations.others().len() {
            let peer = core.configurations.others()[position];
            core.send_to(peer, self.heartbeat(core, peer));
        }
        self.confirm_reads(core);
    }

    fn heartbeat(&self, core: &Core, to: Peer) -> Message {
        let progress = self.progress.get(&to).expect("a leader tracks all other members");
        let commit = progress.commit_to_send(core.commit_index, &self.announcements);
        // The follower relies on a confirmation once it has applied the commit index beside it.
        let confirmed =
            if commit == core.commit_index { self.confirmed_round(core, to) } else { 0 };
        Message::Heartbeat { term: core.hard.term, commit, round: self.round, confirmed }
    }

    pub(super) fn on_heartbeat_reply(
        &mut self,
        core: &mut Core,
        from: Identity,
        reply: FollowerReport,
    ) {
        let FollowerReport { round, matched, durable, capabilities } = reply;
        let last = core.log.last().index;
        let Some(progress) = self.progress.get_mut(&from.peer) else {
            return core.drop_envelope(from, DropReason::Unexpected);
        };
        if round > self.round || matched > last || durable > matched {
            let reason = DropReason::ProtocolViolation(ProtocolViolation::InvalidHeartbeatReply);
            return core.drop_envelope(from, reason);
        }
        progress.on_reply(core.clock.elapsed);
        progress.capabilities = Some(capabilities);
        let lost = progress.heartbeat_reply_shows_loss(round, matched);
        let acknowledged = progress.acknowledged();
        if core.backlogs.contain(from.peer.id, progress.last_sent_at, core.clock.now) {
            // The heartbeat may have overtaken entries, so the reply does not show their loss. If
            // some are lost, the window fills, the backlog ends, and a later reply shows it.
            progress.acked_round = progress.acked_round.max(round);
        } else {
            progress.on_heartbeat_reply(round, matched);
        }
        if progress.on_matched(durable) {
            self.advance_commit(core);
        }
        self.announcements.on_reply(from, round, durable, core.commit_index);
        if lost {
            core.report_entries_lost(from, acknowledged);
        }
        self.confirm_reads(core);
    }

    /// Returns false if no quorum has replied within an election timeout (Raft thesis §6.2).
    /// Otherwise emits an event for each member that stopped replying.
    pub(super) fn check_quorum(&mut self, core: &mut Core) -> bool {
        if self.next_quorum_check > core.clock.now {
            return true;
        }
        let me = core.me.peer;
        let has_quorum = core.configurations.configuration().is_quorum(|peer| {
            peer == me || self.progress.get(&peer).is_some_and(|progress| progress.active)
        });
        if !has_quorum {
            return false;
        }
        core.count_contact();
        let silent: Vec<Peer> = self
            .progress
            .iter_mut()
            .filter_map(|(peer, progress)| progress.check_activity().then_some(*peer))
            .collect();
        self.next_quorum_check = core.clock.now.saturating_add(core.config.election_timeout.get());
        silent.into_iter().for_each(|peer| core.emit(Event::PeerUnresponsive { peer }));
        true
    }

    /// Whether a member has replied to this leader within the last election timeout.
    pub(super) fn is_responsive(&self, core: &Core, peer: Peer) -> bool {
        let timeout = core.config.election_timeout.get();
        self.progress
            .get(&peer)
            .is_some_and(|progress| core.clock.now.saturating_sub(progress.last_reply_at) < timeout)
    }
}

impl Core {
    pub(super) fn on_heartbeat(
        &mut self,
        from: Identity,
        commit: Index,
        round: u64,
        confirmed: u64,
    ) {
        if self.config.verbose {
            self.emit(Event::Heartbeat { leader: from });
        }
        self.count_contact();
        self.on_leader_commit(commit);
        self.on_confirmed(round, confirmed, commit);
        let (term, matched) = (self.hard.term, self.matched);
        // This node may commit by itself, and then begin to write its hard state. If it reported 0 meanwhile,
        // the leader would answer a read without that commit.
        let durable = self.durably_matched().max(self.own_commits.committed);
        self.observe_disk(commit);
        let capabilities = self.capabilities();
        // Not deferred until a write is durable: a slow disk must not cause an election.
        self.send_in_group(
            from,
            Message::HeartbeatReply { term, round, matched, durable, capabilities },
        );
    }

    /// What this node supports, for the leader.
    pub(super) fn capabilities(&self) -> Capabilities {
        let low_priority = self.yields || self.config.priority == Priority::Low;
        Capabilities { versions: self.config.versions(), low_priority }
    }
}
