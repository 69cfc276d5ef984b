//! The short form of a checker.

use hamok::embedding::{Identity, Peer, Stored};
use hamok::stores::{RemoteCall, RemoteResult};
use hamok::{NodeId, Ticks};

use crate::observation::{Checker, Cluster, EndOfRun, Invariant, Phase, Step, Subject, Violation};
use crate::setup::Moment;

/// A [`Checker`] with a fixed invariant. The methods are those of that trait.
///
/// The error of a step or a start is the text of the violation, which then names that node.
pub(super) trait Rule: Default {
    const INVARIANT: Invariant;
    /// The kinds of steps that it needs.
    const SUBJECTS: &[Subject];
    /// Whether it starts from its default again when the group is lost.
    const IS_PER_GROUP: bool = false;

    fn on_step(&mut self, _: &Cluster<'_>, _: &Step<'_>) -> Result<(), String> {
        Ok(())
    }

    fn on_start(&mut self, _: &Cluster<'_>, _: NodeId) -> Result<(), String> {
        Ok(())
    }

    fn on_call(&mut self, _: &RemoteCall, _: &RemoteResult) -> Result<(), String> {
        Ok(())
    }

    fn on_crash(&mut self, _: &Cluster<'_>, _: NodeId) {}

    fn on_old_copy(&mut self, _: NodeId) {}

    fn on_group_lost(&mut self) {
        if Self::IS_PER_GROUP {
            *self = Self::default();
        }
    }

    fn on_recovered(&mut self, _: NodeId, _: &Stored) {}

    fn on_foreign_sender(&mut self, _: Identity) {}

    fn on_lobby(&mut self) {}

    fn on_replaceable(&mut self, _: NodeId, _: &[(Peer, Ticks)]) {}

    fn on_phase(&mut self, _: Phase) {}

    fn on_end(&mut self, _: &Cluster<'_>, _: &EndOfRun<'_>) -> Result<(), Violation> {
        Ok(())
    }
}

#[doc(hidden)]
impl<R: Rule> Checker for R {
    fn invariant(&self) -> Invariant {
        R::INVARIANT
    }

    fn subject(&self) -> Subject {
        R::SUBJECTS.iter().fold(Subject::NOTHING, |all, kind| all | *kind)
    }

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), Violation> {
        Rule::on_step(self, cluster, step).map_err(|it| R::INVARIANT.violated(Some(step.node), it))
    }

    fn on_start(&mut self, cluster: &Cluster<'_>, node: NodeId) -> Result<(), Violation> {
        Rule::on_start(self, cluster, node).map_err(|text| R::INVARIANT.violated(Some(node), text))
    }

    fn on_call(&mut self, call: &RemoteCall, result: &RemoteResult) -> Result<(), Violation> {
        Rule::on_call(self, call, result).map_err(|text| R::INVARIANT.violated(None, text))
    }

    fn on_crash(&mut self, cluster: &Cluster<'_>, node: NodeId) {
        Rule::on_crash(self, cluster, node);
    }

    fn on_old_copy(&mut self, node: NodeId) {
        Rule::on_old_copy(self, node);
    }

    fn on_group_lost(&mut self) {
        Rule::on_group_lost(self);
    }

    fn on_recovered(&mut self, node: NodeId, stored: &Stored) {
        Rule::on_recovered(self, node, stored);
    }

    fn on_foreign_sender(&mut self, sender: Identity) {
        Rule::on_foreign_sender(self, sender);
    }

    fn on_lobby(&mut self) {
        Rule::on_lobby(self);
    }

    fn on_replaceable(&mut self, node: NodeId, marks: &[(Peer, Ticks)]) {
        Rule::on_replaceable(self, node, marks);
    }

    fn on_phase(&mut self, _: &Cluster<'_>, phase: Phase, _: Moment) {
        Rule::on_phase(self, phase);
    }

    fn on_end(&mut self, cluster: &Cluster<'_>, end: &EndOfRun<'_>) -> Result<(), Violation> {
        Rule::on_end(self, cluster, end)
    }
}
