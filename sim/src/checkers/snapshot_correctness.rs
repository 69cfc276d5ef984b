//! Checks that a snapshot equals the result of applying the log up to its last entry: the state, by
//! its digest, and the configuration (Raft §7).

use std::collections::BTreeMap;

use hamok::{Configuration, EntryId, Event, Index, NodeId, SnapshotHead, Stored};

use super::steps::events;
use crate::observation::{Checker, Cluster, Invariant, Step, Subject, Violation, newly_committed};

/// Remembers the digest of the first node that applied each entry, and all committed
/// configurations. Compares each snapshot when it is first written, and the state of each node that
/// has loaded one. Needs verbose events.
#[derive(Debug, Default)]
pub(super) struct SnapshotCorrectness {
    /// The digest of the state after each entry.
    digests: Vec<u64>,
    /// The number of committed entries.
    committed: u64,
    configurations: BTreeMap<Index, Configuration>,
    /// The last entry in the snapshot of each node.
    snapshots: BTreeMap<NodeId, EntryId>,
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
            if let Event::Applied { entry, digest, .. } = event
                && entry.index == Index::new(self.digests.len() as u64).next()
            {
                self.digests.push(*digest);
            }
        }
    }

    fn digest(&self, index: Index) -> Option<u64> {
        let place = usize::try_from(index.get().checked_sub(1)?).ok()?;
        self.digests.get(place).copied()
    }

    fn check_disk(&mut self, node: NodeId, image: &Stored) -> Result<(), Violation> {
        let Some(head) = image.snapshot() else {
            self.snapshots.remove(&node);
            return Ok(());
        };
        if self.snapshots.insert(node, head.last()) == Some(head.last()) {
            return Ok(());
        }
        match self.difference(head) {
            Some(difference) => {
                let text = format!("the snapshot up to {}: {difference}", head.last());
                Err(INVARIANT.violated(Some(node), text))
            }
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
    fn compare_loaded(&self, step: &Step<'_>) -> Result<(), Violation> {
        let loaded = events(step).find_map(|event| {
            let Event::SnapshotLoaded { last } = event else { return None };
            Some(*last)
        });
        let Some(last) = loaded.filter(|last| last.index == step.after.applied) else {
            return Ok(()); // It has applied more entries, and another checker compares the state.
        };
        let (loaded, expected) = (step.after.digest, self.digest(last.index));
        if expected == Some(loaded) {
            return Ok(());
        }
        let expected = expected.map_or_else(String::new, |digest| format!(", not {digest:016x}"));
        let text =
            format!("after loading the snapshot up to {last} the state is {loaded:016x}{expected}");
        Err(INVARIANT.violated(Some(step.node), text))
    }
}

impl Checker for SnapshotCorrectness {
    fn invariant(&self) -> Invariant {
        INVARIANT
    }

    fn on_group_lost(&mut self) {
        *self = Self::default();
    }

    fn subject(&self) -> Subject {
        Subject::COMMIT | Subject::COLLECTIONS | Subject::UNUSUAL
    }

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), Violation> {
        self.update(cluster, step);
        if step.replaced.is_some() {
            self.check_disk(step.node, &cluster.node(step.node).issued)?;
        }
        self.compare_loaded(step)
    }

    fn on_start(&mut self, cluster: &Cluster<'_>, node: NodeId) -> Result<(), Violation> {
        self.check_disk(node, &cluster.node(node).issued)
    }
}

const INVARIANT: Invariant =
    Invariant::new("SE", "a snapshot equals the state after its log entries");

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::testing::{RecordedStep, Recording, assert_accepts, assert_reports};

    /// Returns whether a later snapshot replaces the log in this step.
    fn replaces_log(step: &RecordedStep) -> bool {
        let last = step.nodes[&step.node].issued.start();
        step.replaced.is_some() && last.index > Index::new(8)
    }

    /// Returns a recording whose first snapshot is replaced by a later one.
    fn with_snapshot(change: impl Fn(&Stored) -> bool) -> Recording {
        let images = Recording::of_snapshots();
        let image = images.steps().map(|step| &step.nodes[&step.node].issued);
        let image =
            image.filter(|image| change(image)).last().expect("there is such a snapshot").clone();
        Recording::of_snapshots().with_change(|step| {
            let found = replaces_log(step);
            if found {
                step.node_state().issued = image.clone();
            }
            found
        })
    }

    #[test]
    fn a_correct_group_is_accepted() {
        assert_accepts(SnapshotCorrectness::default());
    }

    #[test]
    fn a_snapshot_of_unapplied_entries_is_reported() {
        let last = Recording::of_snapshots().last_image(NodeId::new(1)).start();
        let recording = with_snapshot(|image| image.start() == last);
        assert_reports(
            SnapshotCorrectness::default(),
            &recording,
            "no node has applied this entry",
        );
    }

    #[test]
    fn a_wrong_state_is_reported() {
        // The first node that applies the entry reports another digest.
        let recording = Recording::of_snapshots().with_change(|step| {
            let taken = replaces_log(step).then(|| step.nodes[&step.node].issued.start());
            let digest = step.outputs.iter_mut().find_map(|output| {
                let hamok::Output::Event(Event::Applied { entry, digest, .. }) = output else {
                    return None;
                };
                (Some(*entry) == taken).then_some(digest)
            });
            digest.map(|digest| *digest ^= 1).is_some()
        });
        assert_reports(SnapshotCorrectness::default(), &recording, "the state is");
    }

    #[test]
    fn a_wrong_configuration_is_reported() {
        let head = Recording::of_snapshots().last_image(NodeId::new(1));
        let head = head.snapshot().expect("the log is short");
        let last = head.last().index;
        let mut checker = SnapshotCorrectness {
            digests: vec![head.digest(); usize::try_from(last.get()).expect("a small number")],
            ..SnapshotCorrectness::default()
        };
        checker.configurations.insert(head.configuration_index(), head.configuration().clone());
        assert_eq!(checker.difference(head), None);
        checker.configurations.insert(last, head.configuration().clone());
        assert!(
            checker
                .difference(head)
                .expect("the configuration differs")
                .contains("the configuration is")
        );
    }

    #[test]
    fn a_wrong_state_after_loading_is_reported() {
        let recording = Recording::of_snapshots().with_change(|step| {
            let loads = |output: &hamok::Output| {
                matches!(output, hamok::Output::Event(Event::SnapshotLoaded { last })
                    if last.index == step.after.applied)
            };
            let found = step.outputs.iter().any(loads);
            step.after.digest ^= u64::from(found);
            found
        });
        assert_reports(SnapshotCorrectness::default(), &recording, "after loading the snapshot");
    }
}
