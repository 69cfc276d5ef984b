//! Collections that can be exported and imported.

use hamok::embedding::Request;
use hamok::operating::Export;
use hamok::{Call, Collection, Node, ViewError};

use super::map::{TextMap, pairs};
use super::queue::TextQueue;
use super::record::TextRecord;
use crate::setup::request_of;

/// A collection that can be exported from a node and imported under another name.
#[derive(Debug)]
pub(crate) enum Exportable {
    Map(TextMap),
    Queue(TextQueue),
    Record(TextRecord),
}

impl Exportable {
    /// Exports what the node stores. Fails if the name belongs to another kind of collection.
    pub(crate) fn export(&self, node: &Node) -> Result<Export, ViewError> {
        match self {
            Self::Map(map) => node.map(map).export(),
            Self::Queue(queue) => node.queue(queue).export(),
            Self::Record(record) => node.record(record).export(),
        }
    }

    /// Returns the call that replaces this collection by `export`, with or without events.
    pub(crate) fn import(&self, export: &Export, events: bool) -> Call<()> {
        match self {
            Self::Map(map) => map.import(export, events).expect("an export of a map"),
            Self::Queue(queue) => queue.import(export, events).expect("an export of a queue"),
            Self::Record(record) => record.import(export, events).expect("an export of a record"),
        }
    }

    /// Returns a request that writes each exported entry again, the last one first, or `None` if the
    /// collection has no keys. An entry that is written again keeps its place.
    pub(crate) fn rewrite_request(&self, node: &Node) -> Option<Request> {
        let Self::Map(map) = self else { return None };
        let entries: Vec<(String, String)> = node.map(map).iter().filter_map(Result::ok).collect();
        Some(request_of(map.set_all(pairs(&entries).rev())))
    }

    /// Returns the request that drops this collection.
    pub(crate) fn drop_request(&self) -> Request {
        match self {
            Self::Map(map) => request_of(Collection::drop_collection(map)),
            Self::Queue(queue) => request_of(Collection::drop_collection(queue)),
            Self::Record(record) => request_of(Collection::drop_collection(record)),
        }
    }
}
