//! Finds the connections that follow a collection or a key.

use alloc::boxed::Box;
use alloc::vec::Vec;

use crate::clients::ids::ConnectionId;
use crate::commands::KeySpan;
use crate::interface::Follow;
use crate::types::{Bytes, Name, SortedMap, SortedSet};

#[derive(Debug, Default)]
pub(super) struct Routes {
    /// By collection, and by the length of the prefix. There are few different lengths.
    followers: SortedMap<Name, SortedMap<usize, ByPrefix>>,
    len: u64,
}

type ByPrefix = SortedMap<Bytes, SortedSet<Follower>>;

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Follower {
    id: ConnectionId,
    bounds: Option<Box<KeySpan>>,
}

impl Routes {
    pub(super) fn len(&self) -> u64 {
        self.len
    }

    /// Counts what [`len`](Self::len) must return.
    #[cfg(debug_assertions)]
    pub(super) fn count(&self) -> u64 {
        let mut count = 0;
        for lengths in self.followers.values() {
            assert!(!lengths.is_empty(), "a collection without followers is listed");
            for prefixes in lengths.values() {
                assert!(!prefixes.is_empty(), "a length without followers is listed");
                for followers in prefixes.values() {
                    assert!(!followers.is_empty(), "a prefix without followers is listed");
                    count += followers.len() as u64;
                }
            }
        }
        count
    }

    pub(super) fn is_followed(&self, name: &Name) -> bool {
        self.followers.contains_key(name)
    }

    pub(super) fn add(&mut self, Follow { name, prefix, bounds }: &Follow, id: ConnectionId) {
        let lengths = self.followers.get_or_insert_with(name.clone(), SortedMap::new);
        let prefixes = lengths.get_or_insert_with(prefix.len(), SortedMap::new);
        let followers = prefixes.get_or_insert_with(prefix.clone(), SortedSet::new);
        if followers.insert(Follower { id, bounds: bounds.clone() }) {
            self.len += 1;
        }
    }

    pub(super) fn remove(&mut self, Follow { name, prefix, bounds }: &Follow, id: ConnectionId) {
        let Some(lengths) = self.followers.get_mut(name) else { return };
        let Some(prefixes) = lengths.get_mut(&prefix.len()) else { return };
        let Some(followers) = prefixes.get_mut(prefix) else { return };
        if followers.remove(&Follower { id, bounds: bounds.clone() }) {
            self.len -= 1;
        }

        if followers.is_empty() {
            prefixes.remove(prefix);
        }
        lengths.retain(|_, prefixes| !prefixes.is_empty());
        if lengths.is_empty() {
            self.followers.remove(name);
        }
    }

    /// Returns the followers of a key, or else all of the collection. One may occur several times.
    pub(super) fn find(&self, name: &Name, key: Option<&[u8]>) -> Vec<ConnectionId> {
        let mut found = Vec::new();
        let Some(lengths) = self.followers.get(name) else { return found };

        for (&length, prefixes) in lengths {
            match key {
                Some(key) => {
                    let Some((prefix, rest)) = key.split_at_checked(length) else { break };
                    let Some(followers) = prefixes.get(prefix) else { continue };
                    for Follower { id, bounds } in followers.iter() {
                        if bounds.as_ref().is_none_or(|bounds| bounds.contains(rest)) {
                            found.push(*id);
                        }
                    }
                }
                None => {
                    for followers in prefixes.values() {
                        found.extend(followers.iter().map(|follower| follower.id));
                    }
                }
            }
        }
        found
    }

    /// Returns the connections that follow a collection as a whole.
    pub(super) fn of_whole(&self, name: &Name) -> Vec<ConnectionId> {
        let without_prefix =
            self.followers.get(name).and_then(|lengths| lengths.get(&0)?.values().next());
        let Some(followers) = without_prefix else { return Vec::new() };
        followers
            .iter()
            .filter(|follower| follower.bounds.is_none())
            .map(|follower| follower.id)
            .collect()
    }
}
