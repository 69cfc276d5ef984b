//! Checks that each term has at most one leader, and that it was elected by a quorum (Raft §5.2).

use hamok::NodeId;
use hamok::embedding::{Identity, Input, Peer};
use hamok::internal::SortedMap;
use hamok::operating::{Role, Status, Term};

use super::rule::Rule;
use super::steps::{elections, is_quorum};
use crate::observation::{Cluster, Invariant, Step, Subject};

/// Remembers the leader of each term. A restarted node counts as another one, because it cannot win
/// the same term twice.
///
/// Also remembers every durable vote. A leader that counted invalid votes could be the only one of
/// its term by chance.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct ElectionSafety {
    leaders: SortedMap<Term, Identity>,
    votes: SortedMap<(Peer, Term), Peer>,
}

impl ElectionSafety {
    fn record_vote(&mut self, cluster: &Cluster<'_>, node: NodeId) {
        let confirmed = &cluster.node(node).confirmed;
        if let (Some(voter), Some(candidate)) = (confirmed.peer(), confirmed.vote()) {
            self.votes.insert((voter, confirmed.term()), candidate);
        }
    }

    fn check_winner(&mut self, term: Term, after: &Status) -> Result<(), String> {
        self.check_unique(term, after.identity)?;
        let winner = after.identity.peer;
        let voted = |voter| self.votes.get(&(voter, term)) == Some(&winner);
        if is_quorum(&after.configuration, voted) {
            return Ok(());
        }
        let voters: Vec<NodeId> =
            after.configuration.voters().filter(|&peer| voted(peer)).map(|peer| peer.id).collect();
        Err(format!(
            "{winner} leads {term} in {} with the durable votes of {voters:?}",
            after.configuration
        ))
    }

    fn check_unique(&mut self, term: Term, leader: Identity) -> Result<(), String> {
        let first = *self.leaders.entry(term).or_insert(leader);
        if first == leader {
            return Ok(());
        }
        Err(format!("{term} has two leaders, {first} and {leader}"))
    }
}

impl Rule for ElectionSafety {
    const INVARIANT: Invariant =
        Invariant::new("ES", "each term has at most one leader, elected by a quorum");
    const SUBJECTS: &[Subject] = &[Subject::CONFIRMATION, Subject::UNUSUAL];

    fn on_group_lost(&mut self) {
        self.leaders.clear();
    }

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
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

    fn on_start(&mut self, cluster: &Cluster<'_>, node: NodeId) -> Result<(), String> {
        self.record_vote(cluster, node);
        match &cluster.node(node).status {
            Some(status) if status.role == Role::Leader => {
                self.check_unique(status.term, status.identity)
            }
            Some(_) | None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use hamok::embedding::Output;
    use hamok::events::Event;

    use super::*;
    use crate::checkers::testing::{Recording, assert_reports};

    #[test]
    fn a_second_leader_of_a_term_is_reported() {
        let follows = |status: &hamok::operating::Status| {
            status.role == Role::Follower
                && status.leader.is_some_and(|l| l != status.identity.peer.id)
        };
        let mut event = Recording::correct();
        let step = event.find_step(|step| follows(&step.after));
        let (term, role) = (step.after.term, Role::Leader);
        step.outputs.push(Output::Event(Event::RoleChanged { term, role }));
        assert_reports::<ElectionSafety>(&event, "has two leaders");
        let mut without_event = Recording::correct();
        let step = without_event
            .find_step(|step| follows(&step.before) && step.before.term == step.after.term);
        step.after.role = Role::Leader;
        assert_reports::<ElectionSafety>(&without_event, "has two leaders");
    }

    #[test]
    fn a_leader_without_the_votes_of_a_quorum_is_reported() {
        let mut recording = Recording::correct();
        let step = recording.find_step(|step| step.after.role == Role::Follower);
        let (term, role) = (Term::new(99), Role::Leader);
        step.outputs.push(Output::Event(Event::RoleChanged { term, role }));
        assert_reports::<ElectionSafety>(&recording, "with the durable votes of []");
    }
}
