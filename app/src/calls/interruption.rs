//! The events that end all waiting work of a client. Later work may succeed again.

use hamok::clients::ClientEvent;
use hamok::{Failure, NotExecuted, Unknown};

use crate::support::watch::Watch;

#[derive(Clone, Copy, Debug)]
pub(crate) enum Interruption {
    Refused,
    UserChanged,
}

impl Interruption {
    pub(crate) fn of_event(event: &ClientEvent) -> Option<Self> {
        if let ClientEvent::Refused(_) = event {
            return Some(Self::Refused);
        }
        (*event == ClientEvent::UserChanged).then_some(Self::UserChanged)
    }

    pub(crate) fn of_failure(failure: &Failure) -> Option<Self> {
        let is_cause =
            |cause: &Self| *failure == cause.not_executed() || *failure == cause.unknown();
        [Self::Refused, Self::UserChanged].into_iter().find(is_cause)
    }

    /// Returns the failure of work that has no effect.
    pub(crate) fn not_executed(self) -> Failure {
        Failure::NotExecuted(match self {
            Self::Refused => NotExecuted::ClientRefused,
            Self::UserChanged => NotExecuted::UserChanged,
        })
    }

    /// Returns the failure of work that may have an effect.
    pub(crate) fn unknown(self) -> Failure {
        Failure::Unknown(match self {
            Self::Refused => Unknown::ClientRefused,
            Self::UserChanged => Unknown::UserChanged,
        })
    }
}

/// Ends the work that waits between its calls.
#[derive(Default)]
pub(crate) struct Interruptions(Watch<Seen>);

#[derive(Default)]
struct Seen {
    count: u64,
    last: Option<Interruption>,
}

impl Interruptions {
    pub(crate) fn add(&self, interruption: Interruption) {
        self.0.update(|seen| *seen = Seen { count: seen.count + 1, last: Some(interruption) });
    }

    /// Completes at the first interruption after this call.
    pub(crate) fn next(&self) -> impl Future<Output = Interruption> {
        let before = self.0.get().count;
        async move {
            self.0.wait_for(|seen| seen.count > before).await;
            self.0.get().last.expect("it was counted")
        }
    }
}

pub(crate) fn is_interruption(failure: &Failure) -> bool {
    Interruption::of_failure(failure).is_some()
}
