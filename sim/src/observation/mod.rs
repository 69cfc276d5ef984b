//! What the simulator shows to checkers, and the [`Checker`] trait.
//!
//! A checker sees only what an application could see: inputs, outputs, the status before and after
//! a step, and the state of each disk. Begin with [`Checker`] and [`Step`].

mod checker;
mod cluster;
mod phase;
mod violation;

pub use checker::{Checker, EndOfRun, Subject};
pub use cluster::{Cluster, NodeState, Step};
pub use phase::{CatchUpResult, LivenessResult, LoadResult, Phase, RejoinResult, TransferResult};
pub use violation::{Invariant, Violation};
