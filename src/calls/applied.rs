//! Completes requests when this node applies an entry or loads a snapshot.

use alloc::vec::Vec;

use super::pending::{PendingCommand, PendingKind, RequestKey};
use super::table::{OwnSession, PendingCalls};
use crate::commands::{CollectionCommand, Operation, Refusal, ScheduleCommand};
use crate::interface::{CommandId, Outcome, Unknown};
use crate::replica::{Effect, ReplicatedState};
use crate::types::{Bytes, EntryId, Index, Name, Owner, SessionId, SortedSet};

impl PendingCalls {
    /// Handles an applied entry. `effect` is that of its command, if it has one. If only this node can
    /// have proposed the command, returns when it did so first.
    #[inline]
    pub(crate) fn on_applied(
        &mut self,
        entry: EntryId,
        effect: &mut Option<Effect>,
    ) -> Option<u64> {
        self.remove_replaced(entry);
        effect.as_ref()?; // Mostly there is none, and nothing needs to be moved.
        match effect.take()? {
            Effect::Opened { owner, session } if owner == self.me => {
                self.on_session_opened(session)
            }
            Effect::Executed { command, outcome, .. } => return self.on_executed(command, outcome),
            Effect::Queued { command, operation, .. } => self.on_queued(command, operation),
            Effect::Skipped { command } => {
                self.end_skipped(command, entry);
                self.on_skipped(self.own_key_of(command)?, command.sequence, entry);
            }
            Effect::Completed { operation, outcome } => {
                self.on_remote_operation_completed(operation, &outcome);
            }
            Effect::Opened { .. }
            | Effect::Superseded { .. }
            | Effect::CompletionIgnored { .. } => {}
        }
        None
    }

    /// Returns the session of this node, unless a request waits for a command in another one. No open
    /// session has the id 0.
    #[inline]
    pub(crate) fn only_session(&self) -> Option<SessionId> {
        self.by_command.is_empty().then_some(match self.session {
            OwnSession::Open { id, .. } => id,
            OwnSession::Closed | OwnSession::Opening { .. } => SessionId::new(Index::ZERO),
        })
    }

    /// Answers the reads that waited for an index up to `applied`, and for earlier commands.
    #[inline]
    pub(crate) fn serve_reads(&mut self, applied: Index, state: &ReplicatedState) {
        if !self.reads.is_empty() || !self.order.reads.is_empty() {
            self.serve_due_reads(applied, state);
        }
    }

    fn serve_due_reads(&mut self, applied: Index, state: &ReplicatedState) {
        while let Some(&key) = self.order.reads.first().filter(|it| !self.follows_command(**it)) {
            self.order.reads.pop_first();
            self.serve_read(key, applied, state);
        }
        while let Some((_, key)) = self.reads.pop_first_if(|(index, _)| *index <= applied) {
            let is_renewal = || {
                let kind = self.pending.get(&key).map(|pending| &pending.kind);
                matches!(kind, Some(PendingKind::Read(read)) if read.query.renews().is_some())
            };
            if self.follows_command(key) && !is_renewal() {
                self.order.reads.insert(key);
            } else {
                self.serve_read(key, applied, state);
            }
        }
    }

    fn serve_read(&mut self, key: RequestKey, applied: Index, state: &ReplicatedState) {
        match self.pending.get(&key).map(|pending| &pending.kind) {
            Some(PendingKind::Read(read)) => {
                let checked =
                    |answer| state.check_read(&read.query, read.shape.as_ref()).map(|()| answer);
                let outcome = match state.query(&read.query).and_then(checked) {
                    Ok(answer) => Outcome::Done { index: applied, answer },
                    Err(reason) => Outcome::Refused { index: applied, reason },
                };
                self.finish(key, outcome);
            }
            Some(PendingKind::RemoteRead(_)) => self.wait_for_operations(key, applied),
            Some(
                PendingKind::Command(_)
                | PendingKind::Admin(_)
                | PendingKind::Publish(_)
                | PendingKind::Subscribed(_),
            )
            | None => {}
        }
    }

    /// Handles a snapshot that was loaded. It replaces the entries up to `index`, so the results of
    /// their commands are taken from the sessions in it.
    pub(crate) fn on_restored(&mut self, index: Index, state: &ReplicatedState) {
        self.applied = index;
        while self.appended.pop_first_if(|(appended, _)| *appended <= index).is_some() {}
        self.restore_own_session(index, state);
        let commands: Vec<(RequestKey, CommandId)> = self
            .pending
            .iter()
            .filter_map(|(&key, pending)| Some((key, pending.command_id()?)))
            .collect();
        let still_queued: SortedSet<RequestKey> = self
            .remote_operations
            .iter()
            .filter(|(operation, _)| state.is_queued(*operation))
            .map(|(_, key)| *key)
            .collect();
        for (key, command) in commands {
            if still_queued.contains(&key) {
                continue;
            }
            if let Some(outcome) = state.outcome_of(command) {
                self.finish(key, outcome);
            } else if let Some(operation) = state.queued_operation_of(command) {
                self.wait_for_remote_operation(key, operation);
            } else if state.has_session(command.session) {
                self.remove_appended_up_to(key, index);
            } else {
                // The command may have been executed before its session was dropped.
                self.lose_track(key);
            }
        }
        self.finish_without_result(state);
    }

