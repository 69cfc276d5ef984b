//! The log in memory. It starts at the end of the snapshot, or slightly earlier.

use alloc::vec::Vec;

use super::entries::{Entry, LogSlice, Payload};
use super::entry_list::EntryList;
use crate::types::{EntryId, Index, List, Term};

/// The log of a running node.
#[derive(Debug, Default)]
pub(crate) struct Log {
    /// The last compacted entry. The snapshot covers it and all earlier ones.
    start: EntryId,
    entries: EntryList,
    /// The last entry, or `start`.
    last: EntryId,
    bytes: u64,
    /// The entries that were last sent or received. Mostly, the disk and all followers need the same.
    recent: Option<LogSlice>,
}

/// The effect of [`Log::splice`].
#[derive(Debug, PartialEq)]
pub(crate) struct Spliced {
    /// The last index before removed entries, if any were removed.
    pub(crate) kept: Option<Index>,
    /// The number of removed entries.
    pub(crate) removed: u64,
    /// The entries that were added at the end of the log, if there were any.
    pub(crate) added: Option<Added>,
}

/// Entries that were added at the end of the log.
#[derive(Debug, PartialEq)]
pub(crate) struct Added {
    /// The index before the first of them.
    pub(crate) previous: Index,
    pub(crate) count: u64,
    pub(crate) bytes: u64,
}

impl Log {
    /// Creates a log with `entries` after `start`.
    pub(crate) fn new(start: EntryId, entries: Vec<Entry>) -> Self {
        let bytes = entries.iter().map(Entry::size).sum();
        let last = entries.last().map_or(start, Entry::id);
        let mut list = EntryList::default();
        entries.into_iter().for_each(|entry| list.push(entry));
        Self { start, entries: list, last, bytes, recent: None }
    }

    pub(crate) fn start(&self) -> EntryId {
        self.start
    }

