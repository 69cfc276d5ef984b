//! Checks that the group recovers after the faults end: within 20 maximum election timeouts the
//! nodes agree, and the group serves writes and reads.

use super::rule::Rule;
use crate::observation::{Cluster, EndOfRun, Invariant, LivenessResult, Subject, Violation};
use crate::setup::SimTime;

/// Examines the result of the liveness phase.
#[derive(Debug, Default)]
pub(super) struct Liveness;

impl Rule for Liveness {
    const INVARIANT: Invariant = Invariant::new("LV", "the group recovers after the faults end");
    const SUBJECTS: &[Subject] = &[];

    fn on_end(&mut self, _: &Cluster<'_>, end: &EndOfRun<'_>) -> Result<(), Violation> {
        let Some(liveness) = end.liveness else { return Ok(()) };
        let LivenessResult { agreed, write_served, read_served, disagreement, .. } = liveness;
        let late = |when: &Option<SimTime>| when.is_none_or(|when| when > liveness.deadline);
        let what = if late(agreed) {
            format!("they do not agree: {disagreement}")
        } else if late(write_served) {
            "no write was served".to_owned()
        } else if late(read_served) {
            "no read was served".to_owned()
        } else {
            return Ok(());
        };
        let healthy: Vec<String> = liveness.healthy.iter().map(ToString::to_string).collect();
        let text = format!(
            "from {} to {}, with the healthy nodes [{}]: {what}",
            liveness.began,
            liveness.deadline,
            healthy.join(", ")
        );
        Err(Self::INVARIANT.violated(None, text))
    }
}

#[cfg(test)]
mod tests {
    use hamok::NodeId;

    use super::*;
    use crate::checkers::testing::{assert_violation, check_end, empty_end};

    fn check(change: impl FnOnce(&mut LivenessResult)) -> Result<(), Violation> {
        let served = Some(SimTime::from_secs(9));
        let mut liveness = LivenessResult {
            began: SimTime::from_secs(5),
            deadline: SimTime::from_secs(10),
            healthy: [1, 3].map(NodeId::new).into(),
            write_served: served,
            read_served: served,
            agreed: served,
            disagreement: String::new(),
        };
        change(&mut liveness);
        check_end(Liveness, EndOfRun { liveness: Some(&liveness), ..empty_end() })
    }

    #[test]
    fn a_recovery_in_time_is_accepted() {
        assert_eq!(check(|_| {}), Ok(()));
        assert_eq!(check(|liveness| liveness.agreed = Some(liveness.deadline)), Ok(()));
    }

    #[test]
    fn a_late_or_incomplete_recovery_is_reported() {
        let late = Some(SimTime::from_secs(11));
        for when in [None, late] {
            assert_violation(check(|it| it.write_served = when), "[n1, n3]: no write was served");
            assert_violation(check(|it| it.read_served = when), "no read was served");
            let split = check(|it| (it.agreed, it.disagreement) = (when, "two leaders".to_owned()));
            assert_violation(split, "they do not agree: two leaders");
        }
    }
}
