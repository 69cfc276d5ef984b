//! A set of ordered keys that finds the rank of a key, and the key at a rank.
//!
//! It is a B-tree in which each subtree stores its number of keys. A `PagedMap` would have to add the
//! lengths of all earlier pages. Clones share their pages, and a write copies only those on its path.

use alloc::sync::Arc;
use alloc::vec::Vec;

use crate::types::make_mut;

/// Ordered keys. All operations take O(log n).
#[derive(Clone, Debug, Default)]
pub(super) struct RankedKeys {
    root: Page,
}

/// A page has fewer than [`PAGE`] items. Only the root can be empty. All keys are at the same depth.
#[derive(Clone, Debug)]
enum Page {
    Keys(Vec<Key>),
    Subtrees(Vec<Subtree>),
}

#[derive(Clone, Debug)]
struct Subtree {
    /// Its greatest key.
    last: Key,
    /// The number of its keys.
    len: usize,
    page: Arc<Page>,
}

pub(super) type Key = Arc<[u8]>;

impl RankedKeys {
    /// Returns the number of keys that satisfy `is_before`. They must precede all other keys.
    pub(super) fn partition_point(&self, is_before: &dyn Fn(&[u8]) -> bool) -> usize {
        let (mut page, mut rank) = (&self.root, 0);
        loop {
            let subtrees = match page {
                Page::Keys(keys) => return rank + keys.partition_point(|key| is_before(key)),
                Page::Subtrees(subtrees) => subtrees,
            };
            let at = subtree_for(subtrees, is_before);
            rank += len_of(&subtrees[..at]);
            page = &subtrees[at].page;
        }
    }

    /// Returns the page with the key at `rank`, which must exist, and the rank of the page's first key.
    pub(super) fn page_at(&self, rank: usize) -> (&[Key], usize) {
        let (mut page, mut first) = (&self.root, 0);
        loop {
            let mut subtrees = match page {
                Page::Keys(keys) => return (keys, first),
                Page::Subtrees(subtrees) => &subtrees[..],
            };
            while first + subtrees[0].len <= rank {
                first += subtrees[0].len;
                subtrees = &subtrees[1..];
            }
            page = &subtrees[0].page;
        }
    }

    /// Adds a copy of a key, which must be new.
    pub(super) fn insert(&mut self, key: &[u8]) {
        if let Some(second) = self.root.insert(key) {
            let first = Subtree::new(core::mem::take(&mut self.root));
            self.root = Page::Subtrees(Vec::from([first, second]));
        }
    }

    /// Removes a key if it exists.
    pub(super) fn remove(&mut self, key: &[u8]) {
        self.root.remove(key);
        while let Page::Subtrees(subtrees) = &mut self.root
            && subtrees.len() == 1
        {
            self.root = Arc::unwrap_or_clone(subtrees.remove(0).page);
        }
    }

    /// Frees the last page of keys, and returns how many it had. The rest is no longer usable.
    pub(super) fn free_page(&mut self) -> Option<u64> {
        (self.root.items() > 0).then(|| self.root.free_last() as u64)
    }
}

impl Page {
    fn items(&self) -> usize {
        match self {
            Self::Keys(keys) => keys.len(),
            Self::Subtrees(subtrees) => subtrees.len(),
        }
    }

    fn last(&self) -> &Key {
        match self {
            Self::Keys(keys) => &keys[keys.len() - 1],
            Self::Subtrees(subtrees) => &subtrees[subtrees.len() - 1].last,
        }
    }

    /// Returns the second part of the page if it was split.
    fn insert(&mut self, key: &[u8]) -> Option<Subtree> {
        let second = match self {
            Self::Keys(keys) => {
                let at = keys.partition_point(|other| **other < *key);
                Self::Keys(insert_or_split(keys, at, key.into())?)
            }
            Self::Subtrees(subtrees) => {
                let at = subtree_for(subtrees, &|other| other < key);
                let subtree = &mut subtrees[at];
                let second = make_mut(&mut subtree.page).insert(key);
                subtree.on_changed(subtree.len + 1 - second.as_ref().map_or(0, |it| it.len));
                Self::Subtrees(insert_or_split(subtrees, at + 1, second?)?)
            }
        };
        Some(Subtree::new(second))
    }

    /// Returns whether the key existed.
    fn remove(&mut self, key: &[u8]) -> bool {
        let subtrees = match self {
            Self::Keys(keys) => {
                let found = keys.binary_search_by(|other| (**other).cmp(key));
                return found.map(|at| keys.remove(at)).is_ok();
            }
            Self::Subtrees(subtrees) => subtrees,
        };
        let at = subtree_for(subtrees, &|other| other < key);
        let subtree = &mut subtrees[at];
        if !make_mut(&mut subtree.page).remove(key) {
            return false;
        }
        if subtree.len == 1 {
            subtrees.remove(at);
        } else {
            subtree.on_changed(subtree.len - 1);
            if subtree.page.items() < PAGE / 2 {
                merge_if_sparse(subtrees, at);
                merge_if_sparse(subtrees, at.saturating_sub(1));
            }
        }
        true
    }

    fn free_last(&mut self) -> usize {
        let subtrees = match self {
            Self::Keys(keys) => return core::mem::take(keys).len(),
            Self::Subtrees(subtrees) => subtrees,
        };
        let last = make_mut(&mut subtrees.last_mut().expect("no page is empty").page);
        let freed = last.free_last();
        if last.items() == 0 {
            subtrees.pop();
        }
        freed
    }
}

