//! Checks that committed entries never change on any node (Raft §5.4.3, State Machine Safety).

use hamok::NodeId;
use hamok::embedding::Stored;
use hamok::internal::SortedMap;
use hamok::operating::{EntryId, Index, Term};

use super::by_index::ByIndex;
use super::rule::Rule;
use super::steps::{digest_of, writes};
use crate::observation::{Cluster, Invariant, Step, Subject, newly_committed, writes_its_log};

/// Compares the log of each node with all committed entries, from its start or its snapshot on.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct CommitImmutability {
    committed: ByIndex<Committed>,
    /// The last compared entry of each node since its start.
    compared: SortedMap<NodeId, u64>,
}

#[derive(Clone, Copy, Debug, Hash)]
struct Committed {
    term: Term,
    digest: u64,
    first: NodeId,
}

impl CommitImmutability {
    fn first(&self, index: Index) -> Option<&Committed> {
        self.committed.get(index)
    }

    /// Adds the entries that this step is the first to commit.
    fn add_committed(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) {
        for entry in newly_committed(cluster, step, self.committed.last_index()) {
            let term = entry.id().term;
            self.committed.push(Committed { term, digest: digest_of(entry), first: step.node });
        }
    }

    fn compare(&self, log: &Stored, index: Index) -> Result<(), String> {
        let (Some(entry), Some(first)) = (log.entry(index), self.first(index)) else {
            let last = log.last();
            return Err(format!(
                "the committed entry {index} is missing; the log ends with {last}"
            ));
        };
        let (term, digest) = (entry.id().term, digest_of(entry));
        if (first.term, first.digest) == (term, digest) {
            return Ok(());
        }
        Err(format!(
            "the committed entry {index} has {term} and digest {digest:016x}, but {} and {:016x} \
             on {}",
            first.term, first.digest, first.first
        ))
    }

    /// Checks that the last entry of a snapshot is committed.
    fn compare_start(&self, start: EntryId) -> Result<(), String> {
        let first = self.first(start.index).map(|first| EntryId::new(start.index, first.term));
        if start == EntryId::ZERO || first == Some(start) {
            return Ok(());
        }
        let first = first.map_or_else(|| "nothing".to_owned(), |first| first.to_string());
        Err(format!("the snapshot ends with {start}, but the committed entry is {first}"))
    }
}

impl Rule for CommitImmutability {
    const INVARIANT: Invariant = Invariant::new("CI", "committed entries never change");
    const SUBJECTS: &[Subject] = &[Subject::LOG];
    const IS_PER_GROUP: bool = true;

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        self.add_committed(cluster, step);
        let log = &cluster.node(step.node).issued;
        let start = log.start();
        if step.replaced.is_some() {
            self.compare_start(start)?;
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
        (from..committed).try_for_each(|index| self.compare(log, Index::new(index).next()))
    }

    fn on_recovered(&mut self, node: NodeId, stored: &Stored) {
        let origin = stored.snapshot().expect("a recovered group begins with one");
        // No log contains this entry, so nothing is compared with its digest.
        let first = Committed { term: origin.last().term, digest: 0, first: node };
        self.committed = ByIndex::starting_at(origin.last().index, first);
    }

    fn on_start(&mut self, cluster: &Cluster<'_>, node: NodeId) -> Result<(), String> {
        self.compared.remove(&node);
        self.compare_start(cluster.node(node).issued.start())
    }
}

#[cfg(test)]
mod tests {
    use hamok::embedding::Stored;
    use hamok::operating::Membership;

    use super::*;
    use crate::checkers::testing::{Recording, assert_reports};

    /// Returns a recording in which one disk contains another entry than the group has committed.
    fn with_other_entry(membership: Membership) -> Recording {
        let other = Recording::led_next_by(NodeId::new(2)).last_image(NodeId::new(1));
        let (mut recording, last) = (Recording::correct(), other.last().index);
        let step = recording.find_step(|it| {
            it.before.committed < last && it.after.committed == last && !it.commits_as_leader()
        });
        step.node_state().issued = other;
        step.after.membership = membership;
        recording
    }

    #[test]
    fn a_changed_committed_entry_is_reported() {
        let recording = with_other_entry(Membership::Voter);
        assert_reports::<CommitImmutability>(&recording, "the committed entry");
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
        let mut recording = Recording::correct();
        let step = recording.find_step(|step| step.writes() && step.before.committed.get() > 3);
        step.node_state().issued = Stored::new();
        assert_reports::<CommitImmutability>(&recording, "is missing; the log ends with 0@0");
    }
}
