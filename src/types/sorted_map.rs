//! An ordered map in pages of sorted entries.
//!
//! The core has dozens of ordered maps with different types. Each `BTreeMap` compiles to several
//! times as much code as this one, in every build of every user and in the WebAssembly engine.
//! A map with one entry per member is a `LiteMap`, which is smaller still.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::borrow::Borrow;
use core::marker::PhantomData;
use core::ops::Bound;
use core::{fmt, mem, slice};

/// An ordered map. A search takes O(log n). A change also moves the entries of one page, and the
/// list of pages if a page is added or removed.
#[derive(Clone)]
pub(crate) struct SortedMap<K, V, P = Vec<(K, V)>> {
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
pub(crate) trait Page<T>: Borrow<Vec<T>> + From<Vec<T>> {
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

impl<K, V, P: Page<(K, V)>> SortedMap<K, V, P> {
    pub(crate) const fn new() -> Self {
        Self { pages: Vec::new(), len: 0, recent: (0, 0), entries: PhantomData }
    }

    pub(crate) fn len(&self) -> usize {
        self.len
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.pages.is_empty()
    }

    #[inline]
    pub(crate) fn first(&self) -> Option<&(K, V)> {
        self.pages.first()?.borrow().first()
    }

    pub(crate) fn last(&self) -> Option<&(K, V)> {
        self.pages.last()?.borrow().last()
    }

    pub(crate) fn last_mut(&mut self) -> Option<(&K, &mut V)> {
        let (key, value) = self.pages.last_mut()?.edit().last_mut()?;
        Some((key, value))
    }

    pub(crate) fn iter(&self) -> Iter<'_, K, V, P> {
        Iter { page: [].iter(), later: self.pages.iter() }
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = &K> + Clone {
        self.iter().map(|(key, _)| key)
    }

    pub(crate) fn values(&self) -> impl Iterator<Item = &V> + Clone {
        self.iter().map(|(_, value)| value)
    }

    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = (&K, &mut V)> {
        self.pages.iter_mut().flat_map(P::edit).map(|(key, value)| (&*key, value))
    }

    pub(crate) fn pop_first(&mut self) -> Option<(K, V)> {
        (!self.is_empty()).then(|| self.remove_at(0, 0))
    }

    pub(crate) fn pop_last(&mut self) -> Option<(K, V)> {
        let at = self.pages.last()?.borrow().len() - 1;
        Some(self.remove_at(self.pages.len() - 1, at))
    }

    /// Removes the last page, and returns how many entries it had.
    pub(crate) fn free_page(&mut self) -> Option<u64> {
        let freed = self.pages.pop()?.borrow().len();
        self.len -= freed;
        Some(freed as u64)
    }

    pub(crate) fn clear(&mut self) {
        *self = Self::new();
    }

    /// Keeps the entries that meet the condition. Visits them in the order of their keys.
    pub(crate) fn retain(&mut self, mut keep: impl FnMut(&K, &mut V) -> bool) {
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
    pub(crate) fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.find(key).is_some()
    }

    #[inline]
    pub(crate) fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        let (page, at) = self.find(key)?;
        Some(&self.pages[page].borrow()[at].1)
    }

    #[inline(always)]
    pub(crate) fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        self.recent = self.find(key)?;
        Some(&mut self.pages[self.recent.0].edit()[self.recent.1].1)
    }

    /// Returns the first entry with this key or a greater one.
    pub(crate) fn first_from<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&(K, V)>
    where
        K: Borrow<Q>,
    {
        let (page, Ok(at) | Err(at)) = self.search(key);
        self.pages.get(page)?.borrow().get(at)
    }

