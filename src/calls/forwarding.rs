//! Forwards requests to the leader, and retries them until they are answered or time out.

use alloc::vec::Vec;

use super::pending::{
    PendingKind, PendingRead, PendingRemoteRead, Proposed, RemoteReadStage, RequestKey,
};
use super::table::{OwnSession, PendingCalls};
use crate::commands::{ALL_SHAPES_FROM_VERSION, Command};
use crate::interface::{CommandId, NotExecuted, Outcome, Patience};
use crate::raft::{Forwarding, Raft};
use crate::replica::ReplicatedState;
use crate::wire::Proposal;

impl PendingCalls {
    /// Forwards the requests that are due.
    #[inline]
    pub(crate) fn forward(&mut self, raft: &mut Raft, state: &ReplicatedState, now: u64) {
        if self.awaits_switch {
            self.check_switch(raft, state, now);
        }
        if self.former_run.is_some() {
            self.end_former_subscriptions(raft, state);
        }
        if self.subscribing.is_active {
            self.advance_subscribing(raft, now);
        }
        if !self.due.is_empty()
            || self.order.holds_commands()
            || self.order.behind_gap.is_some()
            || !self.deferred_publishes.is_empty()
            || self.send_windows.has_due()
        {
            self.forward_due(raft, state, now);
        }
    }

    /// Whether a request has become ready since [`forward`](Self::forward).
    #[inline]
    pub(crate) fn has_due(&self, raft: &Raft) -> bool {
        !self.due.is_empty()
            || self.order.behind_gap.is_some()
            || self.can_send_deferred_publishes(raft)
            || self.subscribing.is_active && self.subscribing.awaits_former_member(raft)
            || self.former_run.is_some() && self.can_end_former_subscriptions(raft)
    }

    #[inline]
    fn can_send_deferred_publishes(&self, raft: &Raft) -> bool {
        !self.deferred_publishes.is_empty() && self.can_publish(raft)
    }

    fn forward_due(&mut self, raft: &mut Raft, state: &ReplicatedState, now: u64) {
        if self.can_send_deferred_publishes(raft) {
            self.due.extend(core::mem::take(&mut self.deferred_publishes));
        }
        self.close_gap(raft);

        // Forwarding one request may make others due.
        loop {
            let mut due = core::mem::take(&mut self.due);
            due.sort_unstable();
            due.dedup();
            due.iter().for_each(|key| self.forward_request(*key, raft, state, now));
            if self.order.holds_commands() {
                self.forward_held(raft, state, now);
            }
            self.close_gap(raft);
            due.clear();
            if self.due.is_empty() {
                self.due = due;
                break;
            }
        }
        self.send_published(raft);
    }

    /// Forwards a request, unless it has ended or needs no reply of the leader now.
    pub(super) fn forward_request(
        &mut self,
        key: RequestKey,
        raft: &mut Raft,
        state: &ReplicatedState,
        now: u64,
    ) {
        match self.pending.get(&key).map(|pending| &pending.kind) {
            Some(kind) if raft.is_stalled_by_disk() && kind.fails_on_stalled_disk() => {
                if matches!(kind, PendingKind::Command(it) if it.patience == Patience::UntilKnown) {
                    return self.postpone(key, now);
                }
                self.finish(key, Outcome::NotExecuted(NotExecuted::DiskStalled));
            }
            Some(PendingKind::Admin(_)) => self.forward_admin_request(key, raft, now),
            // `check_switch` forwards it again.
            Some(_) if self.awaits_switch => {}
            // It was applied, and waits for an external store.
            Some(PendingKind::Command(command)) if command.remote_operation.is_some() => {}
            Some(PendingKind::Command(command))
                if !self.order.unnumbered.is_empty()
                    && command.command_id.is_none()
                    && !self.order.take_turn(key) => {}
            Some(PendingKind::Command(command)) => match command.lacked_version(raft, state) {
                Some(needed) => self.wait_for_version(key, needed, raft, now),
                None => self.forward_command(key, raft, state, now),
            },
            // It waits for this index to be applied.
            Some(PendingKind::Read(read)) if read.index.is_some() => {}
            // It waits for `on_members_changed`.
            Some(PendingKind::Read(read))
                if read.needs_membership && raft.membership_index().is_none() => {}
            Some(PendingKind::Read(_)) => self.forward_read(key, raft, now),
            Some(PendingKind::RemoteRead(_)) => self.forward_remote_read(key, raft, now),
            Some(PendingKind::Publish(_)) => self.forward_publish(key, raft, state, now),
            None if key == RequestKey::SESSION => self.forward_session_opening(raft, now),
            Some(PendingKind::Subscribed(_)) | None => {}
        }
    }

    /// Ends the requests whose deadline has passed, and schedules the retries.
    pub(crate) fn on_tick(&mut self, now: u64, raft: &Raft) {
        let (ended, retried) = self.take_due(now);
        for key in ended {
            if !self.extend_publish(key, now) {
                self.report_if_failing(key, now);
                self.time_out(key, raft);
            }
        }
        for key in retried {
            if self.waits_for_link(key, raft) {
                self.retry_later(key, now)
            } else {
                self.due.push(key)
            }
        }
        self.send_windows.postpone(now, |to, sent_at| raft.is_delayed(to.id, sent_at));
        for key in self.send_windows.on_tick(now) {
            self.answer_publish(key);
        }
    }

