//! The replicated state of one node. It applies committed commands, each at most once, and writes
//! and loads snapshots.
//!
//! Start with `state_machine.rs`. This folder does not depend on consensus.

mod apply;
mod backup;
mod chunk_builder;
mod client_sessions;
mod difference;
mod duplicates;
mod effects;
mod kept_results;
mod limit;
mod marks;
mod older_forms;
mod owners;
mod pops;
mod prefetch;
mod removal;
mod renewal;
mod session;
mod sessions;
mod shapes;
mod snapshot_chunks;
mod snapshot_items;
mod snapshot_loader;
mod state;
mod state_machine;
mod transactions;

pub(crate) use self::backup::{SKIPPED_ENTRIES, SKIPS_IDS_FROM_VERSION, SavedState};
pub(crate) use self::difference::Difference;
pub(crate) use self::duplicates::ORDERED_FROM_VERSION;
pub(crate) use self::effects::{Applied, Effect};
pub(crate) use self::marks::Mark;
pub(crate) use self::older_forms::{Expected, accept_older_form, accept_older_forms};
pub(crate) use self::state::ReplicatedState;
pub(crate) use self::state_machine::{SnapshotError, StateMachine};
