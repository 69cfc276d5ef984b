//! What applications call on a node of [`hamok`]: retries, lock guards, workers and streams.
//!
//! This crate has no clock or socket, and its futures run on any executor. `hamok-tokio` runs it
//! on servers, and `hamok-sim` runs the same code with simulated faults. Both export what an application
//! needs of it.
//!
//! # Main types by task
//!
//! | to | use |
//! |---|---|
//! | write a function for servers, clients and the simulator | [`AppNode`] |
//! | hold a lock, execute a job, or follow changes | [`LockGuard`], [`Job`], [`Changes`] |
//! | call without `async`, as in a game loop | [`Pending`] |
//! | run a node with your own connections and storage | [`Runner`] |
//! | run a [client](hamok::manual::clients) on your own connections | [`ClientRunner`] |
//! | control the ticks of a node, too | [`Host`], [`Backend`] |

// Where things are, from the highest layer to the lowest. The `mod.rs` of each folder lists its files.
//
// hosting/     runs all of this beside a node or a client
// services/    `request`, `serve` and `ask`
// updates/     `update`
// node.rs      `AppNode`, whose methods lead to the other folders
// jobs/        workers, and their results
// queues/      `next_value` and `consume`
// locks.rs     `lock`, and its guard
// lifecycle/   `ready`, `wind_down`, and the watchdog for a stuck application
// holdings/    sends, extends and releases the requests of locks and the claims of workers
// polls/       detects what no event reports
// streams/     `changes`, `emitted` and `events`
// calls/       `call` and `retry`
// shared.rs    collects the state of each subject above
// host.rs      what this crate needs of the program that runs the node, and the settings
// support/     timers, a semaphore, tasks

// The reference lists the methods of `AppNode` in the order of these modules.
mod node;
mod updates;

mod services;

mod calls;
mod holdings;
mod host;
mod hosting;
mod jobs;
mod lifecycle;
mod locks;
mod polls;
mod queues;
mod shared;
mod streams;
mod support;
#[cfg(test)]
mod tests;

pub use crate::host::{Host, Settings};
pub use crate::hosting::backend::Backend;
pub use crate::hosting::caller::Caller;
pub use crate::hosting::client_runner::ClientRunner;
pub use crate::hosting::platform::Platform;
pub use crate::hosting::runner::{NodeGuard, Runner};
pub use crate::jobs::workers::Job;
pub use crate::lifecycle::shutdown::WoundDown;
pub use crate::locks::LockGuard;
pub use crate::node::AppNode;
pub use crate::services::asking::AskError;
pub use crate::services::requesting::RequestError;
pub use crate::streams::changes::{Changes, EmittedEvents, Events, Missed, Observe};
pub use crate::support::pending::Pending;
pub use crate::support::tasks::{Runtime, Task};

/// What only the other crates of hamok need. Any release may change it.
#[doc(hidden)]
pub mod internal {
    pub use crate::support::{observation, panics};
}
