//! For programs that search for failures, as the command `hamok-sim` does.
//!
//! | to | use |
//! |---|---|
//! | run many seeds | [`Swarm`] |
//! | make a failing run smaller | [`shrink`] |
//! | save a run, and repeat it | [`Schedule`] |
//! | try all orders of a few events | [`Exploration`], [`Bounds`] |
//! | read or change what a seed has drawn | [`Plan`], [`Override`] |
//! | see what runs have reached | [`Coverage`], [`Usage`], [`Recording`] |

pub use crate::coverage::{Coverage, Mark, Reached, Usage};
pub use crate::exploration::{
    Bounds, Exploration, ExplorationReport, ExplorationVerdict, PathStep,
};
pub use crate::recording::Recording;
pub use crate::setup::{
    Knobs, Load, Options, Override, Plan, PlanError, RandomEvent, Stream, UnknownProfile,
};
pub use crate::simulation::{
    Expected, RunSize, SHRINK_STEPS, Schedule, ScheduleError, SeedResult, Shrunk, Stopwatch, Swarm,
    SwarmReport, shrink,
};
pub use crate::world::Counts;
