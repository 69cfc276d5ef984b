//! Checks that a leader only counts replicas of entries of its own term. Earlier entries are
//! committed with them (Raft §5.4.2).

use super::committed_log::CommittedLog;
use super::steps::stays_leader;
use crate::observation::{Checker, Cluster, Invariant, Step, Subject, Violation};

/// Examines the entry at the new commit index of a leader.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct CommitTerm {
    committed_log: CommittedLog,
}

impl Checker for CommitTerm {
    fn invariant(&self) -> Invariant {
        INVARIANT
    }

    fn on_group_lost(&mut self) {
        *self = Self::default();
    }

    fn subject(&self) -> Subject {
        Subject::COMMIT
    }

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), Violation> {
        self.committed_log.update(cluster, step);
        if !stays_leader(step) || step.after.committed <= step.before.committed {
            return Ok(());
        }
        let log = &cluster.node(step.node).issued;
        let term = step.after.term;
        match self.committed_log.entry_at(log, step.after.committed) {
            Some(entry) if entry.term != term => {
                let text = format!("the leader of {term} committed up to {entry}");
                Err(INVARIANT.violated(Some(step.node), text))
            }
            Some(_) | None => Ok(()),
        }
    }
}

const INVARIANT: Invariant =
    Invariant::new("CT", "a leader commits by counting replicas only in its own term");

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::testing::{Recording, assert_accepts, assert_reports};

    #[test]
    fn a_correct_group_is_accepted() {
        assert_accepts(CommitTerm::default());
    }

    #[test]
    fn a_commit_of_an_earlier_term_by_counting_is_reported() {
        let recording = Recording::correct().with_change(|step| {
            let found = step.commits_as_leader();
            if found {
                let later = step.after.term.next();
                (step.before.term, step.after.term) = (later, later);
            }
            found
        });
        assert_reports(CommitTerm::default(), &recording, "committed up to");
    }
}
