//! Checks that nobody starts an election in a healthy group (Raft thesis §9.6).

use crate::observation::{Checker, Cluster, Invariant, Phase, Step, Subject, Violation};
use crate::setup::Moment;

/// Checks the time after the group has recovered. A node that is isolated then must not start an
/// election either.
#[derive(Debug, Default)]
pub(super) struct NeedlessElections {
    is_healthy: bool,
}

impl Checker for NeedlessElections {
    fn invariant(&self) -> Invariant {
        INVARIANT
    }

    fn on_phase(&mut self, _: &Cluster<'_>, phase: Phase, _: Moment) {
        self.is_healthy = match phase {
            Phase::Safety | Phase::Liveness | Phase::Transfer => false,
            Phase::Settled | Phase::Isolation | Phase::Return | Phase::CatchUp => true,
        };
    }

    fn subject(&self) -> Subject {
        Subject::UNUSUAL
    }

    fn on_step(&mut self, _: &Cluster<'_>, step: &Step<'_>) -> Result<(), Violation> {
        let started =
            step.after.counters.elections_started > step.before.counters.elections_started;
        // A transfer that was requested during faults may end now.
        let is_requested = step.received().any(|envelope| envelope.kind() == "TimeoutNow");
        if !self.is_healthy || !started || is_requested {
            return Ok(());
        }
        let text = format!("{} started an election in {}", step.node, step.after.term);
        Err(INVARIANT.violated(Some(step.node), text))
    }
}

const INVARIANT: Invariant =
    Invariant::new("EN", "no election starts while a majority has a healthy leader");

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::testing::Recording;

    /// Passes a recording with an election to the checker, in the given phase.
    fn check(phase: Phase) -> Result<(), Violation> {
        let recording = Recording::correct();
        let mut checker = NeedlessElections::default();
        checker.on_phase(&Cluster { nodes: recording.nodes() }, phase, Moment::default());
        recording.replay(&mut checker)
    }

    #[test]
    fn only_elections_in_a_healthy_group_are_reported() {
        assert_eq!(check(Phase::Safety), Ok(()));
        assert_eq!(check(Phase::Transfer), Ok(()));
        let violation = check(Phase::Return).expect_err("the recording contains an election");
        assert!(violation.text.contains("started an election"), "{violation}");
    }
}
