//! A collection that does not change, in the form of a snapshot.

use super::collection::CollectionRef;
use super::metadata::Metadata;
use super::snapshot_slot::SnapshotSlot;

impl<'a> CollectionRef<'a> {
    /// Returns the metadata and the next position.
    pub(crate) fn header(self) -> (Metadata, u64) {
        (self.0.metadata, self.0.next_position)
    }

    /// Returns the slots, ordered by position.
    pub(crate) fn snapshot_slots(self) -> impl Iterator<Item = SnapshotSlot> + use<'a> {
        let mut cursor = self.start();
        core::iter::from_fn(move || {
            let (slot, next) = self.0.contents.snapshot_slot(cursor)?;
            cursor = next;
            Some(slot)
        })
    }
}
