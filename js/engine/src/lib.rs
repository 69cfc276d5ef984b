//! The engine of the npm package `hamok`: a node and the application layer of `hamok-app`.
//!
//! It has no clock. `js/src/engine/instance.ts` passes it [values](Value) in a buffer, and gets one back. Only the
//! engine of servers imports a function, which checks the keys and values of clients.
//!
//! | file | content |
//! |---|---|
//! | `exports.rs` | the functions of the WebAssembly module |
//! | `engine.rs` | commands, steps and outputs |
//! | `questions.rs`, `reads.rs` | what is answered at once, such as local reads |
//! | `calls.rs`, `results.rs`, `events.rs` | calls, their results and events, as values |
//! | `tasks.rs`, `application.rs` | everything that takes time: calls, guards and workers |
//! | `remote.rs` | calls on external stores |
//! | `machine.rs`, `server/` | a bare node, or with the feature `server` also a whole server |

mod application;
mod calls;
mod clock;
mod config;
mod engine;
mod error;
mod events;
#[cfg(target_family = "wasm")]
mod exports;
mod handles;
mod machine;
mod questions;
mod ranges;
mod reads;
mod remote;
mod results;
#[cfg(feature = "server")]
mod server;
mod tasks;
mod value;

pub use crate::calls::request_of;
pub use crate::config::describe_config;
pub use crate::engine::Engine;
pub use crate::error::Error;
pub use crate::questions::describe_outputs;
pub use crate::reads::log_entries;
pub use crate::value::{Arguments, Value};
