//! The contents with which the collections of a recovered group begin.

use hamok::embedding::{Bootstrap, Incarnation, Input, Stored};
use hamok::internal::SortedMap;
use hamok::{Config, Node, Ticks};

use crate::collections::{Kind, Operation, State};
use crate::history::{CallId, CallOutcome, History};
use crate::setup::Moment;

/// For each collection of the clients, the operation that creates its first contents.
#[derive(Debug, Default)]
pub(crate) struct Inherited(Vec<(&'static str, Operation)>);

impl Inherited {
    /// Reads the snapshot with which a recovered group begins. Nothing is inherited without one.
    ///
    /// Other rules judge whether a recovery keeps the right data.
    pub(crate) fn of(origin: Option<&Stored>, history: &History) -> Self {
        // An application records no calls, and its snapshot may need its own settings.
        let Some(origin) = origin.filter(|_| !history.events().is_empty()) else {
            return Self::default();
        };

        let node = load(origin);
        let mut writes = Vec::new();
        for kind in Kind::ALL {
            for &name in kind.names() {
                if let Some(contents) = kind.contents(&node, name).filter(|it| !it.is_empty()) {
                    writes.push((name, kind.creation(contents)));
                }
            }
        }
        Self(writes)
    }

    /// Returns the first state of each collection.
    pub(crate) fn states(&self) -> SortedMap<(Kind, &str), State<&str>> {
        let mut states = SortedMap::new();
        for (name, operation) in &self.0 {
            let mut state = operation.kind().empty();
            state.apply(operation, |_| {});
            states.insert((operation.kind(), *name), state);
        }
        states
    }

    /// Returns a history in which client 0 first writes the inherited contents. A search begins with empty collections.
    pub(crate) fn before(&self, history: &History) -> History {
        let mut whole = History::new();
        for (number, (name, operation)) in (1..).zip(&self.0) {
            let call = CallId { client: 0, number };
            let result = operation.kind().empty().apply(operation, |_| {});
            whole.invoke(call, Moment::default(), name, operation.clone());
            whole.complete(call, Moment::default(), CallOutcome::Done { index: None, result });
        }

        for event in history.events() {
            whole.push(event.clone()).expect("the numbers of the clients begin at 1");
        }
        whole
    }
}

fn load(origin: &Stored) -> Node {
    let peer = origin.peer().expect("a node has recovered the group");
    let config =
        Config::latest(peer.id, Incarnation::new(!peer.incarnation.get()), Bootstrap::Found);
    let mut node = Node::restore(config, origin.clone()).expect("a node has started from it");

    while node.status().applied < origin.start().index {
        assert_eq!(node.idle_ticks(), Ticks::ZERO, "a node loads its snapshot without waiting");
        _ = node.step(Input::Tick(Ticks::ZERO));
    }
    node
}
