//! The list of all kinds of collections.
//!
//! To add a kind, declare its file in `collections/mod.rs`, and extend this file and `testing.rs`.

use std::fmt;
use std::str::FromStr;

use hamok::Node;
use serde::{Deserialize, Serialize};

use super::access::{Access, Action, Returns};
use super::call::ClientCall;
use super::execution_order::ExecutionOrder;
use super::export::Exportable;
use super::generator::{Drawn, Generator};
use super::map::{self, MapOperation, TextMap};
use super::queue::{self, QueueOperation, TextQueue};
use super::queue_order::QueueOrder;
use super::record::{self, RecordOperation, TextRecord};
use super::remote_map;
use super::result::CallResult;
use super::rule::CollectionRule;
use super::state::{Change, Report, State};
use crate::setup::Load;

/// A kind of collection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Kind {
    /// Maps of text to text.
    Map,
    /// Queues of text.
    Queue,
    /// Records with text fields.
    Record,
    /// Maps of text to text in an external store.
    RemoteMap,
}

/// An operation on one collection.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
#[non_exhaustive]
pub enum Operation {
    /// On a map.
    Map(MapOperation),
    /// On a queue.
    Queue(QueueOperation),
    /// On a record.
    Record(RecordOperation),
    /// On a map in an external store.
    RemoteMap(MapOperation),
}

/// An operation that a client is to send.
#[derive(Clone, Debug)]
pub(crate) struct ClientOperation {
    /// The name of the collection.
    pub(crate) name: &'static str,
    pub(crate) operation: Operation,
    pub(crate) call: ClientCall,
    /// Its sequence number is beyond the window of the session.
    pub(crate) outside_window: bool,
    /// It is sent without a session.
    pub(crate) sessionless: bool,
}

/// The collections that are exported and imported under other names.
pub(crate) const EXPORTED: [(Kind, &str); 3] =
    [(Kind::Map, "bulk1"), (Kind::Queue, "queue1"), (Kind::Record, "record1")];

/// Returns the rules that hold for single kinds.
pub(crate) fn rules() -> Vec<Box<dyn CollectionRule>> {
    vec![Box::new(ExecutionOrder::default()), Box::new(QueueOrder::default())]
}

impl Kind {
    /// All kinds.
    pub const ALL: [Self; 4] = [Self::Map, Self::Queue, Self::Record, Self::RemoteMap];

    /// Returns the name on the command line.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Map => "map",
            Self::Queue => "queue",
            Self::Record => "record",
            Self::RemoteMap => "remote-map",
        }
    }

    /// Returns whether reads report the log position of the last operation on the same collection,
    /// instead of the last position in the log.
    pub(crate) const fn reads_report_last_operation(self) -> bool {
        matches!(self, Self::RemoteMap)
    }

    /// Returns whether nodes store the contents.
    pub(crate) const fn is_stored_by_nodes(self) -> bool {
        !matches!(self, Self::RemoteMap)
    }

    /// Returns an empty collection.
    pub(crate) fn empty<T>(self) -> State<T> {
        match self {
            Self::Map | Self::Record | Self::RemoteMap => State::Entries(Default::default()),
            Self::Queue => State::Queue(Default::default()),
        }
    }

    /// Reads a reported change. Returns `None` if it is not a change of text in such a collection.
    pub(crate) fn report(self, change: &hamok::events::Change) -> Option<Report> {
        match self {
            Self::Map => map::report(change),
            Self::Queue => queue::report(change),
            Self::Record => record::report(change),
            Self::RemoteMap => remote_map::report(change),
        }
    }

    /// Returns the contents of a collection on one node, or `None` if nodes do not store this kind.
    pub(crate) fn contents(self, node: &Node, name: &'static str) -> Option<State<String>> {
        match self {
            Self::Map => Some(map::contents(node, name)),
            Self::Queue => Some(queue::contents(node, name)),
            Self::Record => Some(record::contents(node, name)),
            Self::RemoteMap => None,
        }
    }

    /// Returns the operation that gives an empty collection these contents.
    pub(crate) fn creation(self, contents: State<String>) -> Operation {
        let entries = match contents {
            State::Entries(entries) => Vec::from_iter(entries),
            State::Queue(values) => {
                return Operation::Queue(QueueOperation::PushAll { values: values.into() });
            }
        };
        match self {
            Self::Map => Operation::Map(MapOperation::SetAll { entries }),
            Self::Record => Operation::Record(RecordOperation::InsertInstance { entries }),
            Self::RemoteMap => Operation::RemoteMap(MapOperation::SetAll { entries }),
            Self::Queue => unreachable!("a queue has no keys"),
        }
    }

    /// Returns the names of the collections that clients use.
    pub(crate) const fn names(self) -> &'static [&'static str] {
        match self {
            Self::Map => &map::NAMES,
            Self::Queue => &queue::NAMES,
            Self::Record => &record::NAMES,
            Self::RemoteMap => &remote_map::NAMES,
        }
    }

    /// Returns a collection that can be exported, or `None` if this kind cannot be.
    pub(crate) fn exportable(self, name: String) -> Option<Exportable> {
        Some(match self {
            Self::Map => Exportable::Map(TextMap::named(name).ok()?),
            Self::Queue => Exportable::Queue(TextQueue::named(name).ok()?),
            Self::Record => Exportable::Record(TextRecord::named(name).ok()?),
            Self::RemoteMap => return None,
        })
    }

    /// Returns the share of operations on this kind, in parts per million. Maps get the rest.
    fn share(self, load: &Load) -> u32 {
        match self {
            Self::Map => 0,
            Self::Queue => load.queues,
            Self::Record => load.records,
            Self::RemoteMap => load.remote_maps,
        }
    }
}

