//! Counts what the tasks of an application have achieved. Each run has these counts, also if it is not recorded.

use hamok::embedding::Outcome;
use hamok::internal::describe::{Effect, UntypedCall};
use hamok::{Failure, NotExecuted, Unknown};
use hamok_app::internal::observation::{Activity, Progress};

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
    /// "servers" or "clients".
    pub(super) owners: &'static str,
    /// In microseconds.
    pub(super) begun: u64,
    pub(super) ended: Option<u64>,
    /// Whether its task has ended it, although it is no idle wait.
    pub(super) is_dropped: bool,
}

impl Ledger {
    /// Each activity and each progress is listed here, so a new one must get a decision.
    pub(super) fn add(&mut self, entry: &Entry<'_>) {
        let owners = entry.owners;
        let kind = match entry.activity {
            Activity::Call(call) => {
                let kind = match (call.collection(), call.is_command()) {
                    (Some(name), true) => format!("writes of {owners} to {name}"),
                    (Some(name), false) => format!("calls of {owners} that read {name}"),
                    (None, true) => format!("transactions of {owners}"),
                    // Such calls concern no data, and a shutdown makes some itself.
                    (None, false) => return,
                };
                self.add_call(entry, call.is_command());
                self.add_effect(entry, call);
                kind
            }
            Activity::Lock(name, _) => {
                self.add_attempt_at_lock(entry, name);
                format!("requests of {owners} for the lock {name}")
            }
            Activity::Job(name) => format!("attempts of {owners} at jobs of {name}"),
            Activity::Return(error) => {
                let kind = format!("ended tasks {:?} of {owners}", entry.task);
                return self.efforts.add(kind, error.clone());
            }
            // The read of an outcome is a call, which shows that the task has waited long enough.
            Activity::Outcome(name, _) => {
                if entry.is_dropped {
                    self.add_wait(entry, &requests_to(name, entry), false);
                }
                return;
            }
            Activity::Read(_) | Activity::Stream(_) | Activity::Ready | Activity::Sleep(_) => {
                return;
            }
        };

        let is_worker = matches!(entry.activity, Activity::Job(_));
        if !is_worker && (entry.last.is_some() || entry.is_dropped) {
            self.add_wait(entry, &kind, entry.last.is_some());
        }

        let error = match entry.last {
            Some(Progress::Failed(failure)) if is_shutdown(failure) => return,
            Some(Progress::Failed(failure)) => Some(failure.to_string()),
            Some(Progress::Attempted(result)) => result.clone().err(),
            Some(Progress::Replied(_) | Progress::Locked(_)) => None,
            None
            | Some(
                Progress::Idle
                | Progress::Declined
                | Progress::NotLocked
                | Progress::Attempt(..)
                | Progress::Resumed
                | Progress::Lost
                | Progress::Changed(_)
                | Progress::Emitted(_)
                | Progress::Event(_)
                | Progress::Missed(_)
                | Progress::Pending
                | Progress::Ended,
            ) => return,
        };
        self.efforts.add(kind, error);
    }

    fn add_effect(&mut self, entry: &Entry<'_>, call: &UntypedCall) {
        let name = call.collection().unwrap_or_default();
        let effect = match entry.last {
            Some(Progress::Declined) => Effect::Conditional {
                call: format!("{name}.update"),
                obstacle: Some("its function returns an error".to_owned()),
            },
            Some(Progress::Replied(Outcome::Done { answer, .. })) => call.effect(answer),
            _ => return,
        };

        match effect {
            Effect::Certain => {}
            Effect::Conditional { call, obstacle } => {
                self.efforts.add_effect(format!("on {}, {call}", entry.owners), obstacle);
            }
            Effect::Outcome(result) => {
                let kind = requests_to(name, entry);
                self.add_wait(entry, &kind, true);
                self.efforts.add(kind, result.err().map(str::to_owned));
            }
        }
    }

    fn add_wait(&mut self, entry: &Entry<'_>, kind: &str, has_result: bool) {
        self.efforts.add_wait(format!("{kind} in task {:?}", entry.task), has_result);
    }

    fn add_attempt_at_lock(&mut self, entry: &Entry<'_>, name: &str) {
        let obstacle = match entry.last {
            Some(Progress::NotLocked) => Some("the lock is held".to_owned()),
            Some(Progress::Locked(_) | Progress::Lost) => None,
            _ => return,
        };
        // Another task may wait for the same lock, and get it.
        let call = format!("on {}, try_lock({name}) in task {:?}", entry.owners, entry.task);
        self.efforts.add_effect(call, obstacle);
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

fn requests_to(service: &str, entry: &Entry<'_>) -> String {
    format!("requests of {} to {service}", entry.owners)
}

/// A shutdown ends everything that waits, such as an idle worker. That says nothing about the application.
fn is_shutdown(failure: &Failure) -> bool {
    matches!(
        failure,
        Failure::NotExecuted(NotExecuted::Stopped) | Failure::Unknown(Unknown::Stopped)
    )
}
