//! Matches the replies of the leader to requests, and ends requests: each gets exactly one reply.

use super::bulk::outcome_of_part;
use super::pending::{PendingCommand, PendingKind, RemoteReadStage, RequestKey};
use super::table::PendingCalls;
use crate::commands::{Answer, AnswerData, Operation, RemoteOutcome};
use crate::interface::{NotExecuted, Outcome, Output, Patience, Reply, Unknown, WaitsFor};
use crate::raft::{Notice, Raft};
use crate::types::{Index, Name, RequestId};

impl PendingCalls {
    /// Handles a reply of the leader or a change in the group.
    pub(crate) fn on_notice(&mut self, notice: Notice, raft: &Raft, now: u64) {
        if matches!(notice, Notice::LeaderChanged | Notice::MembersChanged) {
            self.group_changed_at = now;
        }
        match notice {
            Notice::LeaderChanged => {
                self.on_leader_changed(raft);
                self.forward_again(raft, now);
            }
            Notice::MembersChanged => self.on_members_changed(raft),
            Notice::SnapshotRefused => {}
            Notice::PeerStarted { peer } => {
                self.send_windows.on_peer_started(peer, now);
                self.subscribing.on_peer_started(peer, now);
            }
            Notice::AdminAnswered { number, outcome } => {
                if let Some(key) = self.by_message.remove(&number) {
                    self.on_admin_reply(key, outcome, raft, now);
                }
            }
            Notice::ReadAnswered { read, index } => {
                if let Some(key) = self.by_message.remove(&read) {
                    self.on_read_index(key, index, now);
                }
            }
            Notice::ProposeAnswered { number, outcome } => {
                if let Some(key) = self.by_message.remove(&number) {
                    self.on_propose_reply(key, number, outcome, raft, now);
                }
            }
        }
    }

    /// Handles the read index from the leader. `None` means that the leader has too many pending
    /// reads.
    fn on_read_index(&mut self, key: RequestKey, index: Option<Index>, now: u64) {
        let index = match (self.pending.get_mut(&key).map(|pending| &mut pending.kind), index) {
            (Some(PendingKind::Read(read)), Some(index)) => {
                read.index = Some(index);
                index
            }
            (Some(PendingKind::RemoteRead(read)), Some(index)) => {
                read.stage = RemoteReadStage::Apply(index);
                index
            }
            (Some(PendingKind::Read(_) | PendingKind::RemoteRead(_)), None) => {
                return self.on_busy(key, now);
            }
            (Some(PendingKind::Admin(_)), _) => return self.on_admin_read(key, index.is_some()),
            (
                Some(
                    PendingKind::Command(_) | PendingKind::Publish(_) | PendingKind::Subscribed(_),
                )
                | None,
                _,
            ) => return,
        };
        self.set_retry(key, None);
        self.reads.insert((index, key), ());
    }

    /// Replies to a request that is not in the table.
    pub(super) fn reply(&mut self, id: RequestId, outcome: Outcome) {
        if let Some(former) = &mut self.former_run {
            former.on_reply(id, &outcome);
        }
        self.outputs.push(Output::Reply(Reply { id, outcome }));
    }

    /// Ends a request with this outcome. If it is part of a bulk call, continues with the next
    /// part.
    pub(super) fn finish(&mut self, key: RequestKey, mut outcome: Outcome) {
        let Some(pending) = self.pending.get(&key) else { return };
        if let Some(command) = pending.command() {
            if command.bulk.is_some() {
                let Some(of_all) = self.continue_bulk(key, outcome) else { return };
                outcome = of_all;
            } else if let Some(emitter) = command.operation.subscribed_emitter()
                && let Outcome::Done { index, .. } = outcome
            {
                return self.await_members(key, emitter.clone(), index, outcome);
            }
        }
        if let Some(id) = self.remove(key) {
            self.reply(id, outcome);
        }
    }

    /// Answers a publish that is not complete.
    pub(super) fn answer_early(&mut self, key: RequestKey, outcome: Outcome) {
        if let Some(id) = self.pending.get_mut(&key).and_then(|pending| pending.id.take()) {
            self.keys.remove(&id);
            self.offered_events += 1;
            self.reply(id, outcome);
        }
    }

    /// Ends a request because a queue is full, unless it is a command that waits for room.
    pub(super) fn on_busy(&mut self, key: RequestKey, now: u64) {
        let command = self.pending.get_mut(&key).and_then(|pending| pending.command_mut());
        let Some(command) = command.filter(|it| it.patience >= Patience::WhileBusy) else {
            self.count_busy(WaitsFor::Group);
            return self.finish_refused(key, NotExecuted::Busy);
        };
        if !core::mem::replace(&mut command.was_busy, true) {
            self.count_busy(WaitsFor::Group);
        }
        self.postpone(key, now);
    }

    /// Ends a request whose deadline has passed.
    pub(super) fn time_out(&mut self, key: RequestKey, raft: &Raft) {
        let Some(pending) = self.pending.get_mut(&key) else { return };

        // The session of a client may not keep what this command pops, so only this request can return it. The
        // gateway cancels the request when the connection ends.
        if let Some(command) = pending.command()
            && command.bound.is_some()
            && !command.proposals.is_empty()
        {
            pending.deadline = u64::MAX;
            if let Some(retry) = pending.retry {
                self.set_retry(key, Some(retry));
            }
            return;
        }

        let outcome = match &pending.kind {
            PendingKind::RemoteRead(read) if read.stage.waits_for_store() => {
                Outcome::NotExecuted(NotExecuted::StoreUnavailable)
            }
            PendingKind::Publish(publish) if publish.is_sent => publish.outcome(self.applied),
            PendingKind::Subscribed(subscribed) => subscribed.outcome.clone(),
            kind if kind.may_take_effect() => Outcome::Unknown(Unknown::TimedOut),
            PendingKind::Command(command) if command.was_busy && raft.leader().is_some() => {
                Outcome::NotExecuted(NotExecuted::Busy)
            }
            PendingKind::Command(_)
            | PendingKind::Read(_)
            | PendingKind::RemoteRead(_)
            | PendingKind::Admin(_)
            | PendingKind::Publish(_) => {
                Outcome::NotExecuted(match (raft.group(), raft.leader()) {
                    (None, _) => NotExecuted::NoGroup,
                    (Some(_), None) => NotExecuted::NoLeader,
                    (Some(_), Some(_)) => NotExecuted::TimedOut,
                })
            }
        };
        self.finish(key, outcome);
    }