impl Operation {
    /// Returns the kind of the collection.
    #[must_use]
    pub const fn kind(&self) -> Kind {
        match self {
            Self::Map(_) => Kind::Map,
            Self::Queue(_) => Kind::Queue,
            Self::Record(_) => Kind::Record,
            Self::RemoteMap(_) => Kind::RemoteMap,
        }
    }

    fn access(&self) -> Access<'_> {
        match self {
            Self::Map(operation) | Self::RemoteMap(operation) => operation.access(),
            Self::Queue(operation) => operation.access(),
            Self::Record(operation) => operation.access(),
        }
    }

    /// Returns the kind and the method, such as `queue.pop`.
    #[must_use]
    pub fn label(&self) -> String {
        format!("{}.{}", self.kind(), self.access().name)
    }

    /// Returns whether the operation only reads.
    #[must_use]
    pub fn is_read(&self) -> bool {
        self.access().action == Action::Read
    }

    /// Returns the keys or fields that the operation uses, or `None` if it uses the whole
    /// collection.
    #[must_use]
    pub fn keys(&self) -> Option<Vec<&str>> {
        let access = self.access();
        (self.kind() != Kind::Queue && access.returns != Returns::Count).then(|| access.used_keys())
    }

    /// Returns the values that the operation may write.
    #[must_use]
    pub fn values(&self) -> Vec<&str> {
        self.written().into_iter().map(|(_, value)| value).collect()
    }

    /// Returns the entries that the operation may write. Values in a queue have the key `""`.
    pub(crate) fn written(&self) -> Vec<(&str, &str)> {
        self.access().written
    }

    /// Returns the values that the operation may write, for replacement.
    pub(crate) fn values_mut(&mut self) -> Vec<&mut String> {
        match self {
            Self::Map(operation) | Self::RemoteMap(operation) => operation.values_mut(),
            Self::Queue(operation) => operation.values_mut(),
            Self::Record(operation) => operation.values_mut(),
        }
    }

    /// Returns the values that the operation compares with those in the collection.
    pub(crate) fn expected(&self) -> Vec<&str> {
        self.access().expected.into_iter().map(|(_, value)| value).collect()
    }

    /// Returns the entries that were in the collection if the operation returned `result`.
    pub(crate) fn observed<'a>(&'a self, result: &'a CallResult) -> Vec<(&'a str, &'a str)> {
        self.access().observed(result)
    }

    /// Returns an entry that is in the collection after the operation returned `result`.
    pub(crate) fn leaves<'a>(&'a self, result: &'a CallResult) -> Option<(&'a str, &'a str)> {
        self.access().leaves(result)
    }

    /// Returns whether `result` has the type that this operation returns.
    pub(crate) fn returns(&self, result: &CallResult) -> bool {
        self.access().returns(result)
    }
}

impl<'a> State<&'a str> {
    /// Executes one operation. Reports each change, in order.
    ///
    /// # Panics
    /// If the operation is for another kind of collection.
    pub(crate) fn apply(
        &mut self,
        operation: &'a Operation,
        on_change: impl FnMut(Change<&'a str>),
    ) -> CallResult {
        match (self, operation) {
            (Self::Entries(entries), _) if operation.kind() != Kind::Queue => {
                operation.access().apply(entries, on_change)
            }
            (Self::Queue(queue), Operation::Queue(operation)) => operation.apply(queue, on_change),
            (Self::Entries(_) | Self::Queue(_), _) => {
                panic!("{operation} is for another kind of collection")
            }
        }
    }
}

impl Generator<'_> {
    /// Draws an operation on a collection of any kind.
    pub(crate) fn draw(mut self) -> ClientOperation {
        let reads = self.rng.chance(self.load.reads);
        let Drawn { name, operation, call } = match self.draw_kind() {
            Kind::Map => map::draw(&mut self, reads).map(Operation::Map),
            Kind::Queue => queue::draw(&mut self, reads).map(Operation::Queue),
            Kind::Record => record::draw(&mut self, reads).map(Operation::Record),
            Kind::RemoteMap => remote_map::draw(&mut self, reads).map(Operation::RemoteMap),
        };
        let sessionless = self.rng.chance(self.load.sessionless);
        let outside_window = !sessionless && self.rng.chance(self.load.outside_window);
        ClientOperation { name, operation, call, outside_window, sessionless }
    }

    fn draw_kind(&mut self) -> Kind {
        let mut drawn = self.rng.between(0, 999_999);
        for kind in Kind::ALL {
            match drawn.checked_sub(u64::from(kind.share(&self.load))) {
                None => return kind,
                Some(rest) => drawn = rest,
            }
        }
        Kind::Map
    }
}

impl FromStr for Kind {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        let found = Self::ALL.into_iter().find(|kind| kind.name() == name);
        found.ok_or_else(|| {
            let known = Self::ALL.map(Self::name).join(", ");
            format!("unknown kind of collection {name:?}; use one of {known}")
        })
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Map(operation) | Self::RemoteMap(operation) => operation.fmt(f),
            Self::Queue(operation) => operation.fmt(f),
            Self::Record(operation) => operation.fmt(f),
        }
    }
}
