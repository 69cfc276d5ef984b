//! The interface of checkers.

use hamok::embedding::{Identity, Peer, Stored};
use hamok::stores::{RemoteCall, RemoteResult};
use hamok::{NodeId, Ticks};

use super::cluster::{Cluster, Step};
use super::phase::{CatchUpResult, LivenessResult, Phase, RejoinResult, TransferResult};
use super::subject::Subject;
use super::violation::{Invariant, Violation};
use crate::history::History;
use crate::setup::Moment;

/// Checks one invariant during a run. The first violation ends the run.
pub trait Checker {
    /// Returns the invariant that this checker checks.
    fn invariant(&self) -> Invariant;

    /// Returns which steps this checker needs. A run asks once, and may skip the others.
    fn subject(&self) -> Subject {
        Subject::EVERYTHING
    }

    /// Checks one step of a node. `cluster` is the state after the step.
    ///
    /// # Errors
    /// The violation.
    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), Violation>;

    /// Checks the start of a node, new or restored from its disk. Its
    /// [`status`](super::NodeState::status) is the one before the first step, and its `issued` and
    /// `confirmed` images are equal.
    ///
    /// # Errors
    /// The violation.
    fn on_start(&mut self, cluster: &Cluster<'_>, node: NodeId) -> Result<(), Violation> {
        let _ = (cluster, node);
        Ok(())
    }

    /// Checks a call that reached the external store, and its result. The node may never get the
    /// result and may be down.
    ///
    /// # Errors
    /// The violation.
    fn on_call(&mut self, call: &RemoteCall, result: &RemoteResult) -> Result<(), Violation> {
        let _ = (call, result);
        Ok(())
    }

    /// A node crashes. `cluster` is the state before the crash.
    fn on_crash(&mut self, cluster: &Cluster<'_>, node: NodeId) {
        let _ = (cluster, node);
    }

    /// The disk of a crashed node was replaced by an older copy. The durable state goes back.
    fn on_old_copy(&mut self, node: NodeId) {
        let _ = node;
    }

    /// No node has any data of the group, on disk or in memory. The next group is unrelated: its
    /// terms, entries and leaders must not be compared with earlier ones.
    fn on_group_lost(&mut self) {}

    /// The group begins with the snapshot in `stored` instead of a first entry, because `node` has recovered it from another
    /// group. It precedes all other calls.
    #[doc(hidden)]
    fn on_recovered(&mut self, node: NodeId, stored: &Stored) {
        let _ = (node, stored);
    }

    /// The next step receives a message from this node, which has founded or joined another group.
    #[doc(hidden)]
    fn on_foreign_sender(&mut self, sender: Identity) {
        let _ = sender;
    }

    /// The group is a lobby, whose leader has further rules.
    #[doc(hidden)]
    fn on_lobby(&mut self) {}

    /// The server of a node has [marked](hamok::Node::set_replaceable) these members. Without such a call, the node
    /// has the marks of the world of nodes.
    #[doc(hidden)]
    fn on_replaceable(&mut self, node: NodeId, marks: &[(Peer, Ticks)]) {
        let _ = (node, marks);
    }

    /// The next phase of the run begins.
    fn on_phase(&mut self, cluster: &Cluster<'_>, phase: Phase, moment: Moment) {
        let _ = (cluster, phase, moment);
    }

    /// Checks the whole run at its end.
    ///
    /// # Errors
    /// The violation.
    fn on_end(&mut self, cluster: &Cluster<'_>, end: &EndOfRun<'_>) -> Result<(), Violation> {
        let _ = (cluster, end);
        Ok(())
    }
}

/// The results of a run that are only known at its end.
#[derive(Clone, Copy, Debug)]
pub struct EndOfRun<'a> {
    /// The end of the run.
    pub moment: Moment,
    /// The history of the clients. Empty if the workload does not record one.
    pub history: &'a History,
    /// The result of the liveness phase, if the run had one.
    pub liveness: Option<&'a LivenessResult>,
    /// The result of isolating a node and letting it return, if the run did so.
    pub rejoin: Option<&'a RejoinResult>,
    /// The result of transferring leadership in a healthy group, if the run did so.
    pub transfer: Option<&'a TransferResult>,
    /// The result of letting a slow follower catch up, if the run did so.
    pub catch_up: Option<&'a CatchUpResult>,
}
