//! Completes requests when this node applies an entry or loads a snapshot.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::pending::{PendingKind, RequestKey};
use super::table::{OwnSession, Requests};
use crate::interface::{CommandId, NotExecuted, Outcome, Unknown};
use crate::replica::{Effect, ReplicatedState};
use crate::types::{EntryId, Index, List};

impl Requests {
    /// Handles an applied entry. `effect` is that of its command, if it has one. If only this node can
    /// have proposed the command, returns when it did so first.
    pub(crate) fn on_applied(&mut self, entry: EntryId, effect: Option<&Effect>) -> Option<u64> {
        self.remove_replaced(entry);
        match effect {
            Some(Effect::Opened { owner, session }) if *owner == self.me => {
                self.on_session_opened(*session);
            }
            Some(Effect::Executed { command: command_id, outcome, .. }) => {
                return self.on_executed(*command_id, outcome);
            }
            Some(Effect::Queued { command: command_id, operation, .. }) => {
                self.on_queued(*command_id, *operation)
            }
            Some(Effect::Completed { operation, outcome }) => {
                self.on_remote_operation_completed(*operation, outcome);
            }
            Some(
                Effect::Opened { .. }
                | Effect::Superseded { .. }
                | Effect::CompletionIgnored { .. },
            )
            | None => {}
        }
        None
    }

    /// Answers the reads that waited for an index up to `applied`.
    pub(crate) fn serve_reads(&mut self, applied: Index, store: &ReplicatedState) {
        while let Some((index, key)) = self.reads.first_key() {
            if index > applied {
                break;
            }
            self.reads.pop_first();
            match self.pending.get(&key).map(|pending| &pending.kind) {
                Some(PendingKind::Read(read)) => {
                    let outcome = match self.guarded(|| store.query_types(&read.query, read.types))
                    {
                        Some(Ok(answer)) => Outcome::Done { index: applied, answer },
                        Some(Err(reason)) => Outcome::Refused { index: applied, reason },
                        None => Outcome::NotExecuted(NotExecuted::CodecPanicked),
                    };
                    self.finish(key, outcome);
                }
                Some(PendingKind::RemoteRead(_)) => self.wait_for_operations(key, index),
                Some(PendingKind::Command(_) | PendingKind::Admin(_) | PendingKind::Publish(_))
                | None => {}
            }
        }
    }

    /// Handles a snapshot that was loaded. It replaces the entries up to `index`, so the results of
    /// their commands are taken from the sessions in it.
    pub(crate) fn on_restored(&mut self, index: Index, store: &ReplicatedState) {
        self.applied = index;
        while self.appended.first_key().is_some_and(|(appended, _)| appended <= index) {
            self.appended.pop_first();
        }
        self.restore_own_session(index, store);
        let commands: Vec<(RequestKey, CommandId)> = self
            .pending
            .iter()
            .filter_map(|(&key, pending)| Some((key, pending.command_id()?)))
            .collect();
        let still_queued: BTreeSet<RequestKey> = self
            .remote_operations
            .iter()
            .filter(|(operation, _)| store.is_queued(*operation))
            .map(|(_, key)| *key)
            .collect();
        for (key, command) in commands {
            if still_queued.contains(&key) {
                continue;
            }
            if let Some(outcome) = store.outcome_of(command) {
                self.finish(key, outcome);
            } else if let Some(operation) = store.queued_operation_of(command) {
                self.wait_for_remote_operation(key, operation);
            } else if store.has_session(command.session) {
                self.remove_appended_up_to(key, index);
            } else {
                // The command may have been executed before its session was dropped.
                self.lose_track(key);
            }
        }
        self.finish_without_result(store);
    }

    fn on_executed(&mut self, command: CommandId, outcome: &Outcome) -> Option<u64> {
        if self.pending.is_empty() {
            return None;
        }
        let mut proposed_at = None;
        for key in self.keys_of(command) {
            // A command outside its session's window is refused and does not use up its number. The
            // application may reuse the number while a restarted node still has to apply the first
            // command. A refusal therefore completes only a request whose id is equal in all parts.
            let is_refused = matches!(outcome, Outcome::Refused { .. });
            let pending = self.pending.get(&key).and_then(|pending| pending.command());
            proposed_at = proposed_at.or(pending.and_then(|pending| pending.proposed_at));
            let expected = pending.and_then(|pending| pending.command_id);
            if (!is_refused || expected == Some(command)) && !self.has_remote_operation(key) {
                self.finish(key, outcome.clone());
            }
        }
        proposed_at
    }

    /// Handles a command that was added to the queue of a remote map.
    fn on_queued(&mut self, command: CommandId, operation: Index) {
        for key in self.keys_of(command) {
            self.wait_for_remote_operation(key, operation);
        }
    }

    fn on_remote_operation_completed(&mut self, operation: Index, outcome: &Outcome) {
        let waiting = (operation, RequestKey::SESSION)..(operation.next(), RequestKey::SESSION);
        let keys: Vec<RequestKey> =
            self.remote_operations.range(waiting).map(|(_, key)| *key).collect();
        for key in keys {
            self.finish(key, outcome.clone());
        }
    }

    /// Ends the commands whose remote operation completed in an entry that a snapshot covers. Their
    /// results are lost, unless a session has kept them.
    fn finish_without_result(&mut self, store: &ReplicatedState) {
        let completed =
            self.remote_operations.iter().filter(|(operation, _)| !store.is_queued(*operation));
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

    /// Whether a command waits for a remote operation. Its other proposals then have no meaning:
    /// they may fail because the session was dropped.
    fn has_remote_operation(&self, key: RequestKey) -> bool {
        let command = self.pending.get(&key).and_then(|pending| pending.command());
        command.is_some_and(|command| command.remote_operation.is_some())
    }

    /// Returns the requests that wait for a command to be applied.
    fn keys_of(&self, command: CommandId) -> List<RequestKey> {
        let CommandId { session, sequence, .. } = command;
        let mut keys = self.by_command.get(&(session, sequence)).cloned().unwrap_or_default();
        if let OwnSession::Open { id, unanswered, .. } = &self.session
            && *id == session
        {
            keys.extend(unanswered.get(&sequence).copied());
        }
        keys
    }
}
