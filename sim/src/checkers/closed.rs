//! The collections whose changes a node does not report, because its application has closed them.

use hamok::NodeId;
use hamok::events::Event;
use hamok::internal::{SortedMap, SortedSet};

use super::steps::events;
use crate::observation::Step;

/// It must see the steps of the subjects `COLLECTIONS` and `UNUSUAL`.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct ClosedCollections(SortedMap<NodeId, Closed>);

/// What one node has closed.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Closed {
    names: SortedSet<String>,
    /// A node that has stopped has closed everything.
    is_stopped: bool,
}

impl ClosedCollections {
    /// Returns what may be closed at some point of a step.
    pub(super) fn update(&mut self, step: &Step<'_>) -> Closed {
        let mut during = self.0.get(&step.node).cloned().unwrap_or_default();

        for event in events(step) {
            if let Event::Closed { collection } = event {
                during.names.insert(collection.to_string());
                self.0.entry(step.node).or_default().names.insert(collection.to_string());
            } else if matches!(event, Event::Stopped) {
                during.is_stopped = true;
                self.0.entry(step.node).or_default().is_stopped = true;
            } else if let Event::Changed(change) = event
                && let Some(closed) = self.0.get_mut(&step.node)
            {
                // No other event shows that a collection was reopened.
                closed.names.remove(change.collection());
            }
        }
        during
    }

    pub(super) fn on_start(&mut self, node: NodeId) {
        self.0.remove(&node);
    }
}

impl Closed {
    pub(super) fn is_stopped(&self) -> bool {
        self.is_stopped
    }

    pub(super) fn contains(&self, collection: &str) -> bool {
        self.is_stopped || self.names.contains(collection)
    }

    /// Returns whether the event is a change of a collection that was closed by its name.
    pub(super) fn hides(&self, event: &Event) -> bool {
        matches!(event, Event::Changed(change) if self.names.contains(change.collection()))
    }
}
