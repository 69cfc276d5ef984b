//! What uses the simulated nodes: the [`Workload`] trait, and the simulator's own clients.
//!
//! To write a workload, begin with [`Workload`] and [`Context`]. [`Clients`] is the workload of the
//! command `hamok-sim`. Beside its clients it runs a task at each node that uses an emitter,
//! compares the events of each node with its contents, and exports and imports collections.
//!
//! - `api.rs` and `context.rs` are the interface, and `clients.rs` and `client.rs` the simulator's own workload.
//! - `tasks.rs` lists the tasks, which use `rounds.rs`, `pending_call.rs` and `instant.rs`. They are `locks.rs`,
//!   `order.rs`, `exports.rs`, `mistakes.rs`, `emitter_tasks.rs`, `event_copies.rs`, `consistency/`, `large/`,
//!   `stores.rs`, `progress/`, `model/` and `scripts/`.
//! - `application/` uses the application layer, and `processes/` runs it beside each node.
//!
//! Some runs stay at format version 8, where the default codec only has maps, queues and job queues. So the handles of
//! other kinds name `Cbor`.

mod api;
mod application;
mod client;
mod clients;
mod consistency;
mod context;
mod emitter_tasks;
mod event_copies;
mod exports;
mod instant;
mod large;
mod locks;
mod mistakes;
mod model;
mod order;
mod pending_call;
mod processes;
mod progress;
mod rounds;
mod scripts;
mod stores;
mod tasks;

use crate::observation::Invariant;

pub use api::Workload;
pub use clients::Clients;
pub use context::Context;

/// The invariants that the simulator's own clients check.
pub(crate) const INVARIANTS: [Invariant; 19] = [
    application::RELIABLE,
    clients::VALID_REPLIES,
    consistency::matches::CONSISTENT,
    consistency::transfers::ATOMIC,
    consistency::versions::ONE_TYPE,
    emitter_tasks::DELIVERY,
    event_copies::EVENTS_COMPLETE,
    exports::ROUND_TRIP,
    large::COMPLETE,
    locks::EXCLUSIVE,
    mistakes::REJECTED,
    model::EXPIRY,
    model::JOBS_CORRECT,
    model::LEASES_LAST,
    model::LOCK_ORDERED,
    model::PREDICTED,
    order::IN_ORDER,
    progress::ARRIVES,
    scripts::EXPECTED,
];
