//! What a node that searches for peers or for its group has learned from their replies.

use alloc::vec::Vec;

use crate::types::{GroupId, Identity, MAX_MEMBERS, NodeId, Peer, SortedMap};
use crate::wire::JoinRole;

/// The search for peers to found a group with, or for a group to join. It proceeds in rounds, each
/// of which sends a `Hello` to every peer.
#[derive(Debug)]
pub(crate) struct Discovery {
    /// The latest reply of each peer.
    replies: SortedMap<NodeId, Option<Reply>>,
    /// The number of the last round. 0 before the first.
    round: u64,
    next_round_at: u64,
    /// As what to join. `None` for a search that may found a group.
    join_as: Option<JoinRole>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Reply {
    pub(super) identity: Identity,
    pub(super) group: Option<GroupId>,
    /// The round that the reply answers.
    pub(super) round: u64,
}

impl Discovery {
    /// Searches for peers to found a group with.
    pub(crate) fn of_peers(me: NodeId, peers: &[NodeId]) -> Self {
        let replies = peers.iter().filter(|&&id| id != me).map(|&id| (id, None)).collect();
        Self { replies, round: 0, next_round_at: 0, join_as: None }
    }

    /// Searches for the group of these contacts, to join it.
    pub(crate) fn of_group(me: NodeId, contacts: &[NodeId], role: JoinRole) -> Self {
        Self { join_as: Some(role), ..Self::of_peers(me, contacts) }
    }

    /// Continues with other nodes, from time `now`. The numbers of the rounds continue, so that late
    /// replies are not taken for recent ones.
    pub(super) fn redirect(&mut self, nodes: &[NodeId], join_as: Option<JoinRole>, now: u64) {
        // Founding needs replies that arrive after the decision to found.
        let reply = |id| self.replies.get(id).copied().flatten().filter(|_| join_as.is_some());
        self.replies = nodes.iter().map(|id| (*id, reply(id))).collect();
        (self.join_as, self.next_round_at) = (join_as, now);
    }

    pub(crate) fn next_round_at(&self) -> u64 {
        self.next_round_at
    }

    pub(super) fn join_as(&self) -> Option<JoinRole> {
        self.join_as
    }

    pub(super) fn has_contact(&self, id: NodeId) -> bool {
        self.replies.contains_key(&id)
    }

    pub(super) fn add_contact(&mut self, id: NodeId) {
        if self.has_contact(id) {
            return;
        }

        if self.replies.len() >= MAX_CONTACTS {
            self.replies.pop_first();
        }
        self.replies.insert(id, None);
    }

    /// Starts a round, and returns its number and the nodes to send a `Hello` to.
    pub(super) fn begin_round(&mut self, next_round_at: u64) -> (u64, Vec<NodeId>) {
        self.round += 1;
        self.next_round_at = next_round_at;
        (self.round, self.replies.keys().copied().collect())
    }

    /// Records a reply. Returns whether it differs from the last one of this peer, or `None` if it
    /// is outdated or unexpected.
    pub(super) fn record(&mut self, reply: Reply) -> Option<bool> {
        let round = self.round;
        let latest = self.replies.get_mut(&reply.identity.peer.id)?;
        if reply.round > round || latest.is_some_and(|latest| latest.round >= reply.round) {
            return None;
        }
        let before = latest.replace(reply).map(|latest| (latest.identity, latest.group));
        Some(before != Some((reply.identity, reply.group)))
    }

    /// Whether to accept the group of a node that sends as its member.
    ///
    /// Not if the node has a newer incarnation: a group that the old one founded was lost with its
    /// disk.
    pub(crate) fn may_speak_for_group(&self, from: Peer) -> bool {
        let latest = self.replies.get(&from.id).copied().flatten();
        latest.is_none_or(|reply| reply.identity.peer == from)
    }

    /// Returns all peers once each has recently replied that it has no group.
    pub(super) fn founders(&self) -> Option<Vec<Identity>> {
        if self.join_as.is_some() {
            return None;
        }
        let is_valid =
            |reply: &Reply| reply.group.is_none() && self.round - reply.round < REPLY_VALID_ROUNDS;
        self.replies
            .values()
            .map(|reply| reply.filter(is_valid).map(|reply| reply.identity))
            .collect()
    }
}

/// How many rounds a reply is valid. A peer that was wiped since has a new incarnation, and the
/// group would start with a member that does not exist.
const REPLY_VALID_ROUNDS: u64 = 8;

/// For the listed members, the configured contacts, and the members that have replaced them.
const MAX_CONTACTS: usize = 3 * MAX_MEMBERS;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_contacts_are_limited_and_include_the_latest() {
        let mut discovery = Discovery::of_group(NodeId::new(0), &[], JoinRole::Former);
        for id in (1..1000).rev().map(NodeId::new) {
            discovery.add_contact(id);
            assert!(discovery.has_contact(id));
        }
        assert_eq!(discovery.replies.len(), MAX_CONTACTS);
    }
}
