//! Checks that nobody starts an election in a healthy group (Raft thesis §9.6).

use super::rule::Rule;
use crate::observation::{Cluster, Invariant, Phase, Step, Subject};

/// Checks the time after the group has recovered. A node that is isolated then must not start an
/// election either.
#[derive(Debug, Default)]
pub(super) struct NeedlessElections {
    is_healthy: bool,
}

impl Rule for NeedlessElections {
    const INVARIANT: Invariant =
        Invariant::new("EN", "no election starts while a majority has a healthy leader");
    const SUBJECTS: &[Subject] = &[Subject::UNUSUAL];

    fn on_phase(&mut self, phase: Phase) {
        self.is_healthy = match phase {
            Phase::Safety | Phase::Liveness | Phase::Transfer => false,
            Phase::Settled | Phase::Isolation | Phase::Return | Phase::CatchUp => true,
        };
    }

    fn on_step(&mut self, _: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        let started =
            step.after.counters.elections_started > step.before.counters.elections_started;
        // A transfer that was requested during faults may end now.
        let is_requested = step.received().any(|envelope| envelope.kind() == "TimeoutNow");
        if !self.is_healthy || !started || is_requested {
            return Ok(());
        }
        Err(format!("{} started an election in {}", step.node, step.after.term))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::testing::{Recording, assert_violation};
    use crate::observation::Violation;

    /// Passes a recording with an election to the checker, in the given phase.
    fn check(phase: Phase) -> Result<(), Violation> {
        let mut checker = NeedlessElections::default();
        checker.on_phase(phase);
        Recording::correct().replay(&mut checker)
    }

    #[test]
    fn only_elections_in_a_healthy_group_are_reported() {
        assert_eq!(check(Phase::Safety), Ok(()));
        assert_eq!(check(Phase::Transfer), Ok(()));
        assert_violation(check(Phase::Return), "started an election");
    }
}
