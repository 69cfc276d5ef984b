//! Validation of incoming messages, and their handlers.
//!
//! A handler only sees messages that are addressed to this life of this node, come from the latest
//! known life of their sender, belong to this group, and are of the current term. Only the
//! handler of a vote request compares the term itself, since it may refuse to adopt it.

use alloc::vec::Vec;

use super::heartbeats::FollowerReport;
use super::parts::Notice;
use super::roles::{Applicant, Leader};
use super::state::{Core, Raft, Role};
use crate::interface::{Diagnostic, DropReason, Event, ProtocolViolation};
use crate::types::{GroupId, Identity, Index, Peer};
use crate::wire::{Envelope, EventMessage, Header, Message, ProposeOutcome, Scope};

impl Raft {
    /// Validates an envelope and handles its message. A rejected one is dropped with an event.
    pub(crate) fn receive(&mut self, envelope: Envelope) {
        self.core.counters.envelopes_received += 1;
        let (header, rules) = (&envelope.header, envelope.message.rules());
        let is_recorded = self.core.peers.latest_life(header.from.peer) == Some(header.from);
        if let Err(reason) = self.core.validate(&envelope, rules.scope, is_recorded) {
            return self.core.reject(header, reason);
        }
        if self.core.hard.group.is_none()
            && matches!(rules.scope, Scope::Invitation { enters: true })
        {
            self.core.enter_group(header.group);
        }
        if !is_recorded {
            self.record_life(header.from);
        }
        let is_vote_request = matches!(envelope.message, Message::RequestVote { .. });
        if is_vote_request || self.check_term(header, rules.term) {
            self.dispatch(envelope);
        }
    }

    #[inline(always)] // A call would copy the envelope.
    fn dispatch(&mut self, envelope: Envelope) {
        use {Message::*, Notice::*};
        let Header { group, from, .. } = envelope.header;
        match envelope.message {
            Hello { attempt } => self.core.on_hello(group, from, attempt),
            HelloReply { attempt } => self.on_hello_reply(group, from, attempt),
            PreVote { term, last } => self.on_pre_vote(group, from, term, last),
            PreVoteGranted { term } => self.on_pre_vote_granted(from, term),
            // They only carry a term, which `check_term` has handled.
            PreVoteRefused { .. } | TermPassed { .. } => {}
            RequestVote { term, last, transfer } => {
                self.on_request_vote(from, term, last, transfer)
            }
            RequestVoteReply { granted, .. } => self.on_request_vote_reply(from, granted),
            AppendEntries { entries, commit, .. } => self.on_append_entries(from, entries, commit),
            AppendEntriesReply { outcome, .. } => {
                self.lead(from, |it, core| it.on_append_entries_reply(core, from, outcome))
            }
            Heartbeat { commit, round, confirmed, .. } => {
                self.follow(from, |core| core.on_heartbeat(from, commit, round, confirmed));
            }
            HeartbeatReply { round, matched, durable, capabilities, .. } => {
                let reply = FollowerReport { round, matched, durable, capabilities };
                self.lead(from, |it, core| it.on_heartbeat_reply(core, from, reply));
            }
            Commit { commit, .. } => self.follow(from, |core| core.on_leader_commit(commit)),
            Stored { commit, stored, .. } => self.on_announcement(from, commit, stored),
            Propose { number, proposal, .. } => {
                self.serve(from, |it, core| it.on_propose(core, from, number, proposal))
            }
            ProposeReply { number, outcome, .. } => self.on_propose_reply(from, number, outcome),
            ReadIndex { read, renews, .. } => {
                self.serve(from, |it, core| it.on_read_index(core, from, read, renews))
            }
            ReadIndexReply { read, index, .. } => self.notify(ReadAnswered { read, index }),
            InstallSnapshot { snapshot, chunk, bytes, .. } => {
                self.follow(from, |core| core.on_install_snapshot(from, *snapshot, chunk, &bytes));
            }
            InstallSnapshotReply { snapshot: id, chunks, .. } => {
                self.lead(from, |it, core| it.on_install_snapshot_reply(core, from, id, chunks));
            }
            TimeoutNow { .. } => self.on_timeout_now(from),
            Join { joiner, role, metadata, capabilities } => {
                let joiner = *joiner;
                self.on_join(from, Applicant { joiner, role, metadata, capabilities, hello: 0 });
            }
            Redirect { leader, metadata } => self.on_redirect(group, from, *leader, &metadata),
            JoinRefused { reason } => self.core.on_join_refused(from, reason),
            Removed { by, rejoins } => self.on_removed(from, by, rejoins),
            EntriesLost { acknowledged, entry_term, .. } => {
                self.on_entries_lost(from, acknowledged, entry_term);
            }
            Admin { number, task, .. } => {
                self.serve(from, |it, core| it.on_admin_request(core, from, number, task))
            }
            AdminReply { number, outcome, .. } => self.on_admin_reply(number, outcome),
            Message::Event(message) => self.core.on_event_message(from, *message),
            LifeSuperseded { life } => self.on_life_superseded(life),
        }
    }

    /// Handles a message that only a leader sends, as its follower.
    fn follow(&mut self, from: Identity, handle: impl FnOnce(&mut Core)) {
        if self.accept_leader(from) {
            handle(&mut self.core);
        }
    }

    /// Handles a message that only a leader expects.
    fn lead(&mut self, from: Identity, handle: impl FnOnce(&mut Leader, &mut Core)) {
        if let Role::Leader(leader) = &mut self.role {
            handle(leader, &mut self.core);
        } else {
            self.core.drop_envelope(from, DropReason::Unexpected);
        }
    }

