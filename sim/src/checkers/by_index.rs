//! A list with one item for each entry of the log.

use hamok::operating::Index;

/// The items of consecutive entries. They begin with entry 1, or with the snapshot of a recovered group.
#[derive(Clone, Debug, Hash)]
pub(super) struct ByIndex<T> {
    /// The number of entries before the first item.
    skipped: u64,
    items: Vec<T>,
}

impl<T> ByIndex<T> {
    /// Returns a list that has only the item of this entry.
    pub(super) fn starting_at(index: Index, item: T) -> Self {
        assert!(index > Index::ZERO, "no entry has the index 0");
        Self { skipped: index.get() - 1, items: vec![item] }
    }

    /// Returns the index of the last item, or 0.
    pub(super) fn last_index(&self) -> u64 {
        self.skipped + self.items.len() as u64
    }

    pub(super) fn last(&self) -> Option<&T> {
        self.items.last()
    }

    pub(super) fn get(&self, index: Index) -> Option<&T> {
        self.items.get(self.position(index)?)
    }

    pub(super) fn get_mut(&mut self, index: Index) -> Option<&mut T> {
        let position = self.position(index)?;
        self.items.get_mut(position)
    }

    /// Adds the item of the next entry.
    pub(super) fn push(&mut self, item: T) {
        self.items.push(item);
    }

    /// Returns the index of the last item that fulfils a condition. Those items must come first.
    pub(super) fn last_where(&self, holds: impl FnMut(&T) -> bool) -> Index {
        Index::new(self.skipped + self.items.partition_point(holds) as u64)
    }

    fn position(&self, index: Index) -> Option<usize> {
        usize::try_from(index.get().checked_sub(self.skipped + 1)?).ok()
    }
}

impl<T> Default for ByIndex<T> {
    fn default() -> Self {
        Self { skipped: 0, items: Vec::new() }
    }
}
