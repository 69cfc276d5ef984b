//! The profile `deployments`: real [servers](hamok_server::Server) on simulated connections, names,
//! folders and processes. It is not part of the stable API.
//!
//! | file | content |
//! |---|---|
//! | `pipe.rs`, `proxy.rs`, `names.rs`, `homes.rs`, `network.rs` | connections, and what is between two hosts |
//! | `folder/` | a data folder on a disk that can lose power |
//! | `spec.rs`, `process.rs`, `pid.rs` | a server, its clock and its tasks |
//! | `workload.rs`, `streams.rs`, `checks.rs` | the application, and the rules that hold in every step |
//! | `calls.rs`, `audit/` | calls that must be linearizable, and the way of the nodes' steps to the checkers |
//! | `world.rs`, `adapter.rs`, `faults.rs`, `script.rs` | a [`World`], which tests and random runs control |
//! | `contract.rs` | what a server may ask of its adapter |
//! | `log.rs`, `drawing.rs` | its trace and its recording |
//! | `deployment.rs`, `rounds.rs`, `chaos.rs` | the machines of a random run, its script and its faults |
//! | `limits.rs` | small limits of its servers during faults |
//! | `operator.rs`, `mistakes.rs`, `recovery.rs` | the actions of its operator |
//! | `verdict.rs`, `calm.rs` | what must hold after its faults |
//! | `zeros.rs` | zeros in a log, from a power cut or from damage |
//! | `store.rs`, `failing_store.rs` | the external store, and what must hold while it fails |
//! | `causes.rs` | what explains a problem that a server logs |
//! | `clients/`, `fleet_plan.rs` | the profiles `clients` and `rights`: a deployment whose servers have clients |
//! | `neighbours/` | a small group in which the fault of one user never ends |
//! | `operations/`, `expectation.rs` | faults beside other hosts than a server; how small programs compare their results |
//! | `evenings/` | the profile `evenings`: players in homes, over several matches |
//! | `programs/`, `port.rs` | the functions of a user's application, and the port for its clients |
//! | `adapters/` | a user's own adapter, on replacements for files, sockets and clocks |
//! | `run.rs`, `report.rs`, `swarms.rs` | the report of one run, and of many |
//! | `scripted/`, `journal.rs` | tests without random faults, and the outputs that they read |

#![cfg_attr(not(feature = "command"), expect(dead_code, reason = "the profiles need the rest"))]

mod adapter;
#[cfg(feature = "adapters")]
pub(crate) mod adapters;
mod audit;
mod calls;
#[cfg(feature = "command")]
mod calm;
mod causes;
#[cfg(feature = "command")]
mod chaos;
mod checks;
#[cfg(feature = "command")]
mod clients;
mod contract;
#[cfg(feature = "command")]
mod deployment;
mod drawing;
#[cfg(feature = "command")]
mod evenings;
#[cfg(feature = "command")]
mod expectation;
#[cfg(feature = "command")]
mod failing_store;
mod faults;
mod fleet_plan;
mod folder;
mod homes;
#[cfg(test)]
mod journal;
#[cfg(feature = "command")]
mod limits;
mod log;
#[cfg(feature = "command")]
mod mistakes;
mod names;
#[cfg(feature = "command")]
mod neighbours;
mod network;
#[cfg(feature = "command")]
mod operations;
#[cfg(feature = "command")]
mod operator;
mod pid;
mod pipe;
mod port;
mod process;
pub(crate) mod programs;
mod proxy;
#[cfg(feature = "command")]
mod recovery;
mod report;
#[cfg(feature = "command")]
mod rounds;
#[cfg(feature = "command")]
mod run;
mod script;
#[cfg(test)]
mod scripted;
mod spec;
mod store;
mod streams;
#[cfg(feature = "command")]
mod swarms;
#[cfg(feature = "command")]
mod verdict;
mod workload;
mod world;
#[cfg(feature = "command")]
mod zeros;

pub use self::faults::Cut;
pub use self::homes::{Advertised, HomeId, Resident, Router};
pub use self::names::Names;
pub use self::network::Host;
pub use self::pid::Pid;
#[cfg(feature = "command")]
pub use self::programs::measure;
pub use self::proxy::Damage;
#[cfg(feature = "command")]
pub use self::run::{Simulated, invariants, simulate};
pub use self::spec::{FolderId, Spec};
#[cfg(feature = "command")]
pub use self::swarms::{mixed_swarm, observed_swarm, summarize};
pub use self::world::World;
pub use crate::setup::servers::{Link, ServerProfile};
