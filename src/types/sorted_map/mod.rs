//! An ordered map in pages of sorted entries.
//!
//! The crates of hamok have hundreds of ordered maps with different types. Each `BTreeMap` compiles to several
//! times as much code as this one, in every build of every user and in the WebAssembly engine.
//! A map with one entry per member is a `LiteMap`, which is smaller still.

#![expect(missing_docs, reason = "the methods act like those of `BTreeMap`")]

mod entry;
pub(super) mod iter;

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::borrow::Borrow;
use core::hash::{Hash, Hasher};
use core::marker::PhantomData;
use core::ops::Index;
use core::{fmt, mem};

/// An ordered map. A search takes O(log n). A change also moves the entries of one page, and the
/// list of pages if a page is added or removed.
#[derive(Clone)]
pub struct SortedMap<K, V, P = Vec<(K, V)>> {
    /// Ordered by key. No page is empty.
    pages: Vec<P>,
    len: usize,
    /// The page and the position at which `get_mut` last found a key.
    recent: (usize, usize),
    entries: PhantomData<(K, V)>,
}

/// A map whose clones share their pages. A clone copies one pointer per page, and a write copies only
/// the page that it changes.
pub(crate) type PagedMap<K, V> = SortedMap<K, V, Arc<Vec<(K, V)>>>;

/// How a map stores a page: as a plain list, or shared with the clones of the map.
pub trait Page<T>: Borrow<Vec<T>> + From<Vec<T>> {
    fn edit(&mut self) -> &mut Vec<T>;
}

impl<T> Page<T> for Vec<T> {
    fn edit(&mut self) -> &mut Self {
        self
    }
}

impl<T: Clone> Page<T> for Arc<Vec<T>> {
    #[inline(always)]
    fn edit(&mut self) -> &mut Vec<T> {
        make_mut(self)
    }
}

impl<K, V> SortedMap<K, V> {
    pub const fn new() -> Self {
        Self::EMPTY
    }
}

impl<K, V, P: Page<(K, V)>> SortedMap<K, V, P> {
    const EMPTY: Self = Self { pages: Vec::new(), len: 0, recent: (0, 0), entries: PhantomData };

    pub fn len(&self) -> usize {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.pages.is_empty()
    }

    #[inline]
    pub fn first(&self) -> Option<&(K, V)> {
        self.pages.first()?.borrow().first()
    }

    pub fn last(&self) -> Option<&(K, V)> {
        self.pages.last()?.borrow().last()
    }

    pub fn last_mut(&mut self) -> Option<(&K, &mut V)> {
        let (key, value) = self.pages.last_mut()?.edit().last_mut()?;
        Some((key, value))
    }

    pub fn pop_first(&mut self) -> Option<(K, V)> {
        (!self.is_empty()).then(|| self.remove_at(0, 0))
    }

    pub fn pop_first_if(&mut self, condition: impl FnOnce(&K) -> bool) -> Option<(K, V)> {
        condition(&self.first()?.0).then(|| self.remove_at(0, 0))
    }

    pub fn pop_last(&mut self) -> Option<(K, V)> {
        let at = self.pages.last()?.borrow().len() - 1;
        Some(self.remove_at(self.pages.len() - 1, at))
    }

    /// Removes the last page, and returns how many entries it had.
    pub(crate) fn free_page(&mut self) -> Option<u64> {
        let freed = self.pages.pop()?.borrow().len();
        self.len -= freed;
        Some(freed as u64)
    }

    pub fn clear(&mut self) {
        *self = Self::EMPTY;
    }

    /// Keeps the entries that meet the condition. Visits them in the order of their keys.
    pub fn retain(&mut self, mut keep: impl FnMut(&K, &mut V) -> bool) {
        self.len = 0;
        self.pages.retain_mut(|page| {
            let page = page.edit();
            page.retain_mut(|(key, value)| keep(key, value));
            self.len += page.len();
            !page.is_empty()
        });
    }

    fn insert_at(&mut self, number: usize, at: usize, entry: (K, V)) -> &mut V {
        self.len += 1;
        let (mut number, mut at) = (number, at);
        if self.pages.is_empty() || at == PAGE {
            // Ascending keys leave full pages.
            (number, at) = (self.pages.len(), 0);
            self.pages.insert(number, P::from(Vec::new()));
        } else if self.pages[number].borrow().len() == PAGE {
            let half = self.pages[number].edit().split_off(PAGE / 2);
            self.pages.insert(number + 1, P::from(half));
            if at > PAGE / 2 {
                (number, at) = (number + 1, at - PAGE / 2);
            }
        }
        let page = self.pages[number].edit();
        page.insert(at, entry);
        &mut page[at].1
    }

