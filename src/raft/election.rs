//! Elections (Raft §5.2): pre-votes, votes, every reason to refuse one, and the start of
//! leadership.
//!
//! A node first asks the voters whether they would elect it (a pre-vote, Raft thesis §9.6). Only if
//! a quorum agrees does it start a new term and request votes, so an isolated node does not disturb
//! the group. `terms.rs` contains the transitions between terms and roles.

use alloc::boxed::Box;
use alloc::vec::Vec;

use litemap::LiteMap;

use super::announcements::{Announcements, Demand};
use super::ownership::{Leases, Owners};
use super::progress::Progress;
use super::read_queue::ReadQueue;
use super::roles::{AdminQueue, Candidate, Follower, Leader, PreCandidate};
use super::state::{Core, Raft, Role};
use crate::interface::{Diagnostic, Event, VoteRefusal};
use crate::log::{Entry, Payload};
use crate::types::{EntryId, GroupId, Identity, Peer, SortedSet, Term, small_map};
use crate::wire::Message;

/// A request for a vote or a pre-vote.
#[derive(Clone, Copy, Debug)]
struct VoteRequest {
    from: Identity,
    term: Term,
    last: EntryId,
    pre_vote: bool,
    /// Whether the leader requested this election.
    transfer: bool,
}

impl Raft {
    pub(super) fn become_pre_candidate(&mut self) {
        let deadline = self.core.draw_election_deadline();
        let granted = SortedSet::from_iter([self.core.me.peer]);
        self.change_role(Role::PreCandidate(PreCandidate { granted, deadline }));
        for peer in self.core.other_voters() {
            self.core.send_pre_vote(peer);
        }
        self.count_pre_votes();
    }

    /// Replies whether this node would vote for the sender in `term`. Changes no state.
    pub(super) fn on_pre_vote(
        &mut self,
        group: Option<GroupId>,
        from: Identity,
        term: Term,
        last: EntryId,
    ) {
        let ours = self.core.hard.term;
        let request = VoteRequest { from, term, last, pre_vote: true, transfer: false };
        match self.vote_refusal(request) {
            Some(reason) => {
                self.core.has_refused_candidate |= matches!(reason, VoteRefusal::LogBehind { .. });
                self.core.emit_vote_refused(request, reason);
                self.core.notify_if_removed(group, from);
                // The sender may have the only log that is complete enough to win. To win, it needs
                // the current term.
                self.core.send_in(group, from, Message::PreVoteRefused { term: ours });
            }
            None => self.core.send_in(group, from, Message::PreVoteGranted { term }),
        }
    }

    pub(super) fn on_pre_vote_granted(&mut self, from: Identity, term: Term) {
        match &mut self.role {
            Role::PreCandidate(candidate) if term == self.core.hard.term.next() => {
                candidate.granted.insert(from.peer);
                self.count_pre_votes();
            }
            // The pre-vote has ended, or the reply is for an earlier one.
            Role::PreCandidate(_) | Role::Follower(_) | Role::Candidate(_) | Role::Leader(_) => {}
        }
    }

    fn count_pre_votes(&mut self) {
        let Role::PreCandidate(candidate) = &self.role else { return };
        let configuration = self.core.configurations.configuration();
        if configuration.is_quorum(|peer| candidate.granted.contains(&peer)) {
            self.become_candidate(false);
        }
    }

    /// Starts a new term and votes for itself. `transfer`: the leader requested this election.
    ///
    /// Raft Figure 2, candidates. The other votes are requested once this one is durable.
    pub(super) fn become_candidate(&mut self, transfer: bool) {
        self.core.counters.elections_started += 1;
        let deadline = self.core.draw_election_deadline();
        self.core.begin_term(self.core.hard.term.next(), Some(self.core.me.peer));
        self.change_role(Role::Candidate(Candidate {
            granted: SortedSet::new(),
            own_vote_durable: false,
            transfer,
            deadline,
        }));
    }

