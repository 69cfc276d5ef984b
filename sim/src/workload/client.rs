//! The session and the running call of one of the [clients](super::clients).

use hamok::embedding::{Sequence, SessionId, Ticket};
use hamok::internal::SortedSet;
use hamok::{Failure, NotExecuted, Refusal, Unknown};

use crate::collections::ClientOperation;
use crate::history::{CallId, CallOutcome};

#[derive(Debug)]
pub(super) struct Client {
    pub(super) session: Option<SessionId>,
    /// The next sequence number in the session.
    pub(super) sequence: Sequence,
    /// The number of requests. Each request uses its number as token.
    pub(super) requests: u64,
    pub(super) calls: u64,
    pub(super) activity: Activity,
}

#[derive(Debug)]
pub(super) enum Activity {
    Idle,
    /// Waits for a new session. Contains the token of the request.
    OpeningSession(u64, Ticket<SessionId>),
    Calling(Box<RunningCall>),
}

/// A call that has not completed.
#[derive(Debug)]
pub(super) struct RunningCall {
    pub(super) id: CallId,
    pub(super) drawn: ClientOperation,
    /// Its session, its sequence number, and the lowest number that still needs its answer.
    pub(super) in_session: Option<(SessionId, Sequence, Sequence)>,
    pub(super) attempts: u64,
    /// The token of the last request, or [`NO_REQUEST`] before a retry.
    pub(super) last_request: u64,
    /// The requests that may have an effect.
    pub(super) uncertain: SortedSet<u64>,
    /// An attempt has ended with an unknown outcome.
    pub(super) unknown: bool,
    pub(super) last_failure: Option<Failure>,
}

/// What a client does after a reply.
pub(super) enum Next {
    Complete(CallOutcome),
    /// Retries, unless the attempts are exhausted.
    Retry,
    GiveUp,
    Wait,
    /// No call has such a reply.
    Violation(String),
}

impl Client {
    pub(super) fn new() -> Self {
        let sequence = Sequence::new(1);
        let activity = Activity::Idle;
        Self { session: None, sequence, requests: RETRY, calls: 0, activity }
    }

    /// Returns the session, the next sequence number, and the lowest number that still needs its
    /// answer: at most `unanswered` below the next one.
    pub(super) fn next_in_session(
        &mut self,
        drawn: &ClientOperation,
        unanswered: u64,
        window: u64,
    ) -> Option<(SessionId, Sequence, Sequence)> {
        if drawn.sessionless {
            return None;
        }
        let session = self.session?;
        let sequence = self.sequence;
        if drawn.outside_window {
            let beyond = Sequence::new(sequence.get() + window);
            return Some((session, beyond, sequence));
        }
        self.sequence = sequence.next();
        let answered = sequence.get().saturating_sub(unanswered).max(1);
        Some((session, sequence, Sequence::new(answered)))
    }
}

impl RunningCall {
    pub(super) fn on_failure(&mut self, token: u64, index: Option<u64>, failure: Failure) -> Next {
        self.last_failure = Some(failure.clone());
        match failure {
            // The external store rejected the operation. A write has no effect, a read has no
            // result.
            Failure::Store(_) if self.drawn.operation.is_read() => {
                self.uncertain.remove(&token);
                Next::Complete(CallOutcome::NotExecuted)
            }
            Failure::Refused(
                Refusal::OutsideWindow { .. }
                | Refusal::RemoteQueueFull { .. }
                | Refusal::StateFull { .. },
            )
            | Failure::Store(_) => Next::Complete(CallOutcome::Refused { index }),
            Failure::NotExecuted(NotExecuted::TooLarge { .. }) => {
                self.uncertain.remove(&token);
                Next::GiveUp
            }
            Failure::NotExecuted(_) => {
                self.uncertain.remove(&token);
                self.retry_if_last(token)
            }
            Failure::Unknown(Unknown::SessionExpired | Unknown::ResultUnavailable) => {
                self.unknown = true;
                Next::GiveUp
            }
            Failure::Unknown(_) => {
                self.unknown = true;
                self.retry_if_last(token)
            }
            Failure::Value(error) => Next::Violation(format!("the result of {}: {error}", self.id)),
            Failure::WrongReply => {
                Next::Violation(format!("the result of {} has the wrong type", self.id))
            }
            Failure::Refused(_) | Failure::Partial { .. } | _ => {
                Next::Violation(format!("{} failed without a cause: {failure}", self.id))
            }
        }
    }

    fn retry_if_last(&self, token: u64) -> Next {
        if self.last_request == token { Next::Retry } else { Next::Wait }
    }

    /// Returns whether a retry cannot execute the operation twice.
    pub(super) fn can_retry(&self) -> bool {
        let had_no_effect = self.uncertain.is_empty() && !self.unknown;
        self.in_session.is_some() || self.drawn.operation.is_read() || had_no_effect
    }

    /// Returns the outcome of a call that is given up.
    pub(super) fn outcome_without_result(&self) -> CallOutcome {
        if self.uncertain.is_empty() && !self.unknown {
            CallOutcome::NotExecuted
        } else {
            CallOutcome::Unknown
        }
    }
}

/// The token of the timer before a retry.
pub(super) const RETRY: u64 = 1;
/// The token that no request has.
pub(super) const NO_REQUEST: u64 = 0;
