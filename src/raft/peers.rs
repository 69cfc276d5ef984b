//! The latest known life of each other node.

use litemap::LiteMap;

use crate::types::{Configuration, Identity, Life, NodeId, Peer};

/// The latest known life of each member and of each absent one, and when each node was last sent a
/// `Hello`. Bounded by the number of members.
#[derive(Debug, Default)]
pub(super) struct Peers {
    lives: LiteMap<Peer, Life>,
    hello_sent_at: LiteMap<NodeId, u64>,
}

impl Peers {
    /// Records the life of a peer, and returns whether it changed.
    pub(super) fn record(&mut self, identity: Identity) -> bool {
        self.lives.insert(identity.peer, identity.life) != Some(identity.life)
    }

    /// Returns the latest known life of the peer if it supersedes `identity`: it is a later life,
    /// or another one with the same number.
    pub(super) fn superseding(&self, identity: Identity) -> Option<Life> {
        let latest = self.lives.get(&identity.peer).copied()?;
        let supersedes = latest != identity.life && latest.number() >= identity.life.number();
        supersedes.then_some(latest)
    }

    pub(super) fn latest_life(&self, peer: Peer) -> Option<Identity> {
        self.lives.get(&peer).map(|&life| Identity { peer, life })
    }

    /// Returns whether no `Hello` was sent to the node at time `now`, and records that one is.
    pub(super) fn may_send_hello(&mut self, id: NodeId, now: u64) -> bool {
        self.hello_sent_at.insert(id, now) != Some(now)
    }

    /// Returns the time at which the last `Hello` was sent to the node.
    pub(super) fn last_hello(&self, id: NodeId) -> Option<u64> {
        self.hello_sent_at.get(&id).copied()
    }

    /// Forgets all nodes that are neither members nor expected to return.
    pub(super) fn retain_members(&mut self, configuration: &Configuration) {
        self.lives.retain(|&peer, _| {
            configuration.contains(peer) || configuration.absent_peer(peer).is_some()
        });
        // The reply of a node that was no member is not recorded, so it may need another `Hello` in
        // the same tick.
        self.hello_sent_at.retain(|&id, _| configuration.absent().any(|peer| peer.id == id));
    }
}
