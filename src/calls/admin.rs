//! Requests that concern the members or the leader of the group.
//!
//! The leader executes them. They name the desired state and are idempotent, so they are repeated
//! until the leader replies. The leader keeps only the latest request of each node, so a request waits
//! here for earlier calls of `change_members` to end.

use alloc::vec::Vec;

use super::pending::{PendingAdmin, PendingKind, PendingRead, RequestKey};
use super::table::PendingCalls;
use crate::commands::{Answer, AnswerData};
use crate::interface::{AdminRequest, NotExecuted, Outcome, Unknown};
use crate::raft::{Forwarding, Raft};
use crate::types::{ChangeRefusal, Index, MemberChange, NodeId};
use crate::wire::{AdminOutcome, AdminRefusal, Task};

impl PendingCalls {
    pub(super) fn forward_admin_request(&mut self, key: RequestKey, raft: &mut Raft, now: u64) {
        let me = self.me.peer.id;
        let Some(admin) = self.pending.get_mut(&key).and_then(|pending| pending.admin_mut()) else {
            return;
        };
        if let Some(index) = admin.done_at {
            return self.finish_done(key, index);
        }
        // Nothing is lost between this node and itself, and a copy would make a refusal uncertain.
        if admin.number.is_some() && raft.leadership().is_some_and(|(term, _)| term == admin.term) {
            return;
        }
        // A later request to join or leave has replaced this one. It still ends if it comes true.
        if admin.request.is_membership_request()
            && self.latest_membership_request.as_ref() != Some(&admin.request)
        {
            return;
        }
        // The answer may take two round trips. So the first copy keeps the number, and the leader ignores
        // it if it has the request. Only a new number replaces a lost answer.
        admin.is_copied = !admin.is_copied
            && admin.number.is_some()
            && admin.term == raft.term()
            && !matches!(admin.request, AdminRequest::Transfer(_));
        if let Some(last) = admin.number.take_if(|_| !admin.is_copied) {
            self.by_message.remove(&last);
            admin.is_uncertain = true;
        }
        let task = match &admin.request {
            // The leader confirms the membership, and changes nothing but the role.
            AdminRequest::Join { voter } if raft.is_admitted_member() => {
                let promotion = voter.then_some(MemberChange::Promote(me));
                Task::Change(promotion.into_iter().collect())
            }
            AdminRequest::Join { voter } => {
                // The node may be admitted after this request has ended.
                admin.is_uncertain |= raft.rejoin(*voter);
                return self.retry_later(key, now);
            }
            AdminRequest::Leave => {
                admin.is_uncertain |= raft.stop_joining();
                if let Some(index) = raft.removal_index() {
                    return self.finish_done(key, index);
                }
                Task::Change(Vec::from([MemberChange::Remove(me)]))
            }
            AdminRequest::Change(changes) => Task::Change(changes.clone()),
            AdminRequest::Transfer(to) => Task::Transfer(admin.new_leader(raft).or(*to)),
        };
        if self.first_change().is_none_or(|first| key <= first) {
            self.send_admin_request(key, task, raft, now);
        }
    }

    fn send_admin_request(&mut self, key: RequestKey, task: Task, raft: &mut Raft, now: u64) {
        let unused = self.next_message();
        let Some(admin) = self.pending.get_mut(&key).and_then(|pending| pending.admin_mut()) else {
            return;
        };
        if admin.first_leader.is_none() {
            (admin.first_leader, admin.first_commit) = (raft.leader(), raft.committed());
        }
        let next = admin.number.unwrap_or(unused);
        let is_transfer = matches!(admin.request, AdminRequest::Transfer(_));
        let patience =
            self.limits.retry.saturating_mul(if is_transfer { TRANSFER_RETRY_FACTOR } else { 1 });
        if matches!(task, Task::Transfer(_)) && !admin.is_term_confirmed {
            raft.read_index(next, None);
        }
        match raft.request_admin(next, task) {
            Forwarding::Accepted(()) | Forwarding::Sent => {
                (admin.number, admin.term) = (Some(next), raft.term());
                self.by_message.insert(next, key);
                self.set_retry(key, Some(now.saturating_add(patience)));
            }
            // `forward_again` runs when there is a leader.
            Forwarding::NoLeader | Forwarding::Refused(_) => {}
        }
    }

    /// Forwards the requests that may have waited for the one that ends.
    pub(super) fn forward_next_admin_requests(&mut self, ended: RequestKey) {
        if self.first_change() != Some(ended) {
            return;
        }
        let is_unsent = |admin: &PendingAdmin| admin.number.is_none();
        let later = self
            .pending
            .iter()
            .filter(|(key, it)| **key > ended && it.admin().is_some_and(is_unsent));
        self.due.extend(later.map(|(key, _)| *key));
    }

    /// Returns the earliest pending call of `change_members`.
    fn first_change(&self) -> Option<RequestKey> {
        let is_change = |admin: &PendingAdmin| matches!(admin.request, AdminRequest::Change(_));
        let first = self.pending.iter().find(|(_, pending)| pending.admin().is_some_and(is_change));
        first.map(|(key, _)| *key)
    }

    /// Handles the reply to the read that accompanies a transfer, and has the same number.
    pub(super) fn on_admin_read(&mut self, key: RequestKey, is_confirmed: bool) {
        if let Some(admin) = self.pending.get_mut(&key).and_then(|pending| pending.admin_mut())
            && let Some(number) = admin.number
        {
            admin.is_term_confirmed |= is_confirmed;
            self.by_message.insert(number, key);
        }
    }

