//! Changes of collections, which every node reports as events.

use alloc::boxed::Box;

use serde::ser::{Serialize, SerializeStruct, Serializer};

use super::emitter::EmitterChange;
use super::jobs::{JobClaim, JobsChange};
use super::kind::CollectionKind;
use super::lease::LeaseChange;
use super::lock::LockChange;
use super::map::EntryChange;
use super::queue::QueueChange;
use super::schedule::ScheduleChange;
use super::store_error::StoreError;
use crate::types::{Index, KeyValue, Name, Shape};

/// A change of one entry of a collection, or of the whole collection.
///
/// The `event` method of the collection's handle decodes it: [`Map::event`](crate::Map::event),
/// [`Queue::event`](crate::Queue::event), [`Record::event`](crate::Record::event),
/// [`Emitter::event`](crate::Emitter::event) and [`RemoteMap::event`](crate::RemoteMap::event).
#[derive(Clone, Debug, PartialEq, Hash)]
pub struct Change {
    pub(crate) index: Index,
    pub(crate) name: Name,
    pub(crate) kind: ChangeKind,
    /// The shape of the collection's contents, if it is known.
    pub(crate) shape: Option<Shape>,
}

/// What changed, by kind of collection.
#[derive(Clone, Debug, PartialEq, Hash)]
pub(crate) enum ChangeKind {
    Map(EntryChange),
    /// The lifetime of this entry of a map has ended.
    Expired(KeyValue),
    Queue(QueueChange),
    Record(EntryChange),
    /// In a box, since it is much larger than more frequent changes.
    Emitter(Box<EmitterChange>),
    /// The external store has executed the operation with this index, which changed an entry.
    RemoteMap {
        operation: Index,
        change: EntryChange,
    },
    /// The external store has rejected the operation with this index.
    RemoteFailed {
        operation: Index,
        error: StoreError,
    },
    Lock(LockChange),
    Jobs(JobsChange),
    Schedule(ScheduleChange),
    Lease(LeaseChange),
    /// The collection was dropped.
    Dropped(CollectionKind),
}

impl ChangeKind {
    pub(crate) fn drops(&self, kind: CollectionKind) -> bool {
        matches!(self, Self::Dropped(dropped) if *dropped == kind)
    }
}

impl Change {
    /// Returns the key, if the change concerns one entry of a map.
    pub(crate) fn map_key(&self) -> Option<&[u8]> {
        use EntryChange::{Insert, Remove, Update};
        let (ChangeKind::Expired(entry)
        | ChangeKind::Map(Insert(entry) | Update { new: entry, .. } | Remove(entry))) = &self.kind
        else {
            return None;
        };
        Some(entry.key())
    }

    /// Returns whether the collection was dropped. Only for `hamok-app`.
    #[doc(hidden)]
    pub fn is_drop(&self) -> bool {
        matches!(self.kind, ChangeKind::Dropped(_))
    }

    /// Returns what has changed, if that was in the collection with this name.
    pub(crate) fn kind_in(&self, name: &str) -> Option<&ChangeKind> {
        (self.collection() == name).then_some(&self.kind)
    }

    /// Returns the index of the log entry that caused the change. For a remote map, this is the
    /// entry that contains the outcome of the operation.
    #[must_use]
    pub fn index(&self) -> Index {
        self.index
    }

    /// Returns the name of the collection.
    #[must_use]
    pub fn collection(&self) -> &str {
        self.name.as_str()
    }

    /// For a remote map, returns the index of the operation that succeeded or failed. Returns
    /// `None` for other kinds, and if the map was dropped.
    #[must_use]
    pub fn operation(&self) -> Option<Index> {
        let (ChangeKind::RemoteMap { operation, .. } | ChangeKind::RemoteFailed { operation, .. }) =
            self.kind
        else {
            return None;
        };
        Some(operation)
    }

    /// Returns the index of the [request](crate::results::LockRequest::index) that has got a lock, or of the
    /// [claim](crate::embedding::JobClaim::index) that has got jobs. Decodes no value.
    #[must_use]
    pub fn granted(&self) -> Option<Index> {
        if let ChangeKind::Lock(LockChange::Acquired { request: index, .. })
        | ChangeKind::Jobs(JobsChange::Claimed { claim: JobClaim(index), .. }) = self.kind
        {
            return Some(index);
        }
        None
    }

    /// Returns the kind of the collection.
    #[must_use]
    pub fn kind(&self) -> CollectionKind {
        match &self.kind {
            ChangeKind::Map(_) | ChangeKind::Expired(_) => CollectionKind::Map,
            ChangeKind::Queue(_) => CollectionKind::Queue,
            ChangeKind::Record(_) => CollectionKind::Record,
            ChangeKind::Emitter(_) => CollectionKind::Emitter,
            ChangeKind::Lock(_) => CollectionKind::Lock,
            ChangeKind::Jobs(_) => CollectionKind::Jobs,
            ChangeKind::Schedule(_) => CollectionKind::Schedule,
            ChangeKind::Lease(_) => CollectionKind::Leases,
            ChangeKind::RemoteMap { .. } | ChangeKind::RemoteFailed { .. } => {
                CollectionKind::RemoteMap
            }
            ChangeKind::Dropped(kind) => *kind,
        }
    }
}

/// Has the fields `index`, `collection` and `text`. To get the keys and values, serialize the event of its handle.
impl Serialize for Change {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut fields = serializer.serialize_struct("Change", 3)?;
        fields.serialize_field("index", &self.index)?;
        fields.serialize_field("collection", &self.name)?;
        fields.serialize_field("text", &format_args!("{self}"))?;
        fields.end()
    }
}
