//! Checks that committed entries never change on any node (Raft §5.4.3, State Machine Safety).

use std::collections::BTreeMap;

use hamok::{Entry, EntryId, Index, NodeId, Stored, Term};

use super::steps::{digest_of, writes};
use crate::observation::{
    Checker, Cluster, Invariant, Step, Subject, Violation, newly_committed, writes_its_log,
};

/// Compares the log of each node with all committed entries, from its start or its snapshot on.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct CommitImmutability {
    committed: Vec<Committed>,
    /// The last compared entry of each node since its start.
    compared: BTreeMap<NodeId, u64>,
}

#[derive(Clone, Copy, Debug, Hash)]
struct Committed {
    term: Term,
    digest: u64,
    first: NodeId,
}

impl CommitImmutability {
    fn first(&self, index: Index) -> Option<&Committed> {
        self.committed.get(usize::try_from(index.get().checked_sub(1)?).ok()?)
    }

    /// Adds the entries that this step is the first to commit.
    fn add_committed(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) {
        let committed = |entry: &Entry| Committed {
            term: entry.id().term,
            digest: digest_of(entry),
            first: step.node,
        };
        let more = newly_committed(cluster, step, self.committed.len() as u64);
        self.committed.extend(more.map(committed));
    }

    fn compare(&self, node: NodeId, log: &Stored, index: Index) -> Result<(), Violation> {
        let (Some(entry), Some(first)) = (log.entry(index), self.first(index)) else {
            let text =
                format!("the committed entry {index} is missing; the log ends with {}", log.last());
            return Err(INVARIANT.violated(Some(node), text));
        };
        let (term, digest) = (entry.id().term, digest_of(entry));
        if (first.term, first.digest) == (term, digest) {
            return Ok(());
        }
        let text = format!(
            "the committed entry {index} has {term} and digest {digest:016x}, but {} and {:016x} \
             on {}",
            first.term, first.digest, first.first
        );
        Err(INVARIANT.violated(Some(node), text))
    }

    /// Checks that the last entry of a snapshot is committed.
    fn compare_start(&self, node: NodeId, start: EntryId) -> Result<(), Violation> {
        let first = self.first(start.index).map(|first| EntryId::new(start.index, first.term));
        if start == EntryId::ZERO || first == Some(start) {
            return Ok(());
        }
        let first = first.map_or_else(|| "nothing".to_owned(), |first| first.to_string());
        let text = format!("the snapshot ends with {start}, but the committed entry is {first}");
        Err(INVARIANT.violated(Some(node), text))
    }
}

impl Checker for CommitImmutability {
    fn invariant(&self) -> Invariant {
        INVARIANT
    }

    fn on_group_lost(&mut self) {
        *self = Self::default();
    }

    fn subject(&self) -> Subject {
        Subject::LOG
    }

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), Violation> {
        self.add_committed(cluster, step);
        let log = &cluster.node(step.node).issued;
        let start = log.start();
        if step.replaced.is_some() {
            self.compare_start(step.node, start)?;
        }
        let compared = self.compared.get(&step.node).copied().unwrap_or(0);
        if !writes_its_log(step.after) {
            return Ok(());
        }
        let committed = step.after.committed.get();
        // A write may have removed committed entries. It is sufficient to check the last one.
        let from = if writes(step) { compared.saturating_sub(1) } else { compared };
        let from = from.max(start.index.get());
        if from >= committed {
            return Ok(());
        }
        self.compared.insert(step.node, committed);
        (from..committed)
            .try_for_each(|index| self.compare(step.node, log, Index::new(index).next()))
    }

    fn on_start(&mut self, cluster: &Cluster<'_>, node: NodeId) -> Result<(), Violation> {
        self.compared.remove(&node);
        self.compare_start(node, cluster.node(node).issued.start())
    }
}

const INVARIANT: Invariant = Invariant::new("CI", "committed entries never change");

#[cfg(test)]
mod tests {
    use hamok::{Membership, Stored};

    use super::*;
    use crate::checkers::testing::{RecordedStep, Recording, assert_accepts, assert_reports};

    #[test]
    fn a_correct_group_is_accepted() {
        assert_accepts(CommitImmutability::default());
    }

    /// Returns a recording in which one disk contains another entry than the group has committed.
    fn with_other_entry(membership: Membership) -> Recording {
        let other = Recording::led_next_by(NodeId::new(2)).last_image(NodeId::new(1));
        Recording::correct().with_change(|step| {
            let (before, after) = (step.before.committed, step.after.committed);
            let found = before < other.last().index
                && after == other.last().index
                && !RecordedStep::commits_as_leader(step);
            if found {
                step.node_state().issued = other.clone();
                step.after.membership = membership;
            }
            found
        })
    }

    #[test]
    fn a_changed_committed_entry_is_reported() {
        let recording = with_other_entry(Membership::Voter);
        assert_reports(CommitImmutability::default(), &recording, "the committed entry");
    }

    /// In seed 300723, a node received entries that replaced some of its own. In the same step, its
    /// disk failed.
    #[test]
    fn the_disk_of_a_node_out_of_service_is_not_compared() {
        let recording = with_other_entry(Membership::OutOfService);
        assert_eq!(recording.replay(&mut CommitImmutability::default()), Ok(()));
    }

    #[test]
    fn a_missing_committed_entry_is_reported() {
        let recording = Recording::correct().with_change(|step| {
            let found = step.writes() && step.before.committed.get() > 3;
            if found {
                step.node_state().issued = Stored::new();
            }
            found
        });
        assert_reports(
            CommitImmutability::default(),
            &recording,
            "is missing; the log ends with 0@0",
        );
    }
}
