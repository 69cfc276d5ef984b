//! The simulated world: machines with clocks and disks, the network, and the external store.
//!
//! The world does not depend on workloads or concrete checkers. It has a queue of future events,
//! and a run passes them to it one after the other. Begin with [`World`], then read how a node
//! takes a step (`step`) and how it starts and crashes (`lifecycle`).
//!
//! - Machines: `machine.rs`, with its `clock.rs` and its `disk.rs`. `lifecycle.rs` starts, crashes and pauses it, and
//!   `quorum.rs` decides which may lose its disk. `writes.rs` and `sectors.rs` decide what becomes durable.
//! - A step: `step.rs` runs it, `outputs.rs` carries out its outputs, and `panics.rs` catches its panics.
//! - Messages: `network.rs` loses and delays them, between the addresses of `link.rs`. `cuts.rs` has partitions,
//!   `replays.rs` old messages, and `transport.rs` bundles.
//! - What the simulator knows: `members.rs`, `administration.rs`, `applied.rs`, `tails.rs` and `promises.rs`.
//! - What it records: `trace_hash.rs`, `counts.rs`, `recorder.rs`, `records.rs` and `activity.rs`.
//! - The whole: `state.rs` is the world, `events.rs` its queue, and `fault.rs` a fault that lasts.
//! - Beside the nodes: `external_store.rs`, `plain_store.rs`, `store_calls.rs`, `staging.rs` and `store_faults.rs` serve
//!   remote maps, and `batches.rs` checks their calls. `backups/` takes and restores backups, and `steady_load.rs` writes without pauses.

mod activity;
mod administration;
mod applied;
mod backups;
mod batches;
mod clock;
mod counts;
mod cuts;
mod disk;
mod events;
mod external_store;
mod fault;
mod lifecycle;
mod link;
mod machine;
mod members;
mod network;
mod outputs;
mod panics;
mod plain_store;
mod promises;
mod quorum;
mod recorder;
mod records;
mod replays;
pub(crate) mod sectors;
mod staging;
mod state;
mod steady_load;
mod step;
mod store_calls;
mod store_faults;
mod tails;
mod trace_hash;
mod transport;
mod writes;

pub(crate) use activity::{Activity, Code, unwatched, watched};
pub(crate) use applied::{AppliedEntry, Full};
pub(crate) use backups::{BACKUP, Raw};
pub(crate) use clock::{Clock, FASTEST, NOMINAL};
pub use counts::Counts;
pub(crate) use events::{Requester, SimEvent};
pub(crate) use external_store::{ExternalStore, FOREIGN, LONGEST_DELAY, LONGEST_STORE_CALL};
pub(crate) use fault::{FaultEffect, GroupRequest, PauseKind, ScheduledFault};
pub(crate) use link::{Endpoint, Link};
pub(crate) use panics::{
    Stack, catch_panic, collect_panics, record_stacks, report_abort, take_caught_panics,
};
pub(crate) use plain_store::PLAIN_RUNS;
pub(crate) use promises::PROMISE;
pub(crate) use quorum::FEWEST_VOTERS;
pub(crate) use recorder::Recorder;
#[cfg(test)]
pub(crate) use state::testing;
pub(crate) use state::{ClientGate, StopReason, World};
pub(crate) use step::check_torn_write;
pub(crate) use step::issue_writes;
#[cfg(feature = "command")]
pub(crate) use store_faults::{BAD_KEY, OUTAGE};
pub use store_faults::{KeyFault, StoreOutage};
pub(crate) use transport::{BACKLOGS, BUNDLES};
