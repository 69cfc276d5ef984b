//! Checks that a leadership transfer succeeds in a healthy group (Raft thesis §3.10), and that no
//! write fails or waits for longer than the transfer may take.

use crate::observation::{Checker, Cluster, EndOfRun, Invariant, Step, Subject, Violation};

/// Examines the result of the transfer.
#[derive(Debug, Default)]
pub(super) struct LeadershipTransfer;

impl Checker for LeadershipTransfer {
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
        let Some(transfer) = end.transfer else { return Ok(()) };
        let (requested, deadline) = (transfer.requested, transfer.deadline);
        let bound = deadline.since(requested);
        let what = if let Some(failure) = &transfer.load.failure {
            failure.clone()
        } else if transfer.led.is_none_or(|led| led > deadline) {
            format!("at {deadline} the transfer was not complete")
        } else if transfer.load.longest > bound {
            format!("a write took {} µs, more than {bound} µs", transfer.load.longest)
        } else {
            return Ok(());
        };
        let to = transfer.to.map_or_else(|| "any voter".to_owned(), |to| to.to_string());
        let cut_off =
            transfer.cut_off.map_or_else(String::new, |id| format!(" while {id} was cut off"));
        let text = format!("a transfer to {to} was requested at {requested}{cut_off}; {what}");
        Err(INVARIANT.violated(transfer.to, text))
    }
}

const INVARIANT: Invariant =
    Invariant::new("TR", "a leadership transfer in a healthy group succeeds and costs no write");

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use hamok::NodeId;

    use super::*;
    use crate::history::History;
    use crate::observation::{LoadResult, TransferResult};
    use crate::setup::{Moment, SimTime};

    fn check(change: impl FnOnce(&mut TransferResult)) -> Result<(), Violation> {
        let mut transfer = TransferResult {
            to: Some(NodeId::new(2)),
            cut_off: None,
            requested: SimTime::from_secs(1),
            deadline: SimTime::from_secs(9),
            led: Some(SimTime::from_secs(9)),
            load: LoadResult { completed: 100, longest: 8_000_000, failure: None },
        };
        change(&mut transfer);
        let (moment, history) = (Moment::default(), &History::new());
        let transfer = Some(&transfer);
        let end =
            EndOfRun { moment, history, liveness: None, rejoin: None, transfer, catch_up: None };
        LeadershipTransfer.on_end(&Cluster { nodes: &BTreeMap::new() }, &end)
    }

    #[test]
    fn a_transfer_in_time_is_accepted() {
        assert_eq!(check(|_| {}), Ok(()));
    }

    #[test]
    fn a_failed_transfer_or_write_is_reported() {
        for (violation, words) in [
            (check(|it| it.led = None), "to n2 was requested at 1.000000 s; at 9.000000 s the"),
            (check(|it| it.led = Some(SimTime::from_secs(10))), "was not complete"),
            (check(|it| it.load.longest += 1), "a write took 8000001 µs"),
            (check(|it| it.load.failure = Some("a write failed".to_owned())), "a write failed"),
            (
                check(|it| {
                    (it.to, it.cut_off, it.led) = (None, Some(NodeId::new(3)), None);
                }),
                "to any voter was requested at 1.000000 s while n3 was cut off",
            ),
        ] {
            let violation = violation.expect_err(words);
            assert!(violation.text.contains(words), "{violation}");
        }
    }
}
