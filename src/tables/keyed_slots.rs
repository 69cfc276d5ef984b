//! The slots of a collection with keys, in the order in which the keys were inserted.
//!
//! The slots are in no particular place of a list without gaps: when one is removed, the last one
//! takes its place. Links between them contain the order of insertion. An index finds the slot of a
//! key.
//!
//! # Why this is no `IndexMap`
//!
//! A `Map` iterates in insertion order, as an `IndexMap` of the crate indexmap does. But each step must stay short with
//! millions of entries:
//!
//! - **A removal must keep the order.** `shift_remove` of an `IndexMap` takes O(n). Here, links between the entries
//!   hold the order, so a removal takes O(1).
//! - **Growth must not cause a long step.** One insertion can rebuild the whole index of an `IndexMap`. The tables grow
//!   by one page or one small hash table at a time.
//! - **Readers and snapshots need an earlier state.** A clone of an `IndexMap` copies all entries. Clones of the tables
//!   share their pages, and a snapshot saves only the entries that change meanwhile.
//!
//! For its internal data, the core uses `SortedMap` (`src/types/sorted_map/`). It has dozens of such maps, and each
//! `BTreeMap` would compile to several times as much code. The standard `HashMap` is ruled out, since its order differs
//! from run to run.
//!
//! The simulator needs only fast lookups and a repeatable order, so it uses indexmap. The core does not depend on that
//! crate, except that a test compares its ordered map with `IndexMap` as the model.

use alloc::boxed::Box;
use core::hint::black_box;
use core::iter::successors;
use core::ops::Bound;

use super::hash_index::HashIndex;
use super::lifetimes::Lifetimes;
use super::pages::{Pages, Place};
use super::prefix_index::PrefixIndex;
use super::snapshot_slot::SnapshotSlot;
use crate::types::{Bytes, Digest, Index, KeyValue, Lifetime, Owner, PagedMap};

/// The slots of a collection with keys.
#[derive(Clone, Debug)]
pub(super) struct KeyedSlots {
    slots: Pages<KeyedSlot>,
    index: HashIndex,
    /// All keys, for the kinds that need their order. Each shares the memory of its slot.
    ordered: Option<PagedMap<Bytes, ()>>,
    first: Place,
    last: Place,
    lifetimes: Lifetimes,
    prefixes: Option<Box<PrefixIndex>>,
}

/// An entry, and its neighbours.
#[derive(Clone, Debug)]
pub(super) struct KeyedSlot {
    pub(super) entry: KeyValue,
    /// The log entry that last wrote the value.
    pub(super) version: Index,
    /// Increases with each new key.
    pub(super) position: u64,
    /// It is kept, so that a replaced entry is not read again.
    pub(super) digest: Digest,
    /// The slots before and after this one, in the order of insertion.
    previous: Place,
    pub(super) next: Place,
}

/// Where a removed slot was, and which slots moved.
#[derive(Debug)]
pub(super) struct Removed {
    pub(super) slot: KeyedSlot,
    pub(super) lifetime: Lifetime,
    /// The slot that was at this place is at that of the removed one.
    pub(super) moved_from: Place,
}

impl KeyedSlots {
    pub(super) fn new(seed: u64, is_ordered: bool) -> Self {
        Self {
            slots: Pages::new(),
            index: HashIndex::new(seed),
            ordered: is_ordered.then(PagedMap::default),
            first: NONE,
            last: NONE,
            lifetimes: Lifetimes::default(),
            prefixes: None,
        }
    }

    pub(super) fn len(&self) -> u64 {
        self.slots.len() as u64
    }

    /// Returns the slot that was inserted first.
    pub(super) fn first(&self) -> Place {
        self.first
    }

    /// Returns the position of the last slot.
    pub(super) fn last_position(&self) -> Option<u64> {
        self.get(self.last).map(|slot| slot.position)
    }

    /// Returns the slot at a place, or `None` for [`NONE`].
    #[inline]
    pub(super) fn get(&self, place: Place) -> Option<&KeyedSlot> {
        (place != NONE).then(|| &self.slots[at(place)])
    }

    /// Returns the slot at a place as snapshots contain it.
    pub(super) fn snapshot_slot(&self, place: Place) -> Option<SnapshotSlot> {
        let slot = self.get(place)?;
        if Bytes::PREFETCHES && place.is_multiple_of(PREFETCHED_SLOTS) {
            let next = successors(Some(slot), |slot| self.get(slot.next));
            next.take(at(PREFETCHED_SLOTS)).for_each(|slot| slot.entry.prefetch());
        }
        Some(slot.to_snapshot(self.lifetime(slot.position)))
    }

    pub(super) fn has_lifetimes(&self) -> bool {
        !self.lifetimes.is_empty()
    }

    /// Returns the lifetime of the slot at a position.
    #[inline]
    pub(super) fn lifetime(&self, position: u64) -> Lifetime {
        self.lifetimes.get(position)
    }

    /// Returns the earliest deadline, and the place of its slot.
    #[inline]
    pub(super) fn first_deadline(&self) -> Option<(u64, Place)> {
        self.lifetimes.first_deadline()
    }

