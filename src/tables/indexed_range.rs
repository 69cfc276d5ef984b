//! Reads of the entries of a map in the order of their keys.

use core::ops::Range;

use super::collection::CollectionRef;
use super::ranked_keys::{Key, RankedKeys};
use crate::commands::{Boundary, KeyRange};
use crate::types::KeyValue;

/// The entries in a range of keys, in the direction of the range. To skip entries takes O(1).
#[derive(Clone, Debug, Default)]
pub(crate) struct IndexedRange<'a> {
    source: Option<(CollectionRef<'a>, &'a RankedKeys)>,
    /// The ranks of the remaining entries among all keys of the map.
    ranks: Range<usize>,
    is_reversed: bool,
    /// The page that was read last, and the rank of its first key.
    recent: (&'a [Key], usize),
}

impl<'a> IndexedRange<'a> {
    /// Finds a range in the index of a map. A map that does not exist reads as empty. O(log n).
    pub(crate) fn new(map: Option<CollectionRef<'a>>, range: &KeyRange) -> Self {
        let source = map.and_then(|map| Some((map, map.0.keyed()?.prefixes()?.keys())));
        let Some((_, keys)) = source else { return Self::default() };
        let rank = |boundary: &Boundary| keys.partition_point(&|key| boundary.follows(key));
        let start = rank(&range.start);
        let ranks = start..rank(&range.end).max(start);
        Self { source, ranks, is_reversed: range.is_reversed, recent: (&[], 0) }
    }

    /// Returns the map, if it exists.
    pub(crate) fn map_of_entries(&self) -> Option<CollectionRef<'a>> {
        self.source.map(|(map, _)| map)
    }

    /// Returns the ranks in this range that `key` occupies: one, or none at the place where it would be.
    /// O(log n).
    pub(crate) fn ranks_of(&self, key: &[u8]) -> Range<usize> {
        let Some((map, keys)) = self.source else { return 0..0 };
        let before = keys.partition_point(&|other| other < key);
        let after = before + usize::from(map.entry(key).is_some());
        let Range { start, end } = self.ranks;
        let [before, after] = [before, after].map(|rank| rank.clamp(start, end));
        if self.is_reversed { end - after..end - before } else { before - start..after - start }
    }

    /// Returns the entries at those of these ranks that exist. O(1).
    pub(crate) fn slice(&self, ranks: Range<usize>) -> Self {
        let Range { start, end } = self.ranks;
        let [from, to] = [ranks.start, ranks.end].map(|rank| rank.min(self.len()));
        let ranks = if self.is_reversed { end - to..end - from } else { start + from..start + to };
        Self { ranks, ..*self }
    }

    fn take_entry(&mut self, skipped: usize, is_from_back: bool) -> Option<&'a KeyValue> {
        let is_greatest = is_from_back != self.is_reversed;
        let rank =
            if is_greatest { self.ranks.nth_back(skipped) } else { self.ranks.nth(skipped) }?;
        let ((map, keys), (page, first)) = (self.source?, self.recent);
        if !(first..first + page.len()).contains(&rank) {
            self.recent = keys.page_at(rank);
        }
        Some(map.entry(&self.recent.0[rank - self.recent.1]).expect("indexed keys exist"))
    }
}

impl<'a> Iterator for IndexedRange<'a> {
    type Item = &'a KeyValue;

    fn next(&mut self) -> Option<Self::Item> {
        self.take_entry(0, false)
    }

    fn nth(&mut self, skipped: usize) -> Option<Self::Item> {
        self.take_entry(skipped, false)
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        self.ranks.size_hint()
    }
}

impl DoubleEndedIterator for IndexedRange<'_> {
    fn next_back(&mut self) -> Option<Self::Item> {
        self.take_entry(0, true)
    }

    fn nth_back(&mut self, skipped: usize) -> Option<Self::Item> {
        self.take_entry(skipped, true)
    }
}

impl ExactSizeIterator for IndexedRange<'_> {}
