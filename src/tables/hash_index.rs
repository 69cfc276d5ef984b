//! A hash table from keys to the places of their slots.
//!
//! It consists of many small tables, and gains or loses one at a time (linear hashing), so that no insertion
//! is slow. It stores the hashes, so that it grows and finds absent keys without reading slots, which are
//! rarely in a cache. The order within a table depends on the platform, and must never be visible.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;

use hashbrown::HashTable;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::pages::Place;
use crate::types::make_mut;

/// Clones share their tables. A write copies only the table that it changes.
#[derive(Clone)]
pub(super) struct HashIndex {
    tables: Vec<Arc<Table>>,
    len: usize,
    /// Keys are hashed with it, so that nobody can choose keys that share a table.
    seed: u64,
}

type Table = HashTable<(u32, Place)>;

impl HashIndex {
    pub(super) fn new(seed: u64) -> Self {
        Self { tables: Vec::new(), len: 0, seed }
    }

    /// Returns the place of a key. `has_key` returns whether the slot at a place has it.
    #[inline(always)]
    pub(super) fn find(&self, key: &[u8], has_key: impl Fn(Place) -> bool) -> Option<Place> {
        let hash = self.hash(key);
        let table = self.tables.get(self.table_of(hash))?;
        let found = table.find(spread(hash), |(other, place)| *other == hash && has_key(*place));
        found.map(|(_, place)| *place)
    }

    /// Returns the places of keys without comparing the keys. So a few places are wrong.
    pub(super) fn probable_places<'k>(&self, keys: impl Iterator<Item = &'k [u8]>) -> Vec<Place> {
        // With the hashes computed before, the processor can search several tables at once.
        let mut found: Vec<u32> = keys.map(|key| self.hash(key)).collect();
        found.retain_mut(|hash| {
            let table = self.tables.get(self.table_of(*hash));
            let entry = table.and_then(|it| it.iter_hash(spread(*hash)).next());
            entry.map(|(_, place)| *hash = *place).is_some()
        });
        found
    }

    /// Adds a key, which must be new.
    #[inline(always)]
    pub(super) fn insert(&mut self, key: &[u8], place: Place) {
        if self.len == self.tables.len() * KEYS_PER_TABLE {
            self.split();
        }
        self.add((self.hash(key), place));
        self.len += 1;
    }

    /// Removes a key, which must be at this place.
    pub(super) fn remove(&mut self, key: &[u8], place: Place) {
        let hash = self.hash(key);
        let table = self.table_mut(hash);
        let found = table.find_entry(spread(hash), |(_, other)| *other == place);
        found.expect("every slot is in the index").remove();
        if table.num_buckets() > MOST_BUCKETS_PER_KEY * (table.len() + 4) {
            table.shrink_to(2 * table.len(), |(hash, _)| spread(*hash));
        }
        self.len -= 1;
        if self.len < (self.tables.len() - 1) * KEYS_PER_TABLE / 2 {
            let last = self.tables.pop().expect("there are several tables");
            last.iter().for_each(|entry| self.add(*entry));
        }
    }

    /// Records that the slot of a key has moved.
    pub(super) fn on_moved(&mut self, key: &[u8], from: Place, to: Place) {
        let hash = self.hash(key);
        let found = self.table_mut(hash).find_mut(spread(hash), |(_, place)| *place == from);
        found.expect("every slot is in the index").1 = to;
    }

    /// Frees a table. The rest is no longer usable.
    pub(super) fn free_table(&mut self) {
        self.tables.pop();
    }

    /// Adds a table, and moves to it the keys that belong there. They are all in one other table.
    fn split(&mut self) {
        let added = self.tables.len();
        if added == 0 {
            return self.tables.push(Arc::default());
        }
        let other = &mut self.tables[partner(added)];
        let empty = Table::with_capacity(other.len() / 2);
        let both = core::mem::replace(other, Arc::new(empty.clone()));
        self.tables.push(Arc::new(empty));
        both.iter().for_each(|entry| self.add(*entry));
    }

    fn add(&mut self, entry @ (hash, _): (u32, Place)) {
        self.table_mut(hash).insert_unique(spread(hash), entry, |(hash, _)| spread(*hash));
    }

    #[inline(always)]
    fn hash(&self, key: &[u8]) -> u32 {
        let [a, b, c, d, ..] = xxh3_64_with_seed(key, self.seed).to_le_bytes();
        u32::from_le_bytes([a, b, c, d])
    }

    fn table_mut(&mut self, hash: u32) -> &mut Table {
        let at = self.table_of(hash);
        make_mut(&mut self.tables[at])
    }

    #[inline(always)]
    fn table_of(&self, hash: u32) -> usize {
        let count = self.tables.len();
        if count <= 1 {
            return 0;
        }
        let table = hash as usize & (usize::MAX >> (count - 1).leading_zeros());
        if table < count { table } else { partner(table) }
    }
}