    /// Returns the entries whose deadline is before `time`, ordered by deadline.
    pub(super) fn expired(&self, time: u64) -> impl Iterator<Item = &KeyValue> {
        self.lifetimes.expired(time).map(|place| &self.slots[at(place)].entry)
    }

    /// Returns the place of the first slot that belongs to this owner.
    pub(super) fn first_of(&self, owner: Owner) -> Option<Place> {
        self.lifetimes.first_of(owner)
    }

    pub(super) fn all_of(&self, owner: Owner) -> impl Iterator<Item = &KeyValue> {
        self.lifetimes.all_of(owner).map(|place| &self.slots[at(place)].entry)
    }

    /// Returns the owners of slots, each once.
    pub(super) fn owners(&self) -> impl Iterator<Item = Owner> {
        self.lifetimes.owners()
    }

    #[inline(always)]
    pub(super) fn find(&self, key: &[u8]) -> Option<Place> {
        self.index.find(key, |place| self.slots[at(place)].entry.key() == key)
    }

    /// Loads the entries of keys into the caches of the processor. The loads within each loop are independent.
    pub(super) fn prefetch<'k>(&self, keys: impl Iterator<Item = &'k [u8]>) {
        let places = self.index.probable_places(keys);
        let slots = || places.iter().filter_map(|place| self.get(*place));
        slots().for_each(|slot| _ = black_box((slot.entry.len_u64(), slot.next)));
        slots().for_each(|slot| slot.entry.prefetch());
    }

    /// Returns the slots whose keys begin with `prefix`, ordered by key. Only for ordered kinds.
    pub(super) fn with_prefix(&self, prefix: Bytes) -> impl Iterator<Item = &KeyedSlot> {
        let found = self.ordered.iter().flat_map(move |keys| {
            let prefix = prefix.clone();
            keys.range((Bound::Included(&prefix), Bound::Unbounded))
                .take_while(move |(key, ())| key.starts_with(&prefix))
        });
        found.map(|(key, ())| &self.slots[at(self.find(key).expect("each listed key has a slot"))])
    }

    pub(super) fn first_key(&self, prefix: &[u8]) -> Option<&[u8]> {
        let (key, ()) = self.ordered.as_ref()?.first_from(prefix)?;
        key.starts_with(prefix).then_some(key)
    }

    pub(super) fn prefixes(&self) -> Option<&PrefixIndex> {
        self.prefixes.as_deref()
    }

    /// Creates the index of prefixes for the positions from `from` on, which no slot has yet.
    pub(super) fn begin_index(&mut self, from: u64) {
        self.prefixes = Some(Box::new(PrefixIndex::new(from, self.last)));
    }

    /// Adds up to `limit` keys to the index of prefixes. Returns the first position that it then covers.
    pub(super) fn extend_index(&mut self, limit: u64) -> Option<u64> {
        let prefixes = self.prefixes.as_mut()?;
        for _ in 0..limit {
            if prefixes.last_missing == NONE {
                prefixes.from = 0;
                break;
            }
            let slot = &self.slots[at(prefixes.last_missing)];
            prefixes.add_missing(slot.entry.key(), slot.position, slot.previous);
        }
        Some(prefixes.from)
    }

    /// Iterates in the order of insertion.
    pub(super) fn iter(&self) -> Iter<'_> {
        Iter { slots: self, first: self.first, last: self.last, left: self.slots.len() }
    }

    pub(super) fn set_lifetime(&mut self, place: Place, lifetime: Lifetime) {
        self.lifetimes.set(self.slots[at(place)].position, place, lifetime);
    }

    /// Changes the entry of a slot.
    #[inline]
    pub(super) fn replace(
        &mut self,
        place: Place,
        entry: KeyValue,
        version: Index,
        digest: Digest,
    ) -> KeyValue {
        let slot = &mut self.slots[at(place)];
        slot.version = version;
        slot.digest = digest;
        core::mem::replace(&mut slot.entry, entry)
    }

    /// Replaces the memory of slots by that of equal ones from a snapshot, which are ordered by
    /// position. Ignores those that were removed or written since.
    pub(super) fn share(&mut self, saved: impl Iterator<Item = SnapshotSlot>) {
        let mut next = NONE;
        for SnapshotSlot { position, entry, version, .. } in saved {
            // Mostly, it follows the last one.
            let is_next = self.get(next).is_some_and(|slot| slot.position == position);
            let found = if is_next { Some(next) } else { self.find(entry.key()) };
            let Some(place) = found else { continue };
            let slot = &mut self.slots[at(place)];
            next = slot.next;
            if (slot.position, slot.version) != (position, version) {
                continue;
            }
            debug_assert_eq!(slot.entry, entry, "a position and a version determine an entry");
            if let Some(keys) = &mut self.ordered {
                keys.insert(entry.key_bytes(), ());
            }
            slot.entry = entry;
        }
    }

    /// Adds a slot at the end. Its key must be new.
    pub(super) fn push(&mut self, added: SnapshotSlot, digest: Digest) {
        let SnapshotSlot { position, entry, version, lifetime } = added;
        let place =
            Place::try_from(self.slots.len()).expect("a collection has fewer than 2^32 keys");
        self.index.insert(entry.key(), place);
        if let Some(keys) = &mut self.ordered {
            keys.insert(entry.key_bytes(), ());
        }
        self.lifetimes.set(position, place, lifetime);
        if let Some(prefixes) = &mut self.prefixes {
            prefixes.on_pushed(entry.key(), position, place);
        }
        let previous = core::mem::replace(&mut self.last, place);
        *self.next_of(previous) = place;
        self.slots.push(KeyedSlot { entry, version, position, digest, previous, next: NONE });
    }

    /// Removes a slot. The last one of the list takes its place.
    pub(super) fn remove(&mut self, place: Place) -> Removed {
        self.remove_from_index(place);
        let KeyedSlot { previous, next, position, .. } = self.slots[at(place)];
        let lifetime = self.lifetimes.get(position);
        self.lifetimes.set(position, place, Lifetime::Unlimited);
        *self.next_of(previous) = next;
        *self.previous_of(next) = previous;
        let moved_from = Place::try_from(self.slots.len() - 1).expect("places fit");
        if moved_from != place {
            self.index.on_moved(self.slots[at(moved_from)].entry.key(), moved_from, place);
            let KeyedSlot { previous, next, position, .. } = self.slots[at(moved_from)];
            self.lifetimes.on_moved(position, place);
            *self.next_of(previous) = place;
            *self.previous_of(next) = place;
        }
        let slot = self.slots.swap_remove(at(place));
        if let Some(prefixes) = &mut self.prefixes {
            prefixes.on_removed(slot.entry.key(), place, previous, moved_from);
        }
        Removed { slot, lifetime, moved_from }
    }

    /// Returns the link to the slot after this one, or to the first slot for [`NONE`].
    fn next_of(&mut self, place: Place) -> &mut Place {
        if place == NONE { &mut self.first } else { &mut self.slots[at(place)].next }
    }

    /// Returns the link to the slot before this one, or to the last slot for [`NONE`].
    fn previous_of(&mut self, place: Place) -> &mut Place {
        if place == NONE { &mut self.last } else { &mut self.slots[at(place)].previous }
    }

    fn remove_from_index(&mut self, place: Place) {
        let key = self.slots[at(place)].entry.key();
        self.index.remove(key, place);
        if let Some(keys) = &mut self.ordered {
            keys.remove(key);
        }
    }

    /// Frees some slots, and returns how many. The rest is no longer usable.
    pub(super) fn free_some(&mut self) -> Option<u64> {
        if let Some(freed) = self.prefixes.as_mut().and_then(|it| it.free_some()) {
            return Some(freed);
        }
        if let Some(freed) = self.ordered.as_mut().and_then(PagedMap::free_page) {
            return Some(freed);
        }

        // It has at most one table more than the slots have pages.
        self.index.free_table();
        self.lifetimes.free_some().or_else(|| Some(self.slots.pop_page()?.len() as u64))
    }
}