    fn remove_at(&mut self, number: usize, at: usize) -> (K, V) {
        self.len -= 1;
        let entry = self.pages[number].edit().remove(at);
        let are_sparse = |first: usize| match self.pages.get(first..first + 2) {
            Some([first, second]) => first.borrow().len() + second.borrow().len() <= PAGE / 2,
            _ => false,
        };
        let before = number.saturating_sub(1);
        let first = if are_sparse(before) { before } else { number };
        if self.pages[number].borrow().is_empty() {
            self.pages.remove(number);
        } else if are_sparse(first) {
            let mut second = self.pages.remove(first + 1);
            self.pages[first].edit().append(second.edit());
        }
        entry
    }
}

impl<K: Ord, V, P: Page<(K, V)>> SortedMap<K, V, P> {
    pub fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.find(key).is_some()
    }

    #[inline]
    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        let (page, at) = self.find(key)?;
        Some(&self.pages[page].borrow()[at].1)
    }

    #[inline(always)]
    pub fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        self.recent = self.find(key)?;
        Some(&mut self.pages[self.recent.0].edit()[self.recent.1].1)
    }

    /// Returns the first entry with this key or a greater one.
    pub fn first_from<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&(K, V)>
    where
        K: Borrow<Q>,
    {
        let (page, Ok(at) | Err(at)) = self.search(key);
        self.pages.get(page)?.borrow().get(at)
    }

    /// Adds an entry, or replaces both the key and the value of an equal one. Returns the former value.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        match self.search(&key) {
            (page, Ok(at)) => Some(mem::replace(&mut self.pages[page].edit()[at], (key, value)).1),
            (page, Err(at)) => {
                self.insert_at(page, at, (key, value));
                None
            }
        }
    }

    #[inline]
    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let (page, at) = self.find(key)?;
        Some(self.remove_at(page, at).1)
    }

    /// Removes the entries from this key on, and returns them. Its time grows with the number of earlier entries.
    #[must_use]
    pub fn split_off(&mut self, key: &K) -> Self {
        let mut earlier = Self::EMPTY;
        while let Some((key, value)) = self.pop_first_if(|other| other < key) {
            earlier.insert(key, value);
        }
        mem::replace(self, earlier)
    }

    /// Returns the page and the position of a key. Mostly, it is the one that was last changed.
    #[inline(always)]
    fn find<Q: Ord + ?Sized>(&self, key: &Q) -> Option<(usize, usize)>
    where
        K: Borrow<Q>,
    {
        // Most maps of a node are empty most of the time.
        if self.is_empty() {
            return None;
        }
        if let Some(page) = self.pages.get(self.recent.0)
            && let Some((recent, _)) = page.borrow().get(self.recent.1)
            && recent.borrow() == key
        {
            return Some(self.recent);
        }
        let (page, Ok(at)) = self.search(key) else { return None };
        Some((page, at))
    }

    /// Returns the page to which a key belongs, and its position there.
    fn search<Q: Ord + ?Sized>(&self, key: &Q) -> (usize, Result<usize, usize>)
    where
        K: Borrow<Q>,
    {
        let [earlier @ .., _] = &self.pages[..] else { return (0, Err(0)) };
        let page = earlier.partition_point(
            |page| matches!(&page.borrow()[..], [.., (last, _)] if last.borrow() < key),
        );
        (page, self.pages[page].borrow().binary_search_by(|(other, _)| other.borrow().cmp(key)))
    }
}

impl<K, V, P: Page<(K, V)>> Default for SortedMap<K, V, P> {
    fn default() -> Self {
        Self::EMPTY
    }
}

impl<K: PartialEq, V: PartialEq, P: Page<(K, V)>> PartialEq for SortedMap<K, V, P> {
    fn eq(&self, other: &Self) -> bool {
        self.iter().eq(other)
    }
}

impl<K: Eq, V: Eq, P: Page<(K, V)>> Eq for SortedMap<K, V, P> {}

impl<K: Hash, V: Hash, P: Page<(K, V)>> Hash for SortedMap<K, V, P> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.len.hash(state);
        for entry in self {
            entry.hash(state);
        }
    }
}

impl<K: fmt::Debug, V: fmt::Debug, P: Page<(K, V)>> fmt::Debug for SortedMap<K, V, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self).finish()
    }
}

