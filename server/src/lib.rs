//! A hamok server as one state machine without IO.

pub mod address;
pub mod disk;
mod error;
#[doc(hidden)]
pub mod guest;
mod handle;
mod identity;
mod io;
mod members;
mod network;
#[cfg(feature = "os")]
pub mod os;
mod overview;
mod problems;
mod running;
mod server;
mod settings;
mod start;
mod storage;

pub use bytes::Bytes;
pub use hamok;
pub use hamok_app::{AppNode, Pending, Platform};

pub use crate::error::Error;
pub use crate::handle::Handle;
pub use crate::io::{Access, Cause, Command, Connection, Input, Level, Lookup, Output};
pub use crate::members::MemberReport;
pub use crate::network::FOR_OPERATORS;
pub use crate::server::Server;
pub use crate::settings::Settings;
