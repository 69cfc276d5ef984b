//! Checks that a node votes for at most one candidate per term, also over a crash (Raft §5.2).

use hamok::embedding::Peer;
use hamok::internal::{DurabilityClaim, SortedMap};
use hamok::operating::Term;

use super::rule::Rule;
use super::steps::claims;
use crate::observation::{Cluster, Invariant, Step, Subject};

/// Remembers every vote. A request for votes implies a vote for the sender.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct VoteUniqueness {
    votes: SortedMap<(Peer, Term), Peer>,
}

impl Rule for VoteUniqueness {
    const INVARIANT: Invariant =
        Invariant::new("VU", "a node votes for at most one candidate per term");
    const SUBJECTS: &[Subject] = &[Subject::UNUSUAL];

    fn on_step(&mut self, _: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        for (envelope, claim) in claims(step) {
            let DurabilityClaim::Voted { term, candidate } = claim else { continue };
            let voter = envelope.from().peer;
            let first = *self.votes.entry((voter, term)).or_insert(candidate);
            if first != candidate {
                return Err(format!("{voter} voted for {first} and {candidate} in {term}"));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use hamok::NodeId;

    use super::*;
    use crate::checkers::testing::{RecordedStep, Recording, assert_reports};

    #[test]
    fn a_second_vote_in_a_term_is_reported() {
        let elects =
            |step: &RecordedStep, kind: &str| step.before.term.get() > 2 && step.sends(kind);
        // In one recording n3 votes for n2. In the other it is a candidate itself.
        let other = Recording::led_next_by(NodeId::new(3));
        let request =
            other.steps().find(|step| elects(step, "RequestVote")).expect("n3 is a candidate");

        let mut recording = Recording::led_next_by(NodeId::new(2));
        let step = recording.find_step(|step| elects(step, "RequestVoteReply"));
        step.outputs.extend(request.outputs.clone());
        assert_reports::<VoteUniqueness>(&recording, "voted for");
    }
}
