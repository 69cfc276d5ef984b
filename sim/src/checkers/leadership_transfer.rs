//! Checks that a leadership transfer succeeds in a healthy group (Raft thesis §3.10), and that no
//! write fails or waits for longer than the transfer may take.

use super::rule::Rule;
use crate::observation::{Cluster, EndOfRun, Invariant, Subject, Violation};

/// Examines the result of the transfer.
#[derive(Debug, Default)]
pub(super) struct LeadershipTransfer;

impl Rule for LeadershipTransfer {
    const INVARIANT: Invariant = Invariant::new(
        "TR",
        "a leadership transfer in a healthy group succeeds and costs no write",
    );
    const SUBJECTS: &[Subject] = &[];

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
        Err(Self::INVARIANT.violated(transfer.to, text))
    }
}

#[cfg(test)]
mod tests {
    use hamok::NodeId;

    use super::*;
    use crate::checkers::testing::{assert_violation, check_end, empty_end};
    use crate::observation::{LoadResult, TransferResult};
    use crate::setup::SimTime;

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
        check_end(LeadershipTransfer, EndOfRun { transfer: Some(&transfer), ..empty_end() })
    }

    #[test]
    fn a_transfer_in_time_is_accepted() {
        assert_eq!(check(|_| {}), Ok(()));
    }

    #[test]
    fn a_failed_transfer_or_write_is_reported() {
        let pending = check(|it| it.led = None);
        assert_violation(pending, "to n2 was requested at 1.000000 s; at 9.000000 s the");
        assert_violation(check(|it| it.led = Some(SimTime::from_secs(10))), "was not complete");
        assert_violation(check(|it| it.load.longest += 1), "a write took 8000001 µs");
        assert_violation(check(|it| it.load.failure = Some("it failed".to_owned())), "it failed");
        let to_any = check(|it| (it.to, it.cut_off, it.led) = (None, Some(NodeId::new(3)), None));
        assert_violation(to_any, "to any voter was requested at 1.000000 s while n3 was cut off");
    }
}
