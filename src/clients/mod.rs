//! The two state machines of [clients](crate::manual::clients): processes that use a group without joining it.
//!
//! A [`Client`] runs in such a process, and a [`Gateway`] beside the node of each member that serves clients.
//! Neither has a clock or a socket. They exchange *frames*: whole messages on an ordered connection, such as a
//! WebSocket.
//!
//! Most programs use `hamok_tokio::Client` instead. For another runtime, `hamok_app::ClientRunner` adds retries,
//! guards, workers and streams to a client, and `hamok_server::Server` contains a gateway.

// `client/` and `gateway/` are the two machines, and `rights/` has what a limited client may do. Both machines use
// the numbers in `ids.rs` and `limits.rs`, and send large frames with `pieces.rs`.

pub(crate) mod client;
mod gateway;
mod ids;
mod limits;
mod pieces;
mod rights;

pub use self::client::{Client, ClientInput, ClientOutput};
pub use self::gateway::{
    Gateway, GatewayInput, GatewayOutput, GatewaySettings, GatewayStatus, Notice, ReadLimit,
};
pub use self::limits::{MAX_FRAME_BYTES, MAX_HELLO_BYTES};
pub use self::rights::{AtMost, Keys, Pushable, Rights, UserLimits};
pub use crate::collections::close_session;
pub use crate::interface::{ClientEvent, Goodbye, MAX_TOKEN_BYTES};
