//! The profile `deployments`: real [servers](hamok_server::Server) on simulated connections, names,
//! folders and processes. It is not part of the stable API.
//!
//! | file | content |
//! |---|---|
//! | `pipe.rs`, `proxy.rs`, `names.rs`, `network.rs` | connections, and what is between two hosts |
//! | `folder/` | a data folder on a disk that can lose power |
//! | `spec.rs`, `process.rs` | a server, its clock and its tasks |
//! | `workload.rs`, `streams.rs`, `checks.rs` | the application, and the rules that hold in every step |
//! | `calls.rs`, `audit/` | calls that must be linearizable, and the way of the nodes' steps to the checkers |
//! | `world.rs`, `adapter.rs`, `faults.rs`, `script.rs` | a [`World`], which tests and random runs control |
//! | `contract.rs`, `journal.rs` | what a server may ask of its adapter, and the outputs that drills read |
//! | `log.rs`, `drawing.rs` | its trace and its recording |
//! | `deployment.rs`, `rounds.rs`, `chaos.rs` | the machines of a random run, its script and its faults |
//! | `limits.rs` | small limits of its servers during faults |
//! | `operator.rs`, `mistakes.rs`, `recovery.rs` | the actions of its operator |
//! | `verdict.rs`, `calm/` | what must hold after its faults, and exact drills of starts, disks, links and findings |
//! | `application/` | exact drills of the application layer |
//! | `causes.rs` | what explains a problem that a server logs |
//! | `situations/` | small deployments without random faults, whose results are known exactly |
//! | `clients/` | the profiles `clients` and `rights`: a deployment whose servers have clients |
//! | `run.rs`, `swarms.rs` | the report of one run, and of many |

mod adapter;
mod application;
mod audit;
mod calls;
mod calm;
mod causes;
mod chaos;
mod checks;
mod clients;
mod contract;
mod deployment;
mod drawing;
mod faults;
mod fleet_plan;
mod folder;
mod journal;
mod limits;
mod log;
mod mistakes;
mod names;
mod network;
mod operator;
mod pid;
mod pipe;
mod process;
mod proxy;
mod recovery;
mod rounds;
mod run;
mod script;
mod situations;
mod spec;
mod streams;
mod swarms;
mod verdict;
mod workload;
mod world;

pub use self::faults::Cut;
pub use self::names::Names;
pub use self::network::Host;
pub use self::pid::Pid;
pub use self::proxy::Damage;
pub use self::run::{Run, Simulated, invariants, run, simulate};
pub use self::spec::{FolderId, Spec};
pub use self::swarms::{mixed_swarm, observed_swarm, summarize, swarm};
pub use self::world::World;
pub use crate::setup::servers::{Dialect, Link, Scenario};
