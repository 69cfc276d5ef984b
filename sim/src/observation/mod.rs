//! What the simulator shows to checkers, and the [`Checker`] trait.
//!
//! A checker sees only what an application could see: inputs, outputs, the status before and after
//! a step, and the state of each disk. Begin with [`Checker`] and [`Step`].
//!
//! `checker.rs` and `violation.rs` are the interface. `cluster.rs`, `commits.rs`, `seats.rs` and `phase.rs` are what a
//! checker sees. `selection.rs` passes a step only to the checkers that have named its `subject.rs`.

mod checker;
mod cluster;
mod commits;
mod phase;
mod seats;
mod selection;
mod subject;
mod violation;

pub use checker::{Checker, EndOfRun};
pub use cluster::{Cluster, NodeState, Step};
pub(crate) use commits::{newly_committed, writes_its_log};
pub use phase::{CatchUpResult, LivenessResult, LoadResult, Phase, RejoinResult, TransferResult};
pub use seats::replaceable;
pub(crate) use selection::Selection;
pub use subject::Subject;
pub use violation::{Invariant, Violation};
