//! Leadership transfer (Raft thesis §3.10).
//!
//! The leader stops accepting commands, waits until the target's log matches its own, and sends it
//! `TimeoutNow`. The target starts an election at once. The voters grant it although they have a
//! leader, since its request carries the transfer flag. If the target has not won within an
//! election timeout, the leader accepts commands again.

use super::parts::Notice;
use super::progress::Progress;
use super::roles::{AdminRequester, Leader, Transfer};
use super::state::{Core, Raft, Role};
use crate::config::Priority;
use crate::interface::{Diagnostic, DropReason, Event};
use crate::types::{Identity, NodeId, Peer};
use crate::wire::{AdminOutcome, AdminRefusal, Message};

impl Raft {
    pub(super) fn on_timeout_now(&mut self, from: Identity) {
        if self.is_led_by(from) && self.core.may_campaign() {
            self.become_candidate(true);
        } else {
            self.core.drop_envelope(from, DropReason::Unexpected);
        }
    }

    /// Whether this node leads although it is no member.
    pub(crate) fn has_to_hand_over(&self) -> bool {
        self.role.as_leader().is_some() && !self.is_member()
    }

    /// Lets a leader transfer its leadership to a responsive voter that is suited, if there is one.
    pub(crate) fn hand_over_to(&mut self, is_suited: impl Fn(Peer) -> bool) {
        let Role::Leader(leader) = &mut self.role else { return };
        let core = &mut self.core;
        let successor = core.configurations.configuration().new_voters().find(|&voter| {
            voter != core.me.peer && is_suited(voter) && leader.is_responsive(core, voter)
        });
        if let Some(successor) = successor
            && !leader.is_transferring()
        {
            leader.begin_transfer(core, successor, None);
        }
    }

    pub(crate) fn set_yielding(&mut self, yields: bool) {
        self.core.yields = yields;
    }

    pub(crate) fn transferring_to(&self) -> Option<NodeId> {
        self.role.as_leader()?.transfer.as_ref().map(|transfer| transfer.to.id)
    }
}

impl Leader {
    /// Starts a requested transfer, to the best successor if `to` is `None`. Returns the outcome if
    /// no transfer starts.
    pub(super) fn begin_requested_transfer(
        &mut self,
        core: &mut Core,
        requester: AdminRequester,
        to: Option<NodeId>,
    ) -> Option<AdminOutcome> {
        if to == Some(core.me.peer.id) {
            return Some(AdminOutcome::Done(core.commit_index));
        }
        let configuration = core.configurations.configuration();
        let target = match to {
            Some(id) => configuration.new_voters().find(|peer| peer.id == id),
            None => self.best_successor(core),
        };
        let Some(target) = target else {
            return Some(AdminOutcome::Refused(AdminRefusal::NotAVoter));
        };
        if self.is_transferring() {
            return Some(AdminOutcome::Later);
        }
        self.begin_transfer(core, target, Some(requester));
        // The requester's read confirms its term only if a quorum replies before the election.
        if self.reads.awaits_round_start() {
            self.send_heartbeats(core);
        }
        None
    }

    /// Starts a transfer if this node should not lead: it has low priority, a committed change has
    /// removed its vote, it has stopped applying, its disk hangs, or an [older voter](Self::older_voter) exists.
    pub(super) fn begin_automatic_transfer(&mut self, core: &mut Core) {
        let is_stuck = self.has_stuck_disk(core);
        let older_voter = self.older_voter(core);
        let is_unsuited = core.halted
            || core.yields
            || core.config.priority == Priority::Low
            || is_stuck
            || older_voter.is_some();
        let is_voter = core.configurations.configuration().is_voter(core.me.peer);
        let is_due = match is_voter {
            true => is_unsuited && self.next_automatic_transfer <= core.clock.now,
            false => self.may_begin_change(core),
        };
        if !is_due || self.transfer.is_some() {
            return;
        }
        let is_suited = |peer: &Peer| {
            self.progress.get(peer).is_some_and(|progress| {
                (progress.has_normal_priority() || !is_voter || core.halted || is_stuck)
                    && progress.has_caught_up()
            })
        };
        let successor = older_voter.or_else(|| self.best_successor(core).filter(is_suited));
        let Some(successor) = successor else { return };
        self.begin_transfer(core, successor, None);
        let pause = AUTOMATIC_TRANSFER_PAUSE * core.config.election_timeout.get();
        self.next_automatic_transfer = core.clock.now.saturating_add(pause);
    }

