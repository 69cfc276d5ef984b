//! Checks the positions in a node's status: they are ordered, the commit and apply positions never
//! decrease while the node runs, and all match its log and its disk.

use hamok::operating::{EntryId, Index, Status};

use super::committed_log::CommittedLog;
use super::rule::Rule;
use crate::observation::{Cluster, Invariant, NodeState, Step, Subject, writes_its_log};

/// Compares the positions in a status with each other, with the previous status, and with the disk.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct IndexMonotonicity {
    committed_log: CommittedLog,
}

impl Rule for IndexMonotonicity {
    const INVARIANT: Invariant =
        Invariant::new("MO", "commit and apply positions are ordered and never decrease");
    const SUBJECTS: &[Subject] = &[Subject::LOG];
    const IS_PER_GROUP: bool = true;

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        self.committed_log.update(cluster, step);
        let (before, after) = (step.before, step.after);
        unordered(after)
            .or_else(|| decreased("commit", before.committed, after.committed))
            .or_else(|| decreased("apply", before.applied, after.applied))
            .or_else(|| self.wrong_log(after, cluster.node(step.node)))
            .map_or(Ok(()), Err)
    }
}

impl IndexMonotonicity {
    /// Compares the reported log with the writes of the node.
    fn wrong_log(&self, status: &Status, node: &NodeState) -> Option<String> {
        if !writes_its_log(status) {
            return None;
        }
        let (start, end) = (node.issued.start(), node.issued.last());
        if (status.snapshot, status.last) != (start, end) {
            return Some(format!(
                "the reported log starts after {} and ends with {}, but by its writes it starts \
                 after {start} and ends with {end}",
                status.snapshot, status.last
            ));
        }
        let durable = match status.durable {
            Index::ZERO => EntryId::ZERO,
            index => {
                let entry = self.committed_log.entry_at(&node.issued, index);
                entry.unwrap_or(EntryId::new(index, status.term))
            }
        };
        let contains = |log| self.committed_log.contains(log, durable);
        (!contains(&node.issued) || !contains(&node.confirmed)).then(|| {
            format!(
                "it reports {durable} as durable, but the log ends with {end} and the disk with {}",
                node.confirmed.last()
            )
        })
    }
}

/// Checks the order of the positions. After a restart, `applied` is below `snapshot` until it is
/// loaded.
fn unordered(status: &Status) -> Option<String> {
    let Status { compacted, snapshot, applied, committed, last, .. } = status;
    let positions = [compacted.index, snapshot.index, *committed, last.index];
    (applied > committed || !positions.is_sorted()).then(|| {
        format!(
            "wrong order: compacted {compacted}, snapshot {snapshot}, applied {applied}, \
             committed {committed}, last {last}"
        )
    })
}

fn decreased(what: &str, before: Index, after: Index) -> Option<String> {
    (after < before).then(|| format!("the {what} position decreased from {before} to {after}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::testing::{RecordedStep, Recording, assert_reports};

    /// Returns a correct recording in which one later step is changed.
    fn changed(change: impl Fn(&mut RecordedStep)) -> Recording {
        let mut recording = Recording::correct();
        change(recording.find_step(|step| step.before.applied.get() > 3));
        recording
    }

    #[test]
    fn positions_in_the_wrong_order_are_reported() {
        let first = changed(|step| step.after.applied = step.after.committed.next());
        assert_reports::<IndexMonotonicity>(&first, "wrong order");
        let second = changed(|step| step.after.committed = step.after.last.index.next());
        assert_reports::<IndexMonotonicity>(&second, "wrong order");
    }

    #[test]
    fn decreasing_positions_are_reported() {
        let first = changed(|step| {
            let previous = step.before.applied.previous();
            (step.after.committed, step.after.applied) = (previous, previous);
        });
        assert_reports::<IndexMonotonicity>(&first, "the commit position decreased");
        let second = changed(|step| step.after.applied = step.before.applied.previous());
        assert_reports::<IndexMonotonicity>(&second, "the apply position decreased");
    }

    #[test]
    fn a_log_that_differs_from_its_writes_is_reported() {
        let recording = changed(|step| step.after.last.term = step.after.last.term.next());
        assert_reports::<IndexMonotonicity>(&recording, "the reported log");
    }

    #[test]
    fn a_durable_position_beyond_the_disk_is_reported() {
        let recording =
            changed(|step| step.node_state().confirmed = hamok::embedding::Stored::new());
        assert_reports::<IndexMonotonicity>(&recording, "as durable, but the log ends with");
    }
}
