//! Iterates over the pages of a map, from both ends.

use alloc::vec::{self, Vec};
use core::ops::{Bound, RangeBounds};
use core::slice;

use super::{Page, SortedMap};

/// Entries of a map, in the order of their keys.
pub struct Iter<'a, K, V, P = Vec<(K, V)>> {
    front: slice::Iter<'a, (K, V)>,
    middle: slice::Iter<'a, P>,
    back: slice::Iter<'a, (K, V)>,
}

/// `Flatten` takes longer to compile, for each pair of types.
pub struct IntoIter<K, V> {
    page: vec::IntoIter<(K, V)>,
    later: vec::IntoIter<Vec<(K, V)>>,
}

impl<K, V, P: Page<(K, V)>> SortedMap<K, V, P> {
    pub fn iter(&self) -> Iter<'_, K, V, P> {
        Iter { front: [].iter(), middle: self.pages.iter(), back: [].iter() }
    }

    pub fn keys(&self) -> impl DoubleEndedIterator<Item = &K> + Clone {
        self.iter().map(|(key, _)| key)
    }

    pub fn values(&self) -> impl DoubleEndedIterator<Item = &V> + Clone {
        self.iter().map(|(_, value)| value)
    }

    pub fn iter_mut(&mut self) -> impl Iterator<Item = (&K, &mut V)> {
        self.pages.iter_mut().flat_map(P::edit).map(|(key, value)| (&*key, value))
    }

    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        self.iter_mut().map(|(_, value)| value)
    }
}

impl<K: Ord, V, P: Page<(K, V)>> SortedMap<K, V, P> {
    /// A range that ends before its start is empty.
    pub fn range(&self, range: impl RangeBounds<K>) -> Iter<'_, K, V, P> {
        self.between(range.start_bound(), range.end_bound())
    }

    /// It is compiled once for all types of ranges.
    fn between(&self, start: Bound<&K>, end: Bound<&K>) -> Iter<'_, K, V, P> {
        let Some(last_page) = self.pages.last() else { return self.iter() };
        let (first, from) = match start {
            Bound::Unbounded => (0, 0),
            Bound::Included(key) => self.position_before(key),
            Bound::Excluded(key) => self.position_after(key),
        };
        let end = match end {
            Bound::Unbounded => (self.pages.len() - 1, last_page.borrow().len()),
            Bound::Included(key) => self.position_after(key),
            Bound::Excluded(key) => self.position_before(key),
        };
        let (last, to) = end.max((first, from));

        match &self.pages[first..=last] {
            [front, middle @ .., back] => Iter {
                front: front.borrow()[from..].iter(),
                middle: middle.iter(),
                back: back.borrow()[..to].iter(),
            },
            only => Iter {
                front: only[0].borrow()[from..to].iter(),
                middle: [].iter(),
                back: [].iter(),
            },
        }
    }

    fn position_before(&self, key: &K) -> (usize, usize) {
        let (page, Ok(at) | Err(at)) = self.search(key);
        (page, at)
    }

    fn position_after(&self, key: &K) -> (usize, usize) {
        match self.search(key) {
            (page, Ok(at)) => (page, at + 1),
            (page, Err(at)) => (page, at),
        }
    }
}

impl<K, V> SortedMap<K, V> {
    pub fn into_values(self) -> impl Iterator<Item = V> {
        self.into_iter().map(|(_, value)| value)
    }
}

impl<K, V> IntoIterator for SortedMap<K, V> {
    type Item = (K, V);
    type IntoIter = IntoIter<K, V>;

    fn into_iter(self) -> Self::IntoIter {
        IntoIter { page: vec::IntoIter::default(), later: self.pages.into_iter() }
    }
}

impl<K, V> Iterator for IntoIter<K, V> {
    type Item = (K, V);

    fn next(&mut self) -> Option<(K, V)> {
        if self.page.len() == 0 {
            self.page = self.later.next()?.into_iter();
        }
        self.page.next()
    }
}

impl<'a, K, V, P: Page<(K, V)>> IntoIterator for &'a SortedMap<K, V, P> {
    type Item = (&'a K, &'a V);
    type IntoIter = Iter<'a, K, V, P>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl<'a, K, V, P: Page<(K, V)>> Iterator for Iter<'a, K, V, P> {
    type Item = (&'a K, &'a V);

    fn next(&mut self) -> Option<Self::Item> {
        if self.front.len() == 0
            && let Some(page) = self.middle.next()
        {
            self.front = page.borrow().iter();
        }
        let (key, value) = self.front.next().or_else(|| self.back.next())?;
        Some((key, value))
    }
}

impl<K, V, P: Page<(K, V)>> DoubleEndedIterator for Iter<'_, K, V, P> {
    fn next_back(&mut self) -> Option<Self::Item> {
        if self.back.len() == 0
            && let Some(page) = self.middle.next_back()
        {
            self.back = page.borrow().iter();
        }
        let (key, value) = self.back.next_back().or_else(|| self.front.next_back())?;
        Some((key, value))
    }
}

impl<K, V, P> Clone for Iter<'_, K, V, P> {
    fn clone(&self) -> Self {
        Self { front: self.front.clone(), middle: self.middle.clone(), back: self.back.clone() }
    }
}
