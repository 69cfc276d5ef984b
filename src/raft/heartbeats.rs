//! Heartbeats: how a leader keeps its followers from starting an election, and steps down when a
//! quorum does not reply.

use alloc::vec::Vec;

use super::roles::Follower;
use super::state::{Raft, Role};
use crate::config::Priority;
use crate::interface::{DropReason, Event, ProtocolViolation};
use crate::types::{Identity, Index, Peer};
use crate::wire::{Capabilities, Message};

impl Raft {
    /// Starts a round of heartbeats. Once a quorum has replied to it, the reads that were requested
    /// before it are confirmed.
    ///
    /// Raft Figure 2, leaders: heartbeats prevent election timeouts.
    pub(super) fn send_heartbeats(&mut self) {
        let (term, commit) = (self.hard.term, self.commit_index);
        let Role::Leader(leader) = &mut self.role else { return };
        leader.round += 1;
        let round = leader.round;
        leader.round_commit = commit;
        leader.next_heartbeat = self.now.saturating_add(self.config.heartbeat_interval.get());
        if commit >= leader.first_index {
            leader.reads.on_round_started(round, commit);
        }
        for progress in leader.progress.values_mut() {
            progress.on_heartbeat_sent(round);
        }
        if self.config.verbose {
            self.emit(Event::Heartbeat { leader: self.me });
        }
        self.begin_confirmation();
        for &peer in self.configurations.others().iter() {
            let confirmed = self.confirmed_round(peer);
            self.send_to(peer, Message::Heartbeat { term, commit, round, confirmed });
        }
        self.confirm_reads();
    }

    pub(super) fn on_heartbeat(
        &mut self,
        from: Identity,
        commit: Index,
        (round, confirmed): (u64, u64),
    ) {
        if !self.accept_leader(from) {
            return;
        }
        if self.config.verbose {
            self.emit(Event::Heartbeat { leader: from });
        }
        self.on_leader_commit(commit);
        self.on_confirmed(round, confirmed, commit);
        let (term, matched) = (self.hard.term, self.matched);
        let durable = if self.outbox.hard_state_durable() {
            self.durable().min(matched)
        } else {
            Index::ZERO
        };
        self.observe_disk(commit);
        let capabilities = self.capabilities();
        // Not deferred until a write is durable: a slow disk must not cause an election.
        self.send_in_group(
            from,
            Message::HeartbeatReply { term, round, matched, durable, capabilities },
        );
    }

    pub(super) fn on_heartbeat_reply(
        &mut self,
        from: Identity,
        round: u64,
        (matched, durable): (Index, Index),
        capabilities: Capabilities,
    ) {
        let last = self.log.last().index;
        let Role::Leader(leader) = &mut self.role else {
            return self.drop_envelope(from, DropReason::Unexpected);
        };
        let Some(progress) = leader.progress.get_mut(&from.peer) else {
            return self.drop_envelope(from, DropReason::Unexpected);
        };
        if round > leader.round || matched > last || durable > matched {
            let reason = DropReason::ProtocolViolation(ProtocolViolation::InvalidHeartbeatReply);
            return self.drop_envelope(from, reason);
        }
        progress.on_reply(self.elapsed);
        progress.capabilities = Some(capabilities);
        let lost = progress.heartbeat_reply_shows_loss(round, matched);
        let acknowledged = progress.acknowledged();
        if self.backlogs.contain(from.peer.id, progress.last_sent_at, self.now) {
            // The heartbeat may have overtaken entries, so the reply does not show their loss. If
            // some are lost, the window fills, the backlog ends, and a later reply shows it.
            progress.acked_round = progress.acked_round.max(round);
        } else {
            progress.on_heartbeat_reply(round, matched);
        }
        if progress.on_matched(durable) {
            self.advance_commit();
        }
        if lost {
            self.report_entries_lost(from, acknowledged);
        }
        self.confirm_reads();
    }

    /// Steps down if no quorum has replied within an election timeout (Raft thesis §6.2). Emits an
    /// event for each member that stopped replying.
    pub(super) fn check_quorum(&mut self) {
        let Role::Leader(leader) = &mut self.role else { return };
        if leader.next_quorum_check > self.now {
            return;
        }
        let me = self.me.peer;
        let has_quorum = self.configurations.configuration().is_quorum(|peer| {
            peer == me || leader.progress.get(&peer).is_some_and(|progress| progress.active)
        });
        if !has_quorum {
            self.become_follower(None);
            return self.record_own_removal();
        }
        let silent: Vec<Peer> = leader
            .progress
            .iter_mut()
            .filter_map(|(peer, progress)| progress.check_activity().then_some(peer))
            .collect();
        leader.next_quorum_check = self.now.saturating_add(self.config.election_timeout.get());
        silent.into_iter().for_each(|peer| self.emit(Event::PeerUnresponsive { peer }));
    }

    /// Accepts the sender as the leader of the current term. Returns false if that is impossible:
    /// Raft §5.2 allows at most one leader per term.
    pub(super) fn accept_leader(&mut self, from: Identity) -> bool {
        let earliest_election = self.earliest_election();
        match &mut self.role {
            Role::Follower(follower) if follower.leader == Some(from) => {
                follower.earliest_election = earliest_election;
                return true;
            }
            Role::Follower(Follower { leader: None, .. })
            | Role::PreCandidate(_)
            | Role::Candidate(_) => {}
            Role::Follower(_) | Role::Leader(_) => {
                let reason = DropReason::ProtocolViolation(ProtocolViolation::SecondLeader);
                self.drop_envelope(from, reason);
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

    /// Whether a member has replied to this leader within the last election timeout.
    pub(super) fn is_responsive(&self, peer: Peer) -> bool {
        let Role::Leader(leader) = &self.role else { return false };
        let timeout = self.config.election_timeout.get();
        leader
            .progress
            .get(&peer)
            .is_some_and(|progress| self.now.saturating_sub(progress.last_reply_at) < timeout)
    }

    /// What this node supports, for the leader.
    pub(super) fn capabilities(&self) -> Capabilities {
        let low_priority = self.config.priority == Priority::Low;
        Capabilities { versions: self.config.versions(), low_priority }
    }
}
