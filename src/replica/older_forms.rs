//! Compares values as the program reads them, although the group only compares bytes.
//!
//! A stored value may have the form of another version of its type. The node that receives a request reads
//! it with the type of the request. If it then equals the expected value, the command gets the stored bytes.
//! An outdated state on that node can make a comparison fail, but never makes different values equal.
//!
//! A gateway does not have the types of its clients, so a client does this itself.

use super::state::ReplicatedState;
use crate::commands::{
    CollectionCommand, CollectionKind, ConditionKind, MapCommand, NamedCondition, Operation,
    RecordCommand, ScheduleCommand, TransactionCommand,
};
use crate::interface::{ComparedValue, UsedTypes};
use crate::types::{HandleTypes, KeyValue, Name, SortedMap};

/// A value that a request expects in a map or a record.
#[derive(Clone, Copy)]
pub(crate) struct Expected<'a> {
    pub(crate) name: &'a Name,
    pub(crate) kind: CollectionKind,
    pub(crate) key: &'a [u8],
    pub(crate) value: &'a [u8],
    pub(crate) types: HandleTypes,
}

/// The expected entries of a request that are stored in another form.
struct OlderForms<'a> {
    /// By collection and encoding of the expected entry.
    stored: SortedMap<(&'a Name, &'a [u8]), &'a KeyValue>,
}

impl Expected<'_> {
    pub(crate) fn has_other_form_in(self, stored: &KeyValue) -> bool {
        stored.value() != self.value
            && (self.types.codec.reencode)(stored.value()).is_some_and(|value| value == self.value)
    }

    /// Returns whether a command may write exactly this entry.
    pub(crate) fn is_written_by(self, name: &Name, command: &CollectionCommand) -> bool {
        let is_equal = |entry: &KeyValue| entry.key() == self.key && entry.value() == self.value;
        name == self.name && written(command).iter().any(is_equal)
    }
}

impl ReplicatedState {
    /// Returns the stored entry of a key, if it has the expected value in another form.
    pub(super) fn older_form(&self, expected: Expected<'_>) -> Option<&KeyValue> {
        let stored = self.collection(expected.name.as_str())?.entry(expected.key)?;
        expected.has_other_form_in(stored).then_some(stored)
    }
}

/// Replaces the value that a command on a map expects, if `find` returns another form of it.
#[inline]
pub(crate) fn accept_older_form<'s>(
    name: &Name,
    command: &mut CollectionCommand,
    types: HandleTypes,
    find: impl FnOnce(Expected<'_>) -> Option<&'s KeyValue>,
) {
    replace_in_map(command, |key, value| {
        find(Expected { name, kind: CollectionKind::Map, key, value, types })
    });
}

/// Lets the conditions and commands of an operation accept the other forms that `find` returns.
pub(crate) fn accept_older_forms<'s>(
    operation: &mut Operation,
    types: &UsedTypes,
    find: &mut dyn FnMut(Expected<'_>) -> Option<&'s KeyValue>,
) {
    let mut forms = OlderForms { stored: SortedMap::new() };
    for ComparedValue { name, kind, expected: entry, types } in &types.compared {
        let expected =
            Expected { name, kind: *kind, key: entry.key(), value: entry.value(), types: *types };
        if let Some(stored) = find(expected) {
            forms.stored.insert((name, entry.encoded()), stored);
        }
    }

    if let Operation::Collection { name, command } = operation {
        forms.add_to_command(name, command, &[]);
    }
    let Operation::Transaction(TransactionCommand { conditions, commands }) = operation else {
        return;
    };
    for condition in conditions.iter_mut() {
        forms.add_to_condition(condition);
    }

    for position in 0..commands.len() {
        let (earlier, rest) = commands.split_at_mut(position);
        let (name, command) = &mut rest[0];
        forms.add_to_command(name, command, earlier);
        replace_in_map(command, |key, value| {
            let &(_, types) = types.handles.iter().find(|(used, _)| used == name)?;
            find(Expected { name, kind: CollectionKind::Map, key, value, types })
                .filter(|_| !may_overwrite(earlier, name, key))
        });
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
            for condition in &mut decoded.conditions {
                self.add_to_condition(condition);
            }
            decoded.commands.iter_mut().for_each(|(_, command)| self.add_to_scheduled(command));
            *transaction = decoded.encode();
        }
    }

    fn add_to_condition(&self, required: &mut NamedCondition) {
        let ConditionKind::Contains(entry) = &required.condition else { return };
        let Some(stored) = self.get(&required.name, entry) else { return };
        // When a scheduled transaction is due, the program may have written the value again.
        required.condition = ConditionKind::ContainsEither {
            entry: entry.clone(),
            other_form: stored.value_bytes(),
        };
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
