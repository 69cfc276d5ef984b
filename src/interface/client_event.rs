//! What a client reports about its connection, its lease and its rights.

use alloc::string::String;
use core::fmt;

use serde::Serialize;

use super::outcome::Denial;

/// Something that has happened to a [client](crate::manual::clients#what-a-client-reports).
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
#[non_exhaustive]
pub enum ClientEvent {
    /// The connection was lost. The client connects again by itself.
    Disconnected(Goodbye),
    /// The client is connected again. It has missed the events that emitters have published meanwhile.
    Reconnected,
    /// The lease of the client has ended. The group has removed its locks, claims and owned entries.
    LeaseLost,
    /// The servers have only refused the client for 10 s, so its waiting calls fail.
    ///
    /// The client keeps trying, and reports each further refusal.
    ///
    /// Each server that has responded has refused the token, or belongs to another group. A waiting call fails with
    /// `ClientRefused`, as `Unknown` if a copy may have run. That includes a wait in `lock` or `work`, whose
    /// request the client withdraws.
    Refused(Goodbye),
    /// The token belongs to another user than the last one, so the waiting calls fail.
    UserChanged,
    /// The server has ended a follow, for example because new rights do not permit it.
    FollowEnded {
        /// The name of the collection.
        collection: String,
    },
    /// The server has denied a call. Its failure follows.
    Denied {
        /// The name of the collection, unless the call has none.
        collection: Option<String>,
        /// The reason, which the failure has, too.
        reason: Denial,
        /// What to change.
        advice: String,
    },
}

/// Why the connection of a client has ended.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
#[non_exhaustive]
pub enum Goodbye {
    /// The server does not accept the token.
    Unauthorized,
    /// The client and the server have no common version of the protocol.
    Incompatible,
    /// One side has sent a frame that violates the protocol.
    Malformed,
    /// The server belongs to another group than the one that the client has first connected to.
    WrongGroup,
    /// The server cannot serve clients now. It may have no group, have halted, or have fallen far behind.
    Unavailable,
    /// The server has too many clients, or this one has too many pending calls.
    Overloaded,
    /// The client has read its updates too slowly.
    TooSlow,
    /// The other side has not responded in time.
    TimedOut,
    /// The connection has failed or was closed, for this reason.
    Transport(String),
    /// The rights of the client have expired, or the server has revoked them. The client needs a new token.
    Expired,
    /// The user of a limited client has exceeded a limit.
    Denied(Denial),
    /// The token exceeds [`MAX_TOKEN_BYTES`](crate::clients::MAX_TOKEN_BYTES).
    TokenTooLong,
}

/// The longest token of a client.
pub const MAX_TOKEN_BYTES: usize = 12_000;

impl Goodbye {
    /// Returns whether the same token would fail again at this server.
    #[must_use]
    pub fn is_refusal(&self) -> bool {
        matches!(
            self,
            Self::Unauthorized | Self::Incompatible | Self::WrongGroup | Self::TokenTooLong
        )
    }
}

impl fmt::Display for ClientEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Disconnected(reason) => write!(f, "the client has lost its connection: {reason}"),
            Self::Reconnected => f.write_str("the client is connected again"),
            Self::LeaseLost => {
                f.write_str("the client has lost its lease, and all that it has owned")
            }
            Self::Refused(reason) => write!(f, "the servers refuse the client: {reason}"),
            Self::UserChanged => f.write_str("the client has another user"),
            Self::FollowEnded { collection } => {
                write!(f, "the server has ended a follow of {collection:?}")
            }
            Self::Denied { collection: Some(collection), advice, .. } => {
                write!(f, "a call on {collection:?} was denied: {advice}")
            }
            Self::Denied { collection: None, advice, .. } => {
                write!(f, "a call was denied: {advice}")
            }
        }
    }
}

impl fmt::Display for Goodbye {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Unauthorized => "the server does not accept the token",
            Self::Incompatible => "the client and the server have no common protocol version",
            Self::Malformed => "a frame violates the protocol",
            Self::WrongGroup => "the server belongs to another group; restart the client to use it",
            Self::Unavailable => "the server cannot serve clients now",
            Self::Overloaded => "the server has too many clients or calls",
            Self::TooSlow => "the client reads its updates too slowly",
            Self::TimedOut => "no response in time",
            Self::Transport(text) => text,
            Self::Expired => "the rights of the client have expired",
            Self::Denied(reason) => return reason.fmt(f),
            Self::TokenTooLong => {
                return write!(
                    f,
                    "the token has more than {MAX_TOKEN_BYTES} bytes; use a shorter one"
                );
            }
        })
    }
}

impl core::error::Error for Goodbye {}
