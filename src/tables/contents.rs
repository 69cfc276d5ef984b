//! The slots of one collection, with or without keys.

use core::ops::Range;

use super::keyed_slots::{KeyedSlot, KeyedSlots, NONE};
use super::pages::{PagedQueue, Place};
use super::snapshot_slot::SnapshotSlot;
use crate::commands::CollectionKind;
use crate::types::{Bytes, Digest, Element, Index, Lifetime, Owner};

/// The slots of one collection.
///
/// Each has a position. Positions increase, and are not reused.
#[derive(Clone, Debug)]
pub(super) enum Contents {
    Keyed(KeyedSlots),
    /// The values of a kind without keys. They are added at the end and removed at the front.
    Queue {
        first_position: u64,
        values: PagedQueue<(Bytes, Index)>,
    },
}

/// The data at one position of a collection.
#[derive(Clone, Debug)]
pub(crate) struct Slot {
    /// Empty for kinds without keys.
    pub(crate) key: Bytes,
    pub(crate) value: Bytes,
    /// The log entry that last wrote the value.
    pub(crate) version: Index,
}

/// Where to continue a walk through the slots of a collection that does not change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Cursor(u64);

impl Contents {
    /// Creates the contents of an empty collection, whose next slot gets this position.
    pub(super) fn new(kind: CollectionKind, next_position: u64, hash_seed: u64) -> Self {
        if kind.has_keys() {
            Self::Keyed(KeyedSlots::new(hash_seed, kind.has_ordered_keys()))
        } else {
            Self::Queue { first_position: next_position, values: PagedQueue::new() }
        }
    }

    pub(super) fn len(&self) -> u64 {
        match self {
            Self::Keyed(slots) => slots.len(),
            Self::Queue { values, .. } => values.len() as u64,
        }
    }

    /// Returns the first slot.
    pub(super) fn start(&self) -> Cursor {
        match self {
            Self::Keyed(slots) => Cursor(slots.first().into()),
            Self::Queue { first_position, .. } => Cursor(*first_position),
        }
    }

    /// Returns the slot at the cursor with its position, and the next cursor. `None` at the end.
    pub(super) fn at(&self, cursor: Cursor) -> Option<(u64, Slot, Cursor)> {
        match self {
            Self::Keyed(slots) => {
                let slot = slots.get(place(cursor))?;
                Some((slot.position, slot.into(), Cursor(slot.next.into())))
            }
            Self::Queue { .. } => {
                let slot = self.at_position(cursor.0)?;
                Some((cursor.0, slot, Cursor(cursor.0 + 1)))
            }
        }
    }

    /// Returns the earliest deadline.
    #[inline]
    pub(super) fn first_deadline(&self) -> Option<u64> {
        match self {
            Self::Keyed(slots) => slots.first_deadline().map(|(deadline, _)| deadline),
            Self::Queue { .. } => None,
        }
    }

    /// Returns the owners of slots, each once.
    pub(super) fn owners(&self) -> impl Iterator<Item = Owner> {
        let keyed = if let Self::Keyed(slots) = self { Some(slots) } else { None };
        keyed.into_iter().flat_map(KeyedSlots::owners)
    }

    /// Returns the slot at the cursor as snapshots contain it, and the next cursor.
    pub(super) fn snapshot_slot(&self, cursor: Cursor) -> Option<(SnapshotSlot, Cursor)> {
        match self {
            Self::Keyed(slots) => {
                let place = place(cursor);
                Some((slots.snapshot_slot(place)?, Cursor(slots.get(place)?.next.into())))
            }
            Self::Queue { .. } => {
                let (position, Slot { value, version, .. }, next) = self.at(cursor)?;
                Some((SnapshotSlot::of_value(&value, version, position), next))
            }
        }
    }

    /// Replaces the memory of slots by that of equal ones from a snapshot, which are ordered by
    /// position. Ignores those that were removed or written since.
    pub(super) fn share(&mut self, saved: impl Iterator<Item = SnapshotSlot>) {
        let (first_position, values) = match self {
            Self::Keyed(slots) => return slots.share(saved),
            Self::Queue { first_position, values } => (*first_position, values),
        };
        for slot in saved {
            let offset = slot.position.checked_sub(first_position);
            let offset = offset.and_then(|offset| usize::try_from(offset).ok());
            if let Some((value, version)) = offset.and_then(|offset| values.get_mut(offset))
                && *version == slot.version
            {
                *value = slot.entry.value_bytes();
            }
        }
    }

    /// Returns the positions in use by a kind without keys.
    pub(super) fn queue_positions(&self) -> Range<u64> {
        match self {
            Self::Keyed(_) => 0..0,
            Self::Queue { first_position, values } => {
                *first_position..*first_position + values.len() as u64
            }
        }
    }

    /// Returns the slot at a position of a kind without keys.
    pub(super) fn at_position(&self, position: u64) -> Option<Slot> {
        let Self::Queue { first_position, values } = self else { return None };
        let offset = position.checked_sub(*first_position)?;
        let (value, version) = values.get(usize::try_from(offset).ok()?)?;
        Some(Slot { key: Bytes::default(), value: value.clone(), version: *version })
    }

    /// Frees some slots, and returns how many. The rest is no longer usable.
    pub(super) fn free_some(&mut self) -> Option<u64> {
        match self {
            Self::Keyed(slots) => slots.free_some(),
            Self::Queue { values, .. } => values.pop_page().map(|page| page.len() as u64),
        }
    }
}

impl Cursor {
    /// The end of a collection with keys.
    const END: Self = Self(NONE as u64);

    /// Returns where to continue after the values before a position were removed.
    pub(super) fn after_pop(self, first_position: u64) -> Self {
        Self(self.0.max(first_position))
    }

    /// Returns where to continue after a slot has been removed and another one has moved.
    pub(super) fn after_removal(self, at: Place, next: Place, moved_from: Place) -> Self {
        let continued = if self == Self(at.into()) { Self(next.into()) } else { self };
        if continued == Self(moved_from.into()) && continued != Self::END {
            Self(at.into())
        } else {
            continued
        }
    }
}

fn place(cursor: Cursor) -> Place {
    Place::try_from(cursor.0).expect("a cursor of a collection with keys is a place")
}

impl From<&KeyedSlot> for Slot {
    fn from(slot: &KeyedSlot) -> Self {
        let (key, value) = slot.entry.to_bytes();
        Self { key, value, version: slot.version }
    }
}

impl From<&SnapshotSlot> for Slot {
    fn from(slot: &SnapshotSlot) -> Self {
        let (key, value) = slot.entry.to_bytes();
        Self { key, value, version: slot.version }
    }
}

/// Returns the digest of a slot with these contents.
#[inline(always)]
pub(super) fn digest(contents: &[u8], version: Index, position: u64, lifetime: Lifetime) -> Digest {
    let digest = Digest::of(Element::Slot).bytes(contents).number(version.get()).number(position);
    lifetime.add_to(digest)
}

/// Returns the size of a slot with these contents, as the limit of the state counts it.
///
/// It is at least what the slot takes in a snapshot, and about what it takes in memory. Changing it requires a
/// new format version.
#[inline(always)]
pub(crate) fn size_of(contents: &[u8]) -> u64 {
    contents.len() as u64 + 64
}
