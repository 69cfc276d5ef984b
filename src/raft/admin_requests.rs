//! Admin requests: membership changes and leadership transfers, which only the leader can carry
//! out.
//!
//! **Requests wait at the leader** while the members change. A waiting request has no reply, so its
//! caller cannot conclude that it was not executed. The leader drops it, and replies *later*, when its
//! node sends another request, restarts or is removed, and when the leadership ends.
//!
//! **A deposed leader gives no final answer.** An answer follows the commit of an entry that was
//! appended after the request arrived. If the request appends nothing, the answer waits for a quorum to
//! reply to a later round of heartbeats, as a linearizable read does (Raft thesis §6.4).

use super::parts::Notice;
use super::proposals::{Forwarding, LeaderLocation};
use super::roles::{AdminQueue, AdminRequester, Leader};
use super::state::{Core, Raft};
use crate::interface::DropReason;
use crate::types::{Identity, MemberChange};
use crate::wire::{AdminOutcome, Message, Task};

impl Raft {
    /// Requests a task from the leader. The outcome is a [`Notice`].
    pub(crate) fn request_admin(&mut self, number: u64, task: Task) -> Forwarding<()> {
        match self.role.locate_leader(&self.core) {
            LeaderLocation::Here(leader) => {
                leader.queue_admin(&mut self.core, AdminRequester { node: None, number }, task);
                Forwarding::Accepted(())
            }
            LeaderLocation::Remote(leader) => {
                let (term, number) = (self.core.hard.term, number | Message::PATIENT);
                self.core.send_in_group(leader, Message::Admin { term, number, task });
                Forwarding::Sent
            }
            LeaderLocation::Unknown => Forwarding::NoLeader,
        }
    }

    pub(super) fn on_admin_reply(&mut self, number: u64, outcome: AdminOutcome) {
        let number = number & !Message::PATIENT;
        self.core.outgoing.notify(Notice::AdminAnswered { number, outcome });
    }
}

impl Leader {
    pub(super) fn on_admin_request(
        &mut self,
        core: &mut Core,
        from: Identity,
        number: u64,
        task: Task,
    ) {
        // A late or repeated request could undo a later one.
        let latest = self.admin.latest.entry(from.peer).or_insert((from.life, 0));
        if *latest < (from.life, number) {
            *latest = (from.life, number);
            self.queue_admin(core, AdminRequester { node: Some(from), number }, task);
        } else {
            core.drop_envelope(from, DropReason::Unexpected);
        }
    }

    /// Lets a request wait for the end of the step, in place of the previous one of its node.
    fn queue_admin(&mut self, core: &mut Core, requester: AdminRequester, task: Task) {
        if self.admin.waiting.is_empty() {
            self.admin.waits_since_round = self.round;
        }
        // The previous request may have arrived in this step.
        if self.admin.waiting.iter().any(|(it, _)| it.node == requester.node) {
            self.advance_membership_change(core);
        }
        match self.admin.waiting.iter_mut().find(|(it, _)| it.node == requester.node) {
            Some(previous) => {
                core.answer_admin(previous.0, AdminOutcome::Later);
                *previous = (requester, task);
            }
            None => self.admin.waiting.push((requester, task)),
        }
    }

    /// Begins the requests that can begin, and the round of heartbeats that answers wait for.
    #[cold]
    pub(super) fn advance_admin_requests(&mut self, core: &mut Core) {
        self.admin.waiting.retain(|(requester, task)| {
            let is_valid = core.may_request(*requester, task);
            if !is_valid {
                core.answer_admin(*requester, AdminOutcome::Later);
            }
            is_valid
        });
        self.begin_waiting_requests(core);
        if self.admin.unconfirmed.last().is_some_and(|(round, ..)| *round > self.round) {
            self.send_heartbeats(core);
        }
    }