    /// Returns the keys that pending commands give to this process, if a loaded snapshot has their results.
    pub(crate) fn owned_by_executed_commands(&self, state: &ReplicatedState) -> Vec<(Name, Bytes)> {
        let mut owned = Vec::new();
        for command in self.pending.iter().filter_map(|(_, pending)| pending.command()) {
            let outcome = command.command_id.and_then(|id| state.outcome_of(id));
            if matches!(outcome, Some(Outcome::Done { .. })) {
                add_owned_keys(&command.operation, self.me.into(), &mut owned);
            }
        }
        owned
    }

    fn on_executed(&mut self, command: CommandId, outcome: Outcome) -> Option<u64> {
        let own = self.own_key_of(command);
        if let Some(keys) = self.by_command.get(&(command.session, command.sequence)) {
            // The usual command of a client needs no copy of its outcome.
            if own.is_none()
                && let [key] = keys[..]
            {
                self.finish_executed(key, command, outcome);
                return None;
            }
            for key in keys.clone() {
                self.finish_executed(key, command, outcome.clone());
            }
        }
        self.finish_executed(own?, command, outcome)
    }

    /// Ends a request with the outcome of its command. Returns when that was first proposed.
    #[inline(always)]
    fn finish_executed(
        &mut self,
        key: RequestKey,
        command: CommandId,
        outcome: Outcome,
    ) -> Option<u64> {
        let PendingCommand { command_id: expected, remote_operation, proposed_at, .. } =
            *self.pending.get(&key)?.command()?;
        // A command outside its session's window is refused and does not use up its number. The
        // application may reuse the number while a restarted node still has to apply the first
        // command. This refusal therefore completes only a request whose id is equal in all parts.
        let is_refused =
            matches!(outcome, Outcome::Refused { reason: Refusal::OutsideWindow { .. }, .. });
        // Once a command waits for a remote operation, its other proposals have no meaning: they may
        // fail because the session was dropped.
        if (!is_refused || expected == Some(command)) && remote_operation.is_none() {
            self.finish(key, outcome);
        }
        proposed_at
    }

    /// Handles a command that was added to the queue of a remote map.
    fn on_queued(&mut self, command: CommandId, operation: Index) {
        let keys = self.by_command.get(&(command.session, command.sequence)).cloned();
        for key in keys.into_iter().flatten().chain(self.own_key_of(command)) {
            self.wait_for_remote_operation(key, operation);
        }
    }

    fn on_remote_operation_completed(&mut self, operation: Index, outcome: &Outcome) {
        let waiting = self.remote_operations.range((operation, RequestKey::SESSION)..);
        let keys: Vec<RequestKey> =
            waiting.map_while(|(index, key)| (*index == operation).then_some(*key)).collect();
        for key in keys {
            self.finish(key, outcome.clone());
        }
    }

    /// Ends the commands whose remote operation completed in an entry that a snapshot covers. Their
    /// results are lost, unless a session has kept them.
    fn finish_without_result(&mut self, state: &ReplicatedState) {
        let completed =
            self.remote_operations.iter().filter(|(operation, _)| !state.is_queued(*operation));
        let keys: Vec<RequestKey> = completed.map(|(_, key)| *key).collect();
        for key in keys {
            self.finish(key, Outcome::Unknown(Unknown::ResultUnavailable));
        }
    }

    /// Completes a command by the index of its remote operation, and no longer by its session.
    fn wait_for_remote_operation(&mut self, key: RequestKey, operation: Index) {
        self.forget_proposals(key);
        let Some(command) = self.pending.get_mut(&key).and_then(|pending| pending.command_mut())
        else {
            return;
        };
        command.remote_operation = Some(operation);
        self.remote_operations.insert((operation, key));
        // This frees the command's number: a slow external store must not fill the window of the
        // session, which commands on other collections share. The id is kept, as a later snapshot
        // may have the result.
        if let (true, Some(command_id)) = (command.in_own_session, command.command_id) {
            self.stop_waiting(key, command_id, true);
        }
    }

    /// Returns the request that waits for a command in the session of this node.
    #[inline]
    fn own_key_of(&self, command: CommandId) -> Option<RequestKey> {
        let OwnSession::Open { id, unanswered, .. } = &self.session else { return None };
        unanswered.get(&command.sequence).copied().filter(|_| *id == command.session)
    }
}

/// Adds the keys that an operation writes for this owner.
fn add_owned_keys(operation: &Operation, owner: Owner, owned: &mut Vec<(Name, Bytes)>) {
    let mut add = |name: &Name, command: &CollectionCommand| {
        if command.owner() != Some(owner) {
            return;
        }
        if let CollectionCommand::ExpiringMap { command, .. } = command {
            owned.extend(command.written().iter().map(|entry| (name.clone(), entry.key().into())));
        } else if let CollectionCommand::Schedule(ScheduleCommand::Set { key, .. }) = command {
            owned.push((name.clone(), key.clone()));
        }
    };

    if let Operation::Collection { name, command } = operation {
        add(name, command);
    } else if let Operation::Transaction(transaction) = operation {
        transaction.commands.iter().for_each(|(name, command)| add(name, command));
    }
}
