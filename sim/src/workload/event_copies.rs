//! Copies of collections that only follow the events of a node, and must equal what the node
//! stores.
//!
//! Applications keep such copies. They must stay correct when a snapshot replaces many changes and
//! the node only reports the difference.

use hamok::NodeId;
use hamok::events::{Change, Event};
use hamok::internal::SortedMap;

use super::context::Context;
use crate::collections::{Kind, Report, State};
use crate::observation::{Invariant, Violation};

/// The copies for all nodes.
#[derive(Debug, Default)]
pub(super) struct EventCopies {
    nodes: SortedMap<NodeId, NodeCopy>,
    violation: Option<Violation>,
}

/// The copies for one node since its last start.
#[derive(Debug, Default)]
struct NodeCopy {
    /// The number of the start.
    start: u64,
    collections: SortedMap<&'static str, (Kind, State<String>)>,
}

impl EventCopies {
    /// Applies an event of a node.
    pub(super) fn on_event(&mut self, context: &Context<'_>, node: NodeId, event: &Event) {
        let (Event::Changed(change) | Event::Difference(change)) = event else { return };
        if !context.plan().knobs.report_differences {
            return;
        }
        let start = context.starts(node);
        let copy = self.nodes.entry(node).or_default();
        if copy.start != start {
            *copy = NodeCopy { start, collections: SortedMap::new() };
        }
        if let Err(text) = copy.apply(change) {
            self.violation.get_or_insert_with(|| EVENTS_COMPLETE.violated(Some(node), text));
        }
    }

    /// Compares all copies with the contents of their nodes.
    pub(super) fn compare(&mut self, context: &Context<'_>) {
        for (&id, copy) in &self.nodes {
            let Some(node) = context.node(id) else { continue };
            if context.starts(id) != copy.start {
                continue; // The node has restarted and has not emitted a change yet.
            }
            if let Some(text) = copy.difference(node) {
                self.violation.get_or_insert_with(|| EVENTS_COMPLETE.violated(Some(id), text));
            }
        }
    }

    /// Returns the first violation.
    pub(super) fn result(&mut self) -> Result<(), Violation> {
        self.violation.take().map_or(Ok(()), Err)
    }
}

impl NodeCopy {
    fn apply(&mut self, change: &Change) -> Result<(), String> {
        let Some((kind, name)) = replicated_collection(change.collection()) else { return Ok(()) };
        let (_, state) = self.collections.entry(name).or_insert_with(|| (kind, kind.empty()));
        let fits = match kind.report(change) {
            Some(Report::Change(change)) => state.apply_change(change),
            Some(Report::IsEmpty(is_empty)) => state.is_empty() == is_empty,
            Some(Report::Failed) | None => false,
        };
        if fits { Ok(()) } else { Err(format!("{change} contradicts the earlier events")) }
    }

    /// Describes the first difference from the contents of the node.
    fn difference(&self, node: &hamok::Node) -> Option<String> {
        self.collections.iter().find_map(|(name, (kind, copy))| {
            let stored = kind.contents(node, name)?;
            let text = || format!("{name:?} is {stored}, but {copy} by its events");
            (stored != *copy).then(text)
        })
    }
}

/// Returns the kind and the name of a collection that clients use and nodes store.
fn replicated_collection(name: &str) -> Option<(Kind, &'static str)> {
    let kinds = Kind::ALL.into_iter().filter(|kind| kind.is_stored_by_nodes());
    let mut all = kinds.flat_map(|kind| kind.names().iter().map(move |&name| (kind, name)));
    all.find(|(_, known)| *known == name)
}

pub(super) const EVENTS_COMPLETE: Invariant =
    Invariant::new("EV", "the events of a node describe all changes of its collections");

#[cfg(test)]
mod tests {
    use hamok::Cbor;
    use hamok::embedding::{Bootstrap, Incarnation, Input, Output, Request, RequestId};
    use hamok::{Config, Map, Node, Queue, Record, Ticks};

    use super::*;
    use crate::setup::request_of;

    const MAP: Map<String, String> = Map::new("keys");
    const QUEUE: Queue<String> = Queue::new("queue1");
    const RECORD: Record<(), Cbor> = Record::new("record1");

    fn requests() -> Vec<Request> {
        let text = |text: &str| text.to_owned();
        let set = |value| request_of(MAP.set(text("k"), text(value)));
        let push = |value| request_of(QUEUE.push(text(value)));
        let field = hamok::Field::<String, Cbor>::new("f0");
        let store = |value| request_of(RECORD.set(&field, text(value)));
        let pop = request_of(QUEUE.pop());
        vec![set("1"), set("2"), push("a"), push("b"), pop, store("1"), store("2")]
    }

    /// Returns a node that has changed each kind of collection, and the changes that it reported.
    fn node_with_changes() -> (Node, Vec<Change>) {
        let config = Config::latest(NodeId::new(1), Incarnation::new(1), Bootstrap::Found);
        let mut node = Node::new(config).expect("the defaults are valid");
        let mut changes = Vec::new();
        let mut inputs = vec![Input::Tick(Ticks::new(1))];
        for (number, request) in (1..).zip(requests()) {
            inputs.push(Input::Request(RequestId::new(number), request));
        }
        for _ in 0..40 {
            inputs.push(Input::Tick(Ticks::new(1)));
            for output in std::mem::take(&mut inputs).into_iter().flat_map(|it| node.step(it)) {
                match output {
                    Output::Persist(write) => inputs.push(Input::Persisted(write.id())),
                    Output::Event(Event::Changed(change)) => changes.push(change),
                    Output::Send(_) | Output::Reply(_) | Output::Event(_) | Output::Remote(_) => {}
                }
            }
        }
        (node, changes)
    }

    /// Returns the copy after these changes, or `None` if one contradicts the earlier ones.
    fn copy(changes: &[Change]) -> Option<NodeCopy> {
        let mut copy = NodeCopy::default();
        changes.iter().try_for_each(|change| copy.apply(change)).ok().map(|()| copy)
    }

    #[test]
    fn a_copy_with_all_changes_equals_the_node() {
        let (node, changes) = node_with_changes();
        assert_eq!(changes.len(), 8, "one of them reports that the queue is not empty");
        let copy = copy(&changes).expect("no change contradicts the earlier ones");
        assert_eq!(copy.collections.len(), 3);
        assert_eq!(copy.difference(&node), None);
    }

    #[test]
    fn a_missing_or_repeated_change_is_found() {
        let (node, changes) = node_with_changes();
        let is_found =
            |changes: &[Change]| copy(changes).is_none_or(|copy| copy.difference(&node).is_some());
        for place in 0..changes.len() {
            let (before, rest) = changes.split_at(place);
            // This event contains no change.
            let is_redundant = changes[place].to_string().contains("not empty");
            let missing = [before, &rest[1..]].concat();
            assert!(is_found(&missing) || is_redundant, "without {}", changes[place]);
            let repeated = [before, &rest[..1], rest].concat();
            assert!(is_found(&repeated) || is_redundant, "twice {}", changes[place]);
        }
    }
}
