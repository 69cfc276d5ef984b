//! For authors of a store, which keeps the entries of a [`RemoteMap`](crate::RemoteMap).
//!
//! `hamok-tokio` has stores for Redis and PostgreSQL. [Remote maps](crate::manual::remote_maps) explains how to write another one.
//!
//! | to | use |
//! |---|---|
//! | write a store that only reads and writes entries | [`PlainStore`] |
//! | write a store with transactions, in which each change runs exactly once | [`RemoteCall`], and `RemoteStore` of `hamok-tokio` |
//! | decide whether such a store may execute a [`RemoteBatch`] | [`RemoteRow`], [`RemoteVerdict`] |
//! | compute the results and the writes of a batch | [`StagedEntries`] |
//! | test a program without a store | [`MemoryStore`] |

pub use crate::commands::{
    RemoteAction, RemoteAnswer, RemoteBatch, RemoteCall, RemoteFence, RemoteOperation,
    RemoteOutcome, RemoteQuery, RemoteRefusal, RemoteResult, RemoteRow, RemoteVerdict, StoreError,
};
pub use crate::remote::{
    MemoryStore, PlainError, PlainPage, PlainStore, StagedChanges, StagedEntries,
};
pub use crate::types::RemoteCallId;
