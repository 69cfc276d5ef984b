//! Applies functions to one value in turn, and commits their changes with one compare-and-swap.
//!
//! Each call gets the result that it would have had alone, after the calls before it:
//!
//! - Each function gets a value that was just decoded, and its result is encoded at once. So a function that fails halfway
//!   leaves nothing, and a value that cannot be stored only fails its own call.
//! - The group checks all conditions before the first command. So a batch ends before a condition that it could change.
//! - A removal also ends the deadline and the owner of the entry, and the end of a lease may remove any entry. So a batch ends
//!   after both. It also ends before a removal that would hide a write, which the group might refuse.
//! - Only the first call of a batch can be [rejected](Verdict::Rejected). Any later one has seen changes that were not stored.
//!
//! `js/src/updates/batch.ts` is its twin.

use alloc::vec::Vec;

use super::line::Guard;
use super::overlap::{checked_key, may_change, may_write};
use super::queue::Queue;
use super::subject::{Edit, State, Subject, Updatable};
use crate::collections::call::{Call, Failure};
use crate::collections::codec::EncodeError;
use crate::collections::transaction::builder::{Results, Transaction};
use crate::collections::transaction::failed::ConditionFailed;
use crate::commands::{
    CollectionCommand, CollectionKind, ConditionKind, LeaseCommand, MapCommand, NamedCondition,
    QueueCommand, RecordCommand,
};
use crate::interface::{Denial, NotExecuted};

/// The changes of the functions that have run so far.
#[derive(Clone, Debug)]
pub struct Batch {
    subject: Subject,
    /// What the group must still have.
    base: State,
    current: State,
    /// Whether any function has changed or renewed the value. A later one may have restored it.
    is_written: bool,
    /// Whether decoding and encoding the current state is known to give the same bytes.
    is_own_encoding: bool,
    /// The calls and conditions that the functions have added.
    further: Transaction,
    calls: usize,
    /// For each further condition, the number of calls before the one that has added it.
    calls_before: Vec<usize>,
    max_entry_bytes: u64,
    /// The bytes that the functions have read and added.
    work: u64,
    has_ended: bool,
    /// The conditions and commands for the turns.
    guard: Transaction,
}

/// What the reply to a commit means for its batch.
#[derive(Debug)]
pub enum Verdict {
    /// The results of the functions hold.
    Committed,
    /// It had no effect, because the value has changed.
    Conflict,
    /// It had no effect, because another process has or awaits its turn.
    Yielded,
    /// It had no effect, and its first call is the cause.
    Rejected(Failure),
    /// It had no effect, and a later call may be the cause. The next batch should have this number of calls.
    Shorten(usize),
    /// All of its calls fail.
    Failed(Failure),
}

impl Batch {
    /// Returns a batch without calls.
    #[must_use]
    pub fn new(subject: Subject, base: State, max_entry_bytes: u64) -> Self {
        Self {
            subject,
            current: base.clone(),
            base,
            is_written: false,
            is_own_encoding: false,
            further: Transaction::new(),
            calls: 0,
            calls_before: Vec::new(),
            max_entry_bytes,
            work: 0,
            has_ended: false,
            guard: Transaction::new(),
        }
    }

    /// Returns what the batch updates.
    #[must_use]
    pub fn subject(&self) -> &Subject {
        &self.subject
    }

    /// Runs a function of the subject's handle. Returns `None` if the call belongs to a later batch.
    ///
    /// The result only holds once the batch is committed, or a read has confirmed its base. A panic adds nothing to the batch.
    pub fn apply<U: Updatable, R, E>(
        &mut self,
        function: impl FnOnce(&mut Option<U::Value>, &mut Transaction) -> Result<R, E>,
    ) -> Option<Result<Result<R, E>, Failure>> {
        if self.has_ended || self.work > MAX_WORK {
            return None;
        }
        self.work += self.current.bytes();
        self.calls += 1;

        let decoded =
            (!self.current.0.is_empty()).then(|| U::decode_state(&self.subject, &self.current));
        let mut value = match decoded.transpose() {
            Ok(value) => value,
            Err(error) => return Some(Err(error.into())),
        };

        let before = value.as_ref().filter(|_| !self.is_own_encoding);
        let before = before.and_then(|value| U::encode_state(&self.subject, value).ok());
        self.is_own_encoding |= before.as_ref() == Some(&self.current);

        let mut further = Transaction::new();
        let result = function(&mut value, &mut further);
        if result.is_err() {
            return Some(Ok(result));
        }

        let state = value.map(|value| self.state_of::<U>(&value, before.as_ref())).transpose();
        let added = match state {
            Ok(state) => self.add(state.unwrap_or_default(), further),
            Err(error) => Err(error.into()),
        };
        match added {
            Ok(true) => Some(Ok(result)),
            Ok(false) => {
                self.calls -= 1;
                None
            }
            Err(failure) => Some(Err(failure)),
        }
    }

