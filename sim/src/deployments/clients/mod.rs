//! The profiles `clients` and `rights`: real [clients](hamok::manual::clients) of the servers of a deployment.
//!
//! | file | content |
//! |---|---|
//! | `links.rs`, `frames.rs` | their connections, with their latency and bandwidth |
//! | `fleet.rs`, `driving.rs` | the state of all clients, and how the world drives them |
//! | `process.rs`, `steps.rs` | a client, its clock and its tasks |
//! | `workload.rs`, `actor.rs`, `changes.rs`, `ranges.rs`, `cursors.rs`, `parcels.rs`, `services.rs` | the application, part of which also runs on the members |
//! | `rules.rs`, `checks.rs`, `costs.rs` | the rules, those that hold after every step, and the bounds for the work of a gateway |
//! | `permits.rs`, `attempts.rs`, `forger.rs`, `users.rs` | limited clients: the model of their rights, their calls, their altered frames, and their rules |
//! | `protocol/`, `gateways.rs` | what a client and a gateway may do with a connection, and when |
//! | `run.rs`, `calm.rs`, `faults.rs` | a random run, the rules that hold at its end, and its faults |
//! | `scripted/` | tests at each limit, and of one application on a slow link |

mod actor;
mod attempts;
mod calm;
mod changes;
mod checks;
mod costs;
mod cursors;
mod driving;
mod faults;
mod fleet;
mod forger;
mod frames;
mod gateways;
mod links;
mod parcels;
mod permits;
mod process;
mod protocol;
mod ranges;
mod rules;
mod run;
#[cfg(test)]
mod scripted;
mod services;
mod steps;
mod users;
mod workload;

pub(super) use self::rules::{RULES_OF_CLIENTS, RULES_OF_RIGHTS};
pub(super) use self::run::run;
