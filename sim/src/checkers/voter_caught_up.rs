//! Checks that a learner has caught up when it becomes a voter. Otherwise the group could not commit
//! if another voter crashed.
//!
//! While the group writes, a distant learner always lacks the entries that are on their way. So it may lag by an
//! election timeout, as in the Raft thesis §4.2.1.

use std::collections::VecDeque;

use hamok::NodeId;
use hamok::embedding::Peer;
use hamok::internal::SortedMap;
use hamok::operating::{Index, MemberRole, Role};

use super::rule::Rule;
use super::steps::envelopes;
use crate::observation::{Cluster, Invariant, Step, Subject};

/// Remembers the commit indexes at the heartbeats of each leader, from the last one that is an election timeout old.
#[derive(Debug, Default)]
pub(super) struct VoterCaughtUp {
    committed: SortedMap<NodeId, VecDeque<Heartbeat>>,
}

#[derive(Debug)]
struct Heartbeat {
    ticks: u64,
    committed: Index,
}

impl Rule for VoterCaughtUp {
    const INVARIANT: Invariant =
        Invariant::new("CU", "a learner becomes a voter only once it has caught up");
    const SUBJECTS: &[Subject] = &[Subject::HEARTBEAT, Subject::UNUSUAL];
    const IS_PER_GROUP: bool = true;

    fn on_crash(&mut self, _: &Cluster<'_>, node: NodeId) {
        self.committed.remove(&node);
    }

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        if step.after.role != Role::Leader {
            self.committed.remove(&step.node);
            return Ok(());
        }
        if step.after.configuration_index > step.before.configuration_index
            && let Some(&Heartbeat { committed, .. }) =
                self.committed.get(&step.node).and_then(VecDeque::front)
        {
            for peer in promoted(step) {
                let disk = &cluster.node(peer.id).confirmed;
                let last = disk.last().index;
                if disk.peer() == Some(peer) && last < committed {
                    return Err(format!(
                        "the leader makes {peer} a voter, although its disk has the entries only \
                         up to {last}, and entry {committed} was committed before"
                    ));
                }
            }
        }
        if envelopes(step).any(|envelope| envelope.kind() == "Heartbeat") {
            let node = cluster.node(step.node);
            let recent = self.committed.entry(step.node).or_default();
            recent.push_back(Heartbeat { ticks: node.ticks, committed: step.before.committed });

            let timeout = node.config.election_timeout.get();
            while recent.get(1).is_some_and(|next| next.ticks + timeout <= node.ticks) {
                recent.pop_front();
            }
        }
        Ok(())
    }
}

/// Returns the learners that the new configuration makes voters.
fn promoted<'a>(step: &'a Step<'_>) -> impl Iterator<Item = Peer> + 'a {
    let (before, after) = (&step.before.configuration, &step.after.configuration);
    let incoming = after.members().filter(|(_, member)| member.role == MemberRole::Incoming);
    incoming.map(|(peer, _)| peer).filter(|&peer| !before.is_voter(peer))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::testing::{Recording, assert_reports};

    #[test]
    fn a_promoted_learner_with_an_old_log_is_reported() {
        let correct = Recording::of_return(3);
        // The first file of the incarnation contains no entries.
        let first_file = |peer: Peer| {
            let mut disks = correct.steps().map(|step| &step.nodes[&peer.id].confirmed);
            disks.find(|disk| disk.peer() == Some(peer)).expect("it has a file").clone()
        };
        let recording = correct.clone().with_change(|step| {
            let promoted: Vec<Peer> = promoted(&step.as_step()).collect();
            for &peer in &promoted {
                let node = step.nodes.get_mut(&peer.id).expect("every node has a state");
                node.confirmed = first_file(peer);
            }
            step.after.role == Role::Leader && !promoted.is_empty()
        });
        assert_reports::<VoterCaughtUp>(&recording, "its disk has the entries only");
    }
}
