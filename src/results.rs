//! What the calls of collections return, apart from your own keys and values.
//!
//! | calls of | return |
//! |---|---|
//! | a [`Map`](crate::Map) or a [`RemoteMap`](crate::RemoteMap) | [`BulkResult`], [`PrefixPage`], [`RangePage`], [`Page`] |
//! | a [`Record`](crate::Record) | [`Fields`] |
//! | an [`Emitter`](crate::Emitter) | [`Delivered`] |
//! | a [`Lock`](crate::Lock) | [`LockRequest`], [`LockHolder`] |
//! | [`Jobs`](crate::Jobs) | [`ClaimedJob`], [`JobStatus`] |
//! | a [`Service`](crate::Service) | [`JobTicket`], [`JobResult`], [`RequestState`] |
//! | a [`Transaction`](crate::Transaction) | [`Results`], [`ConditionFailed`] |
//!
//! A call that fails returns a [`Failure`](crate::Failure).

pub use crate::collections::{
    BulkResult, ClaimedJob, ConditionFailed, Cursor, Delivered, FieldValue, Fields, InstanceError,
    JobResult, JobStatus, LockHolder, LockRequest, Page, Part, PrefixPage, RangePage, RequestState,
    Results, StoredValue,
};
pub use crate::commands::{JobCounts, JobFailure, JobReceipt, JobState, JobTicket, Pusher};
pub use crate::interface::{Denial, UpdateStall};
pub use crate::types::NameTooLong;
