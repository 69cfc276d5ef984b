//! The state at one moment, which is read while the collections continue to change.
//!
//! Freezing copies nothing. A slot that was written since the freeze has a later version. So before
//! a slot with an earlier version changes, its contents are saved, once.

use super::contents::{Contents, Cursor};
use super::discarded::Discarded;
use super::metadata::Metadata;
use super::snapshot_slot::SnapshotSlot;
use crate::types::{Index, PagedMap, Shape};

/// The moment of a freeze.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Moment {
    /// The number of freezes so far, this one included.
    pub(super) number: u64,
    /// The last entry that had been applied.
    pub(super) at: Index,
}

/// The frozen state of one collection that has changed since, or is being returned.
#[derive(Clone, Debug)]
pub(super) struct FrozenCollection {
    pub(super) moment: Moment,
    pub(super) metadata: Metadata,
    pub(super) next_position: u64,
    pub(super) shape: Option<Shape>,
    /// The slots, if the collection was cleared since.
    cleared: Option<Contents>,
    /// The slot at which to continue. All slots before `position` were returned.
    next: Cursor,
    position: u64,
    /// The slots that have changed since, as they were, by position.
    changed: PagedMap<u64, SnapshotSlot>,
}

/// The next part of the frozen state.
#[derive(Debug)]
pub(crate) enum Next<T> {
    Some(T),
    /// The budget is exhausted. Continue later.
    Later,
    End,
}

impl FrozenCollection {
    pub(super) fn new(
        moment: Moment,
        metadata: Metadata,
        next_position: u64,
        shape: Option<Shape>,
        contents: &Contents,
    ) -> Self {
        Self {
            moment,
            metadata,
            next_position,
            shape,
            cleared: None,
            next: contents.start(),
            position: 0,
            changed: PagedMap::default(),
        }
    }

    /// Whether a slot belongs to the frozen state and was not returned.
    fn contains(&self, version: Index, position: u64) -> bool {
        version <= self.moment.at && position >= self.position
    }

    /// Saves a slot before it changes.
    pub(super) fn preserve(
        &mut self,
        version: Index,
        position: u64,
        slot: impl FnOnce() -> SnapshotSlot,
    ) {
        if self.contains(version, position) {
            self.changed.insert(position, slot());
        }
    }

    /// Adapts to the removal of a slot.
    pub(super) fn on_removed(&mut self, next: impl FnOnce(Cursor) -> Cursor) {
        if self.cleared.is_none() {
            self.next = next(self.next);
        }
    }

    /// Keeps the slots of a collection that is cleared. Returns them if they are not needed.
    pub(super) fn on_cleared(&mut self, contents: Contents) -> Option<Contents> {
        if self.cleared.is_some() {
            return Some(contents);
        }
        self.cleared = Some(contents);
        None
    }

    /// Returns the next slot. Skipping a slot reduces `budget` by one.
    pub(super) fn next_slot(&mut self, live: &Contents, budget: &mut u64) -> Next<SnapshotSlot> {
        let contents = self.cleared.as_ref().unwrap_or(live);
        let changed = self.changed.first().map(|(position, _)| *position);
        while let Some((slot, next)) = contents.snapshot_slot(self.next) {
            let position = slot.position;
            // Slots from `next_position` on are later than the freeze.
            if changed.is_some_and(|changed| changed < position) || position >= self.next_position {
                break;
            }
            self.next = next;
            if self.contains(slot.version, position) {
                self.position = position + 1;
                return Next::Some(slot);
            }
            if *budget == 0 {
                return Next::Later;
            }
            *budget -= 1;
        }
        match self.changed.pop_first() {
            Some((position, slot)) => {
                self.position = position + 1;
                Next::Some(slot)
            }
            None => Next::End,
        }
    }

    pub(super) fn discard(self, discarded: &mut Discarded) {
        let mut changed = self.changed;
        if !changed.is_empty() {
            discarded.add_costs(core::iter::from_fn(move || changed.free_page()));
        }
        if let Some(contents) = self.cleared {
            contents.discard(discarded);
        }
    }
}

impl Contents {
    /// Frees the slots in later steps.
    pub(super) fn discard(mut self, discarded: &mut Discarded) {
        if self.len() > 0 {
            discarded.add_costs(core::iter::from_fn(move || self.free_some()));
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::Next;
    use crate::commands::{CollectionKind, Expiry};
    use crate::tables::Collections;
    use crate::tables::testing::edited;
    use crate::types::{Index, KeyValue};

    #[test]
    fn later_entries_do_not_delay_a_snapshot() {
        let mut collections = Collections::new(0);
        let set = |collections: &mut Collections, index: u64, keys: core::ops::Range<u8>| {
            let entries: Vec<KeyValue> = keys.map(|key| KeyValue::new(&[key], &[])).collect();
            edited(collections, ("m", CollectionKind::Map), index, |map| {
                map.set_entries(&entries, Expiry::Never)
            });
        };
        set(&mut collections, 1, 0..2);
        collections.freeze(Index::new(1));
        set(&mut collections, 2, 2..100);
        let budget = &mut 0;
        assert!(matches!(collections.next_frozen(budget), Next::Some(_)));
        for position in 0..2 {
            let next = collections.next_frozen_slot(budget);
            assert!(matches!(&next, Next::Some(found) if found.position == position), "{next:?}");
        }
        assert!(matches!(collections.next_frozen_slot(budget), Next::End));
    }
}
