//! The result of applying a log entry.

use alloc::vec::Vec;

use crate::commands::Change;
use crate::interface::{CommandId, NotExecuted, Outcome};
use crate::types::{Bytes, Digest, Element, Identity, Index, SessionId};

/// The result of applying a log entry.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Applied {
    /// Set by the caller if it needs only the results of this session. The first execution of other
    /// commands then leaves `effect` empty.
    pub(crate) only_session: Option<SessionId>,
    pub(crate) effect: Option<Effect>,
    /// In the order in which they were made.
    pub(crate) changes: Vec<Change>,
    /// The payload to deliver to the application on every node.
    pub(crate) message: Option<Bytes>,
    /// Sessions that were removed: unused for too long, evicted for a new one, or of an earlier
    /// process run.
    pub(crate) expired: Vec<SessionId>,
    /// The entry contains no valid command and has no effect.
    pub(crate) unreadable: bool,
    /// The most keys that the entry has added to an index. This takes time, but is no change.
    pub(crate) indexed: u64,
}

/// The result of a command for its client.
#[derive(Debug, PartialEq)]
pub(crate) enum Effect {
    /// The process run `owner` has this session, which may have been open before.
    Opened { owner: Identity, session: SessionId },
    /// No session was opened, because a later process run of the same incarnation has one.
    Superseded { owner: Identity },
    /// A session command has this outcome. `duplicate` if it was executed before.
    Executed { command: CommandId, outcome: Outcome, duplicate: bool },
    /// A session command is queued for an external store, as this operation. `duplicate` if it was
    /// queued before.
    Queued { command: CommandId, operation: Index, duplicate: bool },
    /// This copy of a command has no effect: a lower number may still run, or its popped values have no room.
    Skipped { command: CommandId },
    /// A queued operation has completed.
    Completed { operation: Index, outcome: Outcome },
    /// The operation had completed before, is not the first of its queue, or cannot have this
    /// outcome.
    CompletionIgnored { operation: Index },
}

impl Applied {
    /// Removes the result of the previous entry.
    #[inline(always)]
    pub(super) fn clear(&mut self) {
        let Self { only_session: _, effect, changes, message, expired, unreadable, indexed } = self;
        *effect = None;
        changes.clear();
        *message = None;
        expired.clear();
        *unreadable = false;
        *indexed = 0;
    }
}

impl Effect {
    /// Returns whether the command was applied before.
    #[inline]
    pub(crate) fn is_duplicate(&self) -> bool {
        match self {
            Self::Executed { duplicate, .. } | Self::Queued { duplicate, .. } => *duplicate,
            Self::CompletionIgnored { .. } => true,
            Self::Opened { .. }
            | Self::Superseded { .. }
            | Self::Skipped { .. }
            | Self::Completed { .. } => false,
        }
    }

    /// Returns a digest of the result.
    pub(crate) fn digest(&self) -> u64 {
        let digest = Digest::of(Element::Effect);
        match self {
            Self::Opened { session, .. } => digest.number(1).number(session.opened_at().get()),
            Self::Superseded { .. } => digest.number(2),
            Self::Executed { outcome, .. } => digest_of_outcome(digest.number(3), outcome),
            Self::Queued { operation, .. } => digest.number(5).number(operation.get()),
            Self::Completed { operation, outcome } => {
                digest_of_outcome(digest.number(6).number(operation.get()), outcome)
            }
            Self::CompletionIgnored { operation } => digest.number(7).number(operation.get()),
            Self::Skipped { .. } => digest.number(8),
        }
        .get()
    }
}

fn digest_of_outcome(digest: Digest, outcome: &Outcome) -> Digest {
    match outcome {
        Outcome::Done { index, answer } => {
            digest.number(0).number(index.get()).number(answer.digest())
        }
        Outcome::Refused { index, reason } => digest.number(1).number(index.get()).encoded(reason),
        Outcome::Unknown(reason) => digest.number(2).number(*reason as u64),
        Outcome::NotExecuted(NotExecuted::TooLarge { bytes, limit }) => {
            digest.number(3).number(*bytes).number(*limit)
        }
        Outcome::NotExecuted(_) | Outcome::Partial { .. } => {
            unreachable!("a command cannot have this outcome: {outcome}")
        }
    }
}
