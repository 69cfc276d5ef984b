//! Checks that a leader sends no more heartbeats than necessary: one round per interval, and one
//! round for linearizable reads that were requested since the previous one. The answer to an admin
//! request may need a round, too.

use hamok::NodeId;
use hamok::embedding::Envelope;
use hamok::internal::{AdminRequest, SortedMap};
use hamok::operating::{Role, Term};

use super::rule::Rule;
use super::steps::{envelopes, requests};
use crate::observation::{Cluster, Invariant, Step, Subject};

/// Counts the rounds of heartbeats of each leader, and the reasons for them.
#[derive(Debug, Default)]
pub(super) struct HeartbeatRate {
    leaders: SortedMap<NodeId, Rounds>,
}

/// The rounds of heartbeats in one term.
#[derive(Clone, Copy, Debug)]
struct Rounds {
    term: Term,
    /// The clock of the leader at the start of its term.
    since: u64,
    sent: u64,
    /// The number of requests that may have been reads.
    reads: u64,
}

impl Rule for HeartbeatRate {
    const INVARIANT: Invariant =
        Invariant::new("TX", "a leader sends one round of heartbeats per interval and per read");
    const SUBJECTS: &[Subject] = &[Subject::LEADER];

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        let (node, term) = (cluster.node(step.node), step.after.term);
        if step.after.role != Role::Leader {
            self.leaders.remove(&step.node);
            return Ok(());
        }
        let load = &step.before.load;
        // Requests that waited for a leader are handled when the term begins.
        let waiting = load.pending_requests + load.pending_remote_requests;
        let begun = Rounds { term, since: node.ticks, sent: 0, reads: waiting };
        let rounds = self.leaders.entry(step.node).or_insert(begun);
        if rounds.term != term {
            *rounds = begun;
        }
        let asking = step.received().filter(|it| matches!(it.kind(), "ReadIndex" | "Admin"));
        let requested = (requests(step).count() + asking.count()) as u64;
        // A node also repeats its own reads that wait for a long time.
        let queued = step.after.load.pending_reads.saturating_sub(load.pending_reads);
        // A transfer is also a read.
        let transfers = requests(step).filter(|(_, request)| {
            matches!(request.administration(), Some(AdminRequest::Transfer(_)))
        });
        rounds.reads += requested.max(queued) + transfers.count() as u64;
        rounds.sent += rounds_in(step);
        let passed = node.ticks - rounds.since;
        let due = 1 + passed / node.config.heartbeat_interval.get();
        if rounds.sent <= due + rounds.reads {
            return Ok(());
        }
        Err(format!(
            "{} rounds of heartbeats in {passed} ticks of {term}; {due} were due, and at most {} \
             reads were requested",
            rounds.sent, rounds.reads
        ))
    }

    fn on_crash(&mut self, _: &Cluster<'_>, node: NodeId) {
        self.leaders.remove(&node);
    }
}

/// Returns how many rounds a step starts. Each member gets one message per round.
fn rounds_in(step: &Step<'_>) -> u64 {
    let heartbeats = envelopes(step).filter(|envelope| envelope.kind() == "Heartbeat");
    let mut receivers = heartbeats.map(Envelope::receiver);
    let Some(first) = receivers.next() else { return 0 };
    1 + receivers.filter(|receiver| *receiver == first).count() as u64
}

#[cfg(test)]
mod tests {
    use hamok::embedding::Output;

    use super::*;
    use crate::checkers::testing::{Recording, assert_reports};

    #[test]
    fn a_leader_that_always_sends_heartbeats_is_reported() {
        let correct = Recording::correct();
        let heartbeat = correct.envelope("Heartbeat").clone();
        let mut steps = 0;
        let recording = correct.with_change(|step| {
            if step.after.role == Role::Leader {
                step.outputs.push(Output::Send(heartbeat.clone()));
                steps += 1;
            }
            steps == 100
        });
        assert_reports::<HeartbeatRate>(&recording, "rounds of heartbeats");
    }
}
