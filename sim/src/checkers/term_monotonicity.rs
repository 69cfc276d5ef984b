//! Checks that the durable term never decreases, and that the durable vote never changes within a
//! term (Raft Figure 2, persistent state).

use hamok::NodeId;
use hamok::embedding::{Peer, Stored};
use hamok::internal::SortedMap;
use hamok::operating::Term;

use super::rule::Rule;
use crate::observation::{Cluster, Invariant, Step, Subject};

/// Remembers the last durable term and vote of every node, over restarts. A new incarnation starts
/// from nothing.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct TermMonotonicity {
    durable: SortedMap<NodeId, DurableVote>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct DurableVote {
    peer: Option<Peer>,
    term: Term,
    vote: Option<Peer>,
}

impl TermMonotonicity {
    fn update(&mut self, node: NodeId, disk: &Stored) -> Result<(), String> {
        let new = DurableVote { peer: disk.peer(), term: disk.term(), vote: disk.vote() };
        let Some(old) = self.durable.insert(node, new) else { return Ok(()) };
        if new == old || new.peer != old.peer {
            return Ok(());
        }
        if new.term < old.term {
            return Err(format!("the durable term decreased from {} to {}", old.term, new.term));
        }
        if new.term == old.term && old.vote.is_some_and(|vote| new.vote != Some(vote)) {
            let (term, from, to) = (new.term, named(old.vote), named(new.vote));
            return Err(format!("the durable vote in {term} changed from {from} to {to}"));
        }
        Ok(())
    }
}

impl Rule for TermMonotonicity {
    const INVARIANT: Invariant = Invariant::new(
        "TM",
        "durable terms never decrease, and a durable vote never changes within its term",
    );
    const SUBJECTS: &[Subject] = &[Subject::CONFIRMATION];

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        self.update(step.node, &cluster.node(step.node).confirmed)
    }

    fn on_old_copy(&mut self, node: NodeId) {
        self.durable.remove(&node);
    }

    fn on_start(&mut self, cluster: &Cluster<'_>, node: NodeId) -> Result<(), String> {
        self.update(node, &cluster.node(node).confirmed)
    }
}

fn named(vote: Option<Peer>) -> String {
    vote.map_or_else(|| "none".to_owned(), |candidate| candidate.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::testing::{Recording, assert_reports};

    #[test]
    fn a_decreasing_term_is_reported() {
        let early = Recording::correct();
        let early = early.steps().map(|step| &step.nodes[&NodeId::new(1)].confirmed);
        let early = early.filter(|disk| disk.term().get() == 1).last().cloned();
        let early = early.expect("a group starts with term 1");
        let mut recording = Recording::correct();
        let step =
            recording.find_step(|step| step.node == NodeId::new(1) && step.before.term.get() > 2);
        step.node_state().confirmed = early;
        assert_reports::<TermMonotonicity>(&recording, "the durable term decreased");
    }

    #[test]
    fn a_changed_vote_is_reported() {
        let [mut recording, other] = [2, 3].map(|id| Recording::led_next_by(NodeId::new(id)));
        let node = NodeId::new(2);
        let swapped = other.last_image(node);
        let last = recording.steps().filter(|step| step.node == node).last().map(|it| it.moment);
        let disk =
            &mut recording.find_step(|step| Some(step.moment) == last).node_state().confirmed;
        assert_eq!(disk.term(), swapped.term());
        *disk = swapped;
        assert_reports::<TermMonotonicity>(&recording, "the durable vote in");
    }
}
