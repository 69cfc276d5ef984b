//! Checks that a node that was isolated from a healthy group and returns changes neither the term
//! nor the leader (Raft thesis §4.2.3, §9.6). If it returns with an old copy of its disk, it must go
//! out of service.

use super::rule::Rule;
use crate::observation::{Cluster, EndOfRun, Invariant, RejoinResult, Subject, Violation};

/// Examines the result of the isolation.
#[derive(Debug, Default)]
pub(super) struct RejoinStability;

impl Rule for RejoinStability {
    const INVARIANT: Invariant =
        Invariant::new("ST", "an isolated node that returns does not disturb the group");
    const SUBJECTS: &[Subject] = &[];

    fn on_end(&mut self, _: &Cluster<'_>, end: &EndOfRun<'_>) -> Result<(), Violation> {
        let Some(rejoin) = end.rejoin else { return Ok(()) };
        let RejoinResult { isolated, leader_before, term_before, term_after, .. } = rejoin;
        let other_leader =
            rejoin.leaders_after.iter().find(|(_, leader)| **leader != Some(*leader_before));
        let what = if rejoin.has_old_copy != rejoin.is_out_of_service {
            match rejoin.has_old_copy {
                true => "its disk was an old copy, but it is in service".to_owned(),
                false => "it is out of service".to_owned(),
            }
        } else if term_after != term_before {
            format!("the term changed from {term_before} to {term_after}")
        } else if let Some((node, leader)) = other_leader {
            let leader = leader.map_or_else(|| "no leader".to_owned(), |leader| leader.to_string());
            format!("{node} follows {leader} instead of {leader_before}")
        } else {
            return Ok(());
        };
        let text = format!(
            "{isolated} was isolated from {} to {}, and then {what}",
            rejoin.cut, rejoin.returned
        );
        Err(Self::INVARIANT.violated(Some(*isolated), text))
    }
}

#[cfg(test)]
mod tests {
    use hamok::NodeId;
    use hamok::operating::Term;

    use super::*;
    use crate::checkers::testing::{assert_violation, check_end, empty_end};
    use crate::setup::SimTime;

    fn check(change: impl FnOnce(&mut RejoinResult)) -> Result<(), Violation> {
        let leader = NodeId::new(1);
        let mut rejoin = RejoinResult {
            isolated: NodeId::new(3),
            leader_before: leader,
            term_before: Term::new(4),
            cut: SimTime::from_secs(5),
            returned: SimTime::from_secs(9),
            has_old_copy: false,
            is_out_of_service: false,
            term_after: Term::new(4),
            leaders_after: [1, 2, 3].map(|id| (NodeId::new(id), Some(leader))).into(),
        };
        change(&mut rejoin);
        check_end(RejoinStability, EndOfRun { rejoin: Some(&rejoin), ..empty_end() })
    }

    #[test]
    fn a_return_without_effect_is_accepted() {
        assert_eq!(check(|_| {}), Ok(()));
    }

    #[test]
    fn a_changed_term_or_leader_is_reported() {
        assert_violation(check(|it| it.term_after = Term::new(5)), "term changed from t4 to t5");
        let following = |leader| check(|it| _ = it.leaders_after.insert(NodeId::new(2), leader));
        assert_violation(following(Some(NodeId::new(3))), "n2 follows n3 instead of n1");
        assert_violation(following(None), "n2 follows no leader");
        assert_violation(check(|it| it.has_old_copy = true), "an old copy, but it is in service");
        assert_violation(check(|it| it.is_out_of_service = true), "it is out of service");
    }
}
