//! Checks that the history of the clients is linearizable, by the order of the log.
//!
//! After the run, a [black-box search](crate::linearizability::search) judges the same history
//! without the log.

use super::reported_changes::ReportedChanges;
use super::rule::Rule;
use crate::linearizability::witness;
use crate::observation::{Cluster, EndOfRun, Invariant, Step, Subject, Violation};

/// Collects all changes, and compares them with the history at the end of the run.
#[derive(Debug, Default)]
pub(super) struct Linearizability {
    changes: ReportedChanges,
}

impl Rule for Linearizability {
    const INVARIANT: Invariant = LINEARIZABLE;
    const SUBJECTS: &[Subject] = &[Subject::COLLECTIONS];
    const IS_PER_GROUP: bool = true;

    fn on_step(&mut self, _: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        self.changes.add(step);
        Ok(())
    }

    fn on_end(&mut self, _: &Cluster<'_>, end: &EndOfRun<'_>) -> Result<(), Violation> {
        let changes = self.changes.in_history(end.history);
        let result = changes.and_then(|it| witness(end.history, &self.changes.effects(&it)?));
        result.map_err(|text| LINEARIZABLE.violated(None, text))
    }
}

/// The invariant. The black-box search reports its violations, too.
pub(crate) const LINEARIZABLE: Invariant =
    Invariant::new("RL", "the history of the clients is linearizable");

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::testing::{Recording, assert_reports};
    use crate::collections::CallResult;
    use crate::history::{CallOutcome, History, HistoryEvent};
    use crate::setup::Moment;

    /// Returns a correct recording in which one outcome is changed.
    fn with_outcome(change: impl Fn(&mut CallOutcome) -> bool) -> Recording {
        let mut recording = Recording::correct();
        let mut history = History::new();
        let mut changed = false;
        for event in recording.history.events() {
            let moment = Moment { at: event.at(), step: 0 };
            match event.clone() {
                HistoryEvent::Invoke { call, name, operation, .. } => {
                    history.invoke(call, moment, &name, operation);
                }
                HistoryEvent::Complete { call, mut outcome, .. } => {
                    changed = changed || change(&mut outcome);
                    history.complete(call, moment, outcome);
                }
            }
        }
        assert!(changed, "there is no such outcome");
        recording.history = history;
        recording
    }

    #[test]
    fn a_wrong_result_is_reported() {
        let recording = with_outcome(|outcome| {
            let CallOutcome::Done { result: CallResult::Value(value), .. } = outcome else {
                return false;
            };
            value.take_if(|value| value == "1").is_some()
        });
        assert_reports::<Linearizability>(&recording, "this call returns \"1\"");
    }

    #[test]
    fn an_effect_without_a_call_is_reported() {
        let recording = with_outcome(|outcome| {
            *outcome = CallOutcome::NotExecuted;
            true
        });
        assert_reports::<Linearizability>(&recording, "no call explains");
    }

    #[test]
    fn a_wrong_position_is_reported() {
        let recording = with_outcome(|outcome| {
            let CallOutcome::Done { index: Some(index), .. } = outcome else { return false };
            *index += 1;
            true
        });
        assert_reports::<Linearizability>(&recording, "by the log");
    }
}
