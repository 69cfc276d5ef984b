//! The contents of a collection, for programs that do not have its types.

use crate::collections::jobs::backup::job_in;
use crate::collections::record::shapes::exported_shape;
use crate::commands::{CollectionKind, JobId, JobState};
use crate::tables::CollectionRef;
use crate::types::{Bytes, Index, Shape, Ticks};

/// A collection in an [`Image`](crate::backup::Image).
#[derive(Clone, Copy, Debug)]
pub struct Contents<'a> {
    pub(super) name: &'a str,
    pub(super) collection: CollectionRef<'a>,
    pub(super) time: u64,
}

/// An entry, value, field or job, as its codec has encoded it. Other kinds have an internal encoding.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Item {
    /// The key, or the name of a field. Empty in queues and job queues.
    pub key: Bytes,
    /// The value.
    pub value: Bytes,
    /// The log entry that last wrote it.
    pub index: Index,
    /// The time until its deadline.
    pub time_left: Option<Ticks>,
    /// Whether it belongs to a process or a lease.
    pub is_owned: bool,
    /// The id and the state of a job.
    pub job: Option<(JobId, JobState)>,
}

impl<'a> Contents<'a> {
    /// Returns the name of the collection.
    #[must_use]
    pub fn name(self) -> &'a str {
        self.name
    }

    /// Returns the kind of the collection.
    #[must_use]
    pub fn kind(self) -> CollectionKind {
        self.collection.kind()
    }

    /// Returns its [size](crate::operating::CollectionStatus::bytes).
    #[must_use]
    pub fn bytes(self) -> u64 {
        self.collection.bytes()
    }

    /// Returns the types of the items, if the group has recorded them.
    #[must_use]
    pub fn shape(self) -> Option<&'a Shape> {
        self.collection.shape()
    }

    /// Returns the shape that a copy of its contents has. For the command `hamok`.
    #[doc(hidden)]
    #[must_use]
    pub fn exported_shape(self) -> Option<Shape> {
        match self.kind() == CollectionKind::Record {
            true => exported_shape(self.collection),
            false => self.shape().cloned(),
        }
    }

    /// Returns whether it is a map with an [index](crate::Map::build_index). For `hamok dump`.
    #[doc(hidden)]
    #[must_use]
    pub fn has_index(self) -> bool {
        self.collection.has_index()
    }

    /// Iterates over the items in insertion order.
    pub fn items(self) -> impl Iterator<Item = Item> + use<'a> {
        self.collection.snapshot_slots().filter_map(move |slot| {
            let ((key, value), job) = if self.kind() == CollectionKind::Jobs {
                let (id, job) = job_in(&slot.entry)?;
                ((Bytes::default(), job.value), Some((id, job.state)))
            } else {
                (slot.entry.to_bytes(), None)
            };
            let time_left =
                slot.lifetime.deadline().map(|at| Ticks::new(at.saturating_sub(self.time)));
            let is_owned = slot.lifetime.owner().is_some();
            Some(Item { key, value, index: slot.version, time_left, is_owned, job })
        })
    }
}
