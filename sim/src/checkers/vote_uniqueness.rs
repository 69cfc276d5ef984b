//! Checks that a node votes for at most one candidate per term, also over a crash (Raft §5.2).

use std::collections::BTreeMap;

use hamok::{DurabilityClaim, Peer, Term};

use super::steps::claims;
use crate::observation::{Checker, Cluster, Invariant, Step, Subject, Violation};

/// Remembers every vote. A request for votes implies a vote for the sender.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct VoteUniqueness {
    votes: BTreeMap<(Peer, Term), Peer>,
}

impl Checker for VoteUniqueness {
    fn invariant(&self) -> Invariant {
        INVARIANT
    }

    fn subject(&self) -> Subject {
        Subject::UNUSUAL
    }

    fn on_step(&mut self, _: &Cluster<'_>, step: &Step<'_>) -> Result<(), Violation> {
        for (envelope, claim) in claims(step) {
            let DurabilityClaim::Voted { term, candidate } = claim else { continue };
            let voter = envelope.from().peer;
            let first = *self.votes.entry((voter, term)).or_insert(candidate);
            if first != candidate {
                let text = format!("{voter} voted for {first} and {candidate} in {term}");
                return Err(INVARIANT.violated(Some(step.node), text));
            }
        }
        Ok(())
    }
}

const INVARIANT: Invariant =
    Invariant::new("VU", "a node votes for at most one candidate per term");

#[cfg(test)]
mod tests {
    use hamok::{NodeId, Output};

    use super::*;
    use crate::checkers::testing::{RecordedStep, Recording, assert_accepts, assert_reports};

    #[test]
    fn a_correct_group_is_accepted() {
        assert_accepts(VoteUniqueness::default());
    }

    #[test]
    fn a_second_vote_in_a_term_is_reported() {
        let elects = |step: &RecordedStep, kind: &str| {
            step.before.term.get() > 2 && step.envelopes().any(|envelope| envelope.kind() == kind)
        };
        // In one recording n3 votes for n2. In the other it is a candidate itself.
        let other = Recording::led_next_by(NodeId::new(3));
        let request =
            other.steps().find(|step| elects(step, "RequestVote")).expect("n3 is a candidate");
        let request: Vec<Output> = request.outputs.clone();
        let recording = Recording::led_next_by(NodeId::new(2)).with_change(|step| {
            let votes = elects(step, "RequestVoteReply");
            if votes {
                step.outputs.extend(request.clone());
            }
            votes
        });
        assert_reports(VoteUniqueness::default(), &recording, "voted for");
    }
}
