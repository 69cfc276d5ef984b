//! The [client protocol](hamok::manual::client_protocol), written from its specification. It shares no code with the
//! library.

mod client;
mod dialing;
pub(super) mod field;
mod item;
mod pieces;
mod reports;
mod sessions;

pub(super) use self::client::ClientModel;
pub(super) use self::item::{Item, find, frame};
pub(super) use self::pieces::Pieces;
