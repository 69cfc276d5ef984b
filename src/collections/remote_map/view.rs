//! The progress of a remote map, as one node has applied it.

use crate::commands::CollectionKind;
use crate::tables::CollectionRef;
use crate::types::Index;

/// The progress of the operations on a remote map, as one node has applied it. It may lag behind
/// the group.
///
/// The group contains no other data of a remote map; the entries are in the external store.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RemoteMapView {
    pub(crate) executed: Index,
    pub(crate) queued: u64,
}

impl RemoteMapView {
    pub(crate) fn new(map: Option<CollectionRef<'_>>) -> Self {
        let map = map.filter(|map| map.kind() == CollectionKind::RemoteMap);
        let view =
            |map: CollectionRef<'_>| Self { executed: map.progress().executed, queued: map.len() };
        map.map_or_else(Self::default, view)
    }

    /// Returns the log position of the last operation that was executed, as in
    /// [`Outcome::Done`](crate::embedding::Outcome::Done), or [`Index::ZERO`].
    #[must_use]
    pub fn executed(&self) -> Index {
        self.executed
    }

    /// Returns the number of queued operations, including the one that is being executed.
    #[must_use]
    pub fn queued(&self) -> u64 {
        self.queued
    }
}
