//! The external store of the remote map, and the calls to it.

use hamok::embedding::{Input, Request};
use hamok::stores::{RemoteCall, RemoteResult};
use hamok::{NodeId, RemoteMap};

use super::cluster::{Cluster, Text};
use super::request::only;
use super::store::Store;

pub(super) const REMOTE: RemoteMap<String, String, Text> = RemoteMap::new("remote");

/// The store, and the calls that it has not executed.
#[derive(Default)]
pub(crate) struct ExternalStore {
    store: Store,
    /// Calls without a result, each with the node that made it.
    pub(super) calls: Vec<(NodeId, RemoteCall)>,
    /// Calls that a node gave up on, but which still reach the store.
    delayed: Vec<RemoteCall>,
}

impl ExternalStore {
    /// The store's entries and its fence row.
    pub(super) fn describe(&self) -> String {
        let (entries, row) = (self.store.text(REMOTE_NAME), self.store.rows.get(REMOTE_NAME));
        let row = row.map_or("no row".to_owned(), |row| {
            format!("row {} in {}: {}", row.last, row.term, row.outcome)
        });
        format!("store {{{entries}}}, {row}")
    }
}

impl Cluster {
    /// Decides the fate of a node's first pending call; see the table in `script.rs`.
    pub(super) fn on_call(&mut self, id: NodeId, words: &[&str]) {
        if words == ["release"] {
            let call = self.external.delayed.remove(0);
            let result = self.external.store.perform(&call);
            return self.transcript.note(format!("{call}: {result}"));
        }
        let first = self.external.calls.iter().position(|(by, _)| *by == id);
        let (_, call) = self.external.calls.remove(first.expect("a call is pending"));
        let mut result = RemoteResult::Unanswered;
        match words {
            ["execute"] => result = self.external.store.perform(&call),
            ["drop-result"] => drop(self.external.store.perform(&call)),
            ["drop"] => {}
            ["delay"] => self.external.delayed.push(call.clone()),
            unknown => panic!("unknown command for a call: {unknown:?}"),
        }
        self.transcript.note(format!("{}: {result}", call.id()));
        self.feed(id, Input::Remote(call.id(), result));
    }
}

/// Parses a request for the remote map.
///
/// # Panics
/// If the request is unknown.
pub(super) fn request(words: &[&str]) -> Request {
    let text = |at: usize| words[at].to_owned();
    match words {
        ["set", ..] => only(REMOTE.set(text(1), text(2))),
        ["insert", ..] => only(REMOTE.insert(text(1), text(2))),
        ["get", ..] => only(REMOTE.get(text(1))),
        ["read", ..] => only(REMOTE.read(text(1))),
        ["adopt"] => only(REMOTE.adopt()),
        ["sync"] => only(REMOTE.sync()),
        unknown => panic!("unknown request: {unknown:?}"),
    }
}

const REMOTE_NAME: &str = "remote";
