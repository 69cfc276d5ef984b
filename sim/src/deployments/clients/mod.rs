//! The profile `clients`: real [clients](hamok::manual::clients) of the servers of a deployment.
//!
//! | file | content |
//! |---|---|
//! | `links.rs`, `frames.rs` | their connections, which carry whole frames |
//! | `process.rs`, `steps.rs` | a client, its clock and its tasks |
//! | `workload.rs`, `changes.rs` | the application, part of which also runs on the members |
//! | `checks.rs` | the rules that hold after every step |
//! | `run.rs` | a random run with its faults, and the rules that hold at its end |

mod actor;
mod changes;
mod checks;
mod fleet;
mod frames;
mod guests;
mod links;
mod process;
mod rules;
mod run;
mod steps;
mod workload;

pub(super) use self::run::run;
