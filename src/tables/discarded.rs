//! Discarded parts of the replicated state, whose memory is released incrementally.
//!
//! Dropping a tree takes time proportional to its size, which would stall one step. Instead, each
//! step frees a bounded number of elements.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::fmt;

/// Trees that are no longer part of the state. Dropping this value frees the rest at once.
#[derive(Default)]
pub(crate) struct Discarded {
    /// Each iterator drops one element per call and returns its weight.
    trees: Vec<Box<dyn Iterator<Item = u64> + Send + Sync>>,
}

impl Discarded {
    /// Frees elements, reducing `budget` by their weight until it is zero. Returns whether any are
    /// left.
    #[inline]
    pub(crate) fn free(&mut self, budget: &mut u64) -> bool {
        // Every step asks, and mostly there are none.
        !self.trees.is_empty() && self.free_some(budget)
    }

    #[cold]
    fn free_some(&mut self, budget: &mut u64) -> bool {
        while *budget > 0
            && let Some(tree) = self.trees.last_mut()
        {
            match tree.next() {
                Some(freed) => *budget = budget.saturating_sub(freed),
                None => drop(self.trees.pop()),
            }
        }
        !self.trees.is_empty()
    }

    /// Adds a tree whose elements have weight 1.
    pub(crate) fn add<T: IntoIterator<IntoIter: Send + Sync + 'static>>(&mut self, tree: T) {
        self.add_weighted(tree, |_| 1);
    }

    /// Adds a tree whose elements have the given weight.
    pub(super) fn add_weighted<T: IntoIterator<IntoIter: Send + Sync + 'static>>(
        &mut self,
        tree: T,
        weight: impl Fn(&T::Item) -> u64 + Send + Sync + 'static,
    ) {
        self.add_costs(tree.into_iter().map(move |element| weight(&element)));
    }

    /// Adds an iterator that frees an element in each call, and returns its weight.
    pub(crate) fn add_costs(
        &mut self,
        elements: impl Iterator<Item = u64> + Send + Sync + 'static,
    ) {
        if elements.size_hint() != (0, Some(0)) {
            self.trees.push(Box::new(elements));
        }
    }

    pub(crate) fn append(&mut self, mut other: Self) {
        self.trees.append(&mut other.trees);
    }
}

impl fmt::Debug for Discarded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Discarded").field("trees", &self.trees.len()).finish()
    }
}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeMap;
    use alloc::sync::Arc;

    use super::*;

    #[test]
    fn elements_are_freed_within_the_budget() {
        let shared = Arc::new(());
        let tree = |count: u64| (0..count).map(|key| (key, shared.clone())).collect();
        let trees: [BTreeMap<u64, Arc<()>>; 3] = [tree(10), tree(0), tree(5)];
        let mut discarded = Discarded::default();
        for tree in trees {
            discarded.add(tree);
        }
        for (mut elements, left) in [(0, 15), (4, 11), (2, 9), (8, 1), (1, 0)] {
            assert!(discarded.free(&mut elements));
            assert_eq!(Arc::strong_count(&shared), 1 + left);
        }
        assert!(!discarded.free(&mut 1) && !discarded.free(&mut 0));
    }

    #[test]
    fn heavy_elements_use_more_of_the_budget() {
        let mut discarded = Discarded::default();
        discarded.add_weighted(BTreeMap::from([(1, 5), (2, 5), (3, 5)]), |(_, weight)| *weight);
        assert!(discarded.free(&mut 6));
        assert!(discarded.free(&mut 5));
        assert!(!discarded.free(&mut 1));
    }
}
