//! Checks that a leader rejects acknowledgements of earlier terms (Raft §5.1).
//!
//! Their sender may have replaced the entries since. That rarely leads to a wrong commit, so this
//! checker does not wait for one.

use hamok::internal::DurabilityClaim;
use hamok::operating::Role;

use super::rule::Rule;
use crate::observation::{Cluster, Invariant, Step, Subject};

/// Examines the number of envelopes that a leader has dropped.
#[derive(Debug, Default)]
pub(super) struct StaleAcknowledgements;

impl Rule for StaleAcknowledgements {
    const INVARIANT: Invariant =
        Invariant::new("CT", "a leader rejects acknowledgements from an earlier term");
    const SUBJECTS: &[Subject] = &[Subject::LEADER];

    fn on_step(&mut self, _: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        let Step { before, after, .. } = step;
        for envelope in step.received() {
            if let Some(DurabilityClaim::Matched { term, .. }) = envelope.durability_claim()
                && term < before.term
                && before.role == Role::Leader
                && before.counters.drops == after.counters.drops
            {
                return Err(format!("the leader of {} has accepted {envelope}", before.term));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use hamok::embedding::Input;

    use super::*;
    use crate::checkers::testing::{Recording, assert_reports};

    #[test]
    fn an_accepted_acknowledgement_of_an_earlier_term_is_reported() {
        let mut recording = Recording::correct();
        let step = recording.find_step(|step| {
            step.commits_as_leader() && matches!(step.inputs[..], [Input::Receive(_)])
        });
        step.before.term = step.before.term.next();
        assert_reports::<StaleAcknowledgements>(&recording, "has accepted");
    }
}