    /// Removes a request from the table and all indexes. Returns its id, unless it was answered.
    pub(super) fn remove(&mut self, key: RequestKey) -> Option<RequestId> {
        let pending = self.pending.get(&key)?;
        let id = pending.id;
        if let Some(id) = &id {
            self.keys.remove(id);
        }
        if !pending.is_own_command() {
            self.usages.of_mut(pending.kind.waits_for()).remove(pending.kind.bytes());
        }
        match &pending.kind {
            PendingKind::Command(command) => {
                let PendingCommand {
                    command_id, in_own_session, remote_operation, proposals, ..
                } = *command;
                self.forget(key, proposals.last);
                match command_id {
                    Some(command_id) => self.stop_waiting(key, command_id, in_own_session),
                    None => drop(self.order.unnumbered.remove(&key)),
                }
                if let Some(operation) = remote_operation {
                    self.remote_operations.remove(&(operation, key));
                }
            }
            PendingKind::Read(read) => {
                if let Some(index) = read.index {
                    self.reads.remove(&(index, key));
                    self.order.reads.remove(&key);
                }
                self.forget_message(read.number);
            }
            PendingKind::RemoteRead(remote) => {
                self.remove_remote_read(key, &remote.read.map.clone(), remote.stage);
            }
            PendingKind::Admin(admin) => {
                self.forget_message(admin.number);
                self.forward_next_admin_requests(key);
            }
            PendingKind::Publish(publish) => {
                self.deferred_publishes.remove(&key);
                self.offered_events -= u64::from(id.is_none());
                if !publish.is_sent {
                    self.unsent_events.remove(publish.publish.content_size());
                }
                publish.abandon(&mut self.send_windows);
            }
            PendingKind::Subscribed(_) => {}
        }
        self.pending.delete(&key);
        id
    }

    fn remove_remote_read(&mut self, key: RequestKey, map: &Name, stage: RemoteReadStage) {
        let reads = &mut self.remote_reads;
        match stage {
            RemoteReadStage::ReadIndex { number } => self.forget_message(number),
            RemoteReadStage::Apply(index) => {
                self.reads.remove(&(index, key));
                self.order.reads.remove(&key);
            }
            RemoteReadStage::Operations(index) => {
                if let Some(waiting) = reads.by_operation.get_mut(map) {
                    waiting.remove(&(index, key));
                }
            }
            RemoteReadStage::Call { .. } => {
                reads.due.remove(&key);
            }
            // The call counts until its result arrives.
            RemoteReadStage::Result { .. } | RemoteReadStage::Backoff => {}
        }
    }

    /// Ignores the reply to a message.
    fn forget_message(&mut self, number: Option<u64>) {
        if let Some(number) = number {
            self.by_message.remove(&number);
        }
    }

    /// Returns the outcome of the whole request, or `None` if a bulk call continues with its next
    /// command.
    #[cold]
    fn continue_bulk(&mut self, key: RequestKey, outcome: Outcome) -> Option<Outcome> {
        let Some(pending) = self.pending.get_mut(&key) else { return Some(outcome) };
        let waits_for = pending.kind.waits_for();
        let Some(PendingCommand { bulk: Some(bulk), bytes, .. }) = pending.command_mut() else {
            return Some(outcome);
        };
        let usage = self.usages.of_mut(waits_for);
        let outcome = outcome_of_part(outcome);
        let (next, is_done) = match &outcome {
            Outcome::Done {
                answer: Answer(AnswerData::Remote(RemoteOutcome::Failed(_))), ..
            }
            | Outcome::Refused { .. }
            | Outcome::NotExecuted(_)
            | Outcome::Unknown(_)
            | Outcome::Partial { .. } => (None, false),
            Outcome::Done { index, answer } => {
                // The results are kept until the call ends.
                *bytes += answer.size();
                usage.bytes += answer.size();
                (bulk.advance(*index, answer.clone()), true)
            }
        };
        let Some(next) = next else { return Some(bulk.conclude(outcome, is_done)) };
        // The limit does not apply to the size of the call itself: a single request may exceed it.
        if usage.is_exceeded(bulk.size) {
            let outcome = bulk.conclude(Outcome::NotExecuted(NotExecuted::Busy), false);
            self.count_busy(waits_for);
            return Some(outcome);
        }
        self.begin_next_part(key, next);
        None
    }

    fn begin_next_part(&mut self, key: RequestKey, next: Operation) {
        self.forget_proposals(key);
        let Some(command) = self.pending.get_mut(&key).and_then(|pending| pending.command_mut())
        else {
            return;
        };
        command.operation = next;
        let in_own_session = command.in_own_session;
        let (command_id, operation) = (command.command_id.take(), command.remote_operation.take());
        if let Some(command_id) = command_id {
            self.stop_waiting(key, command_id, in_own_session);
        }
        if let Some(operation) = operation {
            self.remote_operations.remove(&(operation, key));
        }
        self.order.unnumbered.insert(key);
    }
}
