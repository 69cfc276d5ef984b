//! The layer above the [machine](crate::machine): a clock, and the handles of `hamok-app`.
//!
//! It decides nothing about the group. It turns the calls of handles into inputs of the machine, and its outputs
//! into results, streams and handles.
//!
//! `server.rs` is the machine with its clock, and `io.rs` has its inputs and outputs. An application uses it through
//! `handle.rs`, which reads `overview.rs` and `runners.rs`. `relay.rs` serves members that use the connections of this
//! server.

pub(crate) mod handle;
pub(crate) mod io;
mod overview;
pub(crate) mod relay;
mod runners;
pub(crate) mod server;
#[cfg(test)]
pub(crate) mod testing;
#[cfg(test)]
mod tests;
