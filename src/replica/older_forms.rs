//! Compares values as the program reads them, although the group only compares bytes.
//!
//! A stored value may have the form of another version of its type. The node that receives a request reads
//! it with the type of the request. If it then equals the expected value, the command gets the stored bytes.
//! An outdated state on that node can make a comparison fail, but never makes different values equal.

use super::state::ReplicatedState;
use crate::commands::{
    CollectionCommand, ConditionKind, MapCommand, NamedCondition, Operation, RecordCommand,
    ScheduleCommand, TransactionCommand,
};
use crate::interface::{ComparedValue, UsedTypes};
use crate::types::{HandleTypes, KeyValue, Name, SortedMap};

/// The expected entries of a request that are stored in another form.
struct OlderForms<'a> {
    /// By collection and encoding of the expected entry.
    stored: SortedMap<(&'a Name, &'a [u8]), &'a KeyValue>,
    /// The format version of the group.
    version: u8,
}

impl ReplicatedState {
    /// Replaces the value that a command on a map expects by its stored form.
    #[inline]
    pub(super) fn accept_older_form(
        &self,
        name: &Name,
        command: &mut CollectionCommand,
        types: HandleTypes,
    ) {
        replace_in_map(command, |key, expected| self.older_form(name, key, expected, types));
    }

    /// Lets the conditions and commands of an operation accept the stored forms of the values that they
    /// expect.
    pub(super) fn accept_older_forms(&self, operation: &mut Operation, types: &UsedTypes) {
        let stored = types.compared.iter().filter_map(|ComparedValue { name, expected, types }| {
            let stored = self.older_form(name, expected.key(), expected.value(), *types)?;
            Some(((name, expected.encoded()), stored))
        });
        let forms = OlderForms { stored: stored.collect(), version: self.members.version() };
        match operation {
            Operation::Collection { name, command } => forms.add_to_command(name, command, &[]),
            Operation::Transaction(TransactionCommand { conditions, commands }) => {
                conditions.iter_mut().for_each(|it| forms.add_to_condition(it, false));
                for position in 0..commands.len() {
                    let (earlier, rest) = commands.split_at_mut(position);
                    let (name, command) = &mut rest[0];
                    forms.add_to_command(name, command, earlier);
                    replace_in_map(command, |key, expected| {
                        let (_, types) = types.handles.iter().find(|(used, _)| used == name)?;
                        self.older_form(name, key, expected, *types)
                            .filter(|_| !may_overwrite(earlier, name, key))
                    });
                }
            }
            Operation::OpenSession
            | Operation::Submit(_)
            | Operation::Process { .. }
            | Operation::SetLimit(_)
            | Operation::OpenClientSession(_)
            | Operation::CloseClientSession
            | Operation::OpenClientLease(..) => {}
        }
    }

    /// Returns the stored entry of a key, if it has the expected value in another form.
    fn older_form(
        &self,
        name: &Name,
        key: &[u8],
        expected: &[u8],
        types: HandleTypes,
    ) -> Option<&KeyValue> {
        let stored = self.collection(name.as_str())?.entry(key)?;
        let is_other_form = stored.value() != expected
            && (types.reencode)(stored.value()).is_some_and(|value| value == expected);
        is_other_form.then_some(stored)
    }
}

impl OlderForms<'_> {
    fn add_to_command(
        &self,
        name: &Name,
        command: &mut CollectionCommand,
        earlier: &[(Name, CollectionCommand)],
    ) {
        self.add_to_scheduled(command);
        let CollectionCommand::Record(RecordCommand::UpdateIf { expected, .. }) = command else {
            return;
        };
        for field in expected.iter_mut() {
            if let Some(stored) = self.get(name, field)
                && !may_overwrite(earlier, name, field.key())
            {
                *field = stored;
            }
        }
    }

    fn add_to_scheduled(&self, command: &mut CollectionCommand) {
        if let CollectionCommand::Schedule(ScheduleCommand::Set { transaction, .. }) = command
            && !self.stored.is_empty()
            && let Some(mut decoded) = TransactionCommand::decode(transaction)
        {
            decoded.conditions.iter_mut().for_each(|it| self.add_to_condition(it, true));
            decoded.commands.iter_mut().for_each(|(_, command)| self.add_to_scheduled(command));
            *transaction = decoded.encode();
        }
    }

    fn add_to_condition(&self, required: &mut NamedCondition, is_scheduled: bool) {
        let ConditionKind::Contains(entry) = &required.condition else { return };
        let Some(stored) = self.get(&required.name, entry) else { return };
        let either = ConditionKind::ContainsEither {
            entry: entry.clone(),
            other_form: stored.value_bytes(),
        };
        // An older group compares one form. When a scheduled transaction is due, the program may have
        // written the value again.
        if either.first_version() <= self.version {
            required.condition = either;
        } else if !is_scheduled {
            required.condition = ConditionKind::Contains(stored);
        }
    }

    fn get(&self, name: &Name, expected: &KeyValue) -> Option<KeyValue> {
        self.stored.get(&(name, expected.encoded())).copied().cloned()
    }
}

/// Replaces what a command on a map expects, if `find` returns an entry for that key and value.
#[inline]
fn replace_in_map<'a>(
    command: &mut CollectionCommand,
    find: impl FnOnce(&[u8], &[u8]) -> Option<&'a KeyValue>,
) {
    let (CollectionCommand::Map(command) | CollectionCommand::ExpiringMap { command, .. }) =
        command
    else {
        return;
    };
    if let MapCommand::UpdateIf { entry, expected } = command {
        let stored = find(entry.key(), expected);
        stored.into_iter().for_each(|stored| *expected = stored.value_bytes());
    } else if let MapCommand::RemoveIf(entry) = command {
        let stored = find(entry.key(), entry.value());
        stored.into_iter().for_each(|stored| *entry = stored.clone());
    }
}

/// Returns whether one of these commands may write a key. Its value then has the form of this program.
fn may_overwrite(commands: &[(Name, CollectionCommand)], name: &Name, key: &[u8]) -> bool {
    let commands = commands.iter().filter(|(used, _)| used == name);
    commands.flat_map(|(_, command)| written(command)).any(|entry| entry.key() == key)
}

fn written(command: &CollectionCommand) -> &[KeyValue] {
    if let CollectionCommand::Map(command) | CollectionCommand::ExpiringMap { command, .. } =
        command
    {
        command.written()
    } else if let CollectionCommand::Record(command) = command {
        command.written()
    } else {
        &[]
    }
}
