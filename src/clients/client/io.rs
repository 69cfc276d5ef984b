//! The inputs and outputs of a client.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use super::coverage::Coverage;
use crate::interface::{ClientEvent, Event, Reply, Request};
use crate::protocol::Goodbye;
use crate::types::{Bytes, Index, RequestId};

/// An input of a [`Client`](super::Client). Those of a former connection are ignored.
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

/// It leaves the tokens out, since programs log their inputs.
impl fmt::Debug for ClientInput {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Opened(number, _) => {
                f.debug_tuple("Opened").field(number).finish_non_exhaustive()
            }
            Self::Received(number, frame) => {
                f.debug_tuple("Received").field(number).field(frame).finish()
            }
            Self::Closed(number, reason) => {
                f.debug_tuple("Closed").field(number).field(reason).finish()
            }
            Self::Request(id, request) => {
                f.debug_tuple("Request").field(id).field(request).finish()
            }
            Self::Resumed => f.write_str("Resumed"),
            Self::Token(number, _) => f.debug_tuple("Token").field(number).finish_non_exhaustive(),
        }
    }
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

#[cfg(test)]
mod tests {
    use alloc::format;

    use super::*;

    #[test]
    fn an_input_does_not_show_its_token() {
        assert_eq!(format!("{:?}", ClientInput::Opened(1, "secret".into())), "Opened(1, ..)");
        assert_eq!(format!("{:?}", ClientInput::Token(2, "secret".into())), "Token(2, ..)");
    }
}
