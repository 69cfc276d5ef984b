//! The problems with which a node cannot become ready.

use hamok::operating::{Problem, ProblemKind, Status};

/// Returns the problem of a node if waiting cannot make it ready.
pub(crate) fn obstacle(status: Status) -> Option<Problem> {
    use ProblemKind::{
        DiskSlow, MessageTooLarge, Removed, SecondGroup, SlowNetwork, SnapshotTooLarge, Waiting,
    };
    status.problem.filter(|problem| {
        // The group may have added a removed node again, which only the result of a call shows.
        let may_pass = matches!(
            problem.kind(),
            Removed | SecondGroup | Waiting | SlowNetwork | MessageTooLarge | DiskSlow
        );
        problem.kind() == SnapshotTooLarge || status.leader.is_none() && !may_pass
    })
}

#[cfg(test)]
mod tests {
    use hamok::{Cluster, Ticks};

    use super::*;

    #[test]
    fn a_problem_that_may_pass_is_no_obstacle() {
        let mut cluster = Cluster::new(2).expect("the size is valid");
        cluster.crash(2);
        cluster.advance(Ticks::new(100));
        let mut status = cluster.node(1).status();
        assert!(status.problem.is_some() && status.leader.is_none());
        assert_eq!(obstacle(status.clone()), None);
        for (kind, may_pass) in [
            (ProblemKind::SlowNetwork, true),
            (ProblemKind::MessageTooLarge, true),
            (ProblemKind::SecondGroup, true),
            (ProblemKind::DiskSlow, true),
            (ProblemKind::MajorityLost, false),
        ] {
            status.problem = Some(Problem::new(kind, ""));
            assert_eq!(obstacle(status.clone()).is_none(), may_pass, "{kind:?}");
        }
    }
}