    /// Returns whether the last proposal of a request may still wait for a slow link.
    pub(super) fn waits_for_link(&mut self, key: RequestKey, raft: &Raft) -> bool {
        self.proposals_mut(key).is_some_and(|proposals| {
            matches!(proposals.last, Some(Proposed::Sent { .. }))
                && raft.is_delayed_to_leader(proposals.sent_at)
        })
    }

    fn forward_command(
        &mut self,
        key: RequestKey,
        raft: &mut Raft,
        state: &ReplicatedState,
        now: u64,
    ) {
        let Some(command_id) = self.assign_command_id(key, state, now) else { return };
        let Some(command) = self.pending.get_mut(&key).and_then(|pending| pending.command_mut())
        else {
            return;
        };
        if command.in_own_session {
            if self.order.held_from.is_some_and(|from| command_id.sequence >= from) {
                return;
            }
            command.proposed_at.get_or_insert(now);
        }
        let CommandId { session, sequence, answered_below } = command_id;
        let (id, proposals) = ((session, sequence, answered_below), command.proposals);
        let version = raft.version();
        let older = (version < ALL_SHAPES_FROM_VERSION).then(|| command.older_statement(state));
        let (operation, statement) =
            (&command.operation, older.as_ref().unwrap_or(&command.statement));
        let needs_time = command.operation.needs_time();
        let command = Command::encode_execution(
            id,
            operation,
            statement,
            command.bound,
            version,
            &mut self.buffer,
        );
        let (bytes, limit) = (command.len() as u64, self.limits.entry_bytes);
        // The encoded length grows with `answered_below`, so an earlier proposal may have been
        // short enough.
        if bytes > limit && proposals.is_empty() {
            return self.finish_refused(key, NotExecuted::TooLarge { bytes, limit });
        }
        self.propose(key, Proposal { needs_time, command }, raft, now);
    }

    fn forward_session_opening(&mut self, raft: &mut Raft, now: u64) {
        if matches!(self.session, OwnSession::Opening { .. }) {
            let command = Command::OpenSession { owner: self.me }.encode(raft.version());
            let proposal = Proposal { needs_time: false, command };
            self.propose(RequestKey::SESSION, proposal, raft, now);
        }
    }

    #[inline(always)]
    fn propose(&mut self, key: RequestKey, proposal: Proposal, raft: &mut Raft, now: u64) {
        let number = self.next_message();
        match raft.propose(number, proposal) {
            Forwarding::Accepted(id) => self.on_appended(key, id, raft, now),
            Forwarding::Sent => {
                self.add_proposal(key, Proposed::Sent { number });
                if let Some(proposals) = self.proposals_mut(key) {
                    proposals.sent_at = now;
                }
                self.retry_later(key, now);
            }
            Forwarding::NoLeader => {} // `forward_again` runs when there is a leader.
            Forwarding::Refused(reason) => self.on_refused(key, reason, now),
        }
    }

    /// Requests a read index: the read is linearizable once that index is applied (Raft thesis
    /// §6.4).
    pub(super) fn forward_read(&mut self, key: RequestKey, raft: &mut Raft, now: u64) {
        let unused = self.next_message();
        let (number, renews) = match self.pending.get_mut(&key).map(|it| &mut it.kind) {
            Some(PendingKind::Read(PendingRead { number, query, .. })) => (number, query.renews()),
            Some(PendingKind::RemoteRead(PendingRemoteRead {
                stage: RemoteReadStage::ReadIndex { number },
                ..
            })) => (number, None),
            Some(
                PendingKind::RemoteRead(_)
                | PendingKind::Command(_)
                | PendingKind::Admin(_)
                | PendingKind::Publish(_)
                | PendingKind::Subscribed(_),
            )
            | None => return,
        };
        // All copies have one number, since the reply to any of them is valid. It takes two round trips,
        // which may exceed the retry interval.
        let number = *number.get_or_insert(unused);
        match raft.read_index(number, renews) {
            Forwarding::Accepted(()) | Forwarding::Sent => {
                self.by_message.insert(number, key);
                self.retry_later(key, now);
            }
            Forwarding::NoLeader => {}
            Forwarding::Refused(_) => self.on_busy(key, now),
        }
    }

    /// Forwards all requests to a new leader, which may not have received them.
    ///
    /// A proposal that a former leader has appended is first given time to be committed or replaced.
    /// That settles the command, whereas another proposal would only add uncertainty.
    pub(super) fn forward_again(&mut self, raft: &Raft, now: u64) {
        let keys: Vec<RequestKey> =
            self.pending.iter().map(|(key, _)| *key).chain([RequestKey::SESSION]).collect();
        for key in keys {
            match self.proposals_mut(key).and_then(|proposals| proposals.last) {
                Some(Proposed::Appended(id)) if id.term == raft.term() => {}
                Some(Proposed::Appended(_)) => self.retry_later(key, now),
                Some(Proposed::Sent { .. }) | None => self.due.push(key),
            }
        }
    }
}
