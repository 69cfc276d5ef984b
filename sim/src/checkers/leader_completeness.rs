//! Checks that a new leader has all committed entries (Raft §5.4), and that no node votes for a
//! candidate whose log is less up to date than its own (Raft §5.4.1).

use hamok::embedding::Peer;
use hamok::internal::{DurabilityClaim, SortedMap, SortedSet};
use hamok::operating::{EntryId, Term};

use super::committed_log::CommittedLog;
use super::rule::Rule;
use super::steps::{claims, elections, writes};
use crate::observation::{Cluster, Invariant, Step, Subject};

/// Checks that a new leader has the last entry that was committed in an earlier term. By log
/// matching, it then has all earlier ones.
///
/// A wrong vote only does harm if the candidate wins and lacks a committed entry. Each vote is
/// therefore checked on its own, when it is first written.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct LeaderCompleteness {
    committed_log: CommittedLog,
    /// The end of each candidate's log when it requested votes.
    candidates: SortedMap<(Peer, Term), EntryId>,
    voted: SortedSet<(Peer, Term)>,
}

impl LeaderCompleteness {
    fn check_votes(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        let image = &cluster.node(step.node).issued;
        for (envelope, claim) in claims(step) {
            if let DurabilityClaim::Voted { term, candidate } = claim
                && candidate == envelope.from().peer
            {
                self.candidates.insert((candidate, term), image.last());
            }
        }

        let (true, Some(voter), Some(candidate)) = (writes(step), image.peer(), image.vote())
        else {
            return Ok(());
        };
        // Entries of the same term arrived after the vote, in the same step.
        let term = image.term();
        let own = if image.last().term < term { image.last() } else { step.before.last };
        if !self.voted.insert((voter, term)) || voter == candidate {
            return Ok(());
        }
        match self.candidates.get(&(candidate, term)) {
            Some(last) if (last.term, last.index) < (own.term, own.index) => Err(format!(
                "{voter}, whose log ends with {own}, votes in {term} for {candidate}, whose \
                 log ends with {last}"
            )),
            Some(_) | None => Ok(()),
        }
    }
}

impl Rule for LeaderCompleteness {
    const INVARIANT: Invariant =
        Invariant::new("LC", "the log of a new leader contains all committed entries");
    const SUBJECTS: &[Subject] = &[Subject::WRITE, Subject::COMMIT, Subject::UNUSUAL];
    const IS_PER_GROUP: bool = true;

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        self.check_votes(cluster, step)?;
        let log = &cluster.node(step.node).issued;
        for term in elections(step) {
            let committed = self.committed_log.last_before(term);
            if !self.committed_log.contains(log, committed) {
                return Err(format!(
                    "the leader of {term} lacks the committed entry {committed}; its log ends \
                     with {}",
                    log.last()
                ));
            }
        }
        self.committed_log.update(cluster, step);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use hamok::NodeId;
    use hamok::embedding::Stored;

    use super::*;
    use crate::checkers::testing::{RecordedStep, Recording, assert_reports};

    fn elects_second_leader(step: &RecordedStep) -> bool {
        elections(&step.as_step()).any(|term| term.get() > 2)
    }

    #[test]
    fn a_leader_without_a_committed_entry_is_reported() {
        let mut recording = Recording::correct();
        recording.find_step(elects_second_leader).node_state().issued = Stored::new();
        assert_reports::<LeaderCompleteness>(&recording, "its log ends with 0@0");
    }

    #[test]
    fn a_vote_for_an_outdated_log_is_reported() {
        let mut recording = Recording::led_next_by(NodeId::new(2));
        let step =
            recording.find_step(|step| step.before.term.get() > 2 && step.sends("RequestVote"));
        step.node_state().issued = Stored::new();
        assert_reports::<LeaderCompleteness>(&recording, "whose log ends with 0@0");
    }
}
