//! An ordered map whose clones share their pages. A write copies only the page that it changes.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::borrow::Borrow;
use core::ops::Bound;

use super::pages::make_mut;

/// An ordered map. A clone copies one pointer per page.
#[derive(Clone, Debug)]
pub(super) struct PagedMap<K, V> {
    /// Ordered by key. No page is empty.
    pages: Vec<Arc<Vec<(K, V)>>>,
    /// The page and the position at which `get_mut` last found a key.
    recent: (usize, usize),
}

impl<K, V> Default for PagedMap<K, V> {
    fn default() -> Self {
        Self { pages: Vec::new(), recent: (0, 0) }
    }
}

impl<K: Ord + Clone, V: Clone> PagedMap<K, V> {
    pub(super) fn is_empty(&self) -> bool {
        self.pages.is_empty()
    }

    pub(super) fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        self.find(key).map(|(page, at)| &self.pages[page][at].1)
    }

    #[inline(always)]
    pub(super) fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        self.recent = self.find(key)?;
        Some(&mut make_mut(&mut self.pages[self.recent.0])[self.recent.1].1)
    }

    /// Returns the page and the position of a key. Mostly, it is the one that was last changed.
    #[inline(always)]
    fn find<Q: Ord + ?Sized>(&self, key: &Q) -> Option<(usize, usize)>
    where
        K: Borrow<Q>,
    {
        let recent = self.pages.get(self.recent.0).and_then(|page| page.get(self.recent.1));
        if recent.is_some_and(|(recent, _)| recent.borrow() == key) {
            return Some(self.recent);
        }
        let (page, found) = self.search(key);
        Some((page, found.ok()?))
    }

    #[inline]
    pub(super) fn first(&self) -> Option<&(K, V)> {
        self.pages.first()?.first()
    }

    pub(super) fn last(&self) -> Option<&(K, V)> {
        self.pages.last()?.last()
    }

    pub(super) fn last_mut(&mut self) -> Option<(&K, &mut V)> {
        make_mut(self.pages.last_mut()?).last_mut().map(|(key, value)| (&*key, value))
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &(K, V)> {
        self.pages.iter().flat_map(|page| page.iter())
    }

    /// Iterates from a lower bound to the end.
    pub(super) fn iter_from<'a>(
        &'a self,
        start: Bound<&K>,
    ) -> impl Iterator<Item = &'a (K, V)> + use<'a, K, V> {
        let (page, at) = match start.map(|key| self.search(key)) {
            Bound::Unbounded => (0, 0),
            Bound::Excluded((page, Ok(at))) => (page, at + 1),
            Bound::Excluded((page, Err(at))) | Bound::Included((page, Ok(at) | Err(at))) => {
                (page, at)
            }
        };
        self.pages[page..].iter().flat_map(|page| page.iter()).skip(at)
    }

    /// Adds an entry, or replaces both the key and the value of an equal one.
    pub(super) fn insert(&mut self, key: K, value: V) {
        let (number, found) = self.search(&key);
        // Ascending keys leave full pages.
        if self.pages.is_empty() || found == Err(PAGE) {
            return self.pages.push(Arc::new(Vec::from([(key, value)])));
        }
        let page = make_mut(&mut self.pages[number]);
        match found {
            Ok(at) => page[at] = (key, value),
            Err(at) if page.len() < PAGE => page.insert(at, (key, value)),
            Err(_) => {
                let half = page.split_off(PAGE / 2);
                self.pages.insert(number + 1, Arc::new(half));
                self.insert(key, value);
            }
        }
    }

    pub(super) fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let (page, found) = self.search(key);
        Some(self.remove_at(page, found.ok()?).1)
    }

    pub(super) fn pop_first(&mut self) -> Option<(K, V)> {
        (!self.is_empty()).then(|| self.remove_at(0, 0))
    }

    pub(super) fn pop_last(&mut self) -> Option<(K, V)> {
        let at = self.pages.last()?.len() - 1;
        Some(self.remove_at(self.pages.len() - 1, at))
    }

    /// Removes the last page, and returns how many entries it had.
    pub(super) fn free_page(&mut self) -> Option<u64> {
        self.pages.pop().map(|page| page.len() as u64)
    }

    fn remove_at(&mut self, number: usize, at: usize) -> (K, V) {
        let entry = make_mut(&mut self.pages[number]).remove(at);
        let are_sparse = |first: &usize| {
            let pair = self.pages.get(*first..*first + 2);
            pair.is_some_and(|pair| pair[0].len() + pair[1].len() <= PAGE / 2)
        };
        if self.pages[number].is_empty() {
            self.pages.remove(number);
        } else if let Some(first) = (number.saturating_sub(1)..=number).find(are_sparse) {
            let second = Arc::unwrap_or_clone(self.pages.remove(first + 1));
            make_mut(&mut self.pages[first]).extend(second);
        }
        entry
    }

    /// Returns the page to which a key belongs, and its position there.
    fn search<Q: Ord + ?Sized>(&self, key: &Q) -> (usize, Result<usize, usize>)
    where
        K: Borrow<Q>,
    {
        let Some((_, earlier)) = self.pages.split_last() else { return (0, Err(0)) };
        let page = earlier.partition_point(|page| page[page.len() - 1].0.borrow() < key);
        (page, self.pages[page].binary_search_by(|(other, _)| other.borrow().cmp(key)))
    }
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
            actions in prop::collection::vec((0..10_u8, 0..100_u8), 0..600),
        ) {
            let (mut paged, mut plain) = (PagedMap::default(), BTreeMap::new());
            let mut clones = Vec::new();
            for (value, (action, key)) in actions.into_iter().enumerate() {
                match action {
                    0 => clones.push((paged.clone(), plain.clone())),
                    1 if key % 2 == 0 => prop_assert_eq!(paged.pop_first(), plain.pop_first()),
                    1 => prop_assert_eq!(paged.pop_last(), plain.pop_last()),
                    2..6 if value < 400 => {
                        paged.insert(key, value);
                        plain.insert(key, value);
                    }
                    _ => prop_assert_eq!(paged.remove(&key), plain.remove(&key)),
                }
                prop_assert_eq!(paged.get(&key), plain.get(&key));
                for start in [Bound::Included(&key), Bound::Excluded(&key)] {
                    let found = paged.iter_from(start).map(|(key, value)| (key, value));
                    prop_assert!(found.eq(plain.range::<u8, _>((start, Bound::Unbounded))));
                }
            }
            for (paged, plain) in clones {
                prop_assert!(paged.iter().copied().eq(plain));
            }
        }
    }
}