    /// Iterates from a lower bound to the end.
    pub(crate) fn iter_from(&self, start: Bound<&K>) -> Iter<'_, K, V, P> {
        let (number, at) = match start.map(|key| self.search(key)) {
            Bound::Unbounded => (0, 0),
            Bound::Excluded((page, Ok(at))) => (page, at + 1),
            Bound::Excluded((page, Err(at))) | Bound::Included((page, Ok(at) | Err(at))) => {
                (page, at)
            }
        };
        let [page, later @ ..] = &self.pages[number..] else { return self.iter() };
        Iter { page: page.borrow()[at..].iter(), later: later.iter() }
    }

    /// Adds an entry, or replaces both the key and the value of an equal one. Returns the former value.
    pub(crate) fn insert(&mut self, key: K, value: V) -> Option<V> {
        match self.search(&key) {
            (page, Ok(at)) => Some(mem::replace(&mut self.pages[page].edit()[at], (key, value)).1),
            (page, Err(at)) => {
                self.insert_at(page, at, (key, value));
                None
            }
        }
    }

    pub(crate) fn get_or_insert_with(&mut self, key: K, value: impl FnOnce() -> V) -> &mut V {
        match self.search(&key) {
            (page, Ok(at)) => &mut self.pages[page].edit()[at].1,
            (page, Err(at)) => self.insert_at(page, at, (key, value())),
        }
    }

    #[inline]
    pub(crate) fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let (page, at) = self.find(key)?;
        Some(self.remove_at(page, at).1)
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
        Self::new()
    }
}

impl<K: PartialEq, V: PartialEq, P: Page<(K, V)>> PartialEq for SortedMap<K, V, P> {
    fn eq(&self, other: &Self) -> bool {
        self.iter().eq(other)
    }
}

impl<K: fmt::Debug, V: fmt::Debug, P: Page<(K, V)>> fmt::Debug for SortedMap<K, V, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self).finish()
    }
}

impl<K, V> SortedMap<K, V> {
    pub(crate) fn into_values(self) -> impl Iterator<Item = V> {
        self.into_iter().map(|(_, value)| value)
    }
}

impl<K: Ord, V> FromIterator<(K, V)> for SortedMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let mut map = Self::new();
        for (key, value) in entries {
            map.insert(key, value);
        }
        map
    }
}

impl<K, V> IntoIterator for SortedMap<K, V> {
    type Item = (K, V);
    type IntoIter = core::iter::Flatten<alloc::vec::IntoIter<Vec<(K, V)>>>;

    fn into_iter(self) -> Self::IntoIter {
        self.pages.into_iter().flatten()
    }
}

impl<'a, K, V, P: Page<(K, V)>> IntoIterator for &'a SortedMap<K, V, P> {
    type Item = (&'a K, &'a V);
    type IntoIter = Iter<'a, K, V, P>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

/// The entries of a map, in the order of their keys.
pub(crate) struct Iter<'a, K, V, P> {
    page: slice::Iter<'a, (K, V)>,
    later: slice::Iter<'a, P>,
}

impl<'a, K, V, P: Page<(K, V)>> Iterator for Iter<'a, K, V, P> {
    type Item = (&'a K, &'a V);

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if let Some((key, value)) = self.page.next() {
                return Some((key, value));
            }
            self.page = self.later.next()?.borrow().iter();
        }
    }
}

impl<K, V, P> Clone for Iter<'_, K, V, P> {
    fn clone(&self) -> Self {
        Self { page: self.page.clone(), later: self.later.clone() }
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
                        *paged.get_or_insert_with(key, || value) += 1;
                        *plain.entry(key).or_insert(value) += 1;
                    }
                    7 if key % 8 == 0 => {
                        let keep = |other: &u8, _: &mut usize| other.abs_diff(key) > 8;
                        paged.retain(keep);
                        plain.retain(keep);
                    }
                    7 => prop_assert_eq!(paged.get_mut(&key), plain.get_mut(&key)),
                    _ => prop_assert_eq!(paged.remove(&key), plain.remove(&key)),
                }
                prop_assert_eq!((paged.len(), paged.get(&key)), (plain.len(), plain.get(&key)));
                prop_assert!(paged.pages.iter().all(|page| (1..=PAGE).contains(&page.len())));
                let first = paged.first_from(&key).map(|(key, value)| (key, value));
                prop_assert_eq!(first, plain.range(key..).next());
                for start in [Bound::Included(&key), Bound::Excluded(&key)] {
                    let expected = plain.range::<u8, _>((start, Bound::Unbounded));
                    prop_assert!(paged.iter_from(start).eq(expected));
                }
            }
            for (paged, plain) in clones {
                prop_assert!(paged.iter().eq(&plain));
            }
        }
    }
}