    /// `before` is the encoding of the value that the function has got, if that may differ from the current state.
    fn state_of<U: Updatable>(
        &self,
        value: &U::Value,
        before: Option<&State>,
    ) -> Result<State, EncodeError> {
        let after = U::encode_state(&self.subject, value)?;
        let edit = Edit { stored: &self.current, before: before.unwrap_or(&self.current), after };
        U::state_to_store(&self.subject, edit)
    }

    /// Returns false if the change belongs to a later batch.
    fn add(&mut self, state: State, further: Transaction) -> Result<bool, Failure> {
        self.check_size(&state)?;
        self.check_further(&further)?;

        let is_removed = state.0.is_empty() && !self.current.0.is_empty();
        let conditions = &further.command.conditions;
        if (is_removed && self.is_written) || conditions.iter().any(|it| self.may_change(it)) {
            self.has_ended = true;
            return Ok(false);
        }

        let ends_lease =
            further.command.commands.iter().any(|(_, command)| {
                matches!(command, CollectionCommand::Lease(LeaseCommand::End(_)))
            });
        self.has_ended = is_removed || ends_lease;

        let is_renewed = self.subject.renews_unchanged && !state.0.is_empty();
        self.is_written |= is_renewed || state != self.current;
        self.current = state;
        self.work += further.command.size();
        self.further.append(further);
        self.calls_before.resize(self.further.command.conditions.len(), self.calls - 1);
        Ok(true)
    }

    /// The next commit contains this value as the expected one, and another one of about its size.
    fn check_size(&self, state: &State) -> Result<(), Failure> {
        let keys = &self.subject.keys;
        let missing: u64 =
            keys.iter().filter(|key| state.get(key).is_none()).map(|key| key.len_u64()).sum();
        let per_key = self.subject.name().len() as u64 + KEY_OVERHEAD;
        let once = state.bytes() + missing + per_key * keys.len() as u64;

        let bytes = 2 * once + COMMAND_OVERHEAD;
        let limit = self.max_entry_bytes;
        if bytes > limit && !state.0.is_empty() {
            return Err(Failure::NotExecuted(NotExecuted::TooLarge { bytes, limit }));
        }
        Ok(())
    }

    fn check_further(&self, further: &Transaction) -> Result<(), EncodeError> {
        if let Some(error) = further.error {
            return Err(error);
        }

        for (name, command) in &further.command.commands {
            // The caller does not get the results of further calls, so the values would be lost.
            if matches!(command, CollectionCommand::Queue(QueueCommand::Pop(_))) {
                return Err(EncodeError::NotTransactional);
            }
            if name.as_str() == self.subject.name()
                && self.subject.keys.iter().any(|key| may_write(command, key))
            {
                return Err(EncodeError::UpdatedKey);
            }
        }
        Ok(())
    }

    /// Returns whether the calls so far may change the result of a condition.
    fn may_change(&self, NamedCondition { name, condition, .. }: &NamedCondition) -> bool {
        if self.is_written && name.as_str() == self.subject.name() {
            let is_own = |checked: &[u8]| self.subject.keys.iter().any(|key| **key == *checked);
            if checked_key(condition).is_none_or(is_own) {
                return true;
            }
        }

        let mut commands = self.further.command.commands.iter();
        commands.any(|(used, command)| used == name && may_change(command, condition))
    }

    /// Adds what the commit does for the turns at this queue.
    pub fn set_guard(&mut self, guard: Guard, queue: &Queue) {
        match guard {
            Guard::None => return,
            Guard::Yields => queue.require_missing(&mut self.guard),
            Guard::Ends(place) => queue.add_leave(&mut self.guard, place),
        }
        self.guard.require(self.subject.turns().is_missing());
    }