impl KeyedSlot {
    /// Returns the slot as snapshots contain it.
    pub(super) fn to_snapshot(&self, lifetime: Lifetime) -> SnapshotSlot {
        let (position, entry, version) = (self.position, self.entry.clone(), self.version);
        SnapshotSlot { position, entry, version, lifetime }
    }
}

/// Iterates over slots in the order of insertion.
#[derive(Debug)]
pub(super) struct Iter<'a> {
    slots: &'a KeyedSlots,
    first: Place,
    last: Place,
    left: usize,
}

impl<'a> Iterator for Iter<'a> {
    type Item = &'a KeyedSlot;

    fn next(&mut self) -> Option<&'a KeyedSlot> {
        self.left = self.left.checked_sub(1)?;
        let slot = self.slots.get(self.first)?;
        self.first = slot.next;
        Some(slot)
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.left, Some(self.left))
    }
}

impl DoubleEndedIterator for Iter<'_> {
    fn next_back(&mut self) -> Option<Self::Item> {
        self.left = self.left.checked_sub(1)?;
        let slot = self.slots.get(self.last)?;
        self.last = slot.previous;
        Some(slot)
    }
}

fn at(place: Place) -> usize {
    place as usize
}

/// A snapshot loads this many entries into the caches of the processor at once.
const PREFETCHED_SLOTS: Place = 32;

/// No slot.
pub(super) const NONE: Place = Place::MAX;

#[cfg(test)]
impl KeyedSlots {
    /// Asserts that links and index are consistent with the slots.
    pub(super) fn check(&self) {
        let mut previous = NONE;
        let mut place = self.first;
        let mut count = 0;
        while let Some(slot) = self.get(place) {
            assert_eq!(slot.previous, previous);
            assert_eq!(self.find(slot.entry.key()), Some(place));
            assert!(self.get(previous).is_none_or(|before| before.position < slot.position));
            (previous, place) = (place, slot.next);
            count += 1;
        }
        assert_eq!((self.last, count), (previous, self.slots.len()));
        self.lifetimes.check(|place| self.get(place).map(|slot| slot.position));
        if let Some(keys) = &self.ordered {
            assert_eq!(keys.iter().count(), count);
        }
    }
}
