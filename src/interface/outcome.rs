//! Replies, and the outcomes of requests.

use alloc::boxed::Box;
use core::fmt;

use serde::Serialize;

use super::problem::REMOVED;
use super::update_stall::UpdateStall;
use crate::commands::{Answer, AnswerData, Refusal, RemoteAnswer, RemoteOutcome, StoreError};
use crate::types::{Index, RequestId};
use crate::wire::AdminRefusal;

/// The reply to a request.
#[derive(Clone, Debug, PartialEq)]
pub struct Reply {
    pub(crate) id: RequestId,
    pub(crate) outcome: Outcome,
}

/// The outcome of a request.
#[derive(Clone, Debug, PartialEq, Hash)]
pub enum Outcome {
    /// The request was executed exactly once.
    Done {
        /// A log index whose meaning depends on the request:
        ///
        /// - command: the index at which it took effect;
        /// - command on a remote map: the index that determines its order;
        /// - linearizable read: the index whose state was read;
        /// - linearizable read of a remote map: the last operation that the external store had
        ///   executed;
        /// - change of the members or the leader: a committed index at which the change was in
        ///   effect;
        /// - published event, and bulk call without items: the last index that this node had
        ///   applied.
        index: Index,
        /// The result.
        answer: Answer,
    },
    /// The command was committed and refused. It has no effect on any node.
    Refused {
        /// The log index of the command.
        index: Index,
        /// The reason.
        reason: Refusal,
    },
    /// The request has not been executed and never will be. It is safe to retry.
    NotExecuted(NotExecuted),
    /// The command may have taken effect, or may do so later. A retry is safe only
    /// [in the same session](crate::embedding::Request::in_session) with the same sequence number.
    Unknown(Unknown),
    /// A bulk call was split because of [`Config::max_keys`](crate::Config::max_keys) or
    /// [`Config::max_values`](crate::Config::max_values), and one of its commands failed. The
    /// commands before it were executed.
    Partial {
        /// The log index of the last executed command.
        index: Index,
        /// The combined results of the executed commands.
        answer: Answer,
        /// The number of entries, keys or values of the call that were processed. To continue,
        /// repeat the call without them.
        next: u64,
        /// The outcome of the command that failed. Later commands were not started.
        reason: Box<Outcome>,
    },
}

/// Why a request was not executed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum NotExecuted {
    /// The request timed out before this node belonged to a group.
    NoGroup,
    /// The request timed out while no leader was known.
    NoLeader,
    /// The request timed out. The leader did not respond in time.
    TimedOut,
    /// A queue was full, on this node or on the leader.
    Busy,
    /// This node has [halted](crate::operating::Status::halted) and cannot execute requests. Use another node.
    Halted,
    /// The leader refused a change of the members or the leader.
    Declined(AdminRefusal),
    /// The collection is closed on this node.
    Closed,
    /// This node was [stopped](crate::embedding::stop).
    Stopped,
    /// The call has more keys or values than one command may have. It cannot be split, because it
    /// has a single sequence number in a [session](crate::embedding::Request::in_session), or because it waits
    /// [until its outcome is known](crate::embedding::Request::until_known).
    TooManyItems {
        /// The number of keys or values.
        count: u64,
        /// The limit per command.
        limit: u64,
    },
    /// A read of an external store timed out. The store did not respond, had not executed the
    /// operations before the read, or contains the entries of another group. In the last case the
    /// node also emits [`Event::RemoteRefused`](crate::events::Event::RemoteRefused).
    StoreUnavailable,
    /// The command is larger than a log entry may be.
    TooLarge {
        /// The size of the command.
        bytes: u64,
        /// [`Config::max_entry_bytes`](crate::Config::max_entry_bytes).
        limit: u64,
    },
    /// The disk of this node has confirmed no write for
    /// [`Config::request_timeout`](crate::Config::request_timeout), so the node has fallen behind.
    /// Use another node, or retry when the disk responds.
    DiskStalled,
    /// This node was removed from its group. `hamok-tokio` returns this in place of `NoLeader`.
    Removed,
    /// The call needs a later format version than the group uses. The group changes to a version once all
    /// members respond and [support](crate::Config::newest_version) it.
    ///
    /// The call fails at once, unless the group may be about to change its version. It waits while this
    /// node catches up, and until two election timeouts after a change of the leader or the members.
    GroupTooOld {
        /// The format version of the group.
        version: u8,
        /// The format version that the call needs.
        needed: u8,
    },
    /// A codec panicked while the node compared types or values. See
    /// [`Node::guard_codecs`](crate::Node::guard_codecs).
    CodecPanicked,
    /// An [update](crate::manual::rules) has lost its conflicts, or has held up other calls, for a request timeout.
    UpdateStalled(UpdateStall),
    /// The request was [cancelled](crate::embedding::cancel).
    Cancelled,
    /// A [client](crate::manual::clients#what-differs-from-a-member) has made a call that needs a member.
    ///
    /// Those are changes of the members and of the leader, `set_state_limit`, `take_snapshot`, `stop`, `close`,
    /// `reopen`, and `update_metadata` and `clear` of an emitter.
    NotForClients,
    /// The [rights or the limits](crate::manual::rights) of a client do not permit the call.
    Denied(Denial),
    /// The servers have only [refused](crate::clients::ClientEvent::Refused) this client for 10 s.
    ClientRefused,
    /// The client has got the token of another user while the call waited.
    UserChanged,
    /// A later [`set_latest`](crate::Map::set_latest) for the same key has replaced the call.
    Replaced,
}

