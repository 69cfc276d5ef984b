//! Checks that a new leader has all committed entries (Raft §5.4), and that no node votes for a
//! candidate whose log is less up to date than its own (Raft §5.4.1).

use std::collections::{BTreeMap, BTreeSet};

use hamok::{DurabilityClaim, EntryId, Output, Peer, Term};

use super::committed_log::CommittedLog;
use super::steps::{claims, elections};
use crate::observation::{Checker, Cluster, Invariant, Step, Subject, Violation};

/// Checks that a new leader has the last entry that was committed in an earlier term. By log
/// matching, it then has all earlier ones.
///
/// A wrong vote only does harm if the candidate wins and lacks a committed entry. Each vote is
/// therefore checked on its own, when it is first written.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct LeaderCompleteness {
    committed_log: CommittedLog,
    /// The end of each candidate's log when it requested votes.
    candidates: BTreeMap<(Peer, Term), EntryId>,
    voted: BTreeSet<(Peer, Term)>,
}

impl LeaderCompleteness {
    fn check_votes(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), Violation> {
        let image = &cluster.node(step.node).issued;
        for (envelope, claim) in claims(step) {
            if let DurabilityClaim::Voted { term, candidate } = claim
                && candidate == envelope.from().peer
            {
                self.candidates.insert((candidate, term), image.last());
            }
        }
        let writes = step.outputs.iter().any(|output| matches!(output, Output::Persist(_)));
        let (true, Some(voter), Some(candidate)) = (writes, image.peer(), image.vote()) else {
            return Ok(());
        };
        // Entries of the same term arrived after the vote, in the same step.
        let term = image.term();
        let own = if image.last().term < term { image.last() } else { step.before.last };
        if !self.voted.insert((voter, term)) || voter == candidate {
            return Ok(());
        }
        match self.candidates.get(&(candidate, term)) {
            Some(last) if (last.term, last.index) < (own.term, own.index) => {
                let text = format!(
                    "{voter}, whose log ends with {own}, votes in {term} for {candidate}, whose \
                     log ends with \
                     {last}"
                );
                Err(INVARIANT.violated(Some(step.node), text))
            }
            Some(_) | None => Ok(()),
        }
    }
}

impl Checker for LeaderCompleteness {
    fn invariant(&self) -> Invariant {
        INVARIANT
    }

    fn on_group_lost(&mut self) {
        *self = Self::default();
    }

    fn subject(&self) -> Subject {
        Subject::WRITE | Subject::COMMIT | Subject::UNUSUAL
    }

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), Violation> {
        self.check_votes(cluster, step)?;
        let log = &cluster.node(step.node).issued;
        for term in elections(step) {
            let committed = self.committed_log.last_before(term);
            if !self.committed_log.contains(log, committed) {
                let text = format!(
                    "the leader of {term} lacks the committed entry {committed}; its log ends \
                     with {}",
                    log.last()
                );
                return Err(INVARIANT.violated(Some(step.node), text));
            }
        }
        self.committed_log.update(cluster, step);
        Ok(())
    }
}

const INVARIANT: Invariant =
    Invariant::new("LC", "the log of a new leader contains all committed entries");

#[cfg(test)]
mod tests {
    use hamok::{Event, NodeId, Role, Stored};

    use super::*;
    use crate::checkers::testing::{RecordedStep, Recording, assert_accepts, assert_reports};

    fn elects_second_leader(step: &RecordedStep) -> bool {
        step.outputs.iter().any(|output| {
            matches!(
                output,
                Output::Event(Event::RoleChanged { term, role: Role::Leader }) if term.get() > 2
            )
        })
    }

    #[test]
    fn a_correct_group_is_accepted() {
        assert_accepts(LeaderCompleteness::default());
    }

    #[test]
    fn a_leader_without_a_committed_entry_is_reported() {
        let recording = Recording::correct().with_change(|step| {
            let found = elects_second_leader(step);
            if found {
                step.node_state().issued = Stored::new();
            }
            found
        });
        assert_reports(LeaderCompleteness::default(), &recording, "its log ends with 0@0");
    }

    #[test]
    fn a_vote_for_an_outdated_log_is_reported() {
        let recording = Recording::led_next_by(NodeId::new(2)).with_change(|step| {
            let requests_votes = step.before.term.get() > 2
                && step.envelopes().any(|envelope| envelope.kind() == "RequestVote");
            if requests_votes {
                step.node_state().issued = Stored::new();
            }
            requests_votes
        });
        assert_reports(LeaderCompleteness::default(), &recording, "whose log ends with 0@0");
    }
}
