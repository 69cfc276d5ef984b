//! The protocol between a client and a gateway. `docs/client_protocol.md` specifies it.
//!
//! `frames.rs` has the messages, `data.rs` the commands, results and changes in them, and `cbor.rs` the
//! rules of the encoding. The names of variants and the order of fields in these files are the protocol:
//! only append to them. That also holds for `details.rs`, which has what only trusted clients get.

#[macro_use]
mod cbor;
mod data;
mod details;
mod frames;

pub(crate) use self::cbor::{Items, Lenient, Wire};
pub(crate) use self::details::Detail;
pub(crate) use self::frames::{
    Call, FIRST_VERSION, Held, Method, Moment, Terms, ToClient, ToGateway, VERSION, VERSIONS,
    encode_piece,
};
pub(crate) use crate::interface::Goodbye;
