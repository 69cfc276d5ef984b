//! Counts what the tasks of an application have achieved. Each run has these counts, also if it is not recorded.

use hamok::{Failure, NotExecuted, Unknown};
use hamok_app::observation::{Activity, Progress};

use crate::collections::CallResult;
use crate::history::{CallOutcome, Efforts, Tally, TimedCall};

#[derive(Default)]
pub(crate) struct Ledger {
    pub(crate) calls: Vec<TimedCall>,
    pub(crate) tally: Tally,
    pub(crate) efforts: Efforts,
}

/// An activity, when it ends or when the run ends.
pub(super) struct Entry<'a> {
    pub(super) activity: &'a Activity,
    pub(super) last: Option<&'a Progress>,
    pub(super) task: &'a str,
    pub(super) is_client: bool,
    /// In microseconds.
    pub(super) begun: u64,
    pub(super) ended: Option<u64>,
}

impl Ledger {
    #[expect(clippy::wildcard_enum_match_arm, reason = "the others have no result")]
    pub(super) fn add(&mut self, entry: &Entry<'_>) {
        let result = match (entry.activity, entry.last) {
            (Activity::Return(error), _) => Some(error.clone()),
            (_, Some(Progress::Failed(failure))) if is_shutdown(failure) => None,
            (_, Some(Progress::Failed(failure))) => Some(Some(failure.to_string())),
            (_, Some(Progress::Attempted(result))) => Some(result.clone().err()),
            (_, Some(Progress::Replied(_) | Progress::Locked(_))) => Some(None),
            _ => None,
        };

        let owners = if entry.is_client { "clients" } else { "servers" };
        let kind = match entry.activity {
            Activity::Call(call) => {
                self.add_call(entry, call.is_command());
                match (call.collection(), call.is_command()) {
                    (Some(name), true) => format!("writes of {owners} to {name}"),
                    (Some(name), false) => format!("calls of {owners} that read {name}"),
                    (None, true) => format!("transactions of {owners}"),
                    (None, false) => return,
                }
            }
            Activity::Lock(name, _) => format!("requests of {owners} for the lock {name}"),
            Activity::Job(name) => format!("attempts of {owners} at jobs of {name}"),
            Activity::Return(_) => format!("ended tasks {:?} of {owners}", entry.task),
            _ => return,
        };
        if let Some(error) = result {
            self.efforts.add(kind, error);
        }
    }

    fn add_call(&mut self, entry: &Entry<'_>, is_write: bool) {
        let label = if is_write { "write" } else { "read" };
        self.tally.begin(label);

        let outcome = match entry.last {
            None | Some(Progress::Failed(Failure::Unknown(_))) => CallOutcome::Unknown,
            Some(Progress::Failed(failure @ Failure::NotExecuted(_))) => {
                self.tally.explain(failure);
                CallOutcome::NotExecuted
            }
            Some(Progress::Failed(_)) => CallOutcome::Refused { index: None },
            Some(_) => CallOutcome::Done { index: None, result: CallResult::Nothing },
        };
        if entry.ended.is_some() {
            self.tally.end(label, &outcome);
        }

        let is_done = matches!(outcome, CallOutcome::Done { .. });
        self.calls.push(TimedCall { begun: entry.begun, ended: entry.ended, is_write, is_done });
    }
}

/// A shutdown ends everything that waits, such as an idle worker. That says nothing about the application.
fn is_shutdown(failure: &Failure) -> bool {
    matches!(
        failure,
        Failure::NotExecuted(NotExecuted::Stopped) | Failure::Unknown(Unknown::Stopped)
    )
}