impl Default for Page {
    fn default() -> Self {
        Self::Keys(Vec::new())
    }
}

impl Subtree {
    fn new(page: Page) -> Self {
        let len = match &page {
            Page::Keys(keys) => keys.len(),
            Page::Subtrees(subtrees) => len_of(subtrees),
        };
        Self { last: Arc::clone(page.last()), len, page: Arc::new(page) }
    }

    fn on_changed(&mut self, len: usize) {
        self.len = len;
        if !Arc::ptr_eq(&self.last, self.page.last()) {
            self.last = Arc::clone(self.page.last());
        }
    }
}

/// Returns the first subtree with a key that does not satisfy `is_before`, or else the last subtree.
fn subtree_for(subtrees: &[Subtree], is_before: &dyn Fn(&[u8]) -> bool) -> usize {
    subtrees[..subtrees.len() - 1].partition_point(|subtree| is_before(&subtree.last))
}

fn len_of(subtrees: &[Subtree]) -> usize {
    subtrees.iter().map(|subtree| subtree.len).sum()
}

/// Inserts an item. If the page is then full, removes and returns its second part.
fn insert_or_split<T>(items: &mut Vec<T>, at: usize, item: T) -> Option<Vec<T>> {
    items.insert(at, item);
    // Ascending keys leave full pages.
    (items.len() == PAGE).then(|| items.split_off(if at == PAGE - 1 { at } else { PAGE / 2 }))
}

/// Merges the subtree at `first` with the next one if together they fill at most half a page.
fn merge_if_sparse(subtrees: &mut Vec<Subtree>, first: usize) {
    let Some([one, other]) = subtrees.get(first..first + 2) else { return };
    if one.page.items() + other.page.items() > PAGE / 2 {
        return;
    }
    let Subtree { len, page, .. } = subtrees.remove(first + 1);
    let merged = &mut subtrees[first];
    match (make_mut(&mut merged.page), &mut Arc::unwrap_or_clone(page)) {
        (Page::Keys(keys), Page::Keys(more)) => keys.append(more),
        (Page::Subtrees(subtrees), Page::Subtrees(more)) => subtrees.append(more),
        (Page::Keys(_) | Page::Subtrees(_), _) => unreachable!("all keys are at the same depth"),
    }
    merged.on_changed(merged.len + len);
}

/// A page is split when it has this many items.
const PAGE: usize = if cfg!(test) { 6 } else { 64 };

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeSet;

    use super::*;
    use crate::tables::testing::Draws;

    /// Asserts the invariants of a page. Returns its depth.
    fn check(page: &Page) -> usize {
        assert!(page.items() < PAGE);
        let Page::Subtrees(subtrees) = page else { return 0 };
        let depths = subtrees.iter().map(|subtree| {
            let expected = Subtree::new(Page::clone(&subtree.page));
            assert_eq!((&subtree.last, subtree.len), (&expected.last, expected.len));
            check(&subtree.page)
        });
        let depths = BTreeSet::from_iter(depths);
        assert_eq!(depths.len(), 1);
        depths.first().expect("there is one") + 1
    }

    fn assert_equal(ranked: &RankedKeys, plain: &BTreeSet<[u8; 8]>) {
        check(&ranked.root);
        assert_eq!(ranked.partition_point(&|_| true), plain.len());
        for (rank, key) in plain.iter().enumerate() {
            assert_eq!(ranked.partition_point(&|other| other < &key[..]), rank);
            let (keys, first) = ranked.page_at(rank);
            assert_eq!(*keys[rank - first], *key);
        }
    }

    #[test]
    fn a_set_and_its_clones_equal_plain_ones_while_it_grows_and_shrinks() {
        for seed in 0..12 {
            let mut draws = Draws::new(seed);
            let (mut ranked, mut plain) = (RankedKeys::default(), BTreeSet::new());
            let mut clones = Vec::new();
            for step in 0..3_000 {
                // Each phase visits the keys at random, upwards or downwards.
                let (phase, up) = (step / 500, step % 500);
                let key =
                    [draws.below(500), up, 499 - up][((seed + phase * seed / 3) % 3) as usize];
                let key = key.to_be_bytes();
                if (phase % 2 == 0) == (draws.below(50) < seed) {
                    plain.remove(&key);
                    ranked.remove(&key);
                } else if plain.insert(key) {
                    ranked.insert(&key);
                }
                if draws.below(50) == 0 {
                    assert_equal(&ranked, &plain);
                    clones.push((ranked.clone(), plain.clone()));
                }
            }
            for (mut ranked, plain) in clones {
                assert_equal(&ranked, &plain);
                let freed = Vec::from_iter(core::iter::from_fn(|| ranked.free_page()));
                assert!(freed.iter().all(|keys| (1..PAGE as u64).contains(keys)));
                assert_eq!(freed.iter().sum::<u64>(), plain.len() as u64);
            }
        }
    }

    #[test]
    fn a_set_that_loses_most_keys_loses_most_pages() {
        let mut ranked = RankedKeys::default();
        (0..5_000_u16).for_each(|key| ranked.insert(&key.to_be_bytes()));
        assert_eq!(check(&ranked.root), 5);
        (0..5_000_u16)
            .filter(|key| key % 100 > 0)
            .for_each(|key| ranked.remove(&key.to_be_bytes()));
        assert!(core::iter::from_fn(|| ranked.free_page()).count() <= 30);
    }
}
