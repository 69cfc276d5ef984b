#![doc = include_str!("manual/rustdoc_links.md")]
#![doc = include_str!("../README.md")]
#![no_std]

pub mod backup;
mod calls;
pub mod clients;
mod cluster;
mod collections;
mod commands;
mod config;
mod delivery;
#[doc(hidden)]
pub mod describe;
mod interface;
mod log;
pub mod manual;
mod node;
mod protocol;
mod raft;
mod remote;
mod replica;
mod running_node;
mod tables;
mod ticker;
mod types;
mod wire;

pub use crate::cluster::Cluster;
pub use crate::collections::{
    Ascending, BulkResult, Call, Cbor, ClaimedJob, Codec, Collection, Condition, ConditionFailed,
    CounterCodec, Cursor, Delivered, Descending, Emitted, Emitter, EmitterEvent, EmitterView,
    EncodeAs, EncodeError, Export, Failure, Field, Fields, ImportError, InstanceError, JobResult,
    JobStatus, Jobs, JobsEvent, JobsView, LeaseEvent, Leases, LeasesView, Lock, LockEvent,
    LockHolder, LockRequest, LockView, Map, MapEvent, MapPrefix, MapRange, MapView, Page, Part,
    Postcard, PrefixPage, Queue, QueueEvent, QueueView, RangePage, RangeView, Record, RecordEvent,
    RecordView, RemoteMap, RemoteMapEvent, RemoteMapView, RequestState, Results, Schedule,
    ScheduleEvent, ScheduleView, SentResult, Service, ServiceLimits, SortedCodec, SortedKey,
    SortedNumber, StoredValue, Ticket, Transaction, TupleCodec, Unreadable, Updatable, Update,
    ValueError, ViewError, cancel, change_members, clear_collection, drop_collection, end_process,
    join, leave, open_session, ready, remove_owned_entries, set_state_limit, stop, submit, sync,
    take_snapshot, transfer_leadership,
};
pub use crate::commands::{
    Answer, Change, CollectionKind, JobClaim, JobCounts, JobFailure, JobId, JobReceipt, JobState,
    JobTicket, Pusher, Refusal, RemoteAction, RemoteAnswer, RemoteBatch, RemoteCall, RemoteFence,
    RemoteOperation, RemoteOutcome, RemoteQuery, RemoteRefusal, RemoteResult, RemoteRow,
    RemoteVerdict, ScheduleFailure, StoreError,
};
pub use crate::config::{
    Admission, Bootstrap, Config, ConfigError, Priority, RemoteQueueLimits, SessionLimits,
};
pub use crate::interface::{
    CollectionStatus, Counters, Demand, Denial, DropCounts, Emission, Event, Input, Load,
    Membership, NotExecuted, Outcome, Output, Problem, ProblemKind, Reply, Request, Role, Severity,
    Status, Unknown, WaitsFor,
};
pub use crate::log::{Preceding, RestoreError, Stored, Write};
pub use crate::node::{Node, NodeView};
pub use crate::remote::{
    MemoryStore, PLAIN_STORE_WARNING, PlainError, PlainPage, PlainStore, StagedChanges,
    StagedEntries,
};
pub use crate::running_node::RunningNode;
pub use crate::types::{
    Bytes, ChangeRefusal, Configuration, EntryId, Fence, FenceCheck, GroupId, GroupVersion,
    Identity, Incarnation, Index, Lease, Life, Member, MemberChange, MemberRole, NameTooLong,
    NextRole, NodeId, OutOfRange, Peer, RemoteCallId, RequestId, Sequence, SessionId, Shape, Term,
    Ticks, WriteId,
};
pub use crate::wire::{
    AdminRefusal, Bundle, DecodeError, Envelope, JoinRefusal, MAX_ENVELOPE_BYTES,
};

// Applications need not name these types: a `Record` dereferences to the first one, and the others are
// for the simulator and for diagnostic events. They are released, so they must keep compiling.
#[doc(hidden)]
pub use crate::collections::UncheckedRecord;
#[doc(hidden)]
pub use crate::commands::RoomFor;
#[doc(hidden)]
pub use crate::interface::{
    AdminRequest, DropReason, EntryContent, ProtocolViolation, VoteRefusal,
};
#[doc(hidden)]
pub use crate::log::{Entry, SnapshotHead};
// For `hamok-app` and `hamok-server`.
#[doc(hidden)]
pub use crate::collections::update as update_parts;
#[doc(hidden)]
pub use crate::commands::{KeySpan, SpanSet};
#[doc(hidden)]
pub use crate::ticker::Ticker;
#[doc(hidden)]
pub use crate::types::{LobbyPolicy, RecentMap, Sequential};
#[doc(hidden)]
pub use crate::wire::{DurabilityClaim, LogPart};

extern crate alloc;
#[cfg(test)]
extern crate std;
