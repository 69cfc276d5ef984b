//! Detects duplicate commands, so that each takes effect at most once (Raft thesis §6.3).
//!
//! A client that gets no reply sends its command again, with the same session and sequence number.
//! If the number was executed, the session still has the reply.
//!
//! The session of a node or a client is *ordered*: a number runs only if each lower one has
//! run or is below `answered_below`. Those below never run. So the commands that run do so in the order of
//! their numbers, whatever the network and the leaders do.

use super::rules::Rules;
use super::session::{Executed, Session, StoredReply, StoredResult};
use super::sessions::Sessions;
use crate::commands::Refusal;
use crate::interface::{CommandId, NotExecuted, Outcome, Unknown};
use crate::types::{Index, Sequence, SessionId};

/// Whether to execute a command.
#[derive(Debug, PartialEq)]
pub(super) enum CommandCheck {
    /// Its sequence number is new.
    Execute,
    /// Do not execute it; this is its outcome. `duplicate` if it was executed before.
    Reply { outcome: Outcome, duplicate: bool },
    /// Do not execute it; it is queued for an external store as this operation.
    Queued(Index),
    /// Do not execute it, and store nothing: a lower number may still run.
    Skip,
}

impl Sessions {
    /// Decides whether to execute the command at `index`, and marks its session as used.
    ///
    /// The window is checked by the numbers in the command alone, so that all copies of a command
    /// are refused alike, whatever the state of the session.
    #[inline(always)]
    pub(super) fn begin_command(
        &mut self,
        index: Index,
        command: CommandId,
        rules: Rules,
    ) -> CommandCheck {
        let CommandId { session, sequence, answered_below } = command;
        let window = self.limits.window;
        // A session stores the number after its last one.
        if !(answered_below..Sequence::MAX).contains(&sequence)
            || sequence.get() - answered_below.get() >= window
        {
            let reason = Refusal::OutsideWindow { window };
            let outcome = Outcome::Refused { index, reason };
            return CommandCheck::Reply { outcome, duplicate: false };
        }
        let used = self.without_time_entries(index);
        let Some(session) = self.get_mut(session) else {
            let outcome = Outcome::Unknown(Unknown::SessionExpired);
            return CommandCheck::Reply { outcome, duplicate: false };
        };
        session.last_used = used;
        session.drop_below(answered_below);
        if sequence == session.end() {
            return CommandCheck::Execute;
        }
        if sequence > session.end() {
            let is_ordered = session.is_of_client || session.owner.is_some() && rules.orders_calls;
            return if is_ordered { CommandCheck::Skip } else { CommandCheck::Execute };
        }
        match session.queued_operation(sequence) {
            Some(operation) => CommandCheck::Queued(operation),
            None => match session.outcome(sequence) {
                Some(outcome) => CommandCheck::Reply { outcome, duplicate: true },
                None => CommandCheck::Execute,
            },
        }
    }

    /// Returns the number that an ordered session executes next.
    pub(super) fn next_of(&self, session: SessionId) -> Option<Sequence> {
        // The leader does not reorder the commands of a client, which may come through several members.
        self.get(session).filter(|it| !it.is_of_client).map(Session::end)
    }

    /// Returns the outcome of a command, if it was executed and its session is open.
    pub(super) fn outcome_of(&self, command: CommandId) -> Option<Outcome> {
        self.get(command.session)?.outcome(command.sequence)
    }

    /// Returns the operation that a command has queued, if it has not completed.
    pub(super) fn queued_operation_of(&self, command: CommandId) -> Option<Index> {
        self.get(command.session)?.queued_operation(command.sequence)
    }
}

impl StoredResult {
    /// Returns the outcome of the command at `index`, unless it is queued.
    #[inline]
    pub(super) fn outcome(&self, index: Index) -> Option<Outcome> {
        match self {
            Self::Answer(answer) => Some(Outcome::Done { index, answer: answer.clone() }),
            Self::Refused(reason) => Some(Outcome::Refused { index, reason: *reason }),
            Self::Queued => None,
            &Self::TooLarge { bytes, limit } => {
                Some(Outcome::NotExecuted(NotExecuted::TooLarge { bytes, limit }))
            }
        }
    }
}

impl Session {
    /// Returns the outcome of a command, if it was executed and its result is known.
    fn outcome(&self, sequence: Sequence) -> Option<Outcome> {
        let unavailable = Outcome::Unknown(Unknown::ResultUnavailable);
        if sequence < self.answered_below() {
            return Some(unavailable);
        }
        let Executed::Replied(StoredReply { index, result, .. }) = self.get(sequence)? else {
            return Some(unavailable);
        };
        result.outcome(*index)
    }

    /// Returns the operation that a command has queued, if it has not completed.
    fn queued_operation(&self, sequence: Sequence) -> Option<Index> {
        let Some(Executed::Replied(reply)) = self.get(sequence) else { return None };
        matches!(reply.result, StoredResult::Queued).then_some(reply.index)
    }
}