impl<K: Borrow<Q> + Ord, Q: Ord + ?Sized, V> Index<&Q> for SortedMap<K, V> {
    type Output = V;

    #[track_caller]
    fn index(&self, key: &Q) -> &V {
        self.get(key).expect("the map has this key")
    }
}

impl<K: Ord, V> Extend<(K, V)> for SortedMap<K, V> {
    fn extend<I: IntoIterator<Item = (K, V)>>(&mut self, entries: I) {
        for (key, value) in entries {
            self.insert(key, value);
        }
    }
}

impl<K: Ord, V> FromIterator<(K, V)> for SortedMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let mut map = Self::new();
        map.extend(entries);
        map
    }
}

impl<K: Ord, V, const N: usize> From<[(K, V); N]> for SortedMap<K, V> {
    fn from(entries: [(K, V); N]) -> Self {
        Self::from_iter(entries)
    }
}

/// Like [`Arc::make_mut`], but a third of its instructions if the value is not shared.
#[inline(always)]
pub(crate) fn make_mut<T: Clone>(shared: &mut Arc<T>) -> &mut T {
    #[cold]
    fn copy<T: Clone>(shared: &mut Arc<T>) {
        *shared = Arc::new(T::clone(shared));
    }
    if Arc::strong_count(shared) > 1 {
        copy(shared);
    }
    Arc::get_mut(shared).expect("there is no other reference")
}

/// The most entries in a page.
const PAGE: usize = if cfg!(test) { 8 } else { 64 };

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeMap;
    use core::ops::{Bound, RangeBounds};

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_map_and_its_clones_equal_plain_ones(
            actions in prop::collection::vec((0..12_u8, 0..100_u8), 0..600),
        ) {
            let (mut paged, mut plain) = (PagedMap::default(), BTreeMap::new());
            let mut clones = Vec::new();
            for (value, (action, key)) in actions.into_iter().enumerate() {
                match action {
                    0 => clones.push((paged.clone(), plain.clone())),
                    1 if key % 2 == 0 => prop_assert_eq!(paged.pop_first(), plain.pop_first()),
                    1 => prop_assert_eq!(paged.pop_last(), plain.pop_last()),
                    2..5 if value < 400 => {
                        prop_assert_eq!(paged.insert(key, value), plain.insert(key, value));
                    }
                    5..7 if value < 400 => {
                        *paged.entry(key).or_insert(value) += 1;
                        *plain.entry(key).or_insert(value) += 1;
                    }
                    7 if key % 8 == 0 => {
                        let keep = |other: &u8, _: &mut usize| other.abs_diff(key) > 8;
                        paged.retain(keep);
                        plain.retain(keep);
                    }
                    7 if key % 8 == 1 => {
                        prop_assert!(paged.split_off(&key).iter().eq(&plain.split_off(&key)));
                    }
                    7 => prop_assert_eq!(paged.get_mut(&key), plain.get_mut(&key)),
                    _ => prop_assert_eq!(paged.remove(&key), plain.remove(&key)),
                }
                prop_assert_eq!((paged.len(), paged.get(&key)), (plain.len(), plain.get(&key)));
                prop_assert!(paged.pages.iter().all(|page| (1..=PAGE).contains(&page.len())));
                let first = paged.first_from(&key).map(|(key, value)| (key, value));
                prop_assert_eq!(first, plain.range(key..).next());
            }
            for (paged, plain) in clones {
                prop_assert!(paged.iter().eq(&plain));
                prop_assert!(SortedMap::from_iter(plain.clone()).into_iter().eq(plain));
            }
        }

        #[test]
        fn a_range_has_its_keys_from_both_ends(
            keys in prop::collection::vec(0..100_u8, 0..80),
            range in any::<(Bound<u8>, Bound<u8>)>(),
            from_back in any::<u128>(),
        ) {
            let range = (range.0.map(|key| key % 101), range.1.map(|key| key % 101));
            let map = SortedMap::from_iter(keys.iter().map(|key| (*key, ())));
            let mut expected = (0..100).filter(|key| keys.contains(key) && range.contains(key));

            let mut found = map.range(range).map(|(key, ())| *key);
            for step in 0..=keys.len() {
                if from_back & (1 << step) == 0 {
                    prop_assert_eq!(found.next(), expected.next());
                } else {
                    prop_assert_eq!(found.next_back(), expected.next_back());
                }
            }
        }
    }
}