/// Why a member has denied a call or a connection of a [limited client](crate::manual::rights).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize)]
#[non_exhaustive]
pub enum Denial {
    /// The user has no right to this call, on this collection and these keys.
    NoRight,
    /// A key or a value does not have the type that the right names, or is nested too deeply.
    WrongType,
    /// The call would exceed the [`AtMost`](crate::clients::AtMost) of the right.
    Full {
        /// The number of entries, values, jobs, claims or lock requests that the right permits.
        limit: u64,
    },
    /// The call uses a prefix of a map that has no [index](crate::Map::build_index).
    NoIndex,
    /// The user has exceeded a rate. The same call may succeed later.
    TooFast,
    /// The user has too many connections or follows, or the group has too many limited clients.
    TooMany,
}

/// Why the result of a command is unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Unknown {
    /// The request timed out after it was sent to the leader or queued for an external store.
    TimedOut,
    /// The session does not exist. It may have been dropped.
    SessionExpired,
    /// The result is not available:
    ///
    /// - The command was a retry, and the result of the first execution was discarded.
    /// - Its sequence number is less than an earlier `answered_below`. See
    ///   [`Request::in_session`](crate::embedding::Request::in_session).
    /// - An external store executed it, but the result is [too
    ///   large](crate::stores::RemoteAnswer::TooLarge) for the log. If the call was split, later commands
    ///   were not started.
    /// - A [plain store](crate::stores::PlainStore) may have run it twice, or in part.
    /// - It was [given up](crate::RemoteMap::give_up).
    ResultUnavailable,
    /// The collection was closed on this node after the request was sent.
    Closed,
    /// This node was stopped after the request was sent.
    Stopped,
    /// The request was [cancelled](crate::embedding::cancel) after it was sent.
    Cancelled,
    /// The servers have only [refused](crate::clients::ClientEvent::Refused) this client for 10 s since it was sent.
    ClientRefused,
    /// The client has got the token of another user. The request may have run with the rights of the former one.
    UserChanged,
}

impl Reply {
    /// Returns a reply that no node has made. Only for the simulator.
    #[doc(hidden)]
    #[must_use]
    pub fn new(id: RequestId, outcome: Outcome) -> Self {
        Self { id, outcome }
    }

    /// Returns the error of a store that may still execute the call. Only for the npm package.
    #[doc(hidden)]
    #[must_use]
    pub fn uncertain_store_error(&self) -> Option<&StoreError> {
        if let Outcome::Done { answer: Answer(AnswerData::Remote(outcome)), .. } = &self.outcome
            && let RemoteOutcome::Done(RemoteAnswer::Uncertain(error)) = outcome
        {
            return Some(error);
        }
        None
    }

