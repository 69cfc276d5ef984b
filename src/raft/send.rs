//! Outgoing messages and events.

use alloc::boxed::Box;

use super::state::{Core, Raft, Role};
use super::symptoms::Part;
use crate::interface::{Diagnostic, DropReason, Event, Output};
use crate::types::{GroupId, Identity, NodeId, Peer};
use crate::wire::{Address, Envelope, EventMessage, Header, Message};

impl Raft {
    /// Sends a message about emitted events to a member. If the member's current life is not known,
    /// the message is lost, and a `Hello` asks for it.
    pub(crate) fn send_event_message(&mut self, to: Peer, message: EventMessage) {
        let may_send = !self.core.is_muted() && self.core.is_member();
        if may_send && self.core.configurations.configuration().contains(to) {
            self.core.send_to(to, Message::Event(Box::new(message)));
        }
    }

    /// Replies to the sender of an [`EventMessage`], unless this node has left service since it
    /// received the message.
    pub(crate) fn reply_event_message(&mut self, to: Identity, message: EventMessage) {
        if !self.core.is_muted() {
            self.core.send_in_group(to, Message::Event(Box::new(message)));
        }
    }

    /// Whether the current life of a member is known, so that messages can be addressed to it.
    pub(crate) fn can_address(&self, peer: Peer) -> bool {
        self.core.peers.latest_life(peer).is_some()
    }

    /// Sends a `Hello` to the members whose life is not known. A later message to one of them, such
    /// as a vote request, then does not have to wait for a round trip.
    pub(crate) fn greet_unknown_members(&mut self) {
        if self.core.is_muted() || self.membership_index().is_none() {
            return;
        }
        for position in 0..self.core.configurations.others().len() {
            let peer = self.core.configurations.others()[position];
            if !self.can_address(peer) {
                self.core.send_hello(peer.id, 0);
            }
        }
    }

    /// Records that the messages to a node from the time `since` on wait for a slow link.
    pub(crate) fn on_backlog(&mut self, to: NodeId, since: u64) {
        let until = self.core.clock.elapsed.saturating_add(self.core.config.election_timeout.get());
        self.core.backlogs.add(to, since, until, self.core.clock.now);
    }

    /// Whether a message that was sent at this time may wait for a slow link.
    pub(crate) fn is_delayed(&self, to: NodeId, sent_at: u64) -> bool {
        self.core.backlogs.contain(to, sent_at, self.core.clock.now)
    }

    /// Whether a message that was sent to the leader at this time may wait for a slow link.
    pub(crate) fn is_delayed_to_leader(&self, sent_at: u64) -> bool {
        let Role::Follower(follower) = &self.role else { return false };
        follower.leader.is_some_and(|leader| self.is_delayed(leader.peer.id, sent_at))
    }
}

impl Core {
    /// Sends a message to the latest known life of a peer. If none is known, sends a `Hello`
    /// instead.
    pub(super) fn send_to(&mut self, peer: Peer, message: Message) {
        match self.peers.latest_life(peer) {
            Some(identity) => self.send_in_group(identity, message),
            None => self.send_hello(peer.id, 0),
        }
    }

    /// Asks a node for its incarnation, life and group. `attempt` is the number that the reply
    /// returns. It is 0 if no one waits for the reply, and then one `Hello` per tick is enough.
    pub(super) fn send_hello(&mut self, id: NodeId, attempt: u64) {
        if self.peers.may_send_hello(id, self.clock.now) || attempt != 0 {
            let to = Address { id, run: None };
            self.send_envelope(self.hard.group, to, Message::Hello { attempt });
        }
    }

    pub(super) fn greet_members(&mut self) {
        for position in 0..self.configurations.others().len() {
            self.send_hello(self.configurations.others()[position].id, 0);
        }
    }

    #[inline(always)]
    pub(super) fn send_in_group(&mut self, to: Identity, message: Message) {
        self.send_in(self.hard.group, to, message);
    }

    #[inline(always)]
    pub(super) fn send_in(&mut self, group: Option<GroupId>, to: Identity, message: Message) {
        self.send_envelope(group, Address::of(to), message);
    }

    /// Inlined with its callers, so that a message is not copied from call to call.
    #[inline(always)]
    pub(super) fn send_envelope(&mut self, group: Option<GroupId>, to: Address, message: Message) {
        assert!(!self.is_muted(), "cannot send a message before the first write is durable");
        if to.id == self.me.peer.id {
            return; // The member with this id is an earlier incarnation of this node.
        }
        if let Some(part) = Part::of(&message) {
            self.record_large_message(to.id, part);
        }
        self.counters.envelopes_sent += 1;
        let header = Header { group, from: self.me, to };
        self.outgoing.push(Output::Send(Envelope { header, message }));
    }

    pub(super) fn drop_envelope(&mut self, from: Identity, reason: DropReason) {
        self.counters.drops.count(reason);
        self.emit(Event::Diagnostic(Diagnostic::EnvelopeDropped { from, reason }));
    }

    pub(super) fn emit(&mut self, event: Event) {
        self.outgoing.push(Output::Event(event));
    }
}
