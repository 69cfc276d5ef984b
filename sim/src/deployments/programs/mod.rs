//! Runs the functions of a user's [`Application`] on whole servers and clients.
//!
//! | file | content |
//! |---|---|
//! | `application.rs`, `release.rs`, `process.rs`, `machine.rs`, `script.rs` | what a test uses |
//! | `context.rs`, `executor.rs`, `rounds.rs`, `dice.rs` | the tasks of a process, when they run, and their random numbers |
//! | `journal.rs` | what happened to the application |
//! | `client.rs` | a client on a host of the network |
//! | `stage.rs`, `starts.rs`, `steps.rs` | the machines of a run, their processes, and the passing of time |
//! | `faults.rs`, `chaos.rs`, `absence.rs`, `race.rs`, `rollout.rs` | faults, when they occur by chance, and the upgrade |
//! | `store.rs`, `date.rs` | the faults of the external store, and the date of each machine |
//! | `run.rs`, `ending.rs` | the phases of a run, and its final check |
//! | `measurement.rs`, `series.rs` | the application of the option `--real-servers`, and its faults |
//! | `contests/` | the applications with which `swarm` tests `update` |
//! | `promises/` | the applications with which `swarm` tests the order of calls, and events |
//! | `rollbacks/` | the application with which `swarm` tests changed types |

mod absence;
mod application;
mod chaos;
mod client;
#[cfg(feature = "command")]
mod contests;
mod context;
mod date;
mod dice;
mod ending;
mod executor;
mod faults;
mod journal;
mod machine;
#[cfg(feature = "command")]
mod measurement;
mod process;
#[cfg(feature = "command")]
mod promises;
mod race;
mod release;
#[cfg(feature = "command")]
mod rollbacks;
mod rollout;
mod rounds;
mod run;
mod script;
mod series;
mod stage;
mod starts;
mod steps;
mod store;

pub use self::application::Application;
#[cfg(feature = "command")]
pub(super) use self::contests::{RULES_OF_CONTESTS, run_contest};
pub use self::machine::Machine;
#[cfg(feature = "command")]
pub use self::measurement::measure;
pub use self::process::{Process, Task};
#[cfg(feature = "command")]
pub(super) use self::promises::{RULES_OF_PROMISES, run_promise};
#[cfg(feature = "command")]
pub(super) use self::rollbacks::{WRITTEN, run_rollback};
pub use self::script::Script;
