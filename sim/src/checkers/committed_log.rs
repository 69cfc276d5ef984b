//! The committed entries. Checkers use them to examine logs that start with a snapshot.

use hamok::embedding::Stored;
use hamok::internal::Entry;
use hamok::operating::{EntryId, Index, Term};

use super::by_index::ByIndex;
use crate::observation::{Cluster, Step, newly_committed};

/// All committed entries, as in the log of the first node that committed them. Each checker has its
/// own copy.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct CommittedLog {
    entries: ByIndex<Committed>,
}

#[derive(Clone, Copy, Debug, Hash)]
struct Committed {
    term: Term,
    /// The term of the leader that committed it. It never decreases from one entry to the next.
    committed_in: Term,
}

impl CommittedLog {
    /// Adds the entries that this step is the first to commit.
    #[inline]
    pub(super) fn update(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) {
        if step.after.committed.get() <= self.entries.last_index() {
            return;
        }

        // The first node of a recovered group begins with a snapshot.
        let start = step.replaced.unwrap_or(&cluster.node(step.node).issued).start();
        if self.entries.last().is_none() && start != EntryId::ZERO {
            let first = Committed { term: start.term, committed_in: start.term };
            self.entries = ByIndex::starting_at(start.index, first);
        }

        let earlier = self.entries.last().map(|last| last.committed_in).unwrap_or_default();
        let committed_in = earlier.max(step.after.term);
        for entry in newly_committed(cluster, step, self.entries.last_index()) {
            self.entries.push(Committed { term: entry.id().term, committed_in });
        }
    }

    /// Returns the committed entry at `index`.
    pub(super) fn committed(&self, index: Index) -> Option<EntryId> {
        self.entries.get(index).map(|entry| EntryId::new(index, entry.term))
    }

    /// Returns the last entry that leaders of earlier terms have committed. A later leader may
    /// commit entries of earlier terms (Raft §5.4.2, Figure 8).
    pub(super) fn last_before(&self, term: Term) -> EntryId {
        let index = self.entries.last_where(|entry| entry.committed_in < term);
        self.committed(index).unwrap_or(EntryId::ZERO)
    }

    /// Returns the entry at `index` in a log, or in the entries that its snapshot covers.
    pub(super) fn entry_at(&self, log: &Stored, index: Index) -> Option<EntryId> {
        let start = log.start();
        if index > start.index {
            return log.entry(index).map(Entry::id);
        }
        if index == start.index {
            return Some(start);
        }
        // The snapshot covers the committed entries, if its last entry is committed itself.
        let is_valid = self.committed(start.index) == Some(start);
        self.committed(index).filter(|_| is_valid)
    }

    /// Returns whether a log or its snapshot contains this entry. Every log contains the entry
    /// before the first.
    pub(super) fn contains(&self, log: &Stored, entry: EntryId) -> bool {
        entry == EntryId::ZERO || self.entry_at(log, entry.index) == Some(entry)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_committed_by_later_leaders_are_excluded() {
        let [one, two, four] = [1, 2, 4].map(Term::new);
        let mut log = CommittedLog::default();
        for (term, committed_in) in [(one, one), (one, one), (two, two), (two, four), (four, four)]
        {
            log.entries.push(Committed { term, committed_in });
        }

        assert_eq!(log.last_before(one), EntryId::ZERO);
        assert_eq!(log.last_before(two), EntryId::new(Index::new(2), one));
        let three = Term::new(3);
        assert_eq!(log.last_before(three), EntryId::new(Index::new(3), two));
        assert_eq!(log.last_before(four), EntryId::new(Index::new(3), two));
        assert_eq!(log.last_before(Term::new(9)), EntryId::new(Index::new(5), four));
    }
}
