//! Finds the connections that follow a collection or a key.

use alloc::vec::Vec;

use crate::interface::Follow;
use crate::types::{Bytes, Name, SortedMap, SortedSet};

#[derive(Debug, Default)]
pub(super) struct Routes {
    /// By collection, by the length of the prefix, and by the prefix. There are few different lengths.
    followers: SortedMap<Name, SortedMap<usize, SortedMap<Bytes, SortedSet<u64>>>>,
    len: u64,
    /// Counts the changes that have followers.
    pub(super) routed: u64,
}

impl Routes {
    pub(super) fn len(&self) -> u64 {
        self.len
    }

    pub(super) fn add(&mut self, Follow { name, prefix }: &Follow, id: u64) {
        let lengths = self.followers.get_or_insert_with(name.clone(), SortedMap::new);
        let prefixes = lengths.get_or_insert_with(prefix.len(), SortedMap::new);
        self.len +=
            u64::from(prefixes.get_or_insert_with(prefix.clone(), SortedSet::new).insert(id));
    }

    pub(super) fn remove(&mut self, Follow { name, prefix }: &Follow, id: u64) {
        let Some(lengths) = self.followers.get_mut(name) else { return };
        let Some(prefixes) = lengths.get_mut(&prefix.len()) else { return };
        let Some(followers) = prefixes.get_mut(prefix) else { return };
        self.len -= u64::from(followers.remove(&id));
        if followers.is_empty() {
            prefixes.remove(prefix);
        }
        lengths.retain(|_, prefixes| !prefixes.is_empty());
        if lengths.is_empty() {
            self.followers.remove(name);
        }
    }

    /// Returns the followers of a key, or else all of the collection. One may occur several times.
    pub(super) fn find(&self, name: &Name, key: Option<&[u8]>) -> Vec<u64> {
        let mut found = Vec::new();
        for (length, prefixes) in self.followers.get(name).into_iter().flatten() {
            match key {
                Some(key) => found.extend(
                    key.get(..*length)
                        .and_then(|it| prefixes.get(it))
                        .into_iter()
                        .flat_map(SortedSet::iter),
                ),
                None => found.extend(prefixes.values().flat_map(SortedSet::iter)),
            }
        }
        found
    }
}
