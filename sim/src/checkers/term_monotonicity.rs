//! Checks that the durable term never decreases, and that the durable vote never changes within a
//! term (Raft Figure 2, persistent state).

use std::collections::BTreeMap;

use hamok::{NodeId, Peer, Stored, Term};

use crate::observation::{Checker, Cluster, Invariant, Step, Subject, Violation};

/// Remembers the last durable term and vote of every node, over restarts. A new incarnation starts
/// from nothing.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct TermMonotonicity {
    durable: BTreeMap<NodeId, DurableVote>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct DurableVote {
    peer: Option<Peer>,
    term: Term,
    vote: Option<Peer>,
}

impl TermMonotonicity {
    fn update(&mut self, node: NodeId, disk: &Stored) -> Result<(), Violation> {
        let new = DurableVote { peer: disk.peer(), term: disk.term(), vote: disk.vote() };
        let Some(old) = self.durable.insert(node, new) else { return Ok(()) };
        if new == old || new.peer != old.peer {
            return Ok(());
        }
        let text = if new.term < old.term {
            format!("the durable term decreased from {} to {}", old.term, new.term)
        } else if new.term == old.term && old.vote.is_some_and(|vote| new.vote != Some(vote)) {
            format!(
                "the durable vote in {} changed from {} to {}",
                new.term,
                named(old.vote),
                named(new.vote)
            )
        } else {
            return Ok(());
        };
        Err(INVARIANT.violated(Some(node), text))
    }
}

impl Checker for TermMonotonicity {
    fn invariant(&self) -> Invariant {
        INVARIANT
    }

    fn subject(&self) -> Subject {
        Subject::CONFIRMATION
    }

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), Violation> {
        self.update(step.node, &cluster.node(step.node).confirmed)
    }

    fn on_old_copy(&mut self, node: NodeId) {
        self.durable.remove(&node);
    }

    fn on_start(&mut self, cluster: &Cluster<'_>, node: NodeId) -> Result<(), Violation> {
        self.update(node, &cluster.node(node).confirmed)
    }
}

fn named(vote: Option<Peer>) -> String {
    vote.map_or_else(|| "none".to_owned(), |candidate| candidate.to_string())
}

const INVARIANT: Invariant = Invariant::new(
    "TM",
    "durable terms never decrease, and a durable vote never changes within its term",
);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::testing::{Recording, assert_accepts, assert_reports};

    #[test]
    fn a_correct_group_is_accepted() {
        assert_accepts(TermMonotonicity::default());
    }

    #[test]
    fn a_decreasing_term_is_reported() {
        let early = Recording::correct();
        let early = early.steps().map(|step| &step.nodes[&NodeId::new(1)].confirmed);
        let early = early.filter(|disk| disk.term().get() == 1).last().cloned();
        let early = early.expect("a group starts with term 1");
        let recording = Recording::correct().with_change(|step| {
            let found = step.node == NodeId::new(1) && step.before.term.get() > 2;
            if found {
                step.node_state().confirmed = early.clone();
            }
            found
        });
        assert_reports(TermMonotonicity::default(), &recording, "the durable term decreased");
    }

    #[test]
    fn a_changed_vote_is_reported() {
        let [one, other] = [2, 3].map(|id| Recording::led_next_by(NodeId::new(id)));
        let node = NodeId::new(2);
        let swapped = other.last_image(node);
        let last = one.steps().filter(|step| step.node == node).count();
        let mut steps = 0;
        let recording = one.with_change(|step| {
            steps += usize::from(step.node == node);
            let found = steps == last;
            if found {
                assert_eq!(step.node_state().confirmed.term(), swapped.term());
                step.node_state().confirmed = swapped.clone();
            }
            found
        });
        assert_reports(TermMonotonicity::default(), &recording, "the durable vote in");
    }
}
