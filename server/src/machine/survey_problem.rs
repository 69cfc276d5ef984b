//! The problem that the last survey has found, and how it completes the status of the node.

use hamok::operating::{Problem, ProblemKind, Status};

/// The problem that the last survey has found, if any.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct SurveyProblem(pub(crate) Option<Problem>);

impl SurveyProblem {
    /// Forgets a problem that is over once the node has had a leader.
    pub(crate) fn on_leader(&mut self) {
        self.0.take_if(|problem| ends_with_leader(problem));
    }

    /// Adds the problem to the status of the node.
    pub(crate) fn complete(&self, status: &mut Status) {
        let lasts = |problem: &Problem| {
            status.leader.is_none()
                || !ends_with_leader(problem)
                || !status.ready
                    && matches!(problem.kind(), ProblemKind::Waiting | ProblemKind::WrongVersion)
        };
        let found = self.0.clone().filter(lasts);

        // Beside a leader, the core only waits for the switch of an old group. The survey would blame the network.
        let waits = |problem: &Problem| problem.kind() == ProblemKind::Waiting;
        let awaits_switch = status.leader.is_some() && status.problem.as_ref().is_some_and(waits);
        if !awaits_switch || found.as_ref().is_some_and(|found| !waits(found)) {
            status.problem = most_useful(status.problem.take(), found);
        }
    }
}

/// Returns the problem in a status, unless the server reports it from its own measurements.
pub(crate) fn unmeasured_problem(status: &Status) -> Option<Problem> {
    status.problem.clone().filter(|problem| problem.kind() != ProblemKind::DiskSlow)
}

/// Whether a problem that a survey has found is over once the node has a leader.
fn ends_with_leader(problem: &Problem) -> bool {
    use ProblemKind::{CopiedData, LobbyEnded, SameAddress, SecondGroup, SlowNetwork, SlowSteps};
    !matches!(
        problem.kind(),
        CopiedData | LobbyEnded | SameAddress | SecondGroup | SlowNetwork | SlowSteps
    )
}

/// Chooses between the problem of the core node and the one that a survey has found.
fn most_useful(core: Option<Problem>, found: Option<Problem>) -> Option<Problem> {
    // The survey detects a missing majority, too. It names addresses, and the commands of a server.
    let core = core.filter(|problem| problem.kind() != ProblemKind::Waiting);
    // Of equal ones, this returns the last.
    core.into_iter().chain(found).max_by_key(usefulness)
}

/// The survey has the cause of what the core observes on the network, unless it only waits.
fn usefulness(problem: &Problem) -> Usefulness {
    if matches!(problem.kind(), ProblemKind::Removed | ProblemKind::SnapshotTooLarge)
        || problem.kind().is_refusal()
    {
        Usefulness::Decisive
    } else if matches!(
        problem.kind(),
        ProblemKind::Waiting
            | ProblemKind::DiskSlow
            | ProblemKind::StoreFailing
            | ProblemKind::UndecodableJobs
    ) {
        Usefulness::Symptom
    } else {
        Usefulness::Cause
    }
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Usefulness {
    Symptom,
    Cause,
    Decisive,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::testing::status;

    #[test]
    fn the_core_does_not_hide_a_better_diagnosis_of_the_survey() {
        use ProblemKind::*;
        for (core, found, expected) in [
            (Waiting, None, None),
            (Waiting, Some(Waiting), Some("survey")),
            (Waiting, Some(MajorityLost), Some("survey")),
            (SecondGroup, Some(SecondGroup), Some("survey")),
            (SlowNetwork, Some(CopiedData), Some("survey")),
            (SlowNetwork, Some(Waiting), Some("core")),
            (MessageTooLarge, None, Some("core")),
            (Removed, Some(SecondGroup), Some("core")),
        ] {
            let found = found.map(|kind| Problem::new(kind, "survey"));
            let chosen = most_useful(Some(Problem::new(core, "core")), found);
            assert_eq!(chosen.map(|problem| problem.to_string()).as_deref(), expected, "{core:?}");
        }
    }

    #[test]
    fn the_survey_does_not_hide_that_a_group_with_a_leader_awaits_its_switch() {
        let mut status = status(Some('b'));
        status.ready = false;
        status.problem = Some(Problem::new(ProblemKind::Waiting, "core"));
        SurveyProblem(Some(Problem::new(ProblemKind::Waiting, "survey"))).complete(&mut status);
        assert_eq!(status.problem.unwrap().to_string(), "core");
    }

    #[test]
    fn a_leader_ends_the_problems_that_it_disproves() {
        use ProblemKind::{MajorityLost, SecondGroup, Waiting, WrongVersion};

        for (kind, leader, is_ready, is_shown) in [
            (MajorityLost, None, false, true),
            (MajorityLost, Some('b'), false, false),
            (Waiting, Some('b'), false, true),
            (Waiting, Some('b'), true, false),
            (WrongVersion, Some('b'), false, true),
            (WrongVersion, Some('b'), true, false),
            (SecondGroup, Some('b'), true, true),
        ] {
            let mut problem = SurveyProblem(Some(Problem::new(kind, "")));
            let mut status = status(leader);
            status.ready = is_ready;
            problem.complete(&mut status);
            assert_eq!(status.problem.is_some(), is_shown, "{kind:?} with {leader:?}");

            problem.on_leader();
            assert_eq!(problem.0.is_some(), kind == SecondGroup);
        }
    }
}
