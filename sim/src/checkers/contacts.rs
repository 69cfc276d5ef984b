//! When each leader last had contact with each member, in the leader's ticks.

use hamok::NodeId;
use hamok::embedding::{Input, Life, Peer};
use hamok::events::{Diagnostic, Event};
use hamok::operating::Role;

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
    /// The ticks of its last two steps with heartbeats.
    pub(super) rounds: [u64; 2],
    /// The last tick after a jump so long that the leader may have needed several steps for it.
    jumped: u64,
    /// Whether a member has replied after an election timeout of silence.
    had_gap: bool,
    peers: FastMap<Peer, Contact>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Contact {
    /// The last reply to a heartbeat that was not dropped.
    certain: u64,
    /// The last message of any kind, or the addition of the member.
    possible: u64,
    /// The last addition or restart of the member. Earlier replies do not count for the quorum.
    renewed: u64,
    /// The latest life that has replied to a heartbeat.
    life: Option<Life>,
}

impl Contacts {
    /// Returns the contacts of a node that leads during the whole step.
    pub(super) fn update(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Option<&Leader> {
        if step.after.role != Role::Leader {
            return None;
        }
        let node = cluster.node(step.node);
        let (leader, now) = (self.0.entry(step.node).or_default(), node.ticks);
        if !stays_leader(step) {
            *leader = Leader { now, elected: now, ..Leader::default() };
        }
        leader.jumped = if now - leader.now > 32 { now } else { leader.jumped };
        leader.now = now;
        if events(step).any(|event| matches!(event, Event::Heartbeat { .. })) {
            leader.rounds = [leader.rounds[1], now];
        }
        for envelope in step.received() {
            let sender = envelope.from();
            let contact = leader.peers.entry(sender.peer).or_default();
            contact.possible = now;
            contact.renewed = if contact.life == Some(sender.life) { contact.renewed } else { now };
            if envelope.kind() == "HeartbeatReply" {
                let drops = |it: &Event| {
                    matches!(it, Event::Diagnostic(Diagnostic::EnvelopeDropped { .. }))
                };
                leader.had_gap |=
                    now - contact.certain.max(leader.elected) >= node.config.election_timeout.get();
                contact.life = contact.life.max(Some(sender.life));
                contact.certain = if events(step).any(drops) { contact.certain } else { now };
            }
        }
        if step.before.configuration_index != step.after.configuration_index {
            let is_new = |peer: &Peer| !step.before.configuration.contains(*peer);
            for peer in step.after.configuration.peers().filter(is_new) {
                let contact = leader.peers.entry(peer).or_default();
                (contact.renewed, contact.possible) = (now, now);
            }
        }
        stays_leader(step).then_some(leader)
    }

    /// Returns the contacts of a leader that has given up its role without a message or a failed disk.
    pub(super) fn resigned(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Option<&Leader> {
        let Step { before, after, inputs, .. } = step;
        let resigns = before.role == Role::Leader && after.role != Role::Leader;
        let leader =
            self.0.get_mut(&step.node).filter(|_| resigns && matches!(inputs, [Input::Tick(_)]))?;
        leader.now = cluster.node(step.node).ticks;
        Some(leader)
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

    /// Returns whether a member has certainly replied since the leader last checked its quorum.
    pub(super) fn is_active(&self, peer: Peer, timeout: u64) -> bool {
        self.longest_silence(peer) < timeout
            && self.contact(peer).certain > self.contact(peer).renewed
            && self.now > self.jumped + 2 * timeout
    }

    /// Returns whether a member may ever have been silent for this leader.
    pub(super) fn had_silence(
        &self,
        mut members: impl Iterator<Item = Peer>,
        timeout: u64,
    ) -> bool {
        self.had_gap || members.any(|peer| self.longest_silence(peer) >= timeout)
    }

    pub(super) fn life(&self, peer: Peer) -> Option<Life> {
        self.contact(peer).life
    }

    fn contact(&self, peer: Peer) -> Contact {
        self.peers.get(&peer).copied().unwrap_or_default()
    }
}
