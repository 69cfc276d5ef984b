//! Founding a group: nodes without one find each other, and the one with the lowest id founds it.
//!
//! All listed peers must have replied that they have no group. A majority is not enough: if two of
//! three nodes were wiped and founded a new group, the data of the third would be lost.
//!
//! If the founder is lost for good before a second node has stored the first entry, other nodes may
//! have entered a group without a log. They contain no data. Wipe those whose
//! [`Status`](crate::operating::Status) shows a group and an empty log, and they found a new one.

use alloc::boxed::Box;

use rand_chacha::rand_core::Rng;

use super::discovery::{Discovery, Reply};
use crate::interface::{Diagnostic, DropReason, Event};
use crate::log::{AutomaticReturn, Founding, Payload};
use crate::raft::state::{Core, Raft, Role};
use crate::types::{Configuration, GroupId, Identity, Index, Peer, Term, Versions};
use crate::wire::Message;

impl Raft {
    /// Starts the next round of the discovery, or ends it if this node is a registered member.
    pub(crate) fn continue_discovery(&mut self) {
        if self.is_registered() {
            self.core.discovery = None;
        } else if self.core.is_member()
            && let Role::Leader(leader) = &mut self.role
        {
            let (me, metadata) = (self.core.me.peer, self.core.config.metadata.clone());
            leader.update_metadata(&mut self.core, me, &metadata);
        } else if self.core.has_new_metadata()
            && let Some(leader) = self.leader()
            && leader != self.core.me.peer.id
            && let Some(discovery) = &mut self.core.discovery
        {
            // All of its contacts may have left since the discovery began.
            discovery.add_contact(leader);
        }

        let Some(discovery) = &mut self.core.discovery else { return };
        let next_round_at =
            self.core.clock.now.saturating_add(self.core.config.election_timeout.get());
        let (round, nodes) = discovery.begin_round(next_round_at);
        self.core.last_hello = self.core.last_hello.max(round);
        for id in nodes {
            self.core.send_hello(id, round);
        }
        self.found_if_complete();
    }

    pub(crate) fn on_hello_reply(&mut self, group: Option<GroupId>, from: Identity, attempt: u64) {
        if attempt == 0 {
            return self.core.notify_if_removed(group, from);
        }
        if attempt == Message::WANTS_ANNOUNCEMENTS {
            return self.on_announcements_requested(group, from);
        }
        if let Some(sent_at) = attempt.checked_sub(Message::PROBE) {
            return self.core.on_probe_reply(group, from, sent_at);
        }
        if let Role::Leader(leader) = &mut self.role {
            leader.on_applicant_reply(&mut self.core, from, attempt);
        }
        let Some(discovery) = &mut self.core.discovery else { return };
        let Some(is_new) = discovery.record(Reply { identity: from, group, round: attempt }) else {
            self.core.drop_envelope(from, DropReason::Unexpected);
            return;
        };
        match group {
            Some(group) => {
                if is_new {
                    self.core.emit(Event::Diagnostic(Diagnostic::GroupExists {
                        peer: from.peer,
                        group,
                    }));
                }
                self.ask_to_join(from, group);
            }
            None => self.found_if_complete(),
        }
    }

    /// See [`Node::forbid_founding`](crate::Node::forbid_founding).
    pub(crate) fn forbid_founding(&mut self) {
        if self.core.hard.group.is_none() && !self.core.hard.forbids_founding() {
            self.core.hard.automatic_return = AutomaticReturn::Active;
            self.core.outbox.save_hard_state();
        }
    }

    /// Founds a group if all peers are known to have none, and this node has the lowest id.
    fn found_if_complete(&mut self) {
        let me = self.core.me.peer;
        if self.core.hard.group.is_some() || self.core.hard.forbids_founding() {
            return;
        }
        let Some(others) = self.core.discovery.as_ref().and_then(Discovery::founders) else {
            return;
        };
        if others.iter().any(|identity| identity.peer.id < me.id) {
            return;
        }
        debug_assert!(matches!(self.role, Role::Follower(_)), "{:?} without a group", self.role);
        self.core.discovery = None;
        self.core.found_group(others.iter().map(|identity| identity.peer).chain([me]));
        for identity in others {
            self.core.peers.record(identity);
        }
        // An image, so that no crash leaves the group's id on disk without the first entry.
        self.core.outbox.save_image();
        // The group exists once its first entry is durable. No message may mention it before.
        self.core.muted_until_write = self.core.outbox.next_write();
    }
}

impl Core {
    pub(crate) fn on_hello(&mut self, group: Option<GroupId>, from: Identity, attempt: u64) {
        // A leader sends a numbered `Hello` to verify that an applicant is still joining. A node
        // that has stopped joining must not reply, and a joining node must not reply before that is
        // durable. A `Hello` with number 0 comes from a node that has this one in its
        // configuration.
        let is_joining = self.discovery.is_some() && self.outbox.hard_state_durable();
        if self.is_member() || is_joining || attempt == 0 || group != self.hard.group {
            self.send_in(self.hard.group, from, Message::HelloReply { attempt });
        }
        self.notify_if_removed(group, from);
        self.record_group_of(from.peer.id, group);
    }

    /// Founds a group with these members, and appends its first entry.
    pub(crate) fn found_group(&mut self, members: impl IntoIterator<Item = Peer>) {
        let group = GroupId::new(self.rng.next_u64());
        // The other founders have not reported their schema versions, so the first leader raises that one. The format
        // version cannot wait: with one founder down, a handle without a codec could use no record or lock.
        let format = self.config.founding_version.min(self.config.newest_version);
        let versions = Versions { format, schema: 0 };
        let founding = Founding {
            group,
            configuration: Configuration::from_voters(members)
                .with_versions(versions)
                .with_metadata(self.me.peer, &self.config.metadata),
            sessions: self.config.sessions,
            remote_queue: self.config.remote_queue,
            lock_timeout: self.config.lock_timeout.get(),
        };
        let term = Term::new(1);
        self.hard.group = Some(group);
        self.hard.automatic_return = AutomaticReturn::No;
        self.hard.term = term;
        self.log.append(term, Payload::Founding(Box::new(founding)));
        self.outbox.append(Index::ZERO, self.log.last().index, self.log.bytes());
        self.configurations.on_append(self.log.after(Index::ZERO));
        self.emit(Event::GroupFounded { group });
        self.on_members_changed();
    }

    /// Enters the group of a candidate or leader that sent a message to this node.
    ///
    /// The discovery continues until a committed configuration contains this node: the entry that
    /// added it may still be lost.
    pub(crate) fn enter_group(&mut self, group: Option<GroupId>) {
        let Some(group) = group else { return };
        self.hard.group = Some(group);
        self.hard.automatic_return = AutomaticReturn::No;
        self.outbox.save_hard_state();
        self.emit(Event::GroupJoined { group });
    }
}
