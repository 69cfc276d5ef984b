//! The messages of a connection.
//!
//! 1. The client sends `Hello`. The gateway checks the token, and replies with `Welcome` or `Bye`.
//! 2. The client sends `Resume`. The gateway makes a linearizable read, so that it is not behind the client, and
//!    sends the first update.
//!    The client pings from now on.
//! 3. The client sends calls, and the gateway sends updates.
//!
//! An *update* is all messages up to an `End`. It describes one moment between two log entries, and may span
//! frames.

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
use crate::interface::{CommandId, Emission, Follow, Outcome, Publish, RemoteRead};
use crate::types::{Bytes, GroupId, Index, List, Malformed, Name, NodeId, Shape, Ticks};

pub(crate) const VERSION: u64 = 1;

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum ToGateway {
    Hello {
        versions: Vec<u64>,
        token: String,
    },
    /// What the client follows, complete up to `index`, and where its lease was opened.
    Resume {
        index: Index,
        follows: Vec<Follow>,
        lease: Option<Index>,
    },
    Call(Call),
    /// Renews the lease. The numbers ascend.
    Ping(u64),
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Call {
    pub(crate) id: u64,
    /// Required for a command.
    pub(crate) session: Option<CommandId>,
    pub(crate) timeout: Option<Ticks>,
    /// The types of its handles.
    pub(crate) shapes: List<(Name, Shape)>,
    pub(crate) method: Lenient<Method>,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Method {
    Command(Name, CollectionCommand),
    Transaction(TransactionCommand),
    Submit(Bytes),
    Process(ProcessCommand),
    /// Opens a session for the program of the client. It is a command in the client's own session.
    OpenSession,
    Read(Query),
    RemoteRead(RemoteRead),
    Publish(Publish),
    /// Begins or ends to follow. The result is whether that has changed.
    Follow {
        follow: Follow,
        kind: CollectionKind,
        is_wanted: bool,
    },
    OpenOwnSession,
    OpenOwnLease,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum ToClient {
    Welcome(Terms),
    Change(Change),
    /// The key has the version of this index.
    Renewed(Index, Name, Bytes),
    /// The client follows this from now on. The items that come next replace what it has of it.
    Contents(Follow, Option<Shape>),
    /// One entry, value, holder or lease, as its version and the change that adds it.
    Item(Index, ChangeKind),
    Unfollowed(Follow),
    Emitted(Emission),
    /// Replaces what the client owns in a collection. The first update of a connection has all of them.
    Holdings(Name, Option<Held>),
    Reply(u64, Lenient<Outcome>),
    /// With the lease that was renewed after this ping, and its time.
    Pong(u64, Option<(Index, Ticks)>),
    End(Moment),
    Bye(Goodbye),
}

/// The settings that a client must follow.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Terms {
    pub(crate) version: u64,
    pub(crate) group: GroupId,
    pub(crate) tick_nanos: u64,
    pub(crate) request_timeout: Ticks,
    /// The time of the leases that this gateway opens.
    pub(crate) lease_time: Ticks,
    /// The most commands from the first unanswered one on.
    pub(crate) window: u64,
    pub(crate) max_entry_bytes: u64,
}

/// The moment that an update describes.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Moment {
    pub(crate) index: Index,
    /// The committed time.
    pub(crate) time: Ticks,
    /// Where the lease of the client was opened, while it is open.
    pub(crate) lease: Option<Index>,
    pub(crate) leader: Option<NodeId>,
    pub(crate) version: u8,
    pub(crate) schema_version: u32,
}

/// What a client owns in one collection.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Held {
    /// Entries of a map, or scheduled transactions.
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
}

structs! {
    Call { id, session, timeout, shapes, method }
    Terms { version, group, tick_nanos, request_timeout, lease_time, window, max_entry_bytes }
    Moment { index, time, lease, leader, version, schema_version }
}

enums! {
    ToGateway { Hello { versions, token }, Resume { index, follows, lease }, Call(call), Ping(number) }
    Method {
        Command(name, command), Transaction(transaction), Submit(payload), Process(command), OpenSession,
        Read(query), RemoteRead(read), Publish(event), Follow { follow, kind, is_wanted }, OpenOwnSession,
        OpenOwnLease
    }
    ToClient {
        Welcome(terms), Change(change), Renewed(index, name, key), Contents(follow, shape), Item(version, change),
        Unfollowed(follow), Emitted(emission), Holdings(name, held), Reply(id, outcome), Pong(number, lease),
        End(moment), Bye(reason)
    }
    Held { Entries(kind), Requests(requests), Claims(shape, claims) }
    Goodbye {
        Unauthorized, Incompatible, Malformed, WrongGroup, Unavailable, Overloaded, TooSlow, TimedOut, Transport(text)
    }
}

impl Call {
    /// Writes the message `Call`, without a copy of the call.
    pub(crate) fn put_message(&self, out: &mut Vec<u8>) {
        begin_variant("Call", 1, out);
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
        })
    }
}

impl core::error::Error for Goodbye {}
