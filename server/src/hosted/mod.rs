//! The server with its application layer.

pub mod guest;
pub(crate) mod handle;
pub(crate) mod overview;
pub(crate) mod server;
