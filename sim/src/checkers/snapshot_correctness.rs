//! Checks that a snapshot equals the result of applying the log up to its last entry: the state, by
//! its digest, and the configuration (Raft §7).

use hamok::NodeId;
use hamok::embedding::Stored;
use hamok::events::{Diagnostic, Event};
use hamok::internal::{SnapshotHead, SortedMap};
use hamok::operating::{Configuration, EntryId, Index};

use super::by_index::ByIndex;
use super::rule::Rule;
use super::steps::events;
use crate::observation::{Cluster, Invariant, Step, Subject, newly_committed};

/// Remembers the digest of the first node that applied each entry, and all committed
/// configurations. Compares each snapshot when it is first written, and the state of each node that
/// has loaded one. Needs verbose events.
#[derive(Debug, Default)]
pub(super) struct SnapshotCorrectness {
    /// The digest of the state after each entry.
    digests: ByIndex<u64>,
    /// The index of the last committed entry.
    committed: u64,
    configurations: SortedMap<Index, Configuration>,
    /// The last entry in the snapshot of each node.
    snapshots: SortedMap<NodeId, EntryId>,
}

impl SnapshotCorrectness {
    fn update(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) {
        for entry in newly_committed(cluster, step, self.committed) {
            self.committed += 1;
            if let Some(configuration) = entry.configuration() {
                self.configurations.insert(entry.id().index, configuration.clone());
            }
        }
        for event in events(step) {
            if let Event::Diagnostic(Diagnostic::Applied { entry, digest, .. }) = event
                && entry.index == Index::new(self.digests.last_index()).next()
            {
                self.digests.push(*digest);
            }
        }
    }

    fn digest(&self, index: Index) -> Option<u64> {
        self.digests.get(index).copied()
    }

    fn check_disk(&mut self, node: NodeId, image: &Stored) -> Result<(), String> {
        let Some(head) = image.snapshot() else {
            self.snapshots.remove(&node);
            return Ok(());
        };
        if self.snapshots.insert(node, head.last()) == Some(head.last()) {
            return Ok(());
        }
        match self.difference(head) {
            Some(difference) => Err(format!("the snapshot up to {}: {difference}", head.last())),
            None => Ok(()),
        }
    }

    /// Returns the difference between a snapshot and the log.
    fn difference(&self, head: &SnapshotHead) -> Option<String> {
        let last = head.last().index;
        let Some(digest) = self.digest(last) else {
            return Some("no node has applied this entry".to_owned());
        };
        if digest != head.digest() {
            return Some(format!("the state is {:016x}, not {digest:016x}", head.digest()));
        }
        let (index, configuration) = self.configurations.range(..=last).next_back()?;
        let (theirs, at) = (head.configuration(), head.configuration_index());
        (at != *index || theirs != configuration).then(|| {
            format!("the configuration is {theirs} of {at}, not {configuration} of {index}")
        })
    }

    /// Compares the state of a node that has loaded a snapshot.
    fn compare_loaded(&self, step: &Step<'_>) -> Result<(), String> {
        let Some(last) = loaded(step) else {
            return Ok(()); // It has applied more entries, and another checker compares the state.
        };
        let (loaded, expected) = (step.after.digest, self.digest(last.index));
        if expected == Some(loaded) {
            return Ok(());
        }
        let expected = expected.map_or_else(String::new, |digest| format!(", not {digest:016x}"));
        Err(format!("after loading the snapshot up to {last} the state is {loaded:016x}{expected}"))
    }
}

/// Returns the end of the snapshot that a step has loaded, if the node has applied nothing after it.
fn loaded(step: &Step<'_>) -> Option<EntryId> {
    let last = events(step).find_map(|event| {
        let Event::SnapshotLoaded { last } = event else { return None };
        Some(*last)
    });
    last.filter(|last| last.index == step.after.applied)
}

impl Rule for SnapshotCorrectness {
    const INVARIANT: Invariant =
        Invariant::new("SE", "a snapshot equals the state after its log entries");
    const SUBJECTS: &[Subject] = &[Subject::COMMIT, Subject::COLLECTIONS, Subject::UNUSUAL];
    const IS_PER_GROUP: bool = true;

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        self.update(cluster, step);
        if step.replaced.is_some() {
            self.check_disk(step.node, &cluster.node(step.node).issued)?;
        }
        self.compare_loaded(step)
    }

    fn on_recovered(&mut self, _: NodeId, stored: &Stored) {
        let origin = stored.snapshot().expect("a recovered group begins with one");
        self.digests = ByIndex::starting_at(origin.last().index, origin.digest());
        self.committed = origin.last().index.get();
        self.configurations.insert(origin.configuration_index(), origin.configuration().clone());
    }

    fn on_start(&mut self, cluster: &Cluster<'_>, node: NodeId) -> Result<(), String> {
        self.check_disk(node, &cluster.node(node).issued)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::testing::{RecordedStep, Recording, assert_reports};

    /// Returns whether a later snapshot replaces the log in this step.
    fn replaces_log(step: &RecordedStep) -> bool {
        let last = step.nodes[&step.node].issued.start();
        step.replaced.is_some() && last.index > Index::new(8)
    }

    #[test]
    fn a_snapshot_of_unapplied_entries_is_reported() {
        let mut recording = Recording::of_snapshots();
        recording.find_step(replaces_log).node_state().issued =
            recording.last_image(NodeId::new(1));

        assert_reports::<SnapshotCorrectness>(&recording, "no node has applied this entry");
    }

    #[test]
    fn a_wrong_state_is_reported() {
        // The first node that applies the entry reports another digest.
        let recording = Recording::of_snapshots().with_change(|step| {
            let taken = replaces_log(step).then(|| step.nodes[&step.node].issued.start());
            let digest = step.outputs.iter_mut().find_map(|output| {
                let hamok::embedding::Output::Event(Event::Diagnostic(Diagnostic::Applied {
                    entry,
                    digest,
                    ..
                })) = output
                else {
                    return None;
                };
                (Some(*entry) == taken).then_some(digest)
            });
            digest.map(|digest| *digest ^= 1).is_some()
        });
        assert_reports::<SnapshotCorrectness>(&recording, "the state is");
    }

    #[test]
    fn a_wrong_configuration_is_reported() {
        let head = Recording::of_snapshots().last_image(NodeId::new(1));
        let head = head.snapshot().expect("the log is short");
        let last = head.last().index;
        let mut checker = SnapshotCorrectness {
            digests: ByIndex::starting_at(last, head.digest()),
            ..SnapshotCorrectness::default()
        };
        checker.configurations.insert(head.configuration_index(), head.configuration().clone());
        assert_eq!(checker.difference(head), None);
        checker.configurations.insert(last, head.configuration().clone());
        let difference = checker.difference(head).expect("the configuration differs");
        assert!(difference.contains("the configuration is"));
    }

    #[test]
    fn a_wrong_state_after_loading_is_reported() {
        let mut recording = Recording::of_snapshots();
        let loads = |step: &RecordedStep| loaded(&step.as_step()).is_some();
        recording.find_step(loads).after.digest ^= 1;
        assert_reports::<SnapshotCorrectness>(&recording, "after loading the snapshot");
    }
}
