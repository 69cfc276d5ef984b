//! The start and the end of a process.
//!
//! | file | job |
//! |---|---|
//! | `ready.rs` | waits until the node can serve |
//! | `shutdown.rs` | `wind_down`: waits for values, guards and jobs at the same time, and then releases what the process holds |
//! | `watchdog.rs` | releases that if the application is stuck |
//! | `state.rs` | the signs of life of the application |

pub(crate) mod ready;
pub(crate) mod shutdown;
pub(crate) mod state;
pub(crate) mod watchdog;
