//! The [client protocol](hamok::manual::client_protocol), written from its specification. It shares no code with the
//! library.
//!
//! `item.rs`, `field.rs` and `pieces.rs` read frames. `client.rs` and `dialing.rs` predict what a client does, and
//! `reports.rs` what its application receives. `sessions.rs` checks its calls.

mod client;
mod dialing;
pub(super) mod field;
mod item;
mod pieces;
mod reports;
mod sessions;

pub(super) use self::client::ClientModel;
#[cfg(test)]
pub(super) use self::item::frame;
pub(super) use self::item::{Item, find};
pub(super) use self::pieces::Pieces;
