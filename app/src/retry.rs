//! When a call is repeated, and in which session.

use std::collections::BTreeSet;
use std::time::Duration;

use hamok::{NotExecuted, Outcome, Refusal, Request, Sequence, SessionId, Unknown};

/// How long a call is repeated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Persistence {
    /// Only while a queue is full, until its timeout.
    Once,
    /// Until its outcome is known, or the node is removed.
    Retry,
    /// Until its outcome is known, since a removed node may return. These calls maintain locks and
    /// claims, so they also precede others.
    Always,
}

/// What follows from the outcome of an attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Final,
    /// Another attempt may succeed.
    Temporary,
    /// Too many later calls have completed. No attempt in this session can have had an effect.
    OtherSession,
}

impl Verdict {
    pub(crate) fn of(outcome: &Outcome) -> Self {
        match outcome {
            Outcome::Unknown(Unknown::TimedOut) => Self::Temporary,
            Outcome::NotExecuted(reason) if is_temporary(*reason) => Self::Temporary,
            Outcome::Refused { reason: Refusal::OutsideWindow { .. }, .. } => Self::OtherSession,
            // A call may have run before its session expired, so another one must not repeat it.
            Outcome::Unknown(_)
            | Outcome::NotExecuted(_)
            | Outcome::Refused { .. }
            | Outcome::Done { .. }
            | Outcome::Partial { .. } => Self::Final,
        }
    }
}

fn is_temporary(reason: NotExecuted) -> bool {
    use NotExecuted::{Busy, DiskStalled, NoGroup, NoLeader, StoreUnavailable, TimedOut};
    matches!(reason, NoGroup | NoLeader | TimedOut | Busy | DiskStalled | StoreUnavailable)
}

/// Returns the pause after this number of earlier pauses.
pub(crate) fn delay(pauses: u32) -> Duration {
    Duration::from_millis(25 << pauses.min(5))
}

/// A session and a sequence number.
pub(crate) type Number = (SessionId, u64);

/// The sessions of a process. Concurrent calls share one, since a group drops sessions if there are too
/// many.
#[derive(Debug, Default)]
pub(crate) struct Sessions {
    /// The last number of the session for new calls, and when it was taken.
    current: Option<(Number, Duration)>,
    /// The calls whose results are still needed.
    pending: BTreeSet<Number>,
}

/// A session is not used again after this time, because the group may have dropped it.
const MAX_IDLE: Duration = Duration::from_secs(10);

impl Sessions {
    pub(crate) fn on_opened(&mut self, session: SessionId, now: Duration) {
        self.current = Some(((session, 0), now));
    }

    /// Returns the number for a new call, or `None` if a session must be opened first.
    pub(crate) fn next(&mut self, now: Duration) -> Option<Number> {
        let ((session, last), _) = self.current.filter(|(_, used)| now < *used + MAX_IDLE)?;
        let number = (session, last + 1);
        self.current = Some((number, now));
        self.pending.insert(number);
        Some(number)
    }

    pub(crate) fn place(&self, request: Request, (session, number): Number) -> Request {
        let lowest = self.pending.range((session, 0)..).next().map_or(number, |it| it.1);
        request.in_session(session, Sequence::new(number), Sequence::new(lowest))
    }

    pub(crate) fn end(&mut self, number: Number) {
        self.pending.remove(&number);
    }

    /// Gives no further calls to a session.
    pub(crate) fn abandon(&mut self, session: SessionId) {
        self.current.take_if(|((current, _), _)| *current == session);
    }
}
