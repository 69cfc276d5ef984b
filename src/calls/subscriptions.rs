//! Makes and answers the requests that `former_run.rs` and `subscribing.rs` decide on.

use alloc::boxed::Box;

use super::pending::{Pending, PendingKind, RequestKey, Subscribed};
use super::table::PendingCalls;
use crate::commands::{CollectionCommand, Operation, SubscriptionChange};
use crate::interface::{Outcome, WaitsFor};
use crate::raft::Raft;
use crate::replica::ReplicatedState;
use crate::types::{Bytes, Identity, Index, Name, Peer, RequestId};

impl PendingCalls {
    /// Returns the command for a change of this node's subscriptions, and notes that this run has made it.
    pub(super) fn on_subscription(
        &mut self,
        id: RequestId,
        emitter: &Name,
        change: &SubscriptionChange,
    ) -> Operation {
        if let Some(former) = &mut self.former_run {
            former.on_request(id, emitter, change);
        }
        let command =
            CollectionCommand::Emitter { subscriber: self.me.peer, change: change.clone() };
        Operation::Collection { name: emitter.clone(), command }
    }

    /// Returns whether a subscription of this node to an event could only be one of a former run.
    pub(crate) fn may_be_of_former_run(&self, emitter: &Name, event: &Bytes) -> bool {
        self.former_run.as_ref().is_some_and(|former| !former.is_renewed(emitter, event))
    }

    #[cold]
    pub(super) fn can_end_former_subscriptions(&self, raft: &Raft) -> bool {
        let Some(former) = &self.former_run else { return false };
        let is_under_way = former.last_command.is_some_and(|key| self.pending.get(&key).is_some());
        former.needs_search() && !is_under_way && !self.is_stopped && self.can_publish(raft)
    }

    #[cold]
    pub(super) fn end_former_subscriptions(&mut self, raft: &Raft, state: &ReplicatedState) {
        if !self.can_end_former_subscriptions(raft) {
            return;
        }

        // A command may have failed, so this ends only when no former subscription is left.
        let former = self.former_run.get_or_insert_default();
        let operations = former.ends(self.me.peer, state);
        if operations.is_empty() && !former.awaits_replies() {
            self.former_run = None;
        }
        for operation in operations {
            let key = self.add_own_command(operation, state);
            self.former_run.get_or_insert_default().last_command = Some(key);
        }
    }

    /// Replaces an executed `subscribe` by a request that waits for the members. So later commands do not wait for it.
    #[cold]
    pub(super) fn await_members(
        &mut self,
        key: RequestKey,
        emitter: Name,
        index: Index,
        outcome: Outcome,
    ) {
        let Some(deadline) = self.pending.get(&key).map(|pending| pending.deadline) else { return };
        let Some(id) = self.remove(key) else { return };

        self.keys.insert(id, key);
        self.usages.of_mut(WaitsFor::Group).add(0);
        let kind = PendingKind::Subscribed(Box::new(Subscribed { emitter, outcome }));
        self.insert(key, Pending { id: Some(id), deadline, retry: None, kind });
        self.subscribing.add(index, key);
    }

    /// Sends what is due, and replies to the requests that wait for no member.
    #[cold]
    pub(super) fn advance_subscribing(&mut self, raft: &mut Raft, now: u64) {
        for key in self.subscribing.advance(self.applied, raft, now) {
            if let Some(PendingKind::Subscribed(it)) = self.pending.get(&key).map(|it| &it.kind) {
                self.finish(key, it.outcome.clone());
            }
        }
    }

    pub(crate) fn on_await_applied(&mut self, from: Identity, index: Index, raft: &Raft) {
        self.subscribing.on_question(from, index, raft);
    }

    pub(crate) fn on_member_applied(&mut self, peer: Peer, index: Index, now: u64) {
        self.subscribing.on_report(peer, index, now);
    }
}
