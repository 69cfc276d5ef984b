//! Checks that term and vote are durable before a node sends the vote (Raft Figure 2, persistent
//! state).

use hamok::internal::DurabilityClaim;

use super::rule::Rule;
use super::steps::claims;
use crate::observation::{Cluster, Invariant, Step, Subject};

/// Examines the disk of each node that sends a vote. A request for votes implies a vote for the
/// sender.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct VoteDurability;

impl Rule for VoteDurability {
    const INVARIANT: Invariant = Invariant::new("VD", "a vote is durable before it is sent");
    const SUBJECTS: &[Subject] = &[Subject::UNUSUAL];

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        let disk = &cluster.node(step.node).confirmed;
        for (_, claim) in claims(step) {
            let DurabilityClaim::Voted { term, candidate } = claim else { continue };
            let is_durable = disk.term() == term && disk.vote() == Some(candidate);
            // In a later term, the node cannot vote for another candidate of this one.
            if is_durable || disk.term() > term {
                continue;
            }
            let vote = disk.vote().map_or_else(|| "no vote".to_owned(), |vote| vote.to_string());
            return Err(format!(
                "sent a vote for {candidate} in {term}, but the disk has {} and {vote}",
                disk.term()
            ));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use hamok::embedding::Stored;

    use super::*;
    use crate::checkers::testing::{Recording, assert_reports};

    #[test]
    fn a_vote_that_is_not_durable_is_reported() {
        for kind in ["RequestVote", "RequestVoteReply"] {
            let mut recording = Recording::correct();
            let step = recording.find_step(|step| step.sends(kind));
            step.node_state().confirmed = Stored::new();
            assert_reports::<VoteDurability>(&recording, "but the disk has t0 and no vote");
        }
    }

    #[test]
    fn a_durable_vote_for_another_candidate_is_reported() {
        let other = Recording::led_next_by(hamok::NodeId::new(3));
        let image = other.last_image(hamok::NodeId::new(3));
        let mut recording = Recording::led_next_by(hamok::NodeId::new(2));
        let step =
            recording.find_step(|it| it.sends("RequestVoteReply") && it.after.term == image.term());
        step.node_state().confirmed = image;
        assert_reports::<VoteDurability>(&recording, "but the disk has t3 and n3");
    }
}