    /// Whether the first waiting request can begin. After a step, this only holds if the step has
    /// begun the handover of a removed leader.
    #[inline]
    pub(super) fn may_begin_request(&self, core: &Core) -> bool {
        self.admin.waiting.first().is_some_and(|(_, task)| {
            self.may_begin_change(core)
                && !self.admin.has_delayed_handover
                && !core.awaits_promotion(task, self.next_check)
                && !self.awaits_voters(core, task)
        })
    }

    fn begin_waiting_requests(&mut self, core: &mut Core) {
        while self.may_begin_request(core) {
            let (requester, task) = self.admin.waiting.remove(0);
            let outcome = match task {
                Task::Change(changes) => self.begin_requested_change(core, requester, changes),
                Task::Transfer(to) => self.begin_requested_transfer(core, requester, to),
            };
            if let Some(outcome) = outcome {
                self.answer_when_confirmed(requester, outcome);
            } else {
                self.admin.has_delayed_handover = self.admin.own_removal.is_some();
            }
        }
        // After one change for the waiting removals, so that the successor is a node that stays.
        if self.may_begin_change(core) && self.admin.own_removal.is_some() {
            self.admin.answer_own_removal(core);
            self.begin_automatic_transfer(core);
        }
    }

    /// Sends an answer once a quorum has replied to the next round of heartbeats.
    pub(super) fn answer_when_confirmed(
        &mut self,
        requester: AdminRequester,
        outcome: AdminOutcome,
    ) {
        self.admin.unconfirmed.push((self.round + 1, requester, outcome));
    }
}

impl AdminQueue {
    /// Whether the end of a step has nothing to do for admin requests.
    #[inline]
    pub(super) fn is_idle(&self) -> bool {
        self.waiting.is_empty() && self.own_removal.is_none() && self.unconfirmed.is_empty()
    }

    /// Sends the answers that are confirmed once a quorum has replied to `round`.
    #[inline]
    pub(super) fn on_confirmed(&mut self, core: &mut Core, round: u64) {
        while self.unconfirmed.first().is_some_and(|(needed, ..)| *needed <= round) {
            let (_, requester, outcome) = self.unconfirmed.remove(0);
            core.answer_admin(requester, outcome);
        }
    }

    /// Drops the requests that have had no effect, so that their nodes ask the next leader.
    pub(super) fn on_leadership_ended(mut self, core: &mut Core) {
        self.answer_own_removal(core);
        for (requester, _) in &self.waiting {
            core.answer_admin(*requester, AdminOutcome::Later);
        }
        for (_, requester, _) in &self.unconfirmed {
            core.answer_admin(*requester, AdminOutcome::Later);
        }
    }

    fn answer_own_removal(&mut self, core: &mut Core) {
        self.has_delayed_handover = false;
        if let Some((requester, outcome)) = self.own_removal.take() {
            core.answer_admin(requester, outcome);
        }
    }
}

impl Core {
    pub(super) fn answer_admin(&mut self, requester: AdminRequester, outcome: AdminOutcome) {
        let AdminRequester { node, number } = requester;
        match node {
            None => self.outgoing.notify(Notice::AdminAnswered { number, outcome }),
            Some(node) => {
                let term = self.hard.term;
                self.send_in_group(node, Message::AdminReply { term, number, outcome });
            }
        }
    }

    /// Whether the sender of a request still runs and is a member. A leader that is no member may
    /// repeat its removal and choose its successor.
    fn may_request(&self, requester: AdminRequester, task: &Task) -> bool {
        let is_member = |peer| self.configurations.configuration().contains(peer);
        match (requester.node, task) {
            (Some(node), _) => is_member(node.peer) && self.peers.superseding(node).is_none(),
            (None, Task::Change(changes)) => is_member(self.me.peer) || are_removals(changes),
            (None, Task::Transfer(_)) => true,
        }
    }
}

/// Whether the changes remove members and do nothing else.
pub(super) fn are_removals(changes: &[MemberChange]) -> bool {
    !changes.is_empty() && changes.iter().all(|change| matches!(change, MemberChange::Remove(_)))
}
