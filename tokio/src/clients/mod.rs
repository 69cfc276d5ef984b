//! Clients and the port for them. All rules are in the state machines of [`hamok::clients`]; these files only
//! move frames over WebSocket.
//!
//! - A client: `connect.rs` configures it, with the addresses of `target.rs`. `client.rs` is its handle, and
//!   `driver.rs` its task, which has `hooks.rs` and one `connection.rs` at a time.
//! - A server: `port.rs` configures the port, and `listener.rs` has its sockets. `upgrade.rs` answers handshakes,
//!   `checks.rs` checks tokens, and `movable.rs` passes a socket to another runtime.
//! - On both sides, `socket.rs` moves the frames.

mod checks;
mod client;
mod connect;
mod connection;
mod driver;
mod hooks;
mod listener;
mod movable;
mod port;
mod socket;
mod target;
mod upgrade;

pub use self::client::Client;
pub use self::connect::{Connect, ConnectError};
pub use self::port::ClientPort;
pub(crate) use self::port::Port;
