//! Checks that a slow follower catches up although the load never pauses (Raft thesis §5.1.3, §6.2).

use crate::observation::{
    CatchUpResult, Checker, Cluster, EndOfRun, Invariant, Step, Subject, Violation,
};

/// Examines the follower that was cut off until it needed a snapshot.
#[derive(Debug)]
pub(super) struct FollowerCatchUp;

impl Checker for FollowerCatchUp {
    fn invariant(&self) -> Invariant {
        INVARIANT
    }

    fn subject(&self) -> Subject {
        Subject::NOTHING
    }

    fn on_step(&mut self, _: &Cluster<'_>, _: &Step<'_>) -> Result<(), Violation> {
        Ok(())
    }

    fn on_end(&mut self, _: &Cluster<'_>, end: &EndOfRun<'_>) -> Result<(), Violation> {
        let Some(catch_up) = end.catch_up else { return Ok(()) };
        let CatchUpResult { follower, returned, deadline, committed, ended, .. } = catch_up;
        let what = if let Some(failure) = &catch_up.load.failure {
            failure.clone()
        } else if catch_up.applied < *committed {
            let applied = catch_up.applied;
            format!("{committed} was committed by then, but at {ended} it had applied {applied}")
        } else if catch_up.snapshots > 0 {
            format!("it installed {} more snapshots until {ended}", catch_up.snapshots)
        } else {
            return Ok(());
        };
        let text =
            format!("{follower} returned at {returned} and had to catch up by {deadline}; {what}");
        Err(INVARIANT.violated(Some(*follower), text))
    }
}

const INVARIANT: Invariant =
    Invariant::new("SF", "a slow follower catches up although the load never pauses");

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use hamok::{Index, NodeId};

    use super::*;
    use crate::history::History;
    use crate::observation::LoadResult;
    use crate::setup::{Moment, SimTime};

    fn check(change: impl FnOnce(&mut CatchUpResult)) -> Result<(), Violation> {
        let mut catch_up = CatchUpResult {
            follower: NodeId::new(3),
            returned: SimTime::from_secs(1),
            deadline: SimTime::from_secs(5),
            committed: Index::new(700),
            ended: SimTime::from_secs(9),
            applied: Index::new(700),
            snapshots: 0,
            load: LoadResult::default(),
        };
        change(&mut catch_up);
        let (moment, history) = (Moment::default(), &History::new());
        let catch_up = Some(&catch_up);
        let end =
            EndOfRun { moment, history, liveness: None, rejoin: None, transfer: None, catch_up };
        FollowerCatchUp.on_end(&Cluster { nodes: &BTreeMap::new() }, &end)
    }

    #[test]
    fn a_follower_that_keeps_up_is_accepted() {
        assert_eq!(check(|_| {}), Ok(()));
    }

    #[test]
    fn a_follower_that_stays_behind_is_reported() {
        for (violation, words) in [
            (check(|it| it.applied = Index::new(699)), "at 9.000000 s it had applied 699"),
            (check(|it| it.snapshots = 2), "it installed 2 more snapshots"),
            (check(|it| it.load.failure = Some("a write failed".to_owned())), "a write failed"),
        ] {
            let violation = violation.expect_err(words);
            assert!(violation.text.contains(words), "{violation}");
        }
    }
}
