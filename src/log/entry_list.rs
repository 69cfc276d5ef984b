//! A list of log entries that grows without copying them. To copy a long log would stall a step.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use super::entries::{Entry, Payload};
use crate::types::Bytes;

/// Entries in pages of equal size.
#[derive(Debug, Default)]
pub(crate) struct EntryList {
    /// All pages are full, except the last.
    pages: VecDeque<Vec<Entry>>,
    /// The number of removed entries at the start of the first page.
    removed: usize,
    len: usize,
}

impl EntryList {
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.len == 0
    }

    #[inline]
    pub(super) fn get(&self, position: usize) -> Option<&Entry> {
        let at = position.checked_add(self.removed)?;
        self.pages.get(at / PAGE)?.get(at % PAGE)
    }

    /// Iterates from a position to the end.
    #[inline]
    pub(crate) fn iter_from(&self, position: usize) -> impl Iterator<Item = &Entry> {
        let at = position.saturating_add(self.removed);
        let mut number = at / PAGE;
        let mut page = self
            .pages
            .get(number)
            .and_then(|page| page.get(at % PAGE..))
            .unwrap_or_default()
            .iter();
        core::iter::from_fn(move || {
            page.next().or_else(|| {
                number += 1;
                page = self.pages.get(number)?.iter();
                page.next()
            })
        })
    }

    #[inline(always)]
    pub(crate) fn push(&mut self, entry: Entry) {
        if (self.removed + self.len).is_multiple_of(PAGE) {
            self.pages.push_back(Vec::with_capacity(PAGE));
        }
        self.pages.back_mut().expect("there is a page").push(entry);
        self.len += 1;
    }

    /// Removes the first entry, which must exist.
    pub(super) fn remove_first(&mut self) {
        self.pages[0][self.removed].payload = Payload::Noop;
        (self.removed, self.len) = ((self.removed + 1) % PAGE, self.len - 1);
        if self.removed == 0 {
            self.pages.pop_front();
            if Bytes::PREFETCHES {
                self.prefetch_first_page();
            }
        }
    }

    /// Prepares the removal of its entries, which are in no cache.
    fn prefetch_first_page(&self) {
        let Some(page) = self.pages.front() else { return };
        for entry in page {
            if let Payload::Command(command) = &entry.payload {
                command.prefetch_for_drop();
            }
        }
    }

    /// Keeps only the first `len` entries.
    pub(crate) fn truncate(&mut self, len: usize) {
        self.len = self.len.min(len);
        let end = self.removed + self.len;
        self.pages.truncate(end.div_ceil(PAGE));
        if let Some(page) = self.pages.get_mut(end / PAGE) {
            page.truncate(end % PAGE);
        }
    }

    /// Returns the number of entries that meet a condition. They must precede all others.
    pub(super) fn partition_point(&self, holds: impl Fn(&Entry) -> bool) -> usize {
        let (mut low, mut high) = (0, self.len);
        while low < high {
            let middle = low.midpoint(high);
            if self.get(middle).is_some_and(&holds) { low = middle + 1 } else { high = middle }
        }
        low
    }
}

/// The number of entries in a page. Allocators have a much slower path for a kilobyte or more.
const PAGE: usize = if cfg!(test) { 4 } else { 16 };

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::types::{EntryId, Index, Term};

    proptest! {
        #[test]
        fn it_equals_a_plain_list(actions in prop::collection::vec((0..8, 0..20_usize), 0..200)) {
            let (mut list, mut plain) = (EntryList::default(), VecDeque::new());
            for (next, (action, at)) in (0..).zip(actions) {
                if action == 0 {
                    list.truncate(at);
                    plain.truncate(at);
                } else if action < 3 && plain.pop_front().is_some() {
                    list.remove_first();
                } else {
                    let id = EntryId::new(Index::new(next), Term::new(1));
                    list.push(Entry { id, payload: Payload::Time(next) });
                    plain.push_back(Entry { id, payload: Payload::Time(next) });
                }
                let is_old = |entry: &Entry| entry.id.index.get() + (at as u64) < next;
                prop_assert_eq!(list.partition_point(is_old), plain.partition_point(is_old));
                prop_assert_eq!(list.len(), plain.len());
                prop_assert!(list.iter_from(at).eq(plain.iter().skip(at)));
            }
        }
    }
}
