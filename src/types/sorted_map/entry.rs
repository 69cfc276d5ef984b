//! Inserts a value unless its key has one.

use super::{Page, SortedMap};

pub struct Entry<'a, K, V, P> {
    map: &'a mut SortedMap<K, V, P>,
    key: K,
}

impl<K: Ord, V, P: Page<(K, V)>> SortedMap<K, V, P> {
    pub fn entry(&mut self, key: K) -> Entry<'_, K, V, P> {
        Entry { map: self, key }
    }
}

impl<'a, K: Ord, V, P: Page<(K, V)>> Entry<'a, K, V, P> {
    pub fn or_insert_with(self, value: impl FnOnce() -> V) -> &'a mut V {
        match self.map.search(&self.key) {
            (page, Ok(at)) => &mut self.map.pages[page].edit()[at].1,
            (page, Err(at)) => self.map.insert_at(page, at, (self.key, value())),
        }
    }

    pub fn or_insert(self, value: V) -> &'a mut V {
        self.or_insert_with(|| value)
    }

    pub fn or_default(self) -> &'a mut V
    where
        V: Default,
    {
        self.or_insert_with(V::default)
    }
}
