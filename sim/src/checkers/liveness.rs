//! Checks that the group recovers after the faults end: within 20 maximum election timeouts the
//! nodes agree, and the group serves writes and reads.

use crate::observation::{
    Checker, Cluster, EndOfRun, Invariant, LivenessResult, Step, Subject, Violation,
};
use crate::setup::SimTime;

/// Examines the result of the liveness phase.
#[derive(Debug)]
pub(super) struct Liveness;

impl Checker for Liveness {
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
        Err(INVARIANT.violated(None, text))
    }
}

const INVARIANT: Invariant = Invariant::new("LV", "the group recovers after the faults end");

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use hamok::NodeId;

    use super::*;
    use crate::history::History;
    use crate::setup::Moment;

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
        let (moment, history) = (Moment::default(), &History::new());
        let end = EndOfRun {
            moment,
            history,
            liveness: Some(&liveness),
            rejoin: None,
            transfer: None,
            catch_up: None,
        };
        Liveness.on_end(&Cluster { nodes: &BTreeMap::new() }, &end)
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
            for (violation, words) in [
                (check(|it| it.write_served = when), "[n1, n3]: no write was served"),
                (check(|it| it.read_served = when), "no read was served"),
                (
                    check(|it| {
                        it.agreed = when;
                        it.disagreement = "two leaders".to_owned();
                    }),
                    "they do not agree: two leaders",
                ),
            ] {
                let violation = violation.expect_err(words);
                assert!(violation.text.contains(words), "{violation}");
            }
        }
    }
}
