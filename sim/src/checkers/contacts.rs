//! When each leader last had contact with each member, in the leader's ticks.

use hamok::{Event, Life, NodeId, Peer, Role};

use super::steps::{events, stays_leader};
use crate::observation::{Cluster, Step};
use crate::setup::FastMap;

#[derive(Debug, Default)]
pub(super) struct Contacts(FastMap<NodeId, Leader>);

#[derive(Debug, Default)]
pub(super) struct Leader {
    /// Its current tick.
    now: u64,
    elected: u64,
    peers: FastMap<Peer, Contact>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Contact {
    /// The last reply to a heartbeat that was not dropped.
    certain: u64,
    /// The last message of any kind, or the addition of the member.
    possible: u64,
    /// The latest life that has replied to a heartbeat.
    life: Option<Life>,
}

impl Contacts {
    /// Returns the contacts of a node that leads during the whole step.
    pub(super) fn update(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Option<&Leader> {
        if step.after.role != Role::Leader {
            return None;
        }
        let (leader, now) = (self.0.entry(step.node).or_default(), cluster.node(step.node).ticks);
        if !stays_leader(step) {
            *leader = Leader { now, elected: now, peers: FastMap::default() };
        }
        leader.now = now;
        for envelope in step.received() {
            let sender = envelope.from();
            let contact = leader.peers.entry(sender.peer).or_default();
            contact.possible = now;
            if envelope.kind() == "HeartbeatReply" {
                let drops = |it: &Event| matches!(it, Event::EnvelopeDropped { .. });
                contact.life = contact.life.max(Some(sender.life));
                contact.certain = if events(step).any(drops) { contact.certain } else { now };
            }
        }
        if step.before.configuration_index != step.after.configuration_index {
            let is_new = |peer: &Peer| !step.before.configuration.contains(*peer);
            for peer in step.after.configuration.peers().filter(is_new) {
                leader.peers.entry(peer).or_default().possible = now;
            }
        }
        stays_leader(step).then_some(leader)
    }
}

impl Leader {
    /// Returns the longest time for which a member may have been silent. It begins with the election.
    pub(super) fn longest_silence(&self, peer: Peer) -> u64 {
        self.now - self.contact(peer).certain.max(self.elected)
    }

    /// Returns the time for which a member had certainly been silent at this tick.
    pub(super) fn shortest_silence(&self, peer: Peer, tick: u64) -> u64 {
        tick.saturating_sub(self.contact(peer).possible.max(self.elected))
    }

    pub(super) fn life(&self, peer: Peer) -> Option<Life> {
        self.contact(peer).life
    }

    fn contact(&self, peer: Peer) -> Contact {
        self.peers.get(&peer).copied().unwrap_or_default()
    }
}
