//! The inputs and outputs of a gateway.

use alloc::string::String;
use alloc::vec::Vec;

use super::notices::Notice;
use crate::clients::limits::{MAX_FRAME_BYTES, MAX_HELLO_BYTES};
use crate::clients::rights::{Rights, Trust};
use crate::protocol::Goodbye;
use crate::types::Bytes;

/// An input of a [`Gateway`](super::Gateway). The adapter gives each connection a new number.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum GatewayInput {
    /// A client has connected.
    Opened(u64),
    /// A frame has arrived.
    Received(u64, Bytes),
    /// The last frame was written. Until then, the gateway only sends the reason of a [`Close`](GatewayOutput::Close).
    Sent(u64),
    /// The connection has ended.
    Closed(u64),
    /// The result of [`Authenticate`](GatewayOutput::Authenticate): the rights, or `None` to refuse the token.
    Authenticated(u64, Option<Rights>),
    /// Close the connections of this user. Its clients then present their tokens again.
    Disconnect(String),
    /// The other result of [`Authenticate`](GatewayOutput::Authenticate): the token cannot be checked now.
    CheckUnavailable(u64),
    /// Replaces the addresses at which clients reach the servers of the group, each as `host:port`.
    Advertise(Vec<String>),
    /// The connection is the health check of a load balancer. The result is [`Readiness`](GatewayOutput::Readiness).
    Probed(u64),
    /// The handshake of the transport has failed, for this reason. The connection may have ended already.
    ///
    /// Its only effect is a [`Notice`](GatewayOutput::Notice), unless there are too many.
    HandshakeFailed(u64, String),
}

/// An output of a [`Gateway`](super::Gateway).
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum GatewayOutput {
    /// Send this frame, and return [`Sent`](GatewayInput::Sent).
    Send(u64, Bytes),
    /// Close the connection. Give the frames that are not written yet a moment, since the last one has the reason.
    Close(u64, Goodbye),
    /// Check this token. Always return exactly one [result](GatewayInput::Authenticated), also if the connection ends.
    ///
    /// A client renews its token on its open connection, and the gateway [checks it again](Rights#revocation) every few
    /// minutes. A connection has one check at a time.
    Authenticate(u64, String),
    /// The check has taken too long. If it has no result yet, end it, and return
    /// [`CheckUnavailable`](GatewayInput::CheckUnavailable).
    CancelCheck(u64),
    /// The client is admitted. This limit replaces [`ReadLimit::ANONYMOUS`] when the next frame is sent.
    Limit(u64, ReadLimit),
    /// Log this line, with the address of the connection.
    Notice(u64, Notice),
    /// Respond to a [probe](GatewayInput::Probed) with whether the node can serve clients, and end the connection.
    Readiness(u64, bool),
}

/// What an adapter reads from a connection. Beyond that, it closes the connection.
///
/// It bounds the memory and the work that come before the gateway gets a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ReadLimit {
    /// The size of the largest frame.
    pub frame_bytes: usize,
    /// The most bytes until the gateway sends its next frame, with those of the transport. `None` for a trusted client.
    pub unanswered_bytes: Option<u64>,
    /// The most messages per second that the gateway does not get, such as the pings of WebSocket. `None` for a
    /// trusted client.
    pub other_messages: Option<u32>,
}

impl ReadLimit {
    /// The longest request that opens a WebSocket: 32 KiB of headers, and 4 KiB for the path and what proxies add.
    pub const HANDSHAKE_BYTES: u64 = 36 << 10;

    /// The limit of a new connection. It includes the handshake of WebSocket.
    pub const ANONYMOUS: Self = Self {
        frame_bytes: MAX_HELLO_BYTES,
        unanswered_bytes: Some(MAX_HELLO_BYTES as u64 + Self::HANDSHAKE_BYTES),
        other_messages: Some(OTHER_MESSAGES),
    };

    pub(super) fn of(rights: &Rights) -> Self {
        match rights.trust {
            Trust::Limited(limits) => Self {
                frame_bytes: limits.max_frame_bytes(),
                unanswered_bytes: Some(UNANSWERED_FRAMES * limits.max_frame_bytes() as u64),
                other_messages: Some(OTHER_MESSAGES),
            },
            Trust::Trusted => {
                Self { frame_bytes: MAX_FRAME_BYTES, unanswered_bytes: None, other_messages: None }
            }
        }
    }
}

const UNANSWERED_FRAMES: u64 = 16;
const OTHER_MESSAGES: u32 = 200;
