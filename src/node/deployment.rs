//! What an embedder detects about other nodes while this one runs.

use alloc::vec::Vec;

use super::Node;
use crate::interface::{NodeRequest, Request, RequestKind};
use crate::log::{RestoreError, Stored};
use crate::types::{LobbyPolicy, NodeId, Peer, Ticks};

/// # Report what you know about other nodes
impl Node {
    /// Replaces the nodes that [`Config::bootstrap`](crate::Config::bootstrap) lists, for embedders
    /// that discover them after the start.
    ///
    /// With `may_found`, a node without a group continues as with
    /// [`Bootstrap::Discover`](crate::embedding::Bootstrap::Discover). Otherwise it only joins the group of a
    /// contact, and waits while there is none. A node with a group asks the contacts for that group
    /// when it has no leader. Only the first 62 contacts are used.
    ///
    /// Call [`idle_ticks`](Node::idle_ticks) again afterwards.
    pub fn set_contacts(&mut self, contacts: &[NodeId], may_found: bool) {
        self.engine().raft.set_contacts(contacts, may_found);
    }

    /// Prevents this node from founding a group with the peers that it discovers. It can still join any group.
    ///
    /// Call it when a group is known to exist, for example after
    /// [`Diagnostic::GroupExists`](crate::events::Diagnostic::GroupExists). The node [stores](crate::embedding::Stored::forbids_founding) the
    /// decision with its next write. It has no effect on a node that has a group, or that restarts with
    /// [`Bootstrap::Found`](crate::embedding::Bootstrap::Found).
    ///
    /// Call [`idle_ticks`](Node::idle_ticks) again afterwards.
    pub fn forbid_founding(&mut self) {
        self.engine().raft.forbid_founding();
    }

    /// Returns the requests that close on another node what is closed on this one. Only for `hamok-server`.
    #[doc(hidden)]
    pub fn closing_requests(&mut self) -> Vec<Request> {
        let requests = match self.engine().pending.closed() {
            Some(names) => names.iter().cloned().map(NodeRequest::Close).collect(),
            None => Vec::from([NodeRequest::Stop]),
        };
        requests.into_iter().map(RequestKind::NodeRequest).map(Request::new).collect()
    }

    /// Sets the members that are not expected to return once they stop responding, for example
    /// because they have no disk. The list is used while this node leads, and is not stored.
    ///
    /// A learner that becomes a voter replaces one such voter that has been silent for an election
    /// timeout, in the same joint change. Without a successor, a member is removed after the given
    /// time of silence, as with [`Config::remove_after`](crate::Config::remove_after).
    ///
    /// A mistake is safe: a member that was removed in either way joins again when it returns.
    ///
    /// Call [`idle_ticks`](Node::idle_ticks) again afterwards.
    pub fn set_replaceable(&mut self, members: impl IntoIterator<Item = (Peer, Ticks)>) {
        self.engine().raft.set_replaceable(members.into_iter());
    }

    /// Changes [`Config::follower_commit`](crate::Config::follower_commit), for example when the round trip to the
    /// leader has changed. Switching it off takes up to two election timeouts.
    pub fn set_follower_commit(&mut self, is_enabled: bool) {
        self.engine().raft.set_follower_commit(is_enabled);
    }

    /// Lets this node leave the leadership to others, as with a low priority, but without slower elections. Only for
    /// `hamok-server`.
    #[doc(hidden)]
    pub fn set_yielding(&mut self, yields: bool) {
        self.engine().raft.set_yielding(yields);
    }

    /// Makes this node a player of a lobby, and sets its policy. Only for `hamok-server`.
    #[doc(hidden)]
    pub fn set_lobby_policy(&mut self, policy: LobbyPolicy) {
        self.engine().raft.set_lobby_policy(policy);
    }

    /// [Recovers](Node::recover) with one member. The others keep their seats as absent members. Only for
    /// `hamok-server`.
    #[doc(hidden)]
    pub fn recover_lobby(stored: Stored) -> Result<Stored, RestoreError> {
        stored.recover_lobby().map(crate::backup::continue_later)
    }
}
