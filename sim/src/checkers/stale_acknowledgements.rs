//! Checks that a leader rejects acknowledgements of earlier terms (Raft §5.1).
//!
//! Their sender may have replaced the entries since. That rarely leads to a wrong commit, so this
//! checker does not wait for one.

use hamok::{DurabilityClaim, Role};

use crate::observation::{Checker, Cluster, Invariant, Step, Subject, Violation};

/// Examines the number of envelopes that a leader has dropped.
#[derive(Debug, Default)]
pub(super) struct StaleAcknowledgements;

impl Checker for StaleAcknowledgements {
    fn invariant(&self) -> Invariant {
        INVARIANT
    }

    fn subject(&self) -> Subject {
        Subject::LEADER
    }

    fn on_step(&mut self, _: &Cluster<'_>, step: &Step<'_>) -> Result<(), Violation> {
        let Step { before, after, .. } = step;
        for envelope in step.received() {
            if let Some(DurabilityClaim::Matched { term, .. }) = envelope.durability_claim()
                && term < before.term
                && before.role == Role::Leader
                && before.counters.drops == after.counters.drops
            {
                let text = format!("the leader of {} has accepted {envelope}", before.term);
                return Err(INVARIANT.violated(Some(step.node), text));
            }
        }
        Ok(())
    }
}

const INVARIANT: Invariant =
    Invariant::new("CT", "a leader rejects acknowledgements from an earlier term");

#[cfg(test)]
mod tests {
    use hamok::Input;

    use super::*;
    use crate::checkers::testing::{Recording, assert_accepts, assert_reports};

    #[test]
    fn a_correct_group_is_accepted() {
        assert_accepts(StaleAcknowledgements);
    }

    #[test]
    fn an_accepted_acknowledgement_of_an_earlier_term_is_reported() {
        let recording = Recording::correct().with_change(|step| {
            let found = step.commits_as_leader() && matches!(step.inputs[..], [Input::Receive(_)]);
            if found {
                step.before.term = step.before.term.next();
            }
            found
        });
        assert_reports(StaleAcknowledgements, &recording, "has accepted");
    }
}
