//! Waits until a node can serve.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use hamok::{Failure, MemberRole, Problem, ProblemKind, Status};

use crate::polls::Condition;
use crate::retry::Persistence;
use crate::shared::Shared;
use crate::watch::unless;

/// The time before a node that will vote is checked again.
const VOTER_INTERVAL: Duration = Duration::from_millis(20);

pub(crate) async fn ready(shared: &Arc<Shared>) -> Result<(), Failure> {
    let mut ready = pin!(become_ready(shared));
    let mut result = shared.timeout(Condition::Obstructed.interval(shared), &mut ready).await;
    loop {
        if let Some(result) = result {
            return result;
        }
        if let Some(problem) = obstacle(shared.host.status()) {
            return Err(Failure::Problem(Box::new(problem)));
        }
        result = unless(Condition::Obstructed.polled(shared), &mut ready).await;
    }
}

async fn become_ready(shared: &Shared) -> Result<(), Failure> {
    loop {
        shared.call(hamok::ready(), Persistence::Retry).await?;
        // A node that has lost its data does not vote until the group has replaced it.
        if !will_vote(&shared.host.status()) || shared.host.gets_no_vote() {
            return Ok(());
        }
        shared.sleep(VOTER_INTERVAL).await;
    }
}

/// Whether the group is about to make the node a voter.
fn will_vote(status: &Status) -> bool {
    status.configuration.member(status.identity.peer).is_some_and(|member| {
        matches!(member.role, MemberRole::Incoming | MemberRole::Learner { promote: true, .. })
    })
}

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
