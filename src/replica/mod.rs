//! The replicated state of one node. It applies committed commands, each at most once, and writes
//! and loads snapshots.
//!
//! Start with `state_machine.rs`. This folder does not depend on consensus.
//!
//! - `state.rs` is the data, `apply.rs` applies one command to it, and `effects.rs` is the result. `transactions.rs`
//!   applies several commands together, `jobs.rs` those on job queues, and `whole_collections.rs` those that create or
//!   drop one. `prefetch.rs` speeds up the next ones.
//! - At most once: `duplicates.rs` detects a repeated command, with `sessions.rs` and `session.rs`. Clients have
//!   `client_sessions.rs`, whose results `kept_results.rs` limits.
//! - Before a command runs: `shapes.rs` compares its types, `limit.rs` checks the size of the state, `owners.rs` its
//!   owner, and `pops.rs` the size of its result. `older_forms.rs` lets an older form of a value match. `recorded.rs`
//!   runs a command that only has the digest of its types.
//! - `removal.rs` removes what has expired, or has lost its owner. `renewal.rs` and `marks.rs` record changes without
//!   an event.
//! - `rules.rs` has what differs in the logs of older format versions.
//! - Snapshots: `snapshot_chunks.rs` writes the `snapshot_items.rs` with `chunk_builder.rs`, and `snapshot_loader.rs`
//!   reads them. `difference.rs` compares the states before and after, and `backup.rs` has what ends with a restore.

mod apply;
mod backup;
mod chunk_builder;
mod client_sessions;
mod difference;
mod duplicates;
mod effects;
mod expired_requests;
mod jobs;
mod kept_results;
mod limit;
mod marks;
mod older_forms;
mod owners;
mod pops;
mod prefetch;
mod recorded;
mod removal;
mod renewal;
mod rules;
mod session;
mod sessions;
mod shapes;
mod snapshot_chunks;
mod snapshot_items;
mod snapshot_loader;
mod stalls;
mod state;
mod state_machine;
mod transactions;
mod whole_collections;

pub(crate) use self::backup::{SKIPPED_ENTRIES, SavedState};
pub(crate) use self::difference::Difference;
pub(crate) use self::effects::{Applied, Effect};
pub(crate) use self::marks::Mark;
pub(crate) use self::older_forms::{Expected, accept_older_form, accept_older_forms};
pub(crate) use self::state::ReplicatedState;
pub(crate) use self::state_machine::{SnapshotError, StateMachine};
