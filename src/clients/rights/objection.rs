//! The exact causes of denials, and what a program can change about each.

use core::fmt;

use crate::interface::{Denial, NotExecuted};

/// Why a call of a limited client is denied. If several rights fail, the client gets the greatest objection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Objection {
    /// With the name of the method of `Rights` that would permit the call.
    Lacks(&'static str),
    OnlyTrusted,
    NoKeys,
    OwnsNothing,
    ForeignClaim,
    OtherExpiry,
    NotExpiring,
    NotOwned,
    OtherShape,
    WrongKey,
    WrongValue,
    Full {
        limit: u64,
    },
    NoIndex,
    Rate,
    Openings,
    Follows,
    Leases,
    Window,
}

/// Why a gateway does not pass on a call or a follow of a limited client.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Rejection {
    Denied(Objection),
    /// A reason that needs no advice, such as `TooLarge`.
    Other(NotExecuted),
}

impl Objection {
    pub(crate) fn denial(self) -> Denial {
        match self {
            Self::Lacks(_)
            | Self::OnlyTrusted
            | Self::NoKeys
            | Self::OwnsNothing
            | Self::ForeignClaim
            | Self::OtherExpiry
            | Self::NotExpiring
            | Self::NotOwned => Denial::NoRight,
            Self::OtherShape | Self::WrongKey | Self::WrongValue => Denial::WrongType,
            Self::Full { limit } => Denial::Full { limit },
            Self::NoIndex => Denial::NoIndex,
            Self::Rate | Self::Openings => Denial::TooFast,
            Self::Follows | Self::Leases | Self::Window => Denial::TooMany,
        }
    }
}

impl Rejection {
    pub(crate) fn reason(self) -> NotExecuted {
        match self {
            Self::Denied(objection) => NotExecuted::Denied(objection.denial()),
            Self::Other(reason) => reason,
        }
    }
}

impl From<Objection> for Rejection {
    fn from(objection: Objection) -> Self {
        Self::Denied(objection)
    }
}

impl From<NotExecuted> for Rejection {
    fn from(reason: NotExecuted) -> Self {
        Self::Other(reason)
    }
}

impl fmt::Display for Rejection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Denied(objection) => objection.fmt(f),
            Self::Other(reason) => reason.fmt(f),
        }
    }
}

/// Shows what to change. The text contains no stored data, and nothing that a client has chosen.
impl fmt::Display for Objection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Lacks(right) => {
                return write!(f, "give the user a right to `{right}` that covers the whole call");
            }
            Self::Full { limit } => {
                return write!(f, "remove or release items first, or raise the quota of {limit}");
            }
            Self::OnlyTrusted => "no right permits this call; make it on a server",
            Self::NoKeys => "name at least one key",
            Self::OwnsNothing => "give the user a right to `write`, `add`, `lock` or `work`",
            Self::ForeignClaim => "end only the attempts that this client has claimed",
            Self::OtherExpiry => "use the expiry, the owner and the codec that the right names",
            Self::NotExpiring => "let the entry expire after the time that the right names",
            Self::NotOwned => "write an owned entry, as the right requires",
            Self::OtherShape => "use the types and the codec that the right names",
            Self::WrongKey => "encode the key or the name of the event exactly as the server does",
            Self::WrongValue => "send a value of the server's type, with at most 64 levels",
            Self::NoIndex => "let the server build the index of the map when it starts",
            Self::Rate => "repeat the call later, read less, or raise the user's limit `rate`",
            Self::Openings => "reuse one client, or raise the user's limit `connections`",
            Self::Follows => {
                "end another follow, or raise the user's limit `follows`; a prefix may have 512 bytes"
            }
            Self::Leases => "open one lease per connection, and fewer than 49,152 in the group",
            Self::Window => "keep at most 16 commands pending",
        })
    }
}
