//! The session of this node, for the commands that the application sends without one.
//!
//! The node opens a session after each start, when it receives the first such command. If the group
//! drops the session, its commands that were not applied never will be. The node then proposes them
//! in a new session.

use alloc::vec::Vec;

use super::pending::{Pending, Proposals, RequestKey};
use super::table::{OwnSession, PendingCalls};
use crate::interface::{CommandId, NotExecuted, Outcome, Unknown};
use crate::replica::ReplicatedState;
use crate::types::{Index, RecentMap, Sequence, SessionId};

impl PendingCalls {
    /// Returns the session and sequence number of a command, and assigns them if necessary. Returns
    /// `None` while the session of this node is not open.
    pub(super) fn assign_command_id(
        &mut self,
        key: RequestKey,
        state: &ReplicatedState,
        now: u64,
    ) -> Option<CommandId> {
        let window = state.session_window();
        let command = self.pending.get_mut(&key)?.command_mut()?;
        if !command.in_own_session {
            return command.command_id;
        }
        let OwnSession::Open { id, next, unanswered } = &mut self.session else {
            self.order.unnumbered.insert(key);
            self.open_session();
            return None;
        };
        let sequence = command.command_id.map_or(*next, |command_id| command_id.sequence);
        let answered_below = unanswered.first_key().unwrap_or(sequence);
        if sequence.get() - answered_below.get() >= window {
            self.on_busy(key, now);
            return None;
        }
        let command_id = CommandId { session: *id, sequence, answered_below };
        if command.command_id.replace(command_id).is_none() {
            *next = sequence.next();
            unanswered.insert(sequence, key);
        }
        Some(command_id)
    }

    /// Ends a request of which no proposal can run. If it has the last number, the next command gets that
    /// number, and so is not skipped.
    #[cold]
    pub(super) fn finish_refused(&mut self, key: RequestKey, reason: NotExecuted) {
        if let OwnSession::Open { next, unanswered, .. } = &mut self.session
            && let Some(id) = self.pending.get(&key).and_then(Pending::command_id)
            && unanswered.get(&id.sequence) == Some(&key)
            && id.sequence.next() == *next
        {
            *next = id.sequence;
        }
        self.finish(key, Outcome::NotExecuted(reason));
    }

    fn open_session(&mut self) {
        if matches!(self.session, OwnSession::Closed) {
            self.session = OwnSession::Opening { proposals: Proposals::default(), retry: None };
            self.due.push(RequestKey::SESSION);
        }
    }

    pub(super) fn on_session_opened(&mut self, id: SessionId) {
        if matches!(self.session, OwnSession::Open { .. }) {
            return;
        }
        self.forget_proposals(RequestKey::SESSION);
        self.session =
            OwnSession::Open { id, next: Sequence::new(1), unanswered: RecentMap::new() };
    }

    /// Proposes the commands of this node's session in a new one, if the group has dropped that
    /// session.
    pub(crate) fn on_session_expired(&mut self, session: SessionId) {
        if !matches!(&self.session, OwnSession::Open { id, .. } if *id == session) {
            return;
        }
        self.session = OwnSession::Closed;
        // The first command goes alone, and the others in portions. If all nodes repeated all of theirs, their new
        // sessions could expire behind each other's entries, again and again.
        self.order.held_from = (!self.pending.is_empty()).then_some(Sequence::new(2));
        self.order.has_expired = self.order.held_from.is_some();

        let commands = self.pending.iter().filter(|(_, pending)| pending.is_in_own_session());
        let keys: Vec<RequestKey> = commands.map(|(key, _)| *key).collect();
        for key in keys {
            self.forget_proposals(key);
            let Some(command) =
                self.pending.get_mut(&key).and_then(|pending| pending.command_mut())
            else {
                continue;
            };
            // A command with a remote operation was applied. It is completed by the operation's
            // index.
            let was_applied = command.remote_operation.is_some();
            command.command_id = None;
            if !was_applied {
                self.order.unnumbered.insert(key);
            }
        }
    }

    /// Finds out whether the session was opened or dropped by an entry that a snapshot covers.
    pub(super) fn restore_own_session(&mut self, index: Index, state: &ReplicatedState) {
        match &self.session {
            OwnSession::Closed => {}
            OwnSession::Opening { .. } => match state.session_of(self.me) {
                Some(session) => self.on_session_opened(session),
                None => self.remove_appended_up_to(RequestKey::SESSION, index),
            },
            OwnSession::Open { id, .. } if state.has_session(*id) => {}
            OwnSession::Open { id, .. } => {
                let id = *id;
                // Commands with a proposal may have been executed before the session was dropped.
                let is_uncertain = |pending: &Pending| {
                    pending.command().is_some_and(|command| {
                        command.in_own_session
                            && !command.proposals.is_empty()
                            && command.remote_operation.is_none()
                    })
                };
                let uncertain = self.pending.iter().filter(|(_, pending)| is_uncertain(pending));
                let keys: Vec<RequestKey> = uncertain.map(|(&key, _)| key).collect();
                for key in keys {
                    self.finish(key, Outcome::Unknown(Unknown::SessionExpired));
                }
                self.on_session_expired(id);
            }
        }
    }
}
