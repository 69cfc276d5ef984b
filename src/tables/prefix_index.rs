//! The ordered keys of a map, with which it finds those that have a common prefix.
//!
//! Only maps that ask for it have this index. It contains each new key at once. Commands add the earlier
//! ones, a limited number each, from the last position to the first. Only that progress is part of the
//! replicated state: a node that loads a snapshot rebuilds the index with the slots.

use core::ops::Bound;

use super::pages::Place;
use crate::types::{Bytes, PagedMap};

/// The keys of the slots from one position on.
#[derive(Clone, Debug)]
pub(super) struct PrefixIndex {
    /// They are copies, so that they keep no replaced value in memory.
    keys: PagedMap<Bytes, ()>,
    /// The first position that it covers.
    pub(super) from: u64,
    /// The last slot before that position.
    pub(super) last_missing: Place,
}

impl PrefixIndex {
    pub(super) fn new(from: u64, last_missing: Place) -> Self {
        Self { keys: PagedMap::default(), from, last_missing }
    }

    /// Returns the keys that begin with `prefix` and follow `after`, in order. O(log n).
    pub(super) fn keys<'a>(
        &'a self,
        prefix: Bytes,
        after: Option<&Bytes>,
    ) -> impl Iterator<Item = &'a Bytes> + use<'a> {
        let after = after.filter(|after| **after >= prefix);
        let keys = self.keys.iter_from(after.map_or(Bound::Included(&prefix), Bound::Excluded));
        keys.map(|(key, ())| key).take_while(move |key| key.starts_with(&prefix))
    }

    /// Adds the last missing slot. `previous` is the one before it.
    pub(super) fn add_missing(&mut self, key: &[u8], position: u64, previous: Place) {
        self.keys.insert(Bytes::copy_from(key), ());
        (self.from, self.last_missing) = (position, previous);
    }

    /// Records a slot that was added at the end.
    pub(super) fn on_pushed(&mut self, key: &[u8], position: u64, place: Place) {
        if position < self.from {
            self.last_missing = place;
        } else {
            self.keys.insert(Bytes::copy_from(key), ());
        }
    }

    /// Records the removal of the slot at `place`, which followed `previous`. Another one has moved there.
    pub(super) fn on_removed(
        &mut self,
        key: &[u8],
        place: Place,
        previous: Place,
        moved_from: Place,
    ) {
        self.keys.remove(key);
        if self.last_missing == place {
            self.last_missing = previous;
        }
        if self.last_missing == moved_from {
            self.last_missing = place;
        }
    }

    /// Frees some keys, and returns how many.
    pub(super) fn free_some(&mut self) -> Option<u64> {
        self.keys.free_page()
    }
}
