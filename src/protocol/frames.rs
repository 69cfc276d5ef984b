//! The messages of a connection. `docs/client_protocol.md` specifies their meaning and their order.

use alloc::string::String;
use alloc::vec::Vec;

use super::cbor::{
    Items, Lenient, ROOM_FOR_LATER_ITEMS, Via, Wire, begin_array, begin_variant, head_bytes,
    put_bytes,
};
use super::cbor::{main_of, parts_of};
use super::details::Detail;
use crate::collections::jobs::held::HeldClaim;
use crate::collections::lock::state::HeldRequest;
use crate::commands::{
    Change, ChangeKind, CollectionCommand, CollectionKind, EntryChange, ProcessCommand, Query,
    TransactionCommand,
};
use crate::interface::{
    CommandId, Denial, Emission, Follow, Goodbye, Outcome, Publish, RemoteRead,
};
use crate::types::{Bytes, GroupId, Index, KeyValue, List, Malformed, Name, NodeId, Shape, Ticks};

/// The latest version. It only adds messages to the first one, so each client offers that, too.
pub(crate) const VERSION: u64 = 2;
pub(crate) const FIRST_VERSION: u64 = 1;
pub(crate) const VERSIONS: [u64; 2] = [FIRST_VERSION, VERSION];

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum ToGateway {
    Hello { versions: Vec<u64>, token: String },
    Resume { index: Index, follows: Vec<Follow>, lease: Option<Index>, takes_parts: Option<bool> },
    Call(Call),
    Ping(u64),
    // From version 2 on.
    Piece(Bytes, bool),
    Ack(u64),
    Renew(String),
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
    /// The main text of the shape and its parts are separate, as in a change.
    Contents {
        follow: Follow,
        main: Option<Shape>,
        parts: Option<Shape>,
    },
    Item(Index, ChangeKind),
    Unfollowed(Follow),
    Emitted(Emission),
    Holdings {
        name: Name,
        held: Option<Held>,
        ended: Option<Vec<Index>>,
    },
    Reply(u64, Lenient<Outcome>),
    Pong(u64, Option<(Index, Ticks)>),
    End(Moment),
    Bye(Goodbye),
    // From version 2 on.
    Piece(Bytes, bool),
    Ack(u64),
    EarlyPong(u64, Option<(Index, Ticks)>),
    Admitted(Bytes, Option<Ticks>),
    Addresses(Vec<String>),
    Explanation {
        id: u64,
        collection: Option<Name>,
        reason: Lenient<Denial>,
        advice: String,
    },
    Detail(Name, Detail),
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

structs! {
    Call { id, session, timeout, shapes, method }
    Terms { version, group, tick_nanos, request_timeout, lease_time, window, max_entry_bytes, max_read_bytes }
    Moment { index, time, lease, leader, version, schema_version }
}

enums! {
    ToGateway {
        Hello { versions, token }, Resume { index, follows, lease, ?takes_parts }, Call(call), Ping(number),
        Piece(bytes, is_last), Ack(pieces), Renew(token)
    }
    Method {
        Command(name, command), Transaction(transaction), Submit(payload), Process(command), OpenSession,
        Read(query), RemoteRead(read), Publish(event), Follow { follow, kind, is_wanted }, OpenOwnSession,
        OpenOwnLease, CloseOwnSession
    }
    ToClient {
        Welcome(terms), Change(change), Renewed(index, name, key), Contents { follow, main, ?parts }, Item(version, change),
        Unfollowed(follow), Emitted(emission), Holdings { name, held, ?ended }, Reply(id, outcome),
        Pong(number, lease), End(moment), Bye(reason), Piece(bytes, is_last), Ack(pieces), EarlyPong(number, lease),
        Admitted(user, valid_for), Addresses(addresses), Explanation { id, collection, reason, advice },
        Detail(name, detail)
    }
    Held { Entries(kind), Requests(requests), Claims(shape, claims) }
    Goodbye {
        Unauthorized, Incompatible, Malformed, WrongGroup, Unavailable, Overloaded, TooSlow, TimedOut, Transport(text),
        Expired, Denied(reason), TokenTooLong
    }
}

impl ToClient {
    pub(crate) fn contents(follow: Follow, shape: Option<&Shape>) -> Self {
        let (main, parts) = (main_of(shape).map(Shape::new), parts_of(shape).map(Shape::new));
        Self::Contents { follow, main, parts }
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

    /// Returns the size of that message for a write to a map. It does not encode the values, which may be large.
    pub(crate) fn message_bytes(&self) -> u64 {
        // Four arrays, and the texts `Change`, `Map`, and `Insert` or `Update`.
        const FIXED_BYTES: u64 = 4 + 7 + 4 + 7;
        let string = |length: usize| head_bytes(length as u64) + length as u64;
        let entry = |entry: &KeyValue| 1 + string(entry.key().len()) + string(entry.value().len());

        let entries = if let ChangeKind::Map(EntryChange::Update { old, new }) = &self.kind {
            entry(old) + entry(new)
        } else if let ChangeKind::Map(EntryChange::Insert(new)) = &self.kind {
            entry(new)
        } else {
            unreachable!("all other changes are kept as messages")
        };

        let name = string(self.name.as_str().len());
        let shape = main_of(self.shape.as_ref()).map_or(1, |main| string(main.len()))
            + parts_of(self.shape.as_ref()).map_or(0, |parts| string(parts.len()));
        let bytes = FIXED_BYTES + head_bytes(self.index.get()) + name + entries + shape;

        #[cfg(debug_assertions)]
        {
            let mut message = Vec::new();
            self.put_message(&mut message);
            assert_eq!(bytes, message.len() as u64);
        }
        bytes
    }
}

/// Returns a frame with the message `Piece`, which is the same in both directions.
pub(crate) fn encode_piece(bytes: &[u8], is_last: bool) -> Bytes {
    let mut frame = Vec::with_capacity(16 + bytes.len() + ROOM_FOR_LATER_ITEMS);
    begin_variant("Piece", 2, &mut frame);
    put_bytes(bytes, &mut frame);
    is_last.put(&mut frame);
    frame.into()
}
