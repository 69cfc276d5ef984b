//! What explains each failure, each event and each change of the members.
//!
//! `sim/REASONS.md` has a row for each variant, and the build fails without it. A run rejects a variant that
//! these files do not list.
//!
//! `calls.rs` explains outcomes, with `busy.rs`, `queues.rs` and `remote_queues.rs` for full queues, and
//! `sessions.rs` for expired sessions.
//! `events.rs` explains events, `members.rs` changes of the members, and `ignored.rs` a request that a
//! leader does not answer.

mod busy;
mod calls;
mod events;
mod ignored;
mod members;
mod queues;
mod remote_queues;
mod sessions;

pub(super) use calls::{Asked, Process, Replied};
pub(super) use events::Events;
pub(super) use ignored::Ignored;
pub(super) use members::unexplained_change;
pub(super) use queues::Queues;
pub(super) use remote_queues::RemoteQueues;
pub(super) use sessions::Sessions;
