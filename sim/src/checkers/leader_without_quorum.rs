//! Checks that a leader steps down if a quorum has not answered for some time (Raft thesis §6.2).
//!
//! If the network only delivers its messages, its heartbeats would otherwise prevent the election
//! of a leader that can commit.

use std::sync::Arc;

use hamok::NodeId;
use hamok::embedding::{Input, Peer};
use hamok::operating::Role;

use super::rule::Rule;
use super::steps::{is_quorum, stays_leader};
use crate::observation::{Cluster, Invariant, Step, Subject};
use crate::setup::FastMap;

/// Measures, in ticks of each leader, the time since the last message from each member. All
/// messages count, even those that the leader ignores.
#[derive(Debug, Default)]
pub(super) struct LeaderWithoutQuorum {
    leaders: FastMap<NodeId, Leadership>,
}

/// The contacts of one leader in its term.
#[derive(Debug, Default)]
struct Leadership {
    /// The ticks since its election.
    now: u64,
    /// When it next checks its quorum at the latest, after a change of the members.
    checks_change_at: u64,
    /// The tick at which it had contact to a quorum of its current members. Only a tick can end that.
    had_quorum_at: Option<u64>,
    /// The time of the last message from each member, or of its first appearance.
    last_contact: FastMap<Peer, u64>,
}

impl Leadership {
    fn update(&mut self, step: &Step<'_>) {
        for input in step.inputs {
            if let Input::Tick(ticks) = input {
                self.now += ticks.get();
            } else if let Input::Receive(envelope) = input {
                self.last_contact.insert(envelope.from().peer, self.now);
            }
        }
    }
}

impl Rule for LeaderWithoutQuorum {
    const INVARIANT: Invariant =
        Invariant::new("QL", "a leader without contact to a quorum steps down");
    const SUBJECTS: &[Subject] = &[Subject::LEADER];

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        if step.after.role != Role::Leader {
            self.leaders.swap_remove(&step.node);
            return Ok(());
        }
        if !stays_leader(step) {
            self.leaders.insert(step.node, Leadership::default());
        }
        let leadership = self.leaders.entry(step.node).or_default();
        leadership.update(step);
        if !Arc::ptr_eq(&step.before.configuration, &step.after.configuration)
            || step.before.configuration_index != step.after.configuration_index
        {
            leadership.had_quorum_at = None;
        } else if leadership.had_quorum_at == Some(leadership.now) {
            return Ok(());
        }
        let election = cluster.node(step.node).config.election_timeout.get();
        let (me, now) = (step.after.identity.peer, leadership.now);
        if step.before.configuration_index != step.after.configuration_index {
            leadership.checks_change_at = now + election;
        }
        let mut silence = |peer| now - *leadership.last_contact.entry(peer).or_insert(now);
        let answers = |peer| peer == me || silence(peer) <= PATIENCE * election;
        // A node with unfinished work has not processed all ticks.
        let is_busy = step.after.idle_ticks.get() == 0;
        let has_quorum = !is_busy && is_quorum(&step.after.configuration, answers);
        leadership.had_quorum_at = has_quorum.then_some(now);
        if is_busy || has_quorum || now < leadership.checks_change_at {
            return Ok(());
        }
        Err(format!(
            "the leader of {} in {} has had no contact to a quorum for more than {} ticks",
            step.after.term,
            step.after.configuration,
            PATIENCE * election
        ))
    }
}

/// The time limit in election timeouts. A leader checks its contacts once per election timeout.
const PATIENCE: u64 = 3;

#[cfg(test)]
mod tests {
    use hamok::Ticks;

    use super::*;
    use crate::checkers::testing::{Recording, assert_reports};

    #[test]
    fn an_isolated_leader_that_does_not_step_down_is_reported() {
        let mut steps = 0;
        let recording = Recording::correct().with_change(|step| {
            if stays_leader(&step.as_step()) {
                // The first step shows the members.
                steps += 1;
                step.inputs = vec![Input::Tick(Ticks::new(if steps == 1 { 0 } else { 100 }))];
            }
            steps == 2
        });
        assert_reports::<LeaderWithoutQuorum>(&recording, "no contact to a quorum");
    }
}
