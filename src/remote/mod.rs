//! The calls on external stores for remote maps.
//!
//! `executor.rs` makes the calls of the leader, and `announcer.rs` lets it know whether they may be batches.
//! `completion.rs` puts an outcome into a log entry. Three files deal with a store that fails: `batch_limit.rs`,
//! `bad_keys.rs` and `waits.rs`.
//!
//! The other files help to perform a call: `staged_entries.rs` executes operations in memory, `plain.rs` uses that for stores
//! without transactions, and `memory_store.rs` is such a store.

mod announcer;
mod bad_keys;
mod batch_limit;
mod completion;
mod executor;
mod memory_store;
mod plain;
mod staged_entries;
mod waits;

pub(crate) use self::announcer::StoreAnnouncer;
pub(crate) use self::executor::RemoteExecutor;
pub use self::memory_store::MemoryStore;
pub use self::plain::{PLAIN_STORE_WARNING, PlainError, PlainPage, PlainStore};
pub use self::staged_entries::{StagedChanges, StagedEntries};
