//! The kinds of collections, one folder each: `state.rs` applies commands to the replicated state,
//! `handle.rs` is the typed handle with its events, and `view.rs` reads the state of one node.
//!
//! The functions in this file are the only place where the replicated state distinguishes between
//! all kinds. To add a kind, extend them, the enums in `commands/` (begin with `kind.rs`) and
//! `replica/apply.rs`, and add its view to `Node`.
//!
//! The other files serve all kinds:
//!
//! - Handles: `handle_basics.rs` and `collection.rs` have what they share. `call.rs` is what their methods return,
//!   `encode_as.rs` what they accept, and `results.rs` decodes the answers.
//! - Calls on no single collection: `group_calls.rs` for the members and the process, `space_calls.rs` for the limit
//!   of the state. `export.rs` copies a collection.
//! - Several calls together: `transaction/`, and `update/` for a function of the application.
//! - Codecs: `codec.rs` and `codec_errors.rs`. `checked_postcard/` refuses a value that could not be read back.
//! - Comparing types: `shapes.rs` has the rule. `trace.rs` describes a type, and `key_shape.rs` a key in CBOR.
//! - CBOR of other programs: `converted_cbor.rs` reads `1` as a float, `cbor_tags.rs` has the tags of JavaScript, and
//!   `plain_cbor.rs` checks what untrusted clients write. `unknown_fields.rs` keeps the fields of other versions, and
//!   `mismatch.rs` says why a type cannot read a value. `untyped/` shows keys and values without their types.
//! - Local reads: `visible.rs` has the part that a client can read, `local_process.rs` the reading process, and
//!   `view_error.rs` the failures.

mod call;
mod cbor_tags;
mod checked_postcard;
mod codec;
mod codec_errors;
mod collection;
mod converted_cbor;
pub(crate) mod emitter;
mod encode_as;
mod export;
mod group_calls;
mod handle_basics;
pub(crate) mod jobs;
mod key_shape;
pub(crate) mod lease;
mod local_process;
pub(crate) mod lock;
pub(crate) mod map;
mod mismatch;
mod nested_none;
mod plain_cbor;
pub(crate) mod queue;
pub(crate) mod record;
pub(crate) mod remote_map;
mod results;
pub(crate) mod schedule;
pub(crate) mod shapes;
mod space_calls;
#[cfg(test)]
pub(crate) mod testing;
mod trace;
pub(crate) mod transaction;
mod unknown_fields;
pub(crate) mod untyped;
pub mod update;
mod view_error;
mod visible;

use crate::commands::{
    Answer, AnswerData, ChangeKind, CollectionKind, Contents, Expiry, Query, ScheduledTransaction,
};
use crate::tables::{CollectionMut, CollectionRef, Slot};
use crate::types::Configuration;

pub(crate) use self::cbor_tags::count_cbor_items;
pub(crate) use self::codec::sealed::Purpose;
pub(crate) use self::emitter::state::Subscription;
pub(crate) use self::local_process::LocalProcess;
pub(crate) use self::queue::state::MAX_POPPED;
pub(crate) use self::remote_map::state::{QueuedOperation, QueuedOperations};
pub(crate) use self::transaction::conditions::holds;
pub(crate) use self::visible::Visible;

pub use self::call::{BulkResult, Call, Failure, Ticket};
pub use self::codec::{Cbor, Codec, DefaultCodec, Postcard};
pub use self::codec_errors::{EncodeError, NeedsCodec, Unreadable, ValueError};
pub use self::collection::Collection;
pub use self::emitter::handle::{Delivered, Emitted, Emitter, EmitterEvent};
pub use self::emitter::view::EmitterView;
pub use self::encode_as::EncodeAs;
pub use self::export::{Export, ImportError};
pub use self::group_calls::{
    cancel, change_members, close_session, end_process, join, leave, open_session, ready,
    remove_owned_entries, stop, submit, sync, transfer_leadership,
};
pub use self::jobs::handle::{Jobs, JobsEvent};
pub use self::jobs::service::{JobResult, RequestState, SentResult, Service, ServiceLimits};
pub use self::jobs::view::{ClaimedJob, JobStatus, JobsView};
pub use self::lease::handle::{LeaseEvent, Leases};
pub use self::lease::view::LeasesView;
pub use self::lock::handle::{Lock, LockEvent, LockRequest};
pub use self::lock::view::{LockHolder, LockView};
pub use self::map::handle::{Map, MapEvent};
pub use self::map::key_codecs::{CounterCodec, SortedCodec, TupleCodec};
pub use self::map::prefix::{MapPrefix, PrefixPage};
pub use self::map::range::{MapRange, RangePage};
pub use self::map::range_view::RangeView;
pub use self::map::sorted_keys::{Ascending, Descending, SortedKey, SortedNumber};
pub use self::map::view::MapView;
pub use self::map::window::MapWindow;
pub use self::queue::handle::{Queue, QueueEvent};
pub use self::queue::view::QueueView;
pub use self::record::field::{Field, FieldValue, Fields};
pub use self::record::field_codec::RecordCodec;
pub use self::record::handle::{Record, RecordEvent};
pub use self::record::instance::InstanceError;
pub use self::record::view::RecordView;
pub use self::record::writes::UncheckedRecord;
pub use self::remote_map::handle::{RemoteMap, RemoteMapEvent};
pub use self::remote_map::page::{Cursor, Page, StoredValue};
pub use self::remote_map::view::RemoteMapView;
pub use self::schedule::handle::{Schedule, ScheduleEvent};
pub use self::schedule::view::ScheduleView;
pub use self::space_calls::{clear_collection, drop_collection, set_state_limit, take_snapshot};
pub use self::transaction::builder::{Part, Results, Transaction};
pub use self::transaction::conditions::Condition;
pub use self::transaction::failed::ConditionFailed;
pub use self::update::{Updatable, Update};
pub use self::view_error::ViewError;
pub use self::visible::ReadObserver;

