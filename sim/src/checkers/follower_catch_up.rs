//! Checks that a slow follower catches up although the load never pauses (Raft thesis §5.1.3, §6.2).

use super::rule::Rule;
use crate::observation::{CatchUpResult, Cluster, EndOfRun, Invariant, Subject, Violation};

/// Examines the follower that was cut off until it needed a snapshot.
#[derive(Debug, Default)]
pub(super) struct FollowerCatchUp;

impl Rule for FollowerCatchUp {
    const INVARIANT: Invariant =
        Invariant::new("SF", "a slow follower catches up although the load never pauses");
    const SUBJECTS: &[Subject] = &[];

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
        Err(Self::INVARIANT.violated(Some(*follower), text))
    }
}

#[cfg(test)]
mod tests {
    use hamok::NodeId;
    use hamok::operating::Index;

    use super::*;
    use crate::checkers::testing::{assert_violation, check_end, empty_end};
    use crate::observation::LoadResult;
    use crate::setup::SimTime;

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
        check_end(FollowerCatchUp, EndOfRun { catch_up: Some(&catch_up), ..empty_end() })
    }

    #[test]
    fn a_follower_that_keeps_up_is_accepted() {
        assert_eq!(check(|_| {}), Ok(()));
    }

    #[test]
    fn a_follower_that_stays_behind_is_reported() {
        assert_violation(check(|it| it.applied = Index::new(699)), "9.000000 s it had applied 699");
        assert_violation(check(|it| it.snapshots = 2), "it installed 2 more snapshots");
        assert_violation(check(|it| it.load.failure = Some("it failed".to_owned())), "it failed");
    }
}