    /// Returns the id of the request.
    #[must_use]
    pub fn id(&self) -> RequestId {
        self.id
    }

    /// Returns the outcome. A [`Ticket`](crate::embedding::Ticket) converts it to a typed result.
    #[must_use]
    pub fn outcome(&self) -> &Outcome {
        &self.outcome
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Done { index, answer } => write!(f, "done at {index}: {answer}"),
            Self::Refused { index, reason } => write!(f, "refused at {index}: {reason}"),
            Self::NotExecuted(reason) => write!(f, "not executed: {reason}"),
            Self::Unknown(reason) => write!(f, "unknown: {reason}"),
            Self::Partial { index, answer, next, reason } => {
                write!(f, "first {next} items done at {index}: {answer}; then {reason}")
            }
        }
    }
}

impl fmt::Display for NotExecuted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoGroup => f.write_str("the node does not belong to a group"),
            Self::NoLeader => f.write_str("no leader"),
            Self::TimedOut => f.write_str("timed out"),
            Self::Busy => f.write_str("busy"),
            Self::Halted => f.write_str("this node has halted; use another one"),
            Self::DiskStalled => {
                f.write_str("the disk of this node does not respond; use another node")
            }
            Self::Removed => f.write_str(REMOVED),
            Self::GroupTooOld { version, needed } => write!(
                f,
                "the call needs format version {needed}, but the group uses {version}; \
                 upgrade all members, and start or remove those that are down"
            ),
            Self::CodecPanicked => {
                f.write_str("the codec panicked while types or values were compared")
            }
            Self::UpdateStalled(cause) => write!(f, "the update was given up, since {cause}"),
            Self::Declined(reason) => write!(f, "declined: {reason}"),
            Self::Closed => f.write_str("the collection is closed on this node"),
            Self::Stopped => f.write_str("this node was stopped"),
            Self::Cancelled => f.write_str("cancelled"),
            Self::NotForClients => f.write_str("the group does not offer this call to clients"),
            Self::ClientRefused => f.write_str(
                "the servers refuse this client; check its token, or restart it after a restore",
            ),
            Self::UserChanged => f.write_str("the user of this client has changed"),
            Self::Replaced => f.write_str("replaced by a later value for its key"),
            Self::Denied(reason) => write!(f, "denied: {reason}"),
            Self::TooManyItems { count, limit } => write!(
                f,
                "{count} items exceed the limit of {limit} per command; pass fewer at a time, or on a \
                 member, make a bulk call with `call`, which splits it, and not with `retry`"
            ),
            Self::StoreUnavailable => f.write_str("the external store did not respond in time"),
            Self::TooLarge { bytes, limit } => {
                write!(f, "{bytes} bytes exceed the limit of {limit} per entry")
            }
        }
    }
}

impl From<Denial> for NotExecuted {
    fn from(reason: Denial) -> Self {
        Self::Denied(reason)
    }
}

impl fmt::Display for Denial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NoRight => "the user has no right to this call; check its rights on the server",
            Self::WrongType => {
                "a key or a value does not have the type of the server; use the types in the right"
            }
            Self::Full { limit } => {
                return write!(
                    f,
                    "the right permits at most {limit} items; remove some, or raise its quota"
                );
            }
            Self::NoIndex => "the map has no index; the server must call `build_index`",
            Self::TooFast => "the user has exceeded a rate; try again later, or raise its limits",
            Self::TooMany => {
                "too many connections, follows or leases; end some, or raise the user's limits"
            }
        })
    }
}

impl fmt::Display for Unknown {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::TimedOut => "timed out after it was sent",
            Self::SessionExpired => "session expired",
            Self::ResultUnavailable => "result not available",
            Self::Closed => "the collection was closed after it was sent",
            Self::Stopped => "this node was stopped after it was sent",
            Self::Cancelled => "cancelled after it was sent",
            Self::ClientRefused => "the servers have refused this client since it was sent",
            Self::UserChanged => "the user of this client has changed after it was sent",
        })
    }
}

impl fmt::Display for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.id, self.outcome)
    }
}
