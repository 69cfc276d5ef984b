//! Requests that concern only this node: closing and reopening a collection, cancelling a request, and
//! stopping the node.

use alloc::borrow::ToOwned;
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::pending::{CancelReason, Pending, RequestKey};
use super::table::PendingCalls;
use crate::commands::{Answer, AnswerData, SubscriptionChange};
use crate::interface::{Event, NodeRequest, NotExecuted, Outcome, Output, RequestKind};
use crate::replica::ReplicatedState;
use crate::types::{Name, RequestId, SortedSet};

impl PendingCalls {
    /// Whether a collection is closed on this node.
    #[inline]
    pub(crate) fn is_closed(&self, name: &Name) -> bool {
        self.is_stopped || self.closed.contains(name)
    }

    /// Returns the collections that are closed on this node, or `None` if all are.
    pub(crate) fn closed(&self) -> Option<&Arc<SortedSet<Name>>> {
        (!self.is_stopped).then_some(&self.closed)
    }

    /// Returns why a request is not executed, if its collection is closed or the node was stopped.
    pub(super) fn closed_reason(&self, request: &RequestKind) -> Option<NotExecuted> {
        if self.is_stopped && !matches!(request, RequestKind::NodeRequest(NodeRequest::Stop)) {
            return Some(NotExecuted::Stopped);
        }
        let is_closed =
            !self.closed.is_empty() && self.closed.iter().any(|name| request.uses(name));
        is_closed.then_some(NotExecuted::Closed)
    }

    pub(super) fn on_node_request(
        &mut self,
        id: RequestId,
        request: NodeRequest,
        state: &ReplicatedState,
    ) {
        let mut answer = Answer(AnswerData::Nothing);
        match request {
            NodeRequest::Close(name) => self.close(name),
            NodeRequest::Reopen(name) => self.reopen(&name),
            NodeRequest::Cancel(request) => {
                if let Some(&key) = self.keys.get(&request) {
                    self.cancel_request(key, CancelReason::Cancelled);
                }
            }
            NodeRequest::Withdraw(request) => {
                if let Some(&key) = self.keys.get(&request)
                    && self.pending.get(&key).is_some_and(|it| !it.kind.may_take_effect())
                {
                    self.cancel_request(key, CancelReason::Cancelled);
                }
            }
            NodeRequest::Stop => self.stop(state),
            NodeRequest::Follow { .. } => {}
            // The engine has passed it to the state machine.
            NodeRequest::Snapshot => answer = Answer(AnswerData::Index(self.applied)),
        }
        self.reply(id, Outcome::Done { index: self.applied, answer });
    }

    fn close(&mut self, name: Name) {
        self.cancel(
            |all, it| it.kind.uses(&name) && !all.is_of_client(it.id) && !it.is_own_command(),
            CancelReason::Closed,
        );
        if !self.closed.contains(&name) {
            self.report_closed(&name);
            Arc::make_mut(&mut self.closed).insert(name);
        }
    }

    fn reopen(&mut self, name: &Name) {
        if Arc::make_mut(&mut self.closed).remove(name) {
            let collection = name.as_str().to_owned();
            self.outputs.push(Output::Event(Event::Reopened { collection }));
        }
    }

    fn stop(&mut self, state: &ReplicatedState) {
        self.cancel(|_, _| true, CancelReason::Stopped);
        if self.is_stopped {
            return;
        }
        self.is_stopped = true;
        let collections = state.collections().map(|(name, ..)| name);
        let open: Vec<Name> =
            collections.filter(|name| !self.closed.contains(*name)).cloned().collect();
        for name in &open {
            self.report_closed(name);
        }
        self.outputs.push(Output::Event(Event::Stopped));
    }

    /// Ends the pending requests that match.
    fn cancel(&mut self, matches: impl Fn(&Self, &Pending) -> bool, reason: CancelReason) {
        let matching = self.pending.iter().filter(|(_, pending)| matches(self, pending));
        let keys: Vec<RequestKey> = matching.map(|(key, _)| *key).collect();
        keys.into_iter().for_each(|key| self.cancel_request(key, reason));
    }

    fn cancel_request(&mut self, key: RequestKey, reason: CancelReason) {
        if let Some(pending) = self.pending.get(&key) {
            self.finish(key, pending.cancelled(reason, self.applied));
        }
    }

    fn report_closed(&mut self, name: &Name) {
        let collection = name.as_str().to_owned();
        self.outputs.push(Output::Event(Event::Closed { collection }));
    }
}

impl RequestKind {
    /// Returns whether the request uses the collection with this name.
    fn uses(&self, name: &Name) -> bool {
        match self {
            Self::Command { operation, .. } => operation.uses(name),
            // A node that stops must be able to end its subscriptions in a closed emitter.
            Self::Subscription { change: SubscriptionChange::Clear, .. } => false,
            Self::Subscription { emitter, .. } => emitter == name,
            Self::Read(query) | Self::Ready(query) => query.collection() == Some(name),
            Self::RemoteRead(read) => read.map == *name,
            Self::Publish(publish) => publish.emitter == *name,
            Self::NodeRequest(_) | Self::AdminRequest(_) => false,
        }
    }
}
