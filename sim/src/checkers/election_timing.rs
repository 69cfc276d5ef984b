//! Checks that a follower neither starts nor supports an election soon after a heartbeat, even during faults.

use std::collections::BTreeMap;

use hamok::{Event, Input, NodeId, Priority, Role};

use super::steps::{earliest_tick, envelopes, events};
use crate::observation::{Checker, Cluster, Invariant, Step, Subject, Violation};

/// The tick at which each follower got the last heartbeat of its current leader.
#[derive(Debug, Default)]
pub(super) struct ElectionTiming(BTreeMap<NodeId, u64>);

impl Checker for ElectionTiming {
    fn invariant(&self) -> Invariant {
        INVARIANT
    }

    fn subject(&self) -> Subject {
        Subject::HEARTBEAT | Subject::UNUSUAL
    }

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), Violation> {
        let Step { before, after, node: id, .. } = *step;
        if before.role == Role::Leader {
            return Ok(());
        }
        let is_same = (before.term, before.leader) == (after.term, after.leader);
        let has_ended = step.inputs.iter().any(|input| matches!(input, Input::PeerEnded(_)));
        let campaigns = after.role == Role::PreCandidate && step.received().next().is_none();
        let grants = is_same && envelopes(step).any(|it| it.kind() == "PreVoteGranted");
        if (campaigns || grants)
            && !has_ended
            && let Some(heard) = self.0.get(&id).filter(|_| before.leader.is_some())
        {
            let node = cluster.node(id);
            let factor = if campaigns && node.config.priority == Priority::Low { 3 } else { 1 };
            if node.ticks - heard < factor * node.config.election_timeout.get() {
                let what = if campaigns { "started" } else { "granted" };
                let text =
                    format!("it {what} a pre-vote {} ticks after a heartbeat", node.ticks - heard);
                return Err(INVARIANT.violated(Some(id), text));
            }
        }
        if !is_same || has_ended {
            self.0.remove(&id);
        } else if events(step).any(|event| matches!(event, Event::Heartbeat { .. })) {
            self.0.insert(id, earliest_tick(cluster, step));
        }
        Ok(())
    }
}

const INVARIANT: Invariant =
    Invariant::new("EN", "a follower waits for its election timeout, longer with a low priority");
