//! Building blocks that need no other part of this crate.
//!
//! | file | job |
//! |---|---|
//! | `watch.rs` | a value that threads share, and can wait for |
//! | `semaphore.rs` | permits that tasks acquire in their order |
//! | `timers.rs` | the timers behind `sleep` and `timeout` |
//! | `tasks.rs` | the tasks that an application spawns, and what runs them |
//! | `pending.rs` | polls a future without an executor, as a game loop does |
//! | `panics.rs` | keeps a panic in a waker or a logger of the application away from the node |
//! | `reports.rs` | limits the rate of lines in the log |
//! | `observation.rs` | tells the simulator what an application does |

#[doc(hidden)]
pub mod observation;
#[doc(hidden)]
pub mod panics;
pub(crate) mod pending;
pub(crate) mod reports;
pub(crate) mod semaphore;
pub(crate) mod tasks;
pub(crate) mod timers;
pub(crate) mod watch;
