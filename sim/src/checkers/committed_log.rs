//! The committed entries. Checkers use them to examine logs that start with a snapshot.

use hamok::{Entry, EntryId, Index, Stored, Term};

use crate::observation::{Cluster, Step, newly_committed};

/// All committed entries, as in the log of the first node that committed them. Each checker has its
/// own copy.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct CommittedLog {
    terms: Vec<Term>,
    /// For each entry, the term of the leader that committed it. Never decreases.
    committed_in: Vec<Term>,
}

impl CommittedLog {
    /// Adds the entries that this step is the first to commit.
    #[inline]
    pub(super) fn update(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) {
        if step.after.committed.get() <= self.terms.len() as u64 {
            return;
        }
        let more = newly_committed(cluster, step, self.terms.len() as u64);
        self.terms.extend(more.map(|entry| entry.id().term));
        let committed_in =
            self.committed_in.last().copied().unwrap_or_default().max(step.after.term);
        self.committed_in.resize(self.terms.len(), committed_in);
    }

    /// Returns the committed entry at `index`.
    pub(super) fn committed(&self, index: Index) -> Option<EntryId> {
        let place = usize::try_from(index.get().checked_sub(1)?).ok()?;
        self.terms.get(place).map(|&term| EntryId::new(index, term))
    }

    /// Returns the last entry that leaders of earlier terms have committed. A later leader may
    /// commit entries of earlier terms (Raft §5.4.2, Figure 8).
    pub(super) fn last_before(&self, term: Term) -> EntryId {
        let count = self.committed_in.partition_point(|committed| *committed < term);
        self.committed(Index::new(count as u64)).unwrap_or(EntryId::ZERO)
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
        let (terms, committed_in) =
            (vec![one, one, two, two, four], vec![one, one, two, four, four]);
        let log = CommittedLog { terms, committed_in };
        assert_eq!(log.last_before(one), EntryId::ZERO);
        assert_eq!(log.last_before(two), EntryId::new(Index::new(2), one));
        let three = Term::new(3);
        assert_eq!(log.last_before(three), EntryId::new(Index::new(3), two));
        assert_eq!(log.last_before(four), EntryId::new(Index::new(3), two));
        assert_eq!(log.last_before(Term::new(9)), EntryId::new(Index::new(5), four));
    }
}