    /// Handles a request that only a member may send, and only to a leader. Its sender retries.
    fn serve(&mut self, from: Identity, handle: impl FnOnce(&mut Leader, &mut Core)) {
        if !self.core.configurations.configuration().contains(from.peer) {
            return self.core.reject_non_member(from);
        }
        self.lead(from, handle);
    }

    #[inline(always)]
    fn on_propose_reply(&mut self, from: Identity, number: u64, outcome: ProposeOutcome) {
        // A refused command is repeated although it has arrived.
        if matches!(outcome, ProposeOutcome::Refused(_)) {
            self.core.repetitions.remove(&from.peer.id);
        }
        self.notify(Notice::ProposeAnswered { number, outcome });
    }

    fn notify(&mut self, notice: Notice) {
        self.core.outgoing.notify(notice);
    }

    /// Records from which life of a member a message comes.
    fn record_life(&mut self, from: Identity) {
        if self.core.configurations.configuration().contains(from.peer)
            && self.core.peers.record(from)
        {
            self.core.emit(Event::Diagnostic(Diagnostic::PeerStarted { identity: from }));
            self.core.outgoing.notify(Notice::PeerStarted { peer: from.peer });
            self.on_peer_started(from.peer);
        }
    }

    /// Whether a node that was a member at the committed index `as_of` may still be one. If this
    /// node lacks that entry, it may also lack the configuration that added the node.
    pub(crate) fn may_be_member(&self, peer: Peer, as_of: Index) -> bool {
        self.core.may_be_member(peer, as_of)
    }

    /// Takes the received messages about emitted events.
    pub(crate) fn take_event_messages(&mut self) -> Vec<(Identity, EventMessage)> {
        self.core.outgoing.take_event_messages()
    }
}

impl Core {
    /// Checks the header of an envelope. `is_recorded`: it comes from the sender's latest known life.
    fn validate(
        &self,
        envelope: &Envelope,
        scope: Scope,
        is_recorded: bool,
    ) -> Result<(), DropReason> {
        let Header { group, from, to } = envelope.header;
        if to.id != self.me.peer.id {
            return Err(DropReason::WrongNode);
        }
        if from.peer.id == self.me.peer.id {
            return Err(DropReason::ProtocolViolation(ProtocolViolation::OwnNodeId));
        }
        if self.is_out_of_service() {
            return Err(DropReason::StorageFailed);
        }
        if self.is_muted() {
            return Err(DropReason::Starting);
        }
        let is_hello = matches!(envelope.message, Message::Hello { .. });
        if to.run.is_some_and(|run| run != (self.me.peer.incarnation, self.me.life))
            || (to.run.is_none() && !is_hello)
        {
            return Err(DropReason::WrongLife { ours: self.me.life });
        }
        if !is_recorded && let Some(newest) = self.peers.superseding(from) {
            return Err(DropReason::StaleSender { newest });
        }
        if !self.is_in_scope(scope, group, from.peer) {
            return Err(DropReason::WrongGroup);
        }
        Ok(())
    }

    /// Whether a message of the given group concerns this node.
    fn is_in_scope(&self, scope: Scope, group: Option<GroupId>, from: Peer) -> bool {
        let ours = self.hard.group;
        match scope {
            Scope::Any => true,
            Scope::FromNewcomer if group.is_none() => ours.is_some(),
            Scope::ToNewcomer if ours.is_none() => true,
            // Only a group that has this incarnation as a member sends it such a message.
            Scope::Invitation { .. } if ours.is_none() && group.is_some() => {
                let discovery = self.discovery.as_ref();
                discovery.is_none_or(|discovery| discovery.may_speak_for_group(from))
            }
            Scope::Group | Scope::FromNewcomer | Scope::ToNewcomer | Scope::Invitation { .. } => {
                ours.is_some() && group == ours
            }
        }
    }

    /// Drops an invalid envelope, and replies if its sender can act on the reason.
    #[cold]
    fn reject(&mut self, header: &Header, reason: DropReason) {
        let Header { group, from, .. } = *header;
        match reason {
            DropReason::WrongLife { .. } => {
                // The sender used the identity of an earlier life. The reply carries the
                // current one.
                self.send_in(self.hard.group, from, Message::HelloReply { attempt: 0 });
                self.notify_if_removed(group, from);
                self.record_group_of(from.peer.id, group);
            }
            DropReason::WrongGroup => self.record_group_of(from.peer.id, group),
            // Either the message is late, and its sender has ended, or the sender runs from an
            // old copy of its disk.
            DropReason::StaleSender { newest } => {
                self.send_in(self.hard.group, from, Message::LifeSuperseded { life: newest });
            }
            DropReason::WrongNode
            | DropReason::Starting
            | DropReason::StorageFailed
            | DropReason::Busy
            | DropReason::NotAMember
            | DropReason::StaleTerm { .. }
            | DropReason::Unexpected
            | DropReason::ProtocolViolation(_) => {}
        }
        self.drop_envelope(from, reason);
    }

    fn on_event_message(&mut self, from: Identity, message: EventMessage) {
        // Other messages are sent again until this node has the configuration.
        let as_of = if let EventMessage::Notify { as_of, .. }
        | EventMessage::NotifyWithShape { as_of, .. } = message
        {
            as_of
        } else {
            Index::ZERO
        };
        if !self.may_be_member(from.peer, as_of) {
            self.drop_envelope(from, DropReason::NotAMember);
        } else if self.hard.removed.is_some() || !self.may_be_member(self.me.peer, as_of) {
            self.drop_envelope(from, DropReason::Unexpected);
        } else {
            self.outgoing.pass_on(from, message);
        }
    }

    fn may_be_member(&self, peer: Peer, as_of: Index) -> bool {
        self.configurations.configuration().contains(peer) || as_of > self.log.last().index
    }
}
