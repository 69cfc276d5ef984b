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

// The reference lists the methods of `AppNode` in the order of these modules.
mod node;
mod updates;

mod requesting;
mod serving;

mod asking;

mod acquisitions;
mod backend;
mod caller;
mod calls;
mod changes;
mod client_log;
mod client_runner;
mod consumers;
mod ending;
mod feed;
mod frames;
mod holding;
mod host;
mod inbox;
mod interruption;
mod job_waits;
mod keeper;
mod lines;
mod locks;
#[doc(hidden)]
pub mod observation;
mod obstacles;
#[doc(hidden)]
pub mod panics;
mod pending;
mod places;
mod platform;
mod polls;
mod pops;
mod ready;
mod reports;
mod retry;
mod room;
mod runner;
mod shared;
mod storing;
mod subscribers;
mod tasks;
#[cfg(test)]
mod tests;
mod timers;
mod topics;
mod waits;
mod watch;
mod workers;

pub use crate::asking::AskError;
pub use crate::backend::Backend;
pub use crate::caller::Caller;
pub use crate::changes::{Changes, EmittedEvents, Events, Missed, Observe};
pub use crate::client_runner::ClientRunner;
pub use crate::ending::WoundDown;
pub use crate::host::{Host, Settings};
pub use crate::locks::LockGuard;
pub use crate::node::AppNode;
pub use crate::pending::Pending;
pub use crate::platform::Platform;
pub use crate::requesting::RequestError;
pub use crate::runner::{NodeGuard, Runner};
pub use crate::tasks::{Runtime, Task};
pub use crate::workers::Job;