    pub(super) fn on_request_vote(
        &mut self,
        from: Identity,
        term: Term,
        last: EntryId,
        transfer: bool,
    ) {
        let request = VoteRequest { from, term, last, pre_vote: false, transfer };
        let refusal = self.vote_refusal(request);
        if let Some(reason @ VoteRefusal::LeaderAlive { .. }) = refusal {
            // Adopting the term would depose that leader.
            return self.core.emit_vote_refused(request, reason);
        }
        if term > self.core.hard.term {
            self.follow_term(term);
        }
        if let Some(reason) = refusal {
            let term = self.core.hard.term;
            self.core.emit_vote_refused(request, reason);
            return self
                .core
                .send_in_group(from, Message::RequestVoteReply { term, granted: false });
        }
        if self.core.hard.vote.is_none() {
            self.core.hard.vote = Some(from.peer);
            self.core.outbox.save_hard_state();
        }
        // Raft §5.2: granting a vote restarts the election timeout.
        let earliest_election = self.core.earliest_election();
        match &mut self.role {
            Role::Follower(follower) => follower.earliest_election = earliest_election,
            Role::PreCandidate(_) => self.become_follower(None),
            Role::Candidate(_) | Role::Leader(_) => {
                unreachable!("{} granted {from} a vote that it gave to itself", self.core.me)
            }
        }
        self.core.outbox.deferred_vote = Some(from);
        self.send_deferred();
    }

    pub(super) fn on_request_vote_reply(&mut self, from: Identity, granted: bool) {
        match &mut self.role {
            Role::Candidate(candidate) => {
                if granted {
                    candidate.granted.insert(from.peer);
                    self.count_votes();
                }
            }
            // The election has ended.
            Role::Follower(_) | Role::PreCandidate(_) | Role::Leader(_) => {}
        }
    }

    /// Raft §5.2: a candidate wins with the votes of a quorum.
    pub(super) fn count_votes(&mut self) {
        let Role::Candidate(candidate) = &self.role else { return };
        let configuration = self.core.configurations.configuration();
        if configuration.is_quorum(|peer| candidate.granted.contains(&peer)) {
            self.become_leader();
        }
    }

    fn become_leader(&mut self) {
        self.core.counters.elections_won += 1;
        self.core.count_contact();
        self.core.snapshots.incoming = None;
        self.change_role(Role::Leader(Box::new(Leader::new(&self.core))));
        if let Role::Leader(leader) = &mut self.role {
            // Raft §8: a no-op commits the entries of earlier terms.
            leader.append_entry(&mut self.core, Payload::Noop);
            leader.send_heartbeats(&mut self.core);
        }
    }

    /// Returns the first of all reasons to refuse a vote or a pre-vote, before its term is adopted.
    fn vote_refusal(&self, request: VoteRequest) -> Option<VoteRefusal> {
        let VoteRequest { from, term, last, pre_vote, transfer } = request;
        let ours = self.core.hard.term;
        let may_depose = pre_vote || (term > ours && !transfer);
        if may_depose && let Some(reason) = self.stickiness() {
            return Some(reason);
        }
        // Raft Figure 2, `RequestVote` 1. A pre-vote is for a term that has not begun.
        if term < ours || (pre_vote && term == ours) {
            return Some(VoteRefusal::StaleTerm { ours });
        }
        // Raft Figure 2, `RequestVote` 2: one vote per term, and only for an up-to-date log.
        match self.core.hard.vote.filter(|_| term == ours) {
            Some(candidate) if candidate != from.peer => {
                Some(VoteRefusal::AlreadyVoted { candidate })
            }
            Some(_) | None => self.core.log_refusal(last),
        }
    }

    /// Raft §6, end: a server refuses to vote within the minimum election timeout after a message
    /// from its leader.
    fn stickiness(&self) -> Option<VoteRefusal> {
        let leader = match &self.role {
            Role::Leader(_) => self.core.me.peer.id,
            Role::Follower(follower) => follower.live_leader(&self.core)?.peer.id,
            Role::PreCandidate(_) | Role::Candidate(_) => return None,
        };
        Some(VoteRefusal::LeaderAlive { leader })
    }

    /// Sends the current vote request again, to a voter that has just started.
    pub(super) fn repeat_vote_request(&mut self, peer: Peer) {
        if !self.core.configurations.configuration().is_voter(peer) {
            return;
        }
        match &self.role {
            Role::PreCandidate(_) => self.core.send_pre_vote(peer),
            Role::Candidate(candidate) if candidate.own_vote_durable => {
                candidate.send_request_vote(&mut self.core, peer);
            }
            Role::Candidate(_) | Role::Follower(_) | Role::Leader(_) => {}
        }
    }
}

