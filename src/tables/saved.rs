//! A collection in the form of a snapshot.

use super::collection::{Collection, CollectionRef};
use super::contents::{Contents, digest, size_of};
use super::metadata::Metadata;
use super::snapshot_slot::SnapshotSlot;
use crate::types::Lifetime;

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

impl Collection {
    /// Adds a slot from a snapshot, ordered by position. Returns whether it is valid.
    pub(super) fn load_slot(&mut self, slot: SnapshotSlot) -> bool {
        let SnapshotSlot { position, entry, version, lifetime } = &slot;
        let (position, version, lifetime) = (*position, *version, *lifetime);
        match &mut self.contents {
            Contents::Keyed(keyed) => {
                let is_next = keyed.last_position().is_none_or(|last| last < position);
                if !is_next || position >= self.next_position || keyed.find(entry.key()).is_some() {
                    return false;
                }
                let digest = digest(entry.encoded(), version, position, lifetime);
                self.slots.add(digest);
                self.slot_bytes += size_of(entry.encoded());
                keyed.push(slot, digest);
            }
            Contents::Queue { first_position, values } => {
                if values.len() == 0 {
                    *first_position = position;
                }
                let next = *first_position + values.len() as u64;
                let is_valid = position == next && position < self.next_position;
                if !is_valid || !entry.key().is_empty() || lifetime != Lifetime::Unlimited {
                    return false;
                }
                self.slots.add(digest(entry.value(), version, position, lifetime));
                self.slot_bytes += size_of(entry.value());
                values.push_back((entry.value_bytes(), version));
            }
        }
        true
    }

    /// Whether the slots that were loaded from a snapshot can be all. The positions of a kind
    /// without keys have no gaps.
    pub(super) fn is_complete(&self) -> bool {
        let positions = self.contents.queue_positions();
        positions.is_empty() || positions.end == self.next_position
    }
}