    /// Returns whether the disk of this leader confirms no writes, although the other voters commit
    /// them. The leader would have to refuse commands in the end.
    fn has_stuck_disk(&mut self, core: &Core) -> bool {
        let (confirmed, waiting) = (core.outbox.confirmed(), core.outbox.unconfirmed_bytes());
        if self.last_confirmed.0 != confirmed || waiting == 0 {
            self.last_confirmed = (confirmed, core.clock.now);
        }
        let will_refuse_soon = waiting > core.config.max_uncommitted_bytes / 2;
        let patience = if will_refuse_soon { 1 } else { DISK_PATIENCE };
        core.clock.now.saturating_sub(self.last_confirmed.1)
            >= patience * core.config.election_timeout.get()
            && self.uncommitted_bytes < waiting / 2
    }

    /// Returns the voter that is most likely to take over soon. Responsive voters come first, then
    /// those with normal priority, then those with the longest matching log.
    fn best_successor(&self, core: &Core) -> Option<Peer> {
        let configuration = core.configurations.configuration();
        let voters = configuration.new_voters().filter(|&peer| peer != core.me.peer);
        let fitness = |peer: &Peer| {
            let progress = self.progress.get(peer)?;
            let priority = progress.has_normal_priority();
            Some((self.is_responsive(core, *peer), priority, progress.match_index()))
        };
        voters.filter(|peer| fitness(peer).is_some()).max_by_key(fitness)
    }

    fn begin_transfer(&mut self, core: &mut Core, to: Peer, requester: Option<AdminRequester>) {
        let deadline = core.clock.now.saturating_add(core.config.election_timeout.get());
        self.transfer = Some(Transfer { to, deadline, timeout_now_round: None, requester });
        core.counters.transfers_started += 1;
        core.emit(Event::Diagnostic(Diagnostic::TransferStarted { to: to.id }));
    }

    /// Sends `TimeoutNow` to the target of a transfer once its log matches the leader's. Repeats it
    /// in each round of heartbeats, in case it was lost.
    pub(super) fn send_timeout_now(&mut self, core: &mut Core) {
        let last = core.log.last().index;
        let round = self.round;
        let Some(transfer) = &mut self.transfer else { return };
        let matched = self.progress.get(&transfer.to).map(Progress::match_index);
        if matched != Some(last) || transfer.timeout_now_round == Some(round) {
            return;
        }
        transfer.timeout_now_round = Some(round);
        let (to, term) = (transfer.to, core.hard.term);
        core.send_to(to, Message::TimeoutNow { term });
    }

    /// Ends a transfer whose target has not won an election in time.
    pub(super) fn end_late_transfer(&mut self, core: &mut Core) {
        let Some(transfer) = self.transfer.take_if(|transfer| transfer.deadline <= core.clock.now)
        else {
            return;
        };
        core.counters.transfers_failed += 1;
        core.emit(Event::Diagnostic(Diagnostic::TransferFailed { to: transfer.to.id }));
        if let Some(requester) = transfer.requester {
            // A `TimeoutNow` that is still in the network may yet start an election.
            if transfer.timeout_now_round.is_some() {
                core.answer_admin(requester, AdminOutcome::Unknown);
            } else {
                let refusal = AdminOutcome::Refused(AdminRefusal::TransferTimedOut);
                self.answer_when_confirmed(requester, refusal);
            }
        }
        // Commands that were refused during the transfer can be proposed again.
        core.outgoing.notify(Notice::LeaderChanged);
    }

    pub(super) fn is_transferring(&self) -> bool {
        self.transfer.is_some()
    }
}

/// The minimum time between two automatic transfers, in election timeouts.
const AUTOMATIC_TRANSFER_PAUSE: u64 = 2;
/// How long a leader waits for its disk while it can accept commands, in election timeouts.
const DISK_PATIENCE: u64 = 10;
