//! The tables in which collections are stored.
//!
//! No operation takes longer the more data there is, and no table stalls a step when it grows. The
//! state can be frozen, so that a snapshot is written while commands are applied.
//!
//! Clones share their pages, so that other threads can read an earlier state. The first write to a
//! shared collection copies its lists of pages.
//!
//! Start with `collections.rs`.
//!
//! - `collections.rs` has all collections, which `directory.rs` finds by name. `collection.rs` is one of them, with
//!   its `metadata.rs` and its `contents.rs`, over which `slots.rs` iterates.
//! - `keyed_slots.rs` keeps entries in the order of their insertion, and `keyed_entries.rs` operates on them.
//!   `hash_index.rs` finds a key, `prefix_index.rs` a prefix, and `ranked_keys.rs` a rank. `indexed_range.rs` reads in
//!   the order of the keys.
//! - `lifetimes.rs`, `deadlines.rs` and `owners.rs` find the entries that end by themselves.
//! - `job_queues.rs` has the sums over all job queues.
//! - `pages.rs` grows without copying, and `discarded.rs` releases memory in steps.
//! - `frozen.rs` is the state at one moment. `saved.rs` and `snapshot_slot.rs` are its form in a snapshot.
//! - `journal.rs` has the latest edits that no event describes, for clients.

mod collection;
mod collections;
mod contents;
mod deadlines;
mod directory;
mod discarded;
mod frozen;
mod hash_index;
mod indexed_range;
mod job_queues;
mod journal;
mod keyed_entries;
mod keyed_slots;
mod lifetimes;
pub(crate) mod metadata;
mod owners;
mod pages;
mod prefix_index;
mod ranked_keys;
mod saved;
mod slots;
mod snapshot_slot;
#[cfg(test)]
pub(crate) mod testing;

pub(crate) use self::collection::{CollectionMut, CollectionRef, Edit};
pub(crate) use self::collections::{Collections, FrozenHeader};
pub(crate) use self::contents::{Cursor, Slot, size_of as size_of_slot};
pub(crate) use self::directory::Directory;
pub(crate) use self::discarded::Discarded;
pub(crate) use self::frozen::Next;
pub(crate) use self::indexed_range::IndexedRange;
pub(crate) use self::journal::{Edited, Journal, TableEdit};
pub(crate) use self::metadata::Metadata;
pub(crate) use self::snapshot_slot::SnapshotSlot;