    pub(super) fn on_admin_reply(
        &mut self,
        key: RequestKey,
        outcome: AdminOutcome,
        raft: &Raft,
        now: u64,
    ) {
        let Some(pending) = self.pending.get_mut(&key) else { return };
        // The last tick at which a reply is not a timeout.
        let latest = now.saturating_add(self.limits.retry).min(pending.deadline.saturating_sub(1));
        let Some(admin) = pending.admin_mut() else { return };
        admin.number = None;
        // No earlier copy runs after this answer. And the last voter has all configurations in its
        // log, so the log shows whether an earlier copy has removed it.
        let is_last_voter = admin.request == AdminRequest::Leave
            && outcome == AdminOutcome::Refused(AdminRefusal::Change(ChangeRefusal::NoVoterLeft))
            && raft.is_member_since(admin.first_commit);
        let is_uncertain = admin.is_uncertain && !is_last_voter;
        match outcome {
            // The program may exit at the reply, which would leave the group without a leader.
            AdminOutcome::Done(index) if raft.has_to_hand_over() && now < latest => {
                (admin.done_at, admin.is_uncertain) = (Some(index), true);
                self.set_retry(key, Some(latest));
            }
            AdminOutcome::Done(index) => self.finish_done(key, index),
            AdminOutcome::Unknown => self.finish(key, Outcome::Unknown(Unknown::TimedOut)),
            AdminOutcome::Refused(_) if is_uncertain => {
                self.finish(key, Outcome::Unknown(Unknown::TimedOut));
            }
            AdminOutcome::Refused(reason) => {
                self.finish(key, Outcome::NotExecuted(NotExecuted::Declined(reason)));
            }
            AdminOutcome::Later => self.retry_later(key, now),
        }
    }

    /// Completes the transfers that the new leader fulfils.
    ///
    /// A late message may come from a leader that was deposed before the call. That is impossible if
    /// this node's term was confirmed since. Otherwise the new leader is asked to confirm the transfer.
    pub(super) fn on_leader_changed(&mut self, raft: &Raft) {
        self.complete_admin_requests(raft.committed(), |admin| {
            admin.is_term_confirmed && admin.new_leader(raft).is_some()
        });
    }

    /// Completes the requests to join or leave that the members fulfil, and forwards the requests
    /// that waited for a change of the members.
    pub(super) fn on_members_changed(&mut self, raft: &Raft) {
        if let Some(index) = raft.membership_index() {
            // The latest request is left to the leader, which may have newer information than this
            // node, or a request to leave that still waits.
            let latest = self.latest_membership_request.clone();
            self.complete_admin_requests(index, |admin| match &admin.request {
                AdminRequest::Join { voter } => {
                    latest.as_ref() != Some(&admin.request)
                        && admin.number.is_none()
                        && raft.is_admitted(*voter)
                }
                AdminRequest::Leave | AdminRequest::Change(_) | AdminRequest::Transfer(_) => false,
            });
            self.forward_matching(|kind| {
                matches!(
                    kind,
                    PendingKind::Read(PendingRead { needs_membership: true, index: None, .. })
                )
            });
        }
        if let Some(index) = raft.removal_index() {
            self.complete_admin_requests(index, |admin| {
                matches!(admin.request, AdminRequest::Leave) || admin.done_at.is_some()
            });
        }
        let is_member = raft.is_member();
        self.forward_matching(|kind| match kind {
            PendingKind::Admin(PendingAdmin {
                request: AdminRequest::Join { .. }, number, ..
            }) => number.is_none() || !is_member,
            PendingKind::Admin(_)
            | PendingKind::Command(_)
            | PendingKind::Read(_)
            | PendingKind::RemoteRead(_)
            | PendingKind::Publish(_)
            | PendingKind::Subscribed(_) => false,
        });
    }

    fn forward_matching(&mut self, matches: impl Fn(&PendingKind) -> bool) {
        let due = self.pending.iter().filter(|(_, pending)| matches(&pending.kind));
        self.due.extend(due.map(|(&key, _)| key));
    }

    fn complete_admin_requests(
        &mut self,
        index: Index,
        is_fulfilled: impl Fn(&PendingAdmin) -> bool,
    ) {
        let fulfilled = self.pending.iter().filter_map(|(&key, pending)| {
            let admin = pending.admin().filter(|admin| is_fulfilled(admin))?;
            Some((key, admin.done_at.unwrap_or(index)))
        });
        for (key, index) in fulfilled.collect::<Vec<_>>() {
            self.finish_done(key, index);
        }
    }

    fn finish_done(&mut self, key: RequestKey, index: Index) {
        let answer = Answer(AnswerData::Nothing);
        self.finish(key, Outcome::Done { index, answer });
    }
}

impl PendingAdmin {
    /// Returns the leader of this node if the request is a transfer, and that leader fulfils it.
    fn new_leader(&self, raft: &Raft) -> Option<NodeId> {
        raft.leader().filter(|&leader| match self.request {
            AdminRequest::Transfer(Some(to)) => to == leader,
            AdminRequest::Transfer(None) => self.first_leader.is_some_and(|first| first != leader),
            AdminRequest::Change(_) | AdminRequest::Join { .. } | AdminRequest::Leave => false,
        })
    }
}

/// After how many retry intervals a transfer is requested again. A leader takes up to an election
/// timeout to abandon one.
const TRANSFER_RETRY_FACTOR: u64 = 3;
