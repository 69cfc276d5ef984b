//! The types that the application and a node exchange: inputs and outputs, requests and their
//! outcomes, events, and the status of a node. Begin with `io.rs`.
//!
//! - `request.rs` is a request, `demand.rs` what it needs of a node, and `outcome.rs` its reply.
//! - `event.rs` has the events, `reasons.rs` their reasons, and `event_text.rs` their text. `entry_content.rs`
//!   describes a log entry for tools, and `entry_write.rs` for lobbies.
//! - `status.rs` is the status, with its `problem.rs`.
//! - `follow.rs` and `client_event.rs` are what a client follows and reports.

mod client_event;
mod demand;
mod diagnostic;
mod entry_content;
mod entry_write;
mod event;
mod event_text;
mod follow;
mod io;
mod outcome;
mod problem;
mod reasons;
mod request;
mod status;
mod update_stall;

pub(crate) use self::follow::Follow;
pub(crate) use self::io::move_outputs;
pub(crate) use self::request::{
    CommandId, ComparedValue, ExpectedTypes, NodeRequest, Patience, Publish, RemoteRead,
    RequestKind, UsedTypes,
};

pub use self::client_event::{ClientEvent, Goodbye, MAX_TOKEN_BYTES};
pub use self::demand::{Demand, WaitsFor};
pub use self::diagnostic::Diagnostic;
pub use self::entry_content::EntryContent;
pub use self::entry_write::EntryWrite;
pub use self::event::{Emission, Event, LostKeys, Role};
pub use self::io::{Input, Output};
pub use self::outcome::{Denial, NotExecuted, Outcome, Reply, Unknown};
pub use self::problem::{Problem, ProblemKind, Severity};
pub use self::reasons::{DropReason, ProtocolViolation, VoteRefusal};
pub use self::request::{AdminRequest, Request};
pub use self::status::{CollectionStatus, Counters, DropCounts, Load, Membership, Status};
pub use self::update_stall::UpdateStall;
