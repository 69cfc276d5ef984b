//! Joining a group: the side of the joining node. The leader's side is in
//! [`admission`](super::admission).

use alloc::vec::Vec;

use super::discovery::Discovery;
use crate::config::Bootstrap;
use crate::interface::{DropReason, Event};
use crate::log::AutomaticReturn;
use crate::raft::state::{Core, Raft};
use crate::types::{Bytes, GroupId, Identity, MAX_MEMBERS, NodeId};
use crate::wire::{JoinRefusal, JoinRole, Message};

impl Raft {
    /// Starts to rejoin the group that removed this node, and retries until it succeeds. Returns
    /// false if the node has no group or may not send.
    pub(crate) fn rejoin(&mut self, voter: bool) -> bool {
        if self.core.is_muted() || self.core.hard.group.is_none() {
            return false;
        }
        let was_stopped = self.core.hard.automatic_return == AutomaticReturn::Stopped;
        if !self.core.hard.join_requested || was_stopped {
            self.core.hard.join_requested = true;
            if was_stopped {
                self.core.hard.automatic_return = AutomaticReturn::No;
            }
            self.core.outbox.save_hard_state();
        }
        let role = if voter { JoinRole::Voter } else { JoinRole::Learner };
        if !self.core.is_joining_as(role) {
            self.core.begin_group_discovery(role);
            self.continue_discovery();
        }
        true
    }

    /// Stops joining. Returns whether an earlier request may still succeed.
    pub(crate) fn stop_joining(&mut self) -> bool {
        if self.core.hard.group.is_none() {
            return false;
        }
        if self.core.hard.join_requested || !self.core.is_member() {
            self.core.discovery = None;
        }
        if self.core.hard.join_requested
            && self.core.hard.automatic_return != AutomaticReturn::Stopped
        {
            self.core.hard.automatic_return = AutomaticReturn::Stopped;
            self.core.outbox.save_hard_state();
        }
        self.core.hard.join_requested
    }

    /// Asks a member to add this node to the group. A follower forwards the request to the leader.
    pub(super) fn ask_to_join(&mut self, member: Identity, group: GroupId) {
        let Some(discovery) = &self.core.discovery else { return };
        // A request that only announces metadata must not undo a removal or change the role.
        let role = match self.core.hard.join_requested {
            true => discovery.join_as().unwrap_or(JoinRole::Voter),
            false => JoinRole::Former,
        };
        // A member that only announces new metadata waits until it has a leader.
        let may_join = self.core.hard.join_requested || self.leader().is_some();
        if may_join && self.core.hard.group.is_none_or(|ours| ours == group) {
            let (joiner, capabilities) = (self.core.me.into(), self.core.capabilities());
            let metadata = self.core.config.metadata.clone();
            self.core.send_in_group(member, Message::Join { joiner, role, metadata, capabilities });
        }
    }

    /// Asks the leader that a contact has named. A leader that is a contact is asked anyway. Only
    /// contacts can name one, so a request is redirected at most once.
    pub(in crate::raft) fn on_redirect(
        &mut self,
        group: Option<GroupId>,
        from: Identity,
        leader: Identity,
        metadata: &Bytes,
    ) {
        let (Some(discovery), Some(group)) = (&self.core.discovery, group) else { return };
        if discovery.has_contact(from.peer.id) && !discovery.has_contact(leader.peer.id) {
            self.core.introduce(leader, metadata);
            self.ask_to_join(leader, group);
        }
    }

    /// See [`Node::set_contacts`](crate::Node::set_contacts).
    pub(crate) fn set_contacts(&mut self, contacts: &[NodeId], may_found: bool) {
        let is_other = |id: &NodeId| *id != self.core.me.peer.id;
        let mut nodes: Vec<NodeId> =
            contacts.iter().copied().filter(is_other).take(MAX_MEMBERS - 1).collect();
        let voter = !matches!(self.core.config.bootstrap, Bootstrap::Join { voter: false, .. });
        let may_found = may_found && self.core.hard.group.is_none();
        let bootstrap = if may_found {
            Bootstrap::Discover { peers: nodes.clone() }
        } else {
            Bootstrap::Join { contacts: nodes.clone(), voter }
        };
        if bootstrap == self.core.config.bootstrap {
            return;
        }
        self.core.config.bootstrap = bootstrap;
        nodes.extend(self.core.configurations.others().iter().map(|peer| peer.id).filter(is_other));
        if let Some(discovery) = &mut self.core.discovery {
            let role = discovery.join_as().unwrap_or(JoinRole::Voter);
            discovery.redirect(&nodes, (!may_found).then_some(role), self.core.clock.now);
        }
    }
}

impl Core {
    /// Sends this node's metadata to the group, if that has other metadata.
    pub(crate) fn announce_new_metadata(&mut self) {
        if self.has_new_metadata() && self.discovery.is_none() {
            self.begin_group_discovery(JoinRole::Former);
        }
    }

    /// Whether the configuration in force lists this node with other metadata than it has now.
    pub(super) fn has_new_metadata(&self) -> bool {
        let own = &self.config.metadata;
        let member = self.configurations.configuration().member(self.me.peer);
        !own.is_empty() && member.is_some_and(|member| member.metadata != *own)
    }

    /// Starts to join again in the former role, since the group removed this node only because it
    /// did not respond. An earlier request to join continues.
    pub(in crate::raft) fn return_to_group(&mut self) {
        let is_joining = self.hard.join_requested && self.discovery.is_some();
        self.hard.join_requested = true;
        if !is_joining {
            self.begin_group_discovery(JoinRole::Former);
        }
    }

    pub(super) fn is_joining_as(&self, role: JoinRole) -> bool {
        self.discovery.as_ref().is_some_and(|discovery| discovery.join_as() == Some(role))
    }

    /// Searches for the group among its known members and the configured contacts.
    fn begin_group_discovery(&mut self, role: JoinRole) {
        let (me, others) = (self.me.peer.id, self.configurations.others());
        let members = others.iter().map(|peer| peer.id);
        let contacts: Vec<NodeId> = members.chain(self.contacts().iter().copied()).collect();
        self.discovery = Some(Discovery::of_group(me, &contacts, role));
    }

    /// Sends a `Hello` to the configured contacts that are not members, as far as this node has
    /// learned. While it was down, they may have replaced all members that it lists.
    pub(in crate::raft) fn greet_contacts(&mut self) {
        let (me, configuration) = (self.me.peer.id, self.configurations.configuration());
        let is_unknown =
            |id: &NodeId| *id != me && configuration.incarnations(*id).next().is_none();
        let unknown: Vec<NodeId> = self.contacts().iter().copied().filter(is_unknown).collect();
        for id in unknown {
            self.send_hello(id, 0);
        }
    }

    /// Returns the nodes that the configuration of this node lists.
    fn contacts(&self) -> &[NodeId] {
        match &self.config.bootstrap {
            Bootstrap::Join { contacts, .. } => contacts,
            Bootstrap::Discover { peers } => peers,
            Bootstrap::Found => &[],
        }
    }

    pub(crate) fn on_join_refused(&mut self, from: Identity, reason: JoinRefusal) {
        if self.discovery.is_some() {
            self.emit(Event::JoinRefused { leader: from.peer, reason });
        } else {
            self.drop_envelope(from, DropReason::Unexpected);
        }
    }
}
