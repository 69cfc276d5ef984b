//! Finds the connections that follow a collection or a key.

use alloc::vec::Vec;

use crate::clients::ids::ConnectionId;
use crate::commands::{KeySpan, SpanSet};
use crate::interface::Follow;
use crate::types::{Name, SortedMap, SortedSet};

#[derive(Debug, Default)]
pub(super) struct Routes {
    followers: SortedMap<Name, Followers>,
    len: u64,
}

/// Those of one collection.
#[derive(Debug, Default)]
struct Followers {
    of_whole: SortedSet<ConnectionId>,
    of_parts: SpanSet<Follower>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Follower {
    id: ConnectionId,
    /// Different follows of a connection can have the same keys.
    follow: Follow,
}

impl Routes {
    pub(super) fn len(&self) -> u64 {
        self.len
    }

    /// Counts what [`len`](Self::len) must return.
    #[cfg(debug_assertions)]
    pub(super) fn count(&self) -> u64 {
        let mut count = 0;
        for followers in self.followers.values() {
            assert!(!followers.is_empty(), "a collection without followers is listed");
            count += followers.of_whole.len() as u64;
            followers.of_parts.for_each(&mut |_, _| count += 1);
        }
        count
    }

    pub(super) fn is_followed(&self, name: &Name) -> bool {
        self.followers.contains_key(name)
    }

    pub(super) fn add(&mut self, follow: &Follow, id: ConnectionId) {
        let followers = self.followers.entry(follow.name.clone()).or_default();
        let is_new = if follow.is_whole() {
            followers.of_whole.insert(id)
        } else {
            followers.of_parts.insert(follow.keys(), Follower { id, follow: follow.clone() })
        };
        self.len += u64::from(is_new);
    }

    pub(super) fn remove(&mut self, follow: &Follow, id: ConnectionId) {
        let Some(followers) = self.followers.get_mut(&follow.name) else { return };
        let existed = if follow.is_whole() {
            followers.of_whole.remove(&id)
        } else {
            followers.of_parts.remove(&follow.keys(), &Follower { id, follow: follow.clone() })
        };
        self.len -= u64::from(existed);

        if followers.is_empty() {
            self.followers.remove(&follow.name);
        }
    }

    /// Returns the followers of a key, or else all of the collection. One may occur several times.
    pub(super) fn find(&self, name: &Name, key: Option<&[u8]>) -> Vec<ConnectionId> {
        let Some(followers) = self.followers.get(name) else { return Vec::new() };

        let mut found = Vec::from_iter(followers.of_whole.iter().copied());
        let mut add = |_: &KeySpan, follower: &Follower| found.push(follower.id);
        match key {
            Some(key) => followers.of_parts.for_each_containing(key, &mut add),
            None => followers.of_parts.for_each(&mut add),
        }
        found
    }

    /// Returns the connections that follow a collection as a whole.
    pub(super) fn of_whole(&self, name: &Name) -> Vec<ConnectionId> {
        let Some(followers) = self.followers.get(name) else { return Vec::new() };
        followers.of_whole.iter().copied().collect()
    }
}

impl Followers {
    fn is_empty(&self) -> bool {
        self.of_whole.is_empty() && self.of_parts.is_empty()
    }
}
