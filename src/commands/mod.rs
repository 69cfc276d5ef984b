//! Operations on collections, their results and the changes they cause, as plain data.
//!
//! `command.rs` defines what a log entry contains. The commands of each kind are in a file named
//! after the kind; `remote_call.rs`, `remote_operation.rs` and `remote_batch.rs` define the calls on external stores.
//!
//! - `collection_command.rs` is a command on a collection of any kind, and `transaction.rs` has several. `kind.rs`
//!   lists the kinds, and `versions.rs` the format version that each operation needs.
//! - `query.rs` and `range.rs` are reads. `answer.rs` and `refusal.rs` are results, and `change.rs` is what events
//!   report. `change_text.rs` shows it.
//! - `span.rs` is a prefix, a range or one key, and `span_set.rs` finds the spans that contain a key.
//! - `origin.rs` records the pusher of a job, and `ticket.rs` finds its result. `size.rs` counts bytes.

pub(crate) mod answer;
mod change;
mod change_text;
mod collection_command;
mod command;
mod emitter;
mod jobs;
mod kind;
mod lease;
mod lock;
mod map;
mod origin;
mod query;
mod queue;
mod range;
mod record;
mod refusal;
mod remote_batch;
mod remote_call;
mod remote_operation;
mod schedule;
mod size;
mod span;
mod span_set;
mod statement;
mod store_error;
mod ticket;
mod transaction;
mod versions;

pub(crate) use self::answer::AnswerData;
pub(crate) use self::change::ChangeKind;
pub(crate) use self::change_text::write_cbor;
pub(crate) use self::collection_command::{CollectionCommand, Contents};
pub(crate) use self::command::{Command, CommandError, Operation, ProcessCommand};
pub(crate) use self::emitter::{EmitterChange, EmitterQuery, SubscriptionChange};
pub(crate) use self::jobs::{
    JobOptions, JobTotals, JobsChange, JobsCommand, MAX_CLAIMED, WORKER_LIMIT,
};
pub(crate) use self::lease::{CLIENT_LEASES, LeaseChange, LeaseCommand};
pub(crate) use self::lock::{LockChange, LockCommand};
pub(crate) use self::map::{EntryChange, Expiry, MapCommand, MapQuery, PrefixCommand};
pub(crate) use self::origin::Origin;
pub(crate) use self::query::{Query, ResultQuery};
pub(crate) use self::queue::{PopBound, QueueChange, QueueCommand, QueueQuery};
pub(crate) use self::range::{Boundary, KeyRange, RangeQuery, Window};
pub(crate) use self::record::{RecordCommand, RecordQuery};
pub(crate) use self::remote_call::Calls;
pub(crate) use self::remote_operation::{RemoteCommand, StallStage};
pub(crate) use self::schedule::{ScheduleChange, ScheduleCommand};
pub(crate) use self::transaction::{
    ConditionKind, MAX_STEPS, NamedCondition, ScheduledTransaction, TransactionCommand,
};

pub use self::answer::Answer;
pub use self::change::Change;
pub use self::jobs::{JobClaim, JobCounts, JobFailure, JobId, JobReceipt, JobState, JobTicket};
pub use self::kind::CollectionKind;
pub use self::origin::Pusher;
pub use self::query::RoomFor;
pub use self::refusal::Refusal;
pub use self::remote_batch::RemoteBatch;
pub use self::remote_call::{
    RemoteAction, RemoteCall, RemoteFence, RemoteRefusal, RemoteResult, RemoteRow, RemoteVerdict,
};
pub use self::remote_operation::{RemoteAnswer, RemoteOperation, RemoteOutcome, RemoteQuery};
pub use self::schedule::ScheduleFailure;
pub use self::span::KeySpan;
pub use self::span_set::SpanSet;
pub(crate) use self::statement::{
    ALL_SHAPES_FROM_VERSION, Recorded, Statement, shapes_for_version_8,
};
pub use self::store_error::StoreError;
