//! Ends the subscriptions that a node had before its restart.
//!
//! The group records a subscription under its node, and not under a process run, so that it outlasts a pause. The node therefore
//! ends them itself, once it has caught up and knows them all. Its program may subscribe earlier, and those subscriptions must
//! remain. A later `subscribe` is safe, since it follows these commands in the session of the node.

use alloc::vec::Vec;

use super::pending::RequestKey;
use crate::collections::emitter::state::events_of;
use crate::commands::{CollectionCommand, CollectionKind, Operation, SubscriptionChange};
use crate::replica::ReplicatedState;
use crate::types::{Bytes, Name, Peer, SortedMap, SortedSet};

/// Exists from the start until the former subscriptions have ended.
#[derive(Debug, Default)]
pub(super) struct FormerRun {
    /// The events to which this run has subscribed, by their emitters.
    subscribed: SortedMap<Name, SortedSet<Bytes>>,
    /// The last of the commands that end the others, once they are made.
    pub(super) last_command: Option<RequestKey>,
}

impl FormerRun {
    pub(super) fn on_request(&mut self, emitter: &Name, change: &SubscriptionChange) {
        if let SubscriptionChange::Subscribe { event, .. } = change {
            self.subscribed.entry(emitter.clone()).or_default().insert(event.clone());
        }
    }

    pub(super) fn is_renewed(&self, emitter: &Name, event: &Bytes) -> bool {
        self.subscribed.get(emitter).is_some_and(|events| events.contains(event))
    }

    /// Returns the commands that end the subscriptions which this run has not renewed.
    pub(super) fn ends(&self, subscriber: Peer, state: &ReplicatedState) -> Vec<Operation> {
        let mut operations = Vec::new();
        for (name, ..) in state.collections().filter(|it| it.1 == CollectionKind::Emitter) {
            let mut end = |change| {
                let command = CollectionCommand::Emitter { subscriber, change };
                operations.push(Operation::Collection { name: name.clone(), command });
            };

            let mut events =
                events_of(state.collection(name.as_str()).expect("it is listed"), subscriber);
            if let Some(subscribed) = self.subscribed.get(name) {
                for event in events.filter(|event| !subscribed.contains(event)) {
                    end(SubscriptionChange::Unsubscribe { event });
                }
            } else if events.next().is_some() {
                end(SubscriptionChange::Clear);
            }
        }
        operations
    }
}
