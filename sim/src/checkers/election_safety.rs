//! Checks that each term has at most one leader, and that it was elected by a quorum (Raft §5.2).

use std::collections::BTreeMap;

use hamok::{Identity, Input, NodeId, Peer, Role, Status, Term};

use super::steps::{elections, is_quorum};
use crate::observation::{Checker, Cluster, Invariant, Step, Subject, Violation};

/// Remembers the leader of each term. A restarted node counts as another one, because it cannot win
/// the same term twice.
///
/// Also remembers every durable vote. A leader that counted invalid votes could be the only one of
/// its term by chance.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct ElectionSafety {
    leaders: BTreeMap<Term, Identity>,
    votes: BTreeMap<(Peer, Term), Peer>,
}

impl ElectionSafety {
    fn record_vote(&mut self, cluster: &Cluster<'_>, node: NodeId) {
        let confirmed = &cluster.node(node).confirmed;
        if let (Some(voter), Some(candidate)) = (confirmed.peer(), confirmed.vote()) {
            self.votes.insert((voter, confirmed.term()), candidate);
        }
    }

    fn check_winner(&mut self, term: Term, after: &Status) -> Result<(), Violation> {
        self.check_unique(term, after.identity)?;
        let winner = after.identity.peer;
        let voted = |voter| self.votes.get(&(voter, term)) == Some(&winner);
        if is_quorum(&after.configuration, voted) {
            return Ok(());
        }
        let voters: Vec<NodeId> =
            after.configuration.voters().filter(|&peer| voted(peer)).map(|peer| peer.id).collect();
        let text = format!(
            "{winner} leads {term} in {} with the durable votes of {voters:?}",
            after.configuration
        );
        Err(INVARIANT.violated(Some(winner.id), text))
    }

    fn check_unique(&mut self, term: Term, leader: Identity) -> Result<(), Violation> {
        let first = *self.leaders.entry(term).or_insert(leader);
        if first == leader {
            return Ok(());
        }
        let text = format!("{term} has two leaders, {first} and {leader}");
        Err(INVARIANT.violated(Some(leader.peer.id), text))
    }
}

impl Checker for ElectionSafety {
    fn invariant(&self) -> Invariant {
        INVARIANT
    }

    fn on_group_lost(&mut self) {
        self.leaders.clear();
    }

    fn subject(&self) -> Subject {
        Subject::CONFIRMATION | Subject::UNUSUAL
    }

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), Violation> {
        if step.inputs.iter().any(|input| matches!(input, Input::Persisted(_))) {
            self.record_vote(cluster, step.node);
        }
        elections(step).try_for_each(|term| self.check_winner(term, step.after))?;
        let changed = (step.before.role, step.before.term) != (step.after.role, step.after.term);
        match step.after.role {
            Role::Leader if changed => self.check_unique(step.after.term, step.after.identity),
            Role::Leader | Role::Follower | Role::PreCandidate | Role::Candidate => Ok(()),
        }
    }

    fn on_start(&mut self, cluster: &Cluster<'_>, node: NodeId) -> Result<(), Violation> {
        self.record_vote(cluster, node);
        match &cluster.node(node).status {
            Some(status) if status.role == Role::Leader => {
                self.check_unique(status.term, status.identity)
            }
            Some(_) | None => Ok(()),
        }
    }
}

const INVARIANT: Invariant =
    Invariant::new("ES", "each term has at most one leader, elected by a quorum");

#[cfg(test)]
mod tests {
    use hamok::{Event, Output};

    use super::*;
    use crate::checkers::testing::{Recording, assert_accepts, assert_reports};

    #[test]
    fn a_correct_group_is_accepted() {
        assert_accepts(ElectionSafety::default());
    }

    #[test]
    fn a_second_leader_of_a_term_is_reported() {
        let follows = |status: &hamok::Status| {
            status.role == Role::Follower
                && status.leader.is_some_and(|l| l != status.identity.peer.id)
        };
        let event = Recording::correct().with_change(|step| {
            let found = follows(&step.after);
            if found {
                let (term, role) = (step.after.term, Role::Leader);
                step.outputs.push(Output::Event(Event::RoleChanged { term, role }));
            }
            found
        });
        assert_reports(ElectionSafety::default(), &event, "has two leaders");
        let without_event = Recording::correct().with_change(|step| {
            let found = follows(&step.before) && step.before.term == step.after.term;
            if found {
                step.after.role = Role::Leader;
            }
            found
        });
        assert_reports(ElectionSafety::default(), &without_event, "has two leaders");
    }

    #[test]
    fn a_leader_without_the_votes_of_a_quorum_is_reported() {
        let recording = Recording::correct().with_change(|step| {
            let found = step.after.role == Role::Follower;
            if found {
                let (term, role) = (Term::new(99), Role::Leader);
                step.outputs.push(Output::Event(Event::RoleChanged { term, role }));
            }
            found
        });
        assert_reports(ElectionSafety::default(), &recording, "with the durable votes of []");
    }
}
