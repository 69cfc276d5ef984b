//! Checks that the history of the clients is linearizable, by the order of the log.
//!
//! After the run, a [black-box search](crate::linearizability::search) judges the same history
//! without the log.

use hamok::NodeId;
use hamok::embedding::Stored;

use super::reported_changes::ReportedChanges;
use super::rule::Rule;
use crate::linearizability::{Effects, Inherited, witness};
use crate::observation::{Cluster, EndOfRun, Invariant, Step, Subject, Violation};

/// Collects all changes, and compares them with the history at the end of the run.
#[derive(Debug, Default)]
pub(super) struct Linearizability {
    changes: ReportedChanges,
    /// The data with which a recovered group has begun.
    origin: Option<Stored>,
}

impl Rule for Linearizability {
    const INVARIANT: Invariant = LINEARIZABLE;
    const SUBJECTS: &[Subject] = &[Subject::COLLECTIONS];
    const IS_PER_GROUP: bool = true;

    fn on_recovered(&mut self, _: NodeId, stored: &Stored) {
        self.origin = Some(stored.clone());
    }

    fn on_step(&mut self, _: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        self.changes.add(step);
        Ok(())
    }

    fn on_end(&mut self, _: &Cluster<'_>, end: &EndOfRun<'_>) -> Result<(), Violation> {
        let inherited = Inherited::of(self.origin.as_ref(), end.history);
        let result = self.changes.in_history(end.history).and_then(|changes| {
            let effects = self.changes.effects(&changes)?;
            witness(end.history, &Effects { inherited: inherited.states(), ..effects })
        });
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
