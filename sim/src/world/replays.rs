//! Old messages that are delivered again.

use hamok::NodeId;
use hamok::operating::Role;

use super::events::{Message, SimEvent};
use super::link::{Endpoint, Link};
use super::state::World;
use crate::setup::{Fault, SimTime, Stream};

impl World {
    /// Delivers a random sample of the messages that a node was ever sent to it again, until the given
    /// time. Messages that were sent in sequence arrive in sequence.
    pub(crate) fn replay(&mut self, to: NodeId, until: SimTime) {
        for from in self.plan.node_ids() {
            let link = Link::new(Endpoint::node(from), Endpoint::node(to));
            let mut rng = self.draws.rng(Stream::Replay, link.key(), self.now.micros());
            for run in self.network.sample(link) {
                let mut at = self.now.plus(rng.between(0, until.since(self.now)));
                for bytes in run {
                    at = at.plus(self.plan.latency.0);
                    let message = Message::replayed(from, to, bytes.clone());
                    self.queue.push(at, SimEvent::Deliver(message));
                }
            }
        }
    }

    /// Keeps a copy of some messages to leaders, until their receiver leads again.
    pub(super) fn keep_for_leader(&mut self, from: NodeId, to: NodeId, bytes: &[u8]) {
        let rate = self.rates.of(Fault::ReplayToLeader);
        let leads = |status: &hamok::operating::Status| status.role == Role::Leader;
        if rate == 0 || self.healed || !self.nodes[&to].status.as_ref().is_some_and(leads) {
            return;
        }
        let link = Link::new(Endpoint::node(from), Endpoint::node(to));
        if self.draws.chance(rate, Stream::ReplayToLeader, link.key(), self.counts.sent) {
            let kept = self.kept_for_leader.entry(to).or_default();
            if kept.len() == MOST_KEPT {
                kept.pop_front();
            }
            kept.push_back(Message::replayed(from, to, bytes.to_vec()));
        }
    }

    /// Delivers the kept copies to a node that has become leader.
    pub(super) fn replay_to_leader(&mut self, leader: NodeId) {
        if self.healed {
            return;
        }
        for message in self.kept_for_leader.remove(&leader).unwrap_or_default() {
            self.counts.count_fault(Fault::ReplayToLeader);
            self.queue.push(self.now.plus(self.plan.latency.0), SimEvent::Deliver(message));
        }
    }
}

impl Message {
    pub(super) fn replayed(from: NodeId, to: NodeId, bytes: Vec<u8>) -> Self {
        Self {
            from,
            to,
            bytes,
            sent_during_faults: true,
            damaged: false,
            exchanged: 1,
            sent: 0,
            tick: None,
        }
    }
}

/// The maximum number of messages that are kept for one leader.
const MOST_KEPT: usize = 50;