/// Reads a collection. One that does not exist reads as empty.
pub(crate) fn query(
    collection: Option<CollectionRef<'_>>,
    members: &Configuration,
    time: u64,
    query: &Query,
) -> Answer {
    match query {
        Query::Nothing | Query::Usable { .. } | Query::JobRoom { .. } => {
            Answer(AnswerData::Nothing)
        }
        Query::Map { query, .. } => map::state::query(collection, time, query),
        Query::Queue { query, .. } => queue::state::query(collection, *query),
        Query::Record { query, .. } => record::state::query(collection, query),
        Query::Emitter { query, .. } => emitter::state::query(collection, members, query),
        Query::JobResult { query, .. } => Answer(jobs::results::query(collection, query)),
        Query::Lease { lease, .. } => {
            let time = collection.and_then(|leases| lease::state::time_of(leases, *lease));
            Answer(AnswerData::Flag(time.is_some()))
        }
    }
}

/// Returns the number of entries, values, fields, jobs or subscriptions.
pub(crate) fn len(collection: CollectionRef<'_>, members: &Configuration) -> u64 {
    if collection.kind() == CollectionKind::Emitter {
        emitter::state::len(collection, members)
    } else if collection.kind() == CollectionKind::Jobs {
        jobs::slots::len(collection)
    } else {
        collection.len()
    }
}

/// Replaces the contents of a collection.
pub(crate) fn fill(collection: &mut CollectionMut<'_>, contents: &Contents) {
    match contents {
        Contents::Map(entries) | Contents::Record(entries) => {
            collection.clear_entries();
            collection.set_entries(entries, Expiry::Never);
        }
        Contents::ExpiringMap(entries) => {
            collection.clear_entries();
            for (entry, expiry) in entries {
                collection.set_entry(entry, *expiry);
            }
        }
        Contents::Queue(values) => queue::state::replace(collection, values),
    }
}

/// Returns whether a collection of this kind may contain the slot. Snapshots are checked with it.
pub(crate) fn is_valid_slot(kind: CollectionKind, slot: &Slot) -> bool {
    match kind {
        CollectionKind::Map | CollectionKind::Queue | CollectionKind::Record => true,
        CollectionKind::Lock => lock::state::is_valid(slot),
        CollectionKind::Leases => lease::state::is_valid(slot),
        CollectionKind::Jobs => jobs::slots::is_valid(slot),
        CollectionKind::Schedule => ScheduledTransaction::decode(&slot.value).is_some(),
        CollectionKind::Emitter => Subscription::from_slot(slot).is_some(),
        CollectionKind::RemoteMap => QueuedOperation::from_slot(slot).is_some(),
    }
}

/// Returns the change that removes the data in a slot, or `None` if this is not reported.
pub(crate) fn removal(kind: CollectionKind, slot: &Slot) -> Option<ChangeKind> {
    match kind {
        CollectionKind::Map => Some(ChangeKind::Map(slot.removal())),
        CollectionKind::Record => Some(ChangeKind::Record(slot.removal())),
        CollectionKind::Queue => Some(queue::state::removal(slot)),
        CollectionKind::Emitter => emitter::state::removal(slot),
        CollectionKind::RemoteMap
        | CollectionKind::Lock
        | CollectionKind::Jobs
        | CollectionKind::Schedule
        | CollectionKind::Leases => None,
    }
}

/// Returns the change that writes the data in a slot, where `old` is the previous slot, or `None`
/// if this is not reported.
pub(crate) fn writing(kind: CollectionKind, slot: &Slot, old: Option<&Slot>) -> Option<ChangeKind> {
    match kind {
        CollectionKind::Map => Some(ChangeKind::Map(slot.writing(old))),
        CollectionKind::Record => Some(ChangeKind::Record(slot.writing(old))),
        CollectionKind::Queue => Some(queue::state::writing(slot)),
        CollectionKind::Emitter => emitter::state::writing(slot, old),
        CollectionKind::RemoteMap
        | CollectionKind::Lock
        | CollectionKind::Jobs
        | CollectionKind::Schedule
        | CollectionKind::Leases => None,
    }
}
