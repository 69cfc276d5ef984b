//! Ends the subscriptions that a node had before its restart.
//!
//! The group records a subscription under its node, and not under a process run, so that it outlasts a pause. The node therefore
//! ends them itself, once it has caught up and knows them all. Its program may subscribe earlier, and those subscriptions must
//! remain. A later `subscribe` is safe, since it follows these commands in the session of the node.

use alloc::vec::Vec;

use super::pending::RequestKey;
use crate::collections::emitter::state::events_of;
use crate::commands::{CollectionCommand, CollectionKind, Operation, SubscriptionChange};
use crate::interface::Outcome;
use crate::replica::ReplicatedState;
use crate::types::{Bytes, Name, Peer, RequestId, SortedMap};

/// Exists from the start until the former subscriptions have ended.
#[derive(Debug, Default)]
pub(super) struct FormerRun {
    /// By emitter and event, the number of this run's calls of `subscribe` that may have taken effect.
    subscribed: SortedMap<Name, SortedMap<Bytes, u64>>,
    /// Those without a reply that were made before the first search. If one fails, the former subscription must still end.
    unanswered: SortedMap<RequestId, (Name, Bytes)>,
    has_searched: bool,
    /// The last of the commands that end the others, once they are made.
    pub(super) last_command: Option<RequestKey>,
}

impl FormerRun {
    pub(super) fn on_request(
        &mut self,
        id: RequestId,
        emitter: &Name,
        change: &SubscriptionChange,
    ) {
        let SubscriptionChange::Subscribe { event, .. } = change else { return };
        *self.calls_of(emitter.clone(), event.clone()) += 1;
        if !self.has_searched {
            self.unanswered.insert(id, (emitter.clone(), event.clone()));
        }
    }

    #[cold]
    pub(super) fn on_reply(&mut self, id: RequestId, outcome: &Outcome) {
        if let Some((emitter, event)) = self.unanswered.remove(&id)
            && matches!(outcome, Outcome::NotExecuted(_) | Outcome::Refused { .. })
        {
            *self.calls_of(emitter, event) -= 1;
        }
    }

    fn calls_of(&mut self, emitter: Name, event: Bytes) -> &mut u64 {
        self.subscribed.entry(emitter).or_default().entry(event).or_default()
    }

    pub(super) fn awaits_replies(&self) -> bool {
        !self.unanswered.is_empty()
    }

    pub(super) fn needs_search(&self) -> bool {
        !self.has_searched || !self.awaits_replies()
    }

    pub(super) fn is_renewed(&self, emitter: &Name, event: &Bytes) -> bool {
        let calls = self.subscribed.get(emitter).and_then(|events| events.get(event));
        calls.is_some_and(|calls| *calls > 0)
    }

    /// Returns the commands that end the subscriptions which this run has not renewed.
    pub(super) fn ends(&mut self, subscriber: Peer, state: &ReplicatedState) -> Vec<Operation> {
        self.has_searched = true;
        let mut operations = Vec::new();
        for (name, ..) in state.collections().filter(|it| it.1 == CollectionKind::Emitter) {
            let mut end = |change| {
                let command = CollectionCommand::Emitter { subscriber, change };
                operations.push(Operation::Collection { name: name.clone(), command });
            };

            let mut events =
                events_of(state.collection(name.as_str()).expect("it is listed"), subscriber);
            if self.subscribed.get(name).is_some() {
                for event in events.filter(|event| !self.is_renewed(name, event)) {
                    end(SubscriptionChange::Unsubscribe { event });
                }
            } else if events.next().is_some() {
                end(SubscriptionChange::Clear);
            }
        }
        operations
    }
}
