//! For programs that react to changes: what each collection and the group report.
//!
//! A server delivers these as streams. The bare core returns each [`Event`] as an [output](crate::embedding::Output::Event).
//!
//! | to | use | on a server |
//! |---|---|---|
//! | follow a collection | [`MapEvent`], [`QueueEvent`], [`RecordEvent`], [`RemoteMapEvent`] and the like | `node.changes(&SCORES)` |
//! | receive what an [`Emitter`](crate::Emitter) publishes | [`Emitted`] | `node.emitted(&CHAT)` |
//! | observe the leader, the members and the disk | [`Event`] | `node.events()` |
//!
//! [Maps](crate::manual::maps#react-to-changes) has an example, and explains what to do after a gap in a stream.

pub use crate::collections::{
    Emitted, EmitterEvent, JobsEvent, LeaseEvent, LockEvent, MapEvent, QueueEvent, RecordEvent,
    RemoteMapEvent, ScheduleEvent,
};
pub use crate::commands::{Change, ScheduleFailure};
pub use crate::interface::{
    Diagnostic, DropReason, Emission, Event, LostKeys, ProtocolViolation, VoteRefusal,
};
