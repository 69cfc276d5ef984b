//! Clients and the port for them. All rules are in the state machines of [`hamok::clients`]; these files only
//! move frames over WebSocket.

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
