//! Runs: the world, its faults, a workload and the checkers together.
//!
//! Begin with [`Simulation`], the entry point, and [`run`], the main loop. [`Swarm`] runs many
//! seeds, a [`Schedule`] saves a run to a file, and [`shrink()`] makes a failing run smaller.
//!
//! `phases.rs` and `progress.rs` lead a run from its faults to the group that `recovered.rs` accepts. The healthy
//! group is then disturbed on purpose, by `service.rs`, `isolation.rs`, `transfer.rs`, `catch_up.rs` and
//! `departure.rs`. `report.rs` is the result.
//!
//! `runner.rs`, `swarm.rs`, `schedule.rs` and `shrink.rs` have the entry points above.

mod catch_up;
mod departure;
mod isolation;
mod phases;
mod progress;
mod recovered;
mod report;
mod run;
mod runner;
mod schedule;
mod service;
mod shrink;
mod swarm;
mod transfer;

pub(crate) use report::{Remark, Work};
pub use report::{Report, RunVerdict};
pub(crate) use runner::judge;
pub use runner::{Simulation, Test};
pub use schedule::{Expected, Schedule, ScheduleError};
pub use shrink::{RunSize, SHRINK_STEPS, Shrunk, shrink};
pub(crate) use shrink::{SearchLimits, shrink_test};
pub use swarm::{SeedResult, Stopwatch, Swarm, SwarmReport};
