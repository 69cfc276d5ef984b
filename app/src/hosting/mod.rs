//! Runs this crate beside a node or a client. Only the authors of adapters use it.
//!
//! | file | job |
//! |---|---|
//! | `backend.rs` | passes requests to the node, and its replies and events to all subjects; it also ends them when the node stops |
//! | `runner.rs` | runs a node and its backend in real time |
//! | `client_runner.rs` | the same for a client |
//! | `client_log.rs` | logs what a client has lost or was denied |
//! | `frames.rs` | lets a game read its node without waiting for the thread that steps it |
//! | `caller.rs` | calls of the adapter itself |
//! | `platform.rs` | what a runner needs of the system |

pub(crate) mod backend;
pub(crate) mod caller;
pub(crate) mod client_log;
pub(crate) mod client_runner;
mod frames;
pub(crate) mod platform;
pub(crate) mod runner;
