//! Checks that a leader only appends to its log (Raft §5.3).

use hamok::Event;

use super::committed_log::CommittedLog;
use super::steps::{events, stays_leader, writes};
use crate::observation::{Checker, Cluster, Invariant, Step, Subject, Violation};

/// Checks that the leader's last entry stays in its log. By log matching, earlier entries cannot
/// change without it.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct LeaderAppendOnly {
    committed_log: CommittedLog,
}

impl Checker for LeaderAppendOnly {
    fn invariant(&self) -> Invariant {
        INVARIANT
    }

    fn on_group_lost(&mut self) {
        *self = Self::default();
    }

    fn subject(&self) -> Subject {
        Subject::WRITE | Subject::COMMIT
    }

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), Violation> {
        self.committed_log.update(cluster, step);
        if !stays_leader(step) || !writes(step) {
            return Ok(());
        }
        let last = step.before.last;
        let truncates = |event: &Event| matches!(event, Event::LogTruncated { .. });
        if self.committed_log.contains(&cluster.node(step.node).issued, last)
            && !events(step).any(truncates)
        {
            return Ok(());
        }
        let text = format!("the leader of {} replaced entries up to {last}", step.after.term);
        Err(INVARIANT.violated(Some(step.node), text))
    }
}

const INVARIANT: Invariant =
    Invariant::new("LA", "a leader never removes or rewrites entries of its log");

#[cfg(test)]
mod tests {
    use hamok::{EntryId, Index, Output};

    use super::*;
    use crate::checkers::testing::{RecordedStep, Recording, assert_accepts, assert_reports};

    fn leads_and_writes(step: &RecordedStep) -> bool {
        let leads = |status: &hamok::Status| status.role == hamok::Role::Leader;
        leads(&step.before) && leads(&step.after) && step.writes()
    }

    #[test]
    fn a_correct_group_is_accepted() {
        assert_accepts(LeaderAppendOnly::default());
    }

    #[test]
    fn a_leader_that_loses_entries_is_reported() {
        let recording = Recording::correct().with_change(|step| {
            let found = leads_and_writes(step);
            if found {
                let last = step.before.last;
                step.before.last = EntryId::new(last.index.plus(5), last.term);
            }
            found
        });
        assert_reports(LeaderAppendOnly::default(), &recording, "replaced entries up to");
    }

    #[test]
    fn a_leader_that_truncates_its_log_is_reported() {
        let recording = Recording::correct().with_change(|step| {
            let found = leads_and_writes(step);
            if found {
                let kept = Index::new(1);
                step.outputs.push(Output::Event(Event::LogTruncated { kept }));
            }
            found
        });
        assert_reports(LeaderAppendOnly::default(), &recording, "replaced entries up to");
    }
}
