//! The messages of a connection. `docs/client_protocol.md` specifies their meaning and their order.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use super::cbor::{Items, Lenient, Via, Wire, begin_array, begin_variant};
use crate::collections::jobs::held::HeldClaim;
use crate::collections::lock::state::HeldRequest;
use crate::commands::{
    Change, ChangeKind, CollectionCommand, CollectionKind, ProcessCommand, Query,
    TransactionCommand,
};
use crate::interface::{CommandId, Denial, Emission, Follow, Outcome, Publish, RemoteRead};
use crate::types::{Bytes, GroupId, Index, List, Malformed, Name, NodeId, Shape, Ticks};

pub(crate) const VERSION: u64 = 1;

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum ToGateway {
    Hello { versions: Vec<u64>, token: String },
    Resume { index: Index, follows: Vec<Follow>, lease: Option<Index> },
    Call(Call),
    Ping(u64),
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Call {
    pub(crate) id: u64,
    pub(crate) session: Option<CommandId>,
    pub(crate) timeout: Option<Ticks>,
    pub(crate) shapes: List<(Name, Shape)>,
    pub(crate) method: Lenient<Method>,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Method {
    Command(Name, CollectionCommand),
    Transaction(TransactionCommand),
    Submit(Bytes),
    Process(ProcessCommand),
    OpenSession,
    Read(Query),
    RemoteRead(RemoteRead),
    Publish(Publish),
    Follow { follow: Follow, kind: CollectionKind, is_wanted: bool },
    OpenOwnSession,
    OpenOwnLease,
    CloseOwnSession,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum ToClient {
    Welcome(Terms),
    Change(Change),
    Renewed(Index, Name, Bytes),
    Contents(Follow, Option<Shape>),
    Item(Index, ChangeKind),
    Unfollowed(Follow),
    Emitted(Emission),
    Holdings(Name, Option<Held>),
    Reply(u64, Lenient<Outcome>),
    Pong(u64, Option<(Index, Ticks)>),
    End(Moment),
    Bye(Goodbye),
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Terms {
    pub(crate) version: u64,
    pub(crate) group: GroupId,
    pub(crate) tick_nanos: u64,
    pub(crate) request_timeout: Ticks,
    pub(crate) lease_time: Ticks,
    pub(crate) window: u64,
    pub(crate) max_entry_bytes: u64,
    pub(crate) max_read_bytes: u64,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Moment {
    pub(crate) index: Index,
    pub(crate) time: Ticks,
    pub(crate) lease: Option<Index>,
    pub(crate) leader: Option<NodeId>,
    pub(crate) version: u8,
    pub(crate) schema_version: u32,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Held {
    Entries(CollectionKind),
    Requests(Vec<HeldRequest>),
    Claims(Option<Shape>, Vec<HeldClaim>),
}

/// Why the connection of a client has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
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
}

structs! {
    Call { id, session, timeout, shapes, method }
    Terms { version, group, tick_nanos, request_timeout, lease_time, window, max_entry_bytes, max_read_bytes }
    Moment { index, time, lease, leader, version, schema_version }
}

enums! {
    ToGateway { Hello { versions, token }, Resume { index, follows, lease }, Call(call), Ping(number) }
    Method {
        Command(name, command), Transaction(transaction), Submit(payload), Process(command), OpenSession,
        Read(query), RemoteRead(read), Publish(event), Follow { follow, kind, is_wanted }, OpenOwnSession,
        OpenOwnLease, CloseOwnSession
    }
    ToClient {
        Welcome(terms), Change(change), Renewed(index, name, key), Contents(follow, shape), Item(version, change),
        Unfollowed(follow), Emitted(emission), Holdings(name, held), Reply(id, outcome), Pong(number, lease),
        End(moment), Bye(reason)
    }
    Held { Entries(kind), Requests(requests), Claims(shape, claims) }
    Goodbye {
        Unauthorized, Incompatible, Malformed, WrongGroup, Unavailable, Overloaded, TooSlow, TimedOut, Transport(text),
        Expired, Denied(reason)
    }
}

impl Call {
    /// Writes the message `Call`, without a copy of the call.
    pub(crate) fn put_message(&self, out: &mut Vec<u8>) {
        begin_variant("Call", 1, out);
        self.put(out);
    }
}

impl Change {
    /// Writes the message `Change`, without a copy of the change.
    pub(crate) fn put_message(&self, out: &mut Vec<u8>) {
        begin_variant("Change", 1, out);
        self.put(out);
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
        })
    }
}

impl core::error::Error for Goodbye {}
