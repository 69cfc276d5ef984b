//! A deterministic simulator for [`hamok`].
//!
//! It runs a cluster in simulated time on a single thread, injects faults, and checks every step. A
//! run only depends on its seed, so every violation can be reproduced.
//!
//! # Main types by task
//!
//! | to | use |
//! |---|---|
//! | [test your application](hamok::manual::testing) under faults | [`check`] with an [`Application`] |
//! | [test your own adapter](hamok::manual::bare_core#test-your-adapter) | [`check`] with `adapters::Adapter`; it needs the feature `adapters` |
//! | call the group from a simulated server or client | [`Process`], which dereferences to [`AppNode`] |
//! | state what must hold | [`ensure!`], [`Application::finally`] |
//! | cause a chosen fault at a chosen time | [`Application::script`], [`Script`] |
//! | run one seed, and read its result | [`Simulation`], [`Report`] |
//! | use bare nodes, or check an invariant after each step | [`workloads`] |
//! | run many seeds, shrink a failure, or try all orders of events | [`searches`] |
//! | check a history that you have recorded | [`history`], [`linearizability`] |
//!
//! # Run it
//!
//! The command `hamok-sim` runs the simulator's own clients:
//!
//! ```text
//! hamok-sim run --seed 42          one run
//! hamok-sim swarm --seeds 1000     many runs, on all cores
//! hamok-sim replay FILE            a saved run
//! hamok-sim shrink FILE            a smaller run with the same failure
//! hamok-sim check FILE             a recorded history
//! hamok-sim explore                all orders of a few events
//! hamok-sim power                  planted bugs, to measure what the checkers detect
//! ```
//!
//! It prints the verdict first. After a violation it prints the violated invariant, the
//! contradiction, the written files and the command that reproduces the run. `--verbose` adds the
//! configuration, all counts and the checked invariants. The *trace hash* covers all inputs,
//! outputs and states: two runs are equal if their hashes are.
//!
//! # What happens in a run
//!
//! 1. In the *safety* phase, faults occur: messages are lost, delayed, duplicated and damaged, the
//!    network is partitioned, nodes crash, disks fail, clocks drift. Members are added, removed and
//!    promoted. No invariant may be violated.
//! 2. In the *liveness* phase, all faults end, and a majority of the nodes runs. The group must
//!    recover within 20 maximum election timeouts. In some runs, all nodes restart at once with equal
//!    clocks.
//! 3. In most runs, the healthy group is then disturbed once more. A follower is isolated and
//!    returns, sometimes with an old copy of its disk or over slow links. Or leadership is
//!    transferred under load. Or a follower must catch up over slow links, also under load. Or the group must
//!    serve calls during one ordinary fault.
//!
//! Clients use maps, queues, records and remote maps at the same time and record a
//! [history], which must be linearizable. Each seed draws its own configuration, load and
//! fault rates: see [`Profile`] and [`Fault`]. [`checkers`] contains the invariants.
//!
//! # Write a workload
//!
//! Implement [`Workload`](workloads::Workload) and pass it to [`check`], in a test, or to a [`Simulation`]. A workload
//! sends requests to nodes and sets timers through its [`Context`](workloads::Context). It can also
//! [replace](workloads::Context::replace) machines or [lose](workloads::Context::lose) whole groups. To check an
//! invariant of your own, implement [`Checker`](workloads::Checker).
//!
//! # Source code
//!
//! Each folder only uses the folders above it in this list:
//!
//! | folder | content |
//! |---|---|
//! | `setup/` | settings, the plan of a run, random decisions, simulated time |
//! | `collections/` | each kind of collection: its operations, its sequential model and its rules |
//! | `history/` | the calls of the clients and their outcomes |
//! | `linearizability/` | decides whether a history is linearizable |
//! | `observation/` | what checkers see |
//! | `recording/` | what happened in a run, to show it |
//! | `story/` | what an application has done, and which of it explains a failure |
//! | `coverage/` | situations that runs should reach |
//! | `world/` | machines with clocks and disks, the network, the external store |
//! | `faults/` | when faults occur and what they do |
//! | `workload/` | the interface for workloads, and the simulator's own clients |
//! | `checkers/` | the invariants |
//! | `exploration/` | all orders of a few events |
//! | `simulation/` | runs, swarms and saved schedules |
//! | `deployments/` | whole servers on simulated connections and folders |
//! | `reports/` | results as text and JSON |
//! | `check/` | tests of applications |
//! | `command/` | the command line |

#[cfg(feature = "adapters")]
pub mod adapters;
mod check;
pub mod checkers;
pub mod collections;
mod coverage;
#[doc(hidden)]
mod deployments;
mod exploration;
mod faults;
pub mod history;
pub mod linearizability;
mod observation;
mod recording;
pub mod reports;
pub mod searches;
mod setup;
mod simulation;
mod story;
mod workload;
pub mod workloads;
mod world;

pub use hamok_app::{
    AppNode, AskError, Changes, EmittedEvents, Events, Job, LockGuard, Missed, Observe,
    RequestError,
};

pub use check::{check, check_with};
pub use deployments::programs::{Application, Machine, Process, Script, Task};
pub use observation::Violation;
pub use setup::{Fault, Profile, Settings, SimTime};
pub use simulation::{Report, RunVerdict, Simulation, Test};
pub use world::{KeyFault, StoreOutage};

/// The examples of the manual's chapter on this crate.
#[cfg(doctest)]
#[doc = include_str!("../../docs/simulator.md")]
mod manual {}

/// What only the other crates of hamok need. Any release may change it.
#[doc(hidden)]
pub mod internal {
    pub use crate::observation::replaceable;
    pub use crate::reports::lines::shell_word;

    pub mod deployments {
        pub use crate::deployments::*;
    }
}