impl Leader {
    fn new(core: &Core) -> Self {
        let last = core.log.last().index;
        let uncommitted_bytes = core.log.after(core.commit_index).map(Entry::size).sum();
        let others = core.configurations.others();
        let new_progress = || Progress::new(last, core.clock.elapsed, Demand::default());
        let progress = small_map(others.iter().map(|&peer| (peer, new_progress())));
        Self {
            progress,
            seen_proposals: LiteMap::new(),
            early_proposals: LiteMap::new(),
            round: 0,
            next_heartbeat: core.clock.now,
            next_check: core.clock.now,
            next_quorum_check: core.clock.now.saturating_add(core.config.election_timeout.get()),
            reads: ReadQueue::default(),
            announcements: Announcements::default(),
            owners: Owners::default(),
            leases: Leases::default(),
            first_index: last.next(),
            last_time_entry: last.next(),
            has_appended_time: false,
            has_appended_first_command: false,
            uncommitted_bytes,
            admin: AdminQueue::default(),
            round_at_change: 0,
            round_at_nomination: 0,
            removed_members: Vec::new(),
            applicants: LiteMap::new(),
            transfer: None,
            next_automatic_transfer: core.clock.now,
            last_confirmed: (core.outbox.confirmed(), core.clock.now),
        }
    }
}

impl Candidate {
    /// Counts a candidate's own vote and requests the others. Called once the hard state is
    /// durable.
    pub(super) fn request_votes(&mut self, core: &mut Core) {
        self.own_vote_durable = true;
        self.granted.insert(core.me.peer);
        for peer in core.other_voters() {
            self.send_request_vote(core, peer);
        }
    }

    fn send_request_vote(&self, core: &mut Core, peer: Peer) {
        let transfer = self.transfer;
        let (term, last) = (core.hard.term, core.log.last());
        core.send_to(peer, Message::RequestVote { term, last, transfer });
    }
}

impl Follower {
    /// Returns the leader, until the minimum election timeout ends.
    pub(super) fn live_leader(&self, core: &Core) -> Option<Identity> {
        self.leader.filter(|_| core.clock.now < self.leader_alive_until)
    }
}

impl Core {
    /// Whether this node may become a candidate.
    pub(super) fn may_campaign(&self) -> bool {
        // Raft thesis §4.2.2: until its own removal is committed, this node may be the only one
        // whose log is complete enough to win. The same is true for a learner whose vote others
        // need: they have a configuration in which it is a voter.
        let has_vote = self
            .configurations
            .possible(self.commit_index)
            .any(|configuration| configuration.is_voter(self.me.peer));
        (has_vote || (self.has_refused_candidate && self.is_member()))
            && self.hard.removed.is_none()
            && !self.halted
            && self.hard.term < Term::MAX
    }

    /// Raft §5.4.1: the log with the later last term is more up to date. If the terms are equal,
    /// the longer log is.
    fn log_refusal(&self, theirs: EntryId) -> Option<VoteRefusal> {
        let ours = self.log.last();
        let up_to_date = (theirs.term, theirs.index) >= (ours.term, ours.index);
        (!up_to_date).then_some(VoteRefusal::LogBehind { ours, theirs })
    }

    fn emit_vote_refused(&mut self, request: VoteRequest, reason: VoteRefusal) {
        let VoteRequest { from, term, pre_vote, .. } = request;
        self.emit(Event::Diagnostic(Diagnostic::VoteRefused {
            candidate: from.peer.id,
            term,
            pre_vote,
            reason,
        }));
    }

    fn send_pre_vote(&mut self, peer: Peer) {
        let (term, last) = (self.hard.term.next(), self.log.last());
        self.send_to(peer, Message::PreVote { term, last });
    }

    pub(super) fn other_voters(&self) -> Vec<Peer> {
        let configuration = self.configurations.configuration();
        configuration.voters().filter(|&peer| peer != self.me.peer).collect()
    }
}
