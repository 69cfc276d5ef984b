//! The messages that nodes exchange, and their encoding.
//!
//! `message.rs` defines the messages of consensus and `event_message.rs` those for published
//! events. `envelope.rs` adds the sender and receiver, and `encoding.rs` encodes all.
//!
//! `join.rs` has the requests to join a group, and `rules.rs` what a receiver checks. `bundle.rs` encodes several
//! envelopes as one.

mod bundle;
mod encoding;
mod envelope;
mod event_message;
mod join;
mod message;
mod rules;
#[cfg(test)]
pub(crate) mod testing;

pub(crate) use self::envelope::{Address, Header};
pub(crate) use self::event_message::EventMessage;
pub(crate) use self::join::JoinRole;
pub(crate) use self::message::{
    AdminOutcome, AppendOutcome, Capabilities, Message, Proposal, ProposeOutcome, ProposeRefusal,
    Task,
};
pub(crate) use self::rules::{Scope, TermRule};

pub use self::bundle::Bundle;
pub use self::envelope::{DecodeError, DurabilityClaim, Envelope, LogPart, MAX_ENVELOPE_BYTES};
pub use self::join::JoinRefusal;
pub use self::message::AdminRefusal;