    /// Returns whether the functions have changed or added anything.
    #[must_use]
    pub fn writes(&self) -> bool {
        self.is_written || self.further.command.steps() > 0
    }

    /// Returns the compare-and-swap, or `None` if there is nothing to commit. The results then hold if a linearizable read that
    /// began after the calls returns the base.
    pub fn commit(&self) -> Option<Call<Result<Results, ConditionFailed>>> {
        if !self.writes() {
            return None;
        }

        let name = self.subject.handle.to_name();
        let mut transaction = self.guard.clone();
        transaction.command.conditions.extend(self.own_conditions());
        if self.is_written {
            for command in self.own_commands() {
                transaction.command.commands.push((name.clone(), command));
            }
        }
        transaction.types.handles.push((name, self.subject.types));

        transaction.append(self.further.clone());
        Some(transaction.commit())
    }

    fn own_conditions(&self) -> Vec<NamedCondition> {
        let Subject { handle, kind, keys, .. } = &self.subject;
        let mut conditions = Vec::new();
        for key in keys {
            let condition = match self.base.get(key) {
                Some(entry) => ConditionKind::Contains(entry.clone()),
                None => ConditionKind::Lacks(key.clone()),
            };
            conditions.push(NamedCondition { name: handle.to_name(), kind: *kind, condition });
        }

        conditions
    }

    fn own_commands(&self) -> Vec<CollectionCommand> {
        let is_map = self.subject.kind == CollectionKind::Map;
        let mut commands = Vec::new();
        for key in &self.subject.keys {
            commands.push(match self.current.get(key) {
                Some(entry) if is_map => CollectionCommand::ExpiringMap {
                    expiry: match self.base.get(key) {
                        Some(_) => self.subject.expiry_of_existing,
                        None => self.subject.expiry_of_new,
                    },
                    command: MapCommand::Set([entry.clone()].into()),
                },
                None if is_map => CollectionCommand::Map(MapCommand::Delete([key.clone()].into())),
                field if field == self.base.get(key) => continue,
                Some(field) => CollectionCommand::Record(RecordCommand::Set(field.clone())),
                None => CollectionCommand::Record(RecordCommand::Delete { field: key.clone() }),
            });
        }
        commands
    }

    /// Returns what the result of the commit means.
    #[must_use]
    pub fn verdict(&self, result: Result<Result<Results, ConditionFailed>, Failure>) -> Verdict {
        use NotExecuted::{Closed, CodecPanicked, Denied, GroupTooOld, TooLarge, TooManyItems};

        let of_guard = self.guard.command.conditions.len();
        let own = of_guard + self.subject.keys.len();
        match result {
            Ok(Ok(_)) => Verdict::Committed,
            Ok(Err(failed)) if failed.position < of_guard => Verdict::Yielded,
            Ok(Err(failed)) if failed.position < own => Verdict::Conflict,
            Ok(Err(failed)) => {
                let position = failed.position - own;
                match self.calls_before.get(position) {
                    Some(0) => Verdict::Rejected(Failure::Condition(ConditionFailed { position })),
                    Some(calls) => Verdict::Shorten(*calls),
                    None => Verdict::Failed(Failure::WrongReply),
                }
            }
            Err(failure @ Failure::NotExecuted(Denied(Denial::TooFast))) => {
                Verdict::Failed(failure)
            }
            Err(
                failure @ (Failure::Encode(_)
                | Failure::Refused(_)
                | Failure::NeedsCodec(_)
                | Failure::NotExecuted(
                    Closed
                    | CodecPanicked
                    | Denied(_)
                    | GroupTooOld { .. }
                    | TooLarge { .. }
                    | TooManyItems { .. },
                )),
            ) => match self.calls {
                1 => Verdict::Rejected(failure),
                calls => Verdict::Shorten(calls / 2),
            },
            Err(failure) => Verdict::Failed(failure),
        }
    }
}

/// The bytes after which a batch ends. They limit how long its functions block a thread.
const MAX_WORK: u64 = 8 << 20;
/// The most bytes of lengths and tags for each condition or command.
const KEY_OVERHEAD: u64 = 16;
/// The most bytes for the session of a command, its owner, and its guard.
const COMMAND_OVERHEAD: u64 = 256;
