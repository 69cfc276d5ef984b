//! The inputs and outputs of a client.

use alloc::string::String;
use alloc::vec::Vec;

use super::coverage::Coverage;
use crate::interface::{ClientEvent, Event, Reply, Request};
use crate::protocol::Goodbye;
use crate::types::{Bytes, Index, RequestId};

/// An input of a [`Client`](super::Client). Those of a former connection are ignored.
#[derive(Debug)]
#[non_exhaustive]
pub enum ClientInput {
    /// The connection with this number is open. The client presents this token on it.
    Opened(u64, String),
    /// A frame has arrived on the connection with this number.
    Received(u64, Bytes),
    /// The connection with this number has failed or ended, for this reason.
    Closed(u64, String),
    /// The program makes a request. Its id must differ from those of all pending requests.
    Request(RequestId, Request),
    /// The process was suspended for a time that its clock has not counted.
    Resumed,
    /// The program has a [further token](ClientOutput::TokenNeeded) for the connection with this number.
    Token(u64, String),
}

/// An output of a [`Client`](super::Client).
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum ClientOutput {
    /// Open a connection. Return [`Opened`](ClientInput::Opened) or [`Closed`](ClientInput::Closed).
    Connect {
        /// The number of the connection.
        connection: u64,
        /// The position of the address in the list of the program, or in the [latest one](ClientOutput::Addresses).
        address: usize,
    },
    /// Send this frame on the connection.
    Send(Bytes),
    /// Close the connection, or stop opening it. The client connects again by itself.
    Close(Goodbye),
    /// The client is connected, and has caught up.
    Ready,
    /// The reply to a request. Every request gets exactly one.
    Reply(Reply),
    /// Something that the client follows has changed, or the certainty of its locks has.
    Event(Event),
    /// The lock request or the claim with this index can be used now.
    Granted(Index),
    /// Something has happened to the connection, the lease or the rights. Pass it on to the program.
    Report(ClientEvent),
    /// The rights on the connection with this number expire soon. Return [`Token`](ClientInput::Token) if the program
    /// has one. Otherwise the client reconnects when they have expired.
    TokenNeeded(u64),
    /// Replace the list of addresses. It has the configured ones, and then those that the servers advertise.
    ///
    /// An address receives the token, so verify each server as you do for the configured addresses.
    Addresses(Vec<String>),
    /// Only for the streams of `hamok-app`.
    #[doc(hidden)]
    Coverage(Coverage),
}
