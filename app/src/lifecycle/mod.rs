//! The start and the end of a process.
//!
//! | file | job |
//! |---|---|
//! | `ready.rs` | waits until the node can serve |
//! | `shutdown.rs` | `wind_down`: waits for the guards, and then releases what the process holds |
//! | `draining.rs` | before that, lets the jobs and the handlers of values end |
//! | `watchdog.rs` | releases that if the application is stuck |
//! | `state.rs` | the signs of life of the application |

pub(crate) mod draining;
pub(crate) mod ready;
pub(crate) mod shutdown;
pub(crate) mod state;
pub(crate) mod watchdog;