    pub(crate) fn last(&self) -> EntryId {
        self.last
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    pub(crate) fn len(&self) -> u64 {
        self.entries.len() as u64
    }

    #[inline]
    pub(crate) fn entry(&self, index: Index) -> Option<&Entry> {
        self.entries.get(self.position(index)?)
    }

    /// Returns the term of the entry at `index`, unless it is compacted or after the end.
    #[inline]
    pub(crate) fn term_at(&self, index: Index) -> Option<Term> {
        if index == self.last.index {
            return Some(self.last.term);
        }
        if index == self.start.index {
            return Some(self.start.term);
        }
        self.entry(index).map(|entry| entry.id.term)
    }

    #[inline]
    pub(crate) fn holds(&self, id: EntryId) -> bool {
        self.term_at(id.index) == Some(id.term)
    }

    #[inline]
    pub(crate) fn append(&mut self, term: Term, payload: Payload) -> EntryId {
        assert!(term >= self.last().term, "appending {term} after {}", self.last());
        let id = EntryId::new(self.last().index.next(), term);
        let entry = Entry { id, payload };
        self.bytes += entry.size();
        self.entries.push(entry);
        self.last = id;
        id
    }

    /// Appends the entries of `slice` that the log does not contain yet.
    ///
    /// Raft Figure 2, AppendEntries rules 3 and 4: existing entries are removed only from the first
    /// conflict on. So a delayed message has no effect.
    ///
    /// # Panics
    /// If the log does not contain the entry before `slice`.
    pub(crate) fn splice(&mut self, slice: LogSlice) -> Spliced {
        let previous = slice.previous();
        assert!(self.holds(previous), "cannot splice after {previous}: it is not in the log");
        let shared = slice.entries().iter().take_while(|entry| self.holds(entry.id)).count();
        let previous = slice.entries()[..shared].last().map_or(previous, Entry::id).index;
        let added = &slice.entries()[shared..];
        if added.is_empty() {
            return Spliced { kept: None, removed: 0, added: None };
        }
        let shared_bytes: u64 = slice.entries()[..shared].iter().map(Entry::size).sum();
        let (count, bytes) = (added.len() as u64, slice.size() - shared_bytes);
        let removed = self.last().index.since(previous);
        if removed > 0 {
            self.truncate(previous);
        }
        self.bytes += bytes;
        for entry in added {
            self.entries.push(entry.clone());
        }
        self.last = slice.last();
        self.recent = (shared == 0).then_some(slice);
        Spliced {
            kept: (removed > 0).then_some(previous),
            removed,
            added: Some(Added { previous, count, bytes }),
        }
    }

    /// Returns entries after `previous` of at most `bytes`, but at least one if there are any.
    #[inline]
    pub(crate) fn slice_after(&self, previous: Index, bytes: u64) -> LogSlice {
        match self.recent_after(previous, bytes) {
            Some(slice) => slice.clone(),
            None => self.copy_after(previous, bytes),
        }
    }

    /// Like [`slice_after`](Self::slice_after), and keeps the slice for further calls.
    #[inline]
    pub(crate) fn share_after(&mut self, previous: Index, bytes: u64) -> LogSlice {
        if let Some(slice) = self.recent_after(previous, bytes) {
            return slice.clone();
        }

        let slice = self.copy_after(previous, bytes);
        self.recent.insert(slice).clone()
    }

    /// Returns the kept slice, if it has all entries after `previous` in at most `bytes`.
    #[inline]
    fn recent_after(&self, previous: Index, bytes: u64) -> Option<&LogSlice> {
        self.recent.as_ref().filter(|it| {
            it.previous().index == previous && it.last() == self.last && it.size() <= bytes
        })
    }

    fn copy_after(&self, previous: Index, bytes: u64) -> LogSlice {
        let term = self.term_at(previous).expect("the log contains `previous`");
        let (mut count, mut size) = (0, 0);
        for entry in self.after(previous) {
            if count > 0 && size + entry.size() > bytes {
                break;
            }
            (count, size) = (count + 1, size + entry.size());
        }
        let mut entries = List::with_capacity(count);
        self.after(previous).take(count).for_each(|entry| entries.push(entry.clone()));
        LogSlice::with_size(EntryId::new(previous, term), entries, size)
    }

    /// Returns all entries after `index`.
    ///
    /// # Panics
    /// If some of them are compacted.
    #[inline]
    pub(crate) fn after(&self, index: Index) -> impl Iterator<Item = &Entry> {
        assert!(
            index >= self.start.index,
            "entries after {index} are compacted up to {}",
            self.start
        );
        let position = usize::try_from(index.since(self.start.index));
        self.entries.iter_from(position.expect("an index of the log fits"))
    }

    /// Returns the last entry up to `index` with a term of at most `term`, unless it is compacted.
    ///
    /// All entries between it and `index` have a later term, so a log with `term` at `index` does
    /// not contain them (Raft §5.3, last optimization).
    pub(crate) fn last_up_to_term(&self, index: Index, term: Term) -> Option<EntryId> {
        let end = index.min(self.last().index);
        if end < self.start.index || self.start.term > term {
            return None;
        }
        let upto = usize::try_from(end.since(self.start.index)).expect("an index of the log fits");
        let count = self.entries.partition_point(|entry| entry.id.term <= term).min(upto);
        let last = count.checked_sub(1).and_then(|position| self.entries.get(position));
        Some(last.map_or(self.start, Entry::id))
    }

    /// Removes up to `max_count` entries from the start, but none after `upto`.
    pub(crate) fn compact(&mut self, upto: Index, max_count: usize) {
        self.recent = None;
        for _ in 0..max_count {
            let Some(first) = self.entries.get(0).filter(|first| first.id.index <= upto) else {
                break;
            };
            self.start = first.id;
            self.bytes -= first.size();
            self.entries.remove_first();
        }
    }

    /// Removes all entries and continues after `start`. Returns the removed entries.
    pub(crate) fn reset(&mut self, start: EntryId) -> EntryList {
        core::mem::replace(self, Self::new(start, Vec::new())).entries
    }

    fn truncate(&mut self, kept: Index) {
        let length =
            usize::try_from(kept.since(self.start.index)).expect("an index of the log fits");
        self.bytes -= self.entries.iter_from(length).map(Entry::size).sum::<u64>();
        self.entries.truncate(length);
        self.last = self.entry(kept).map_or(self.start, Entry::id);
    }

    /// Returns the position of the entry at `index` in `entries`.
    fn position(&self, index: Index) -> Option<usize> {
        usize::try_from(index.since(self.start.index).checked_sub(1)?).ok()
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;
    use crate::types::Bytes;

    fn id(index: u64, term: u64) -> EntryId {
        EntryId::new(Index::new(index), Term::new(term))
    }

    /// Creates a log of no-ops with these terms.
    fn log(terms: &[u64]) -> Log {
        let mut log = Log::default();
        for &term in terms {
            log.append(Term::new(term), Payload::Noop);
        }
        log
    }

    fn slice(previous: EntryId, terms: &[u64]) -> LogSlice {
        LogSlice::new(previous, terms.iter().map(|&term| (Term::new(term), Payload::Noop))).unwrap()
    }

    fn entries_of(log: &Log) -> Vec<Entry> {
        log.entries.iter_from(0).cloned().collect()
    }

    fn terms(log: &Log) -> Vec<u64> {
        log.entries.iter_from(0).map(|entry| entry.id.term.get()).collect()
    }

    #[test]
    fn splice_truncates_only_at_a_conflict() {
        for (before, previous, added, after, kept) in [
            (&[1, 1][..], id(2, 1), &[2, 2][..], &[1, 1, 2, 2][..], None),
            (&[1, 1, 1], id(1, 1), &[1], &[1, 1, 1], None),
            (&[1, 1, 1], id(1, 1), &[], &[1, 1, 1], None),
            (&[1, 1, 1], id(1, 1), &[1, 1, 3], &[1, 1, 1, 3], None),
            (&[1, 1, 1], id(1, 1), &[2], &[1, 2], Some(1)),
            (&[1, 1, 2, 2], id(2, 1), &[2, 3], &[1, 1, 2, 3], Some(3)),
        ] {
            let mut log = log(before);
            let spliced = log.splice(slice(previous, added));
            assert_eq!(terms(&log), after, "{before:?} + {added:?} after {previous}");
            assert_eq!(spliced.kept.map(Index::get), kept);
            let size: u64 = log.entries.iter_from(0).map(Entry::size).sum();
            assert_eq!(log.bytes(), size);
        }
    }

    #[test]
    fn a_slice_is_limited_in_bytes_but_not_empty() {
        let mut log = log(&[1]);
        for _ in 0..3 {
            log.append(Term::new(1), Payload::Command(Bytes::copy_from(&[0; 100])));
        }
        let one = log.entry(Index::new(2)).unwrap().size();
        assert_eq!(log.slice_after(Index::new(1), 1).last(), id(2, 1));
        assert_eq!(log.slice_after(Index::new(1), 2 * one).last(), id(3, 1));
        assert_eq!(log.slice_after(Index::new(1), 3 * one - 1).last(), id(3, 1));
        assert_eq!(log.slice_after(Index::new(4), 1).last(), id(4, 1));
    }

    #[test]
    fn last_up_to_term_skips_later_terms() {
        let log = log(&[1, 1, 2, 4, 4, 6]);
        for (index, term, expected) in [
            (6, 6, id(6, 6)),
            (6, 5, id(5, 4)),
            (5, 3, id(3, 2)),
            (4, 1, id(2, 1)),
            (9, 9, id(6, 6)),
            (2, 0, EntryId::ZERO),
            (0, 7, EntryId::ZERO),
        ] {
            assert_eq!(log.last_up_to_term(Index::new(index), Term::new(term)), Some(expected));
        }
    }

    #[test]
    fn compacted_entries_are_unknown_except_the_last() {
        let mut log = log(&[1, 1, 2, 4, 4, 6]);
        log.compact(Index::new(4), 3);
        assert_eq!((log.start(), log.len()), (id(3, 2), 3), "at most three at a time");
        log.compact(Index::new(4), 3);
        assert_eq!((log.start(), log.last()), (id(4, 4), id(6, 6)));
        assert!(log.holds(id(4, 4)) && !log.holds(id(4, 2)) && !log.holds(id(3, 2)));
        assert_eq!(log.term_at(Index::new(3)), None, "compacted");
        assert_eq!(log.last_up_to_term(Index::new(6), Term::new(5)), Some(id(5, 4)));
        assert_eq!(log.last_up_to_term(Index::new(6), Term::new(3)), None);
        assert_eq!(log.last_up_to_term(Index::new(3), Term::new(9)), None);
        assert_eq!(log.slice_after(Index::new(4), u64::MAX).last(), id(6, 6));
        log.compact(Index::new(9), 9);
        assert_eq!((log.start(), log.last(), log.bytes()), (id(6, 6), id(6, 6), 0));
        assert_eq!(log.append(Term::new(7), Payload::Noop), id(7, 7));
        log.reset(id(20, 7));
        assert_eq!((log.last(), log.len()), (id(20, 7), 0));
    }

    proptest::proptest! {
        /// A follower shares a prefix with the leader and has other entries after it. It receives
        /// slices of the leader's log in any order, some of them twice. The logs are then equal up
        /// to the last entry received.
        #[test]
        fn splice_is_idempotent_and_keeps_received_entries(
            shared in 1..10_usize,
            tail in proptest::collection::vec(3..5_u64, 0..6),
            added in proptest::collection::vec(5..8_u64, 1..10),
            slices in proptest::collection::vec((0..20_usize, 0..8_usize), 1..12),
        ) {
            let mut added = added;
            added.sort_unstable();
            let mut tail = tail;
            tail.sort_unstable();
            let leader = log(&[vec![2; shared], added].concat());
            let mut follower = log(&[vec![2; shared], tail].concat());
            let mut received = shared;
            for (from, count) in slices {
                let from = from % leader.entries.len();
                let whole = leader.slice_after(Index::new(from as u64), u64::MAX);
                let entries = whole.entries().iter().take(count).cloned().collect();
                let slice = LogSlice::from_log(whole.previous(), entries);
                if !follower.holds(slice.previous()) {
                    continue;
                }
                let end = usize::try_from(slice.last().index.get()).unwrap();
                let before = entries_of(&follower);
                follower.splice(slice.clone());
                let once = entries_of(&follower);
                follower.splice(slice);
                proptest::prop_assert_eq!(&entries_of(&follower), &once);
                received = received.max(end);
                proptest::prop_assert!(once[..received] == entries_of(&leader)[..received]);
                let conflict = (from..end.min(before.len()))
                    .any(|at| before[at] != entries_of(&leader)[at]);
                proptest::prop_assert!(conflict || once.len() >= before.len());
            }
        }
    }
}