impl fmt::Debug for HashIndex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HashIndex").field("len", &self.len).finish_non_exhaustive()
    }
}

/// Returns the table that contains the keys of `table` while that does not exist.
fn partner(table: usize) -> usize {
    table ^ (1 << table.ilog2())
}

/// Returns the hash within a table, where the lowest bits of all stored hashes are equal. A table uses the
/// lowest and the highest bits of a `usize`.
#[inline(always)]
fn spread(hash: u32) -> u64 {
    let mixed = u64::from(hash).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    mixed ^ (mixed >> 32)
}

/// The most keys in a table, on average. A table that is not split yet has up to twice as many.
const KEYS_PER_TABLE: usize = if cfg!(test) { 4 } else { 2048 };
/// A table shrinks when it has more. Its smallest sizes stay, so that single keys allocate nothing.
const MOST_BUCKETS_PER_KEY: usize = 16;

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_table_that_loses_its_keys_releases_their_memory() {
        let mut index = HashIndex::new(0);
        index.tables.push(Arc::new(Table::with_capacity(2048)));
        index.insert(b"stays", 0);
        index.insert(b"leaves", 1);
        index.remove(b"leaves", 1);
        assert!(index.tables[0].allocation_size() < 100);
        assert_eq!(index.find(b"stays", |_| true), Some(0));
    }

    proptest! {
        #[test]
        fn it_finds_the_keys_of_a_list_while_that_grows_and_shrinks(
            seed: u64,
            toggled in prop::collection::vec(any::<u8>(), 0..400),
        ) {
            let (mut index, mut keys) = (HashIndex::new(seed), Vec::<u8>::new());
            let place = |at: usize| Place::try_from(at).unwrap();
            let mut toggled = toggled.into_iter();
            // At the end, all keys are removed.
            while let Some(key) = toggled.next().or(keys.first().copied()) {
                let (clone, cloned_keys) = (index.clone(), keys.clone());
                if let Some(at) = keys.iter().position(|other| *other == key) {
                    index.remove(&[keys.swap_remove(at)], place(at));
                    if let Some(moved) = keys.get(at) {
                        index.on_moved(&[*moved], place(keys.len()), place(at));
                    }
                } else {
                    index.insert(&[key], place(keys.len()));
                    keys.push(key);
                }
                for (index, keys) in [(&index, &keys), (&clone, &cloned_keys)] {
                    for key in keys.iter().chain([&key]) {
                        let found = index.find(&[*key], |at| keys[at as usize] == *key);
                        prop_assert_eq!(found, keys.iter().position(|it| it == key).map(place));
                    }
                }
                let probable = index.probable_places(keys.chunks(1));
                prop_assert_eq!(probable.len(), keys.len());
                prop_assert!(probable.iter().all(|at| (*at as usize) < keys.len()));
                let stored: usize = index.tables.iter().map(|table| table.len()).sum();
                prop_assert_eq!(stored, keys.len());
                prop_assert!(keys.len() <= index.tables.len() * KEYS_PER_TABLE);
                prop_assert!((index.tables.len() - 1) * KEYS_PER_TABLE <= 2 * keys.len());
            }
        }
    }
}
