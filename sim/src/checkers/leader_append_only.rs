//! Checks that a leader only appends to its log (Raft §5.3).

use hamok::events::{Diagnostic, Event};

use super::committed_log::CommittedLog;
use super::rule::Rule;
use super::steps::{events, stays_leader, writes};
use crate::observation::{Cluster, Invariant, Step, Subject};

/// Checks that the leader's last entry stays in its log. By log matching, earlier entries cannot
/// change without it.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct LeaderAppendOnly {
    committed_log: CommittedLog,
}

impl Rule for LeaderAppendOnly {
    const INVARIANT: Invariant =
        Invariant::new("LA", "a leader never removes or rewrites entries of its log");
    const SUBJECTS: &[Subject] = &[Subject::WRITE, Subject::COMMIT];
    const IS_PER_GROUP: bool = true;

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        self.committed_log.update(cluster, step);
        if !stays_leader(step) || !writes(step) {
            return Ok(());
        }
        let last = step.before.last;
        let truncates =
            |event: &Event| matches!(event, Event::Diagnostic(Diagnostic::LogTruncated { .. }));
        if self.committed_log.contains(&cluster.node(step.node).issued, last)
            && !events(step).any(truncates)
        {
            return Ok(());
        }
        Err(format!("the leader of {} replaced entries up to {last}", step.after.term))
    }
}

#[cfg(test)]
mod tests {
    use hamok::embedding::Output;
    use hamok::operating::{EntryId, Index};

    use super::*;
    use crate::checkers::testing::{RecordedStep, Recording, assert_reports};

    fn leads_and_writes(step: &RecordedStep) -> bool {
        stays_leader(&step.as_step()) && step.writes()
    }

    #[test]
    fn a_leader_that_loses_entries_is_reported() {
        let mut recording = Recording::correct();
        let step = recording.find_step(leads_and_writes);
        let last = step.before.last;
        step.before.last = EntryId::new(last.index.plus(5), last.term);
        assert_reports::<LeaderAppendOnly>(&recording, "replaced entries up to");
    }

    #[test]
    fn a_leader_that_truncates_its_log_is_reported() {
        let mut recording = Recording::correct();
        let step = recording.find_step(leads_and_writes);
        let kept = Index::new(1);
        step.outputs.push(Output::Event(Event::Diagnostic(Diagnostic::LogTruncated { kept })));
        assert_reports::<LeaderAppendOnly>(&recording, "replaced entries up to");
    }
}
