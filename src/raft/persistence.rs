//! Stable storage: what a step writes, what may be sent once a write is durable, and how a node
//! leaves service when its disk fails.

use super::outbox::PersistentState;
use super::parts::Notice;
use super::state::{Core, Raft, Role};
use crate::interface::{Diagnostic, DropReason, Event};
use crate::log::{Log, Stored, Write};
use crate::types::{Identity, Index, Life, Term, WriteId};
use crate::wire::Message;

impl Raft {
    /// Ends a step: sends the messages that are due, and returns the write to persist.
    #[inline]
    pub(crate) fn flush(&mut self) -> Option<Write> {
        if let Role::Leader(leader) = &mut self.role {
            leader.advance_membership_change(&mut self.core);
            // Before sending: a member that needs a discarded entry gets the snapshot in this step.
            self.core.compact(Some(leader));
            leader.send_leader_messages(&mut self.core);
            leader.has_appended_time = false;
        } else {
            self.core.compact(None);
        }
        self.core.check_invariants();
        if !self.core.outbox.has_unwritten_changes() {
            return None;
        }
        self.core.outbox.take_write(&PersistentState {
            peer: self.core.me.peer,
            hard: self.core.hard,
            snapshot: self.core.snapshots.latest.as_deref(),
            log: &self.core.log,
        })
    }

    /// Returns the persistent state, including the changes that are not durable yet.
    pub(crate) fn stored(&self) -> Stored {
        let mut stored = Stored::new();
        (stored.peer, stored.hard) = (Some(self.core.me.peer), self.core.hard);
        stored.snapshot.clone_from(&self.core.snapshots.latest);
        stored.entries = self.core.log.after(stored.start().index).cloned().collect();
        stored
    }

    /// Returns the entries in memory.
    pub(crate) fn log(&self) -> &Log {
        &self.core.log
    }

    /// Handles the confirmation that a write and all writes before it are durable.
    pub(crate) fn on_persisted(&mut self, id: WriteId) {
        let was_silent = self.core.is_muted();
        if !self.core.outbox.confirm(id) {
            self.core.emit(Event::Diagnostic(Diagnostic::ConfirmationIgnored));
            return;
        }
        if was_silent && !self.core.is_muted() {
            self.start_communicating();
        }
        self.send_deferred();
        if let Role::Leader(leader) = &mut self.role
            && !leader.awaits_followers(&self.core)
        {
            leader.advance_commit(&mut self.core);
        }
    }

    /// Sends the messages that the [`outbox`](super::outbox) deferred until their promise is
    /// durable.
    ///
    /// Raft Figure 2: a server updates its persistent state before it responds.
    pub(super) fn send_deferred(&mut self) {
        if self.core.is_muted() || !self.core.outbox.hard_state_durable() {
            return;
        }
        if let Role::Candidate(candidate) = &mut self.role
            && !candidate.own_vote_durable
        {
            candidate.request_votes(&mut self.core);
            self.count_votes();
        }
        if let Some(candidate) = self.core.outbox.deferred_vote.take() {
            let term = self.core.hard.term;
            self.core.send_in_group(candidate, Message::RequestVoteReply { term, granted: true });
        }
        self.core.send_deferred_acknowledgement();
        self.core.commit_with_leader();
    }

    /// Handles the failure of a write and of all writes after it.
    pub(crate) fn on_persist_failed(&mut self, id: WriteId) {
        if self.core.outbox.fail(id) {
            self.core.emit(Event::StorageFailed { write: id });
            self.leave_service();
        } else {
            self.core.emit(Event::Diagnostic(Diagnostic::ConfirmationIgnored));
        }
    }

    /// Handles the leader's report that this node acknowledged an entry and does not hold it.
    ///
    /// If the log does not contain the entry, the disk lost it. The disk may have lost a vote, too,
    /// so the node leaves service.
    pub(super) fn on_entries_lost(
        &mut self,
        from: Identity,
        acknowledged: Index,
        of: Option<Term>,
    ) {
        if !self.is_led_by(from) {
            return self.core.drop_envelope(from, DropReason::Unexpected);
        }
        let last = self.core.log.last().index;
        let differs = of.is_some_and(|term| self.core.log.term_at(acknowledged) != Some(term));
        // A late refusal of entries can also cause the report.
        if acknowledged <= self.core.commit_index || (acknowledged <= last && !differs) {
            return self.core.drop_envelope(from, DropReason::Unexpected);
        }
        self.end_incarnation(Event::StorageLost { acknowledged });
    }

    /// Handles a peer's report that this incarnation has also run as `life`, which is not older
    /// than this life.
    ///
    /// Each start persists the number of its life before it sends a message. So this node was
    /// restored from a copy of its disk that is older than that life. Votes and entries may be
    /// missing from it.
    pub(super) fn on_life_superseded(&mut self, life: Life) {
        self.end_incarnation(Event::StorageOutdated { life });
    }

    /// Leaves service because the disk lacks data that this incarnation has confirmed. It can never
    /// start again.
    fn end_incarnation(&mut self, event: Event) {
        self.core.hard.lost = true;
        self.core.outbox.save_hard_state();
        self.core.emit(event);
        self.leave_service();
    }

    /// Stops sending and accepting messages for the rest of this life.
    fn leave_service(&mut self) {
        self.become_follower(None);
        self.core.outbox.drop_deferred();
        self.core.discovery = None;
        self.core.snapshots.incoming = None;
        self.core.muted_until_write = u64::MAX;
        self.core.outgoing.notify(Notice::LeaderChanged);
    }
}

impl Core {
    /// Informs a member that it acknowledged an entry which its log does not contain.
    pub(super) fn report_entries_lost(&mut self, member: Identity, acknowledged: Index) {
        let (term, entry_term) = (self.hard.term, self.log.term_at(acknowledged));
        self.send_in_group(member, Message::EntriesLost { term, acknowledged, entry_term });
    }

    pub(super) fn is_out_of_service(&self) -> bool {
        self.muted_until_write == u64::MAX
    }

    /// Whether the node must not send or accept messages, until a write is durable or for good.
    pub(crate) fn is_muted(&self) -> bool {
        self.outbox.confirmed() < self.muted_until_write
    }
}
