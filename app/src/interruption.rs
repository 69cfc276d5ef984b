//! The events that end all waiting work of a client. Later work may succeed again.

use hamok::clients::ClientEvent;
use hamok::{Failure, NotExecuted, Unknown};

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

pub(crate) fn is_interruption(failure: &Failure) -> bool {
    Interruption::of_failure(failure).is_some()
}
