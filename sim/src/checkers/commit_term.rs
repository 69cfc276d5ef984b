//! Checks that a leader only counts replicas of entries of its own term. Earlier entries are
//! committed with them (Raft §5.4.2).

use super::committed_log::CommittedLog;
use super::rule::Rule;
use super::steps::stays_leader;
use crate::observation::{Cluster, Invariant, Step, Subject};

/// Examines the entry at the new commit index of a leader.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct CommitTerm {
    committed_log: CommittedLog,
}

impl Rule for CommitTerm {
    const INVARIANT: Invariant =
        Invariant::new("CT", "a leader commits by counting replicas only in its own term");
    const SUBJECTS: &[Subject] = &[Subject::COMMIT];
    const IS_PER_GROUP: bool = true;

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        self.committed_log.update(cluster, step);
        if !stays_leader(step) || step.after.committed <= step.before.committed {
            return Ok(());
        }
        let log = &cluster.node(step.node).issued;
        let term = step.after.term;
        match self.committed_log.entry_at(log, step.after.committed) {
            Some(entry) if entry.term != term => {
                Err(format!("the leader of {term} committed up to {entry}"))
            }
            Some(_) | None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::testing::{RecordedStep, Recording, assert_reports};

    #[test]
    fn a_commit_of_an_earlier_term_by_counting_is_reported() {
        let mut recording = Recording::correct();
        let step = recording.find_step(RecordedStep::commits_as_leader);
        let later = step.after.term.next();
        (step.before.term, step.after.term) = (later, later);
        assert_reports::<CommitTerm>(&recording, "committed up to");
    }
}
