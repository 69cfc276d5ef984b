//! The profile `deployments`: real [servers](hamok_server::Server) on simulated connections, names,
//! folders and processes. It is not part of the stable API.
//!
//! | file | content |
//! |---|---|
//! | `pipe.rs`, `proxy.rs`, `names.rs`, `network.rs` | connections, and what is between two hosts |
//! | `folder.rs` | a data folder on a disk that can lose power |
//! | `spec.rs`, `process.rs` | a server, its clock and its tasks |
//! | `workload.rs`, `streams.rs`, `checks.rs` | the application, and the rules that hold in every step |
//! | `calls.rs`, `audit/` | calls that must be linearizable, and the way of the nodes' steps to the checkers |
//! | `world.rs`, `faults.rs`, `script.rs` | a [`World`], which tests and random runs control |
//! | `deployment.rs`, `chaos.rs`, `operator.rs`, `verdict.rs`, `calm.rs`, `run.rs` | a random run |
//! | `clients/` | the profile `clients`: a deployment whose servers have clients |

mod audit;
mod calls;
mod calm;
mod chaos;
mod checks;
mod clients;
mod deployment;
mod faults;
mod fleet_plan;
mod folder;
mod names;
mod network;
mod operator;
mod pid;
mod pipe;
mod process;
mod proxy;
mod run;
mod script;
mod spec;
mod streams;
mod verdict;
mod workload;
mod world;

pub use self::faults::Cut;
pub use self::names::Names;
pub use self::network::{Host, Link};
pub use self::pid::Pid;
pub use self::proxy::{Damage, Dialect};
pub use self::run::{Run, Scenario, mixed_swarm, run, swarm};
pub use self::spec::{FolderId, Spec};
pub use self::world::World;
