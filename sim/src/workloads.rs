//! For authors of workloads and checkers, which use bare nodes instead of an [`Application`](crate::Application).
//!
//! | to | use |
//! |---|---|
//! | send requests to nodes, and set timers | [`Workload`], [`Context`] |
//! | run the simulator's own clients | [`Clients`] |
//! | check your own invariant after each step | [`Checker`], [`Step`], [`Cluster`] |

pub use crate::observation::{
    CatchUpResult, Checker, Cluster, EndOfRun, Invariant, LivenessResult, LoadResult, NodeState,
    Phase, RejoinResult, Step, Subject, TransferResult,
};
pub use crate::setup::Moment;
pub use crate::workload::{Clients, Context, Workload};
