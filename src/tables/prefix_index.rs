//! The ordered keys of a map, with which it finds those that have a common prefix or are in a range.
//!
//! Only maps that ask for it have this index. It contains each new key at once. Commands add the earlier
//! ones, a limited number each, from the last position to the first. Only that progress is part of the
//! replicated state: a node that loads a snapshot rebuilds the index with the slots.

use super::pages::Place;
use super::ranked_keys::RankedKeys;

/// The keys of the slots from one position on.
#[derive(Clone, Debug)]
pub(super) struct PrefixIndex {
    /// They are copies, so that they keep no replaced value in memory.
    keys: RankedKeys,
    /// The first position that it covers.
    pub(super) from: u64,
    /// The last slot before that position.
    pub(super) last_missing: Place,
}

impl PrefixIndex {
    pub(super) fn new(from: u64, last_missing: Place) -> Self {
        Self { keys: RankedKeys::default(), from, last_missing }
    }

    pub(super) fn keys(&self) -> &RankedKeys {
        &self.keys
    }

    /// Adds the last missing slot. `previous` is the one before it.
    pub(super) fn add_missing(&mut self, key: &[u8], position: u64, previous: Place) {
        self.keys.insert(key);
        (self.from, self.last_missing) = (position, previous);
    }

    /// Records a slot that was added at the end.
    pub(super) fn on_pushed(&mut self, key: &[u8], position: u64, place: Place) {
        if position < self.from {
            self.last_missing = place;
        } else {
            self.keys.insert(key);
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
