//! Splits a bulk call that exceeds the limits of one command into several commands.
//!
//! The commands run one after the other. Each is atomic, the call is not. The first command that
//! fails ends the call, and the outcome then contains the results so far and where to continue.

use alloc::boxed::Box;
use core::ops::Range;

use crate::collections::MAX_POPPED;
use crate::commands::{
    Answer, AnswerData, CollectionCommand, MapCommand, Operation, QueueCommand, RecordCommand,
    RemoteAnswer, RemoteCommand, RemoteOperation, RemoteOutcome,
};
use crate::interface::{Outcome, Unknown};
use crate::types::{Index, List};

/// The progress of a bulk call that was split.
#[derive(Debug)]
pub(super) struct BulkCall {
    operation: Operation,
    /// The size of the whole operation.
    pub(super) size: u64,
    /// The most items of one command.
    limit: u64,
    /// The number of items in the pending command.
    pending: u64,
    /// The number of items in the commands that are done.
    done: u64,
    /// The last index and the merged results of the commands that are done.
    result: Option<(Index, AnswerData)>,
}

/// The most keys and values of one command; 0 means no limit.
#[derive(Clone, Copy, Debug)]
pub(super) struct BulkLimits {
    pub(super) keys: u64,
    pub(super) values: u64,
}

/// The number of items of an operation that can be split.
enum Items {
    Entries(u64),
    Keys(u64),
    Values(u64),
    Popped(u64),
}

impl BulkLimits {
    /// Returns the number of items and the limit, if the operation exceeds it and can be split.
    pub(super) fn exceeded_by(self, operation: &Operation) -> Option<(u64, u64)> {
        let limit = |limit: u64| if limit == 0 { u64::MAX } else { limit };
        let (keys, values) = (limit(self.keys), limit(self.values));
        let (count, limit) = match Items::of(operation)? {
            Items::Entries(count) => (count, keys.min(values)),
            Items::Keys(count) => (count, keys),
            Items::Values(count) => (count, values),
            // The size of the command does not bound the number of popped values.
            Items::Popped(count) => (count, values.min(MAX_POPPED)),
        };
        (count > limit).then_some((count, limit))
    }
}

impl BulkCall {
    /// Splits an operation with more than `limit` items. Returns its first command.
    pub(super) fn new(operation: Operation, limit: u64) -> (Operation, Box<Self>) {
        let first = part(&operation, 0, limit).expect("the operation exceeds the limit");
        let size = operation.size();
        (first, Box::new(Self { operation, size, limit, pending: limit, done: 0, result: None }))
    }

    /// Adds the result of the pending command. Returns the next command, if there is one.
    pub(super) fn advance(&mut self, index: Index, answer: Answer) -> Option<Operation> {
        // A queue that returned fewer values than requested is empty.
        let is_short = |values: &List<_>| (values.len() as u64) < self.pending;
        let is_exhausted = matches!(&answer.0, AnswerData::Values(values) if is_short(values));
        self.done += self.pending;
        self.result = Some(match self.result.take() {
            None => (index, answer.0),
            Some((_, before)) => (index, merge(before, answer.0)),
        });
        let next = part(&self.operation, self.done, self.limit).filter(|_| !is_exhausted)?;
        self.pending = Items::of(&next).map_or(0, |items| items.count());
        Some(next)
    }

    /// Returns the outcome of the call. `outcome` and `is_done` are those of its last command.
    pub(super) fn conclude(&mut self, outcome: Outcome, is_done: bool) -> Outcome {
        let Some((index, content)) = self.result.take() else { return outcome };
        let answer = Answer(content);
        if is_done {
            Outcome::Done { index, answer }
        } else {
            Outcome::Partial { index, answer, next: self.done, reason: Box::new(outcome) }
        }
    }
}

impl Items {
    /// Returns the items of an operation, or `None` if it cannot be split.
    #[inline]
    fn of(operation: &Operation) -> Option<Self> {
        let Operation::Collection { command, .. } = operation else { return None };
        Some(match command {
            CollectionCommand::Map(MapCommand::Set(entries) | MapCommand::Insert(entries))
            | CollectionCommand::ExpiringMap {
                command: MapCommand::Set(entries) | MapCommand::Insert(entries),
                ..
            }
            | CollectionCommand::Record(RecordCommand::Insert(entries)) => {
                Self::Entries(entries.len() as u64)
            }
            CollectionCommand::RemoteMap(RemoteCommand::Run {
                operation: RemoteOperation::Set(entries) | RemoteOperation::Insert(entries),
                ..
            }) => Self::Entries(entries.len() as u64),
            CollectionCommand::Map(MapCommand::Remove(keys) | MapCommand::Delete(keys)) => {
                Self::Keys(keys.len() as u64)
            }
            CollectionCommand::RemoteMap(RemoteCommand::Run {
                operation: RemoteOperation::Remove(keys) | RemoteOperation::Delete(keys),
                ..
            }) => Self::Keys(keys.len() as u64),
            CollectionCommand::Queue(QueueCommand::Push(values)) => {
                Self::Values(values.len() as u64)
            }
            CollectionCommand::Queue(QueueCommand::Pop(count)) => Self::Popped(*count),
            CollectionCommand::Map(_)
            | CollectionCommand::ExpiringMap { .. }
            | CollectionCommand::Record(_)
            | CollectionCommand::RemoteMap(_)
            | CollectionCommand::Queue(QueueCommand::Clear)
            | CollectionCommand::Emitter { .. }
            | CollectionCommand::Create(_)
            | CollectionCommand::Import { .. }
            | CollectionCommand::Drop(_)
            | CollectionCommand::Clear(_)
            | CollectionCommand::ForgetShape(_)
            | CollectionCommand::DropIfEmpty(_)
            | CollectionCommand::Prefix(_)
            | CollectionCommand::Lock { .. }
            | CollectionCommand::Jobs(_)
            | CollectionCommand::Schedule(_)
            | CollectionCommand::Lease(_) => return None,
        })
    }

    fn count(&self) -> u64 {
        match self {
            Self::Entries(count)
            | Self::Keys(count)
            | Self::Values(count)
            | Self::Popped(count) => *count,
        }
    }
}

/// Converts the outcome of a command that is part of a bulk call.
///
/// An external store may return a result that is too large for the log. It is unknown then, and
/// cannot be merged with the other results.
pub(super) fn outcome_of_part(outcome: Outcome) -> Outcome {
    match outcome {
        Outcome::Done { answer: Answer(AnswerData::Remote(remote)), .. } if remote.is_unknown() => {
            Outcome::Unknown(Unknown::ResultUnavailable)
        }
        Outcome::Done { .. }
        | Outcome::Refused { .. }
        | Outcome::NotExecuted(_)
        | Outcome::Unknown(_)
        | Outcome::Partial { .. } => outcome,
    }
}

/// Returns the part of an operation with up to `limit` items, starting at item `from`. Returns
/// `None` if no items are left.
fn part(operation: &Operation, from: u64, limit: u64) -> Option<Operation> {
    let left = Items::of(operation)?.count().checked_sub(from).filter(|left| *left > 0)?;
    let length = left.min(limit);
    let Operation::Collection { name, command } = operation else { return None };
    let position = |item: u64| usize::try_from(item).unwrap_or(usize::MAX);
    let range = position(from)..position(from.saturating_add(length));
    let command = match command {
        CollectionCommand::Map(command) => {
            CollectionCommand::Map(part_of_map_command(command, range)?)
        }
        CollectionCommand::ExpiringMap { expiry, command } => {
            let command = part_of_map_command(command, range)?;
            CollectionCommand::ExpiringMap { expiry: *expiry, command }
        }
        CollectionCommand::Record(RecordCommand::Insert(fields)) => {
            CollectionCommand::Record(RecordCommand::Insert(fields[range].into()))
        }
        CollectionCommand::Queue(QueueCommand::Push(values)) => {
            CollectionCommand::Queue(QueueCommand::Push(values[range].into()))
        }
        CollectionCommand::Queue(QueueCommand::Pop(_)) => {
            CollectionCommand::Queue(QueueCommand::Pop(length))
        }
        CollectionCommand::RemoteMap(RemoteCommand::Run { operation, events }) => {
            let operation = part_of_remote_operation(operation, range)?;
            CollectionCommand::RemoteMap(RemoteCommand::Run { operation, events: *events })
        }
        CollectionCommand::Record(_)
        | CollectionCommand::RemoteMap(RemoteCommand::Adopt | RemoteCommand::GiveUp)
        | CollectionCommand::Queue(QueueCommand::Clear)
        | CollectionCommand::Emitter { .. }
        | CollectionCommand::Create(_)
        | CollectionCommand::Import { .. }
        | CollectionCommand::Drop(_)
        | CollectionCommand::Clear(_)
        | CollectionCommand::ForgetShape(_)
        | CollectionCommand::DropIfEmpty(_)
        | CollectionCommand::Prefix(_)
        | CollectionCommand::Lock { .. }
        | CollectionCommand::Jobs(_)
        | CollectionCommand::Schedule(_)
        | CollectionCommand::Lease(_) => return None,
    };
    Some(Operation::Collection { name: name.clone(), command })
}

fn part_of_map_command(command: &MapCommand, range: Range<usize>) -> Option<MapCommand> {
    Some(match command {
        MapCommand::Set(entries) => MapCommand::Set(entries[range].into()),
        MapCommand::Insert(entries) => MapCommand::Insert(entries[range].into()),
        MapCommand::Remove(keys) => MapCommand::Remove(keys[range].into()),
        MapCommand::Delete(keys) => MapCommand::Delete(keys[range].into()),
        MapCommand::UpdateIf { .. }
        | MapCommand::UpdateIfVersion { .. }
        | MapCommand::RemoveIf(_)
        | MapCommand::Clear
        | MapCommand::Renew(_)
        | MapCommand::Add { .. }
        | MapCommand::AddCbor { .. } => return None,
    })
}

fn part_of_remote_operation(
    operation: &RemoteOperation,
    range: Range<usize>,
) -> Option<RemoteOperation> {
    Some(match operation {
        RemoteOperation::Set(entries) => RemoteOperation::Set(entries[range].to_vec()),
        RemoteOperation::Insert(entries) => RemoteOperation::Insert(entries[range].to_vec()),
        RemoteOperation::Remove(keys) => RemoteOperation::Remove(keys[range].to_vec()),
        RemoteOperation::Delete(keys) => RemoteOperation::Delete(keys[range].to_vec()),
        RemoteOperation::UpdateIf { .. }
        | RemoteOperation::RemoveIf { .. }
        | RemoteOperation::Clear
        | RemoteOperation::Adopt => return None,
    })
}

/// Merges the results of two commands of one kind. Appends to the first, so the total cost is
/// linear.
fn merge(before: AnswerData, after: AnswerData) -> AnswerData {
    use RemoteAnswer::{Flags, Values};
    use RemoteOutcome::Done;

    fn concat<L: IntoIterator + Extend<L::Item>>(mut before: L, after: L) -> L {
        before.extend(after);
        before
    }
    match (before, after) {
        (AnswerData::Entries(before), AnswerData::Entries(after)) => {
            AnswerData::Entries(concat(before, after))
        }
        (AnswerData::Keys(before), AnswerData::Keys(after)) => {
            AnswerData::Keys(concat(before, after))
        }
        (AnswerData::Values(before), AnswerData::Values(after)) => {
            AnswerData::Values(concat(before, after))
        }
        (AnswerData::Remote(Done(Values(before))), AnswerData::Remote(Done(Values(after)))) => {
            AnswerData::Remote(Done(Values(concat(before, after))))
        }
        (AnswerData::Remote(Done(Flags(before))), AnswerData::Remote(Done(Flags(after)))) => {
            AnswerData::Remote(Done(Flags(concat(before, after))))
        }
        // Both are empty, or an external store has failed both times.
        (_, after) => after,
    }
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::interface::NotExecuted;
    use crate::types::{Bytes, KeyValue, Name};

    const NO_LEADER: Outcome = Outcome::NotExecuted(NotExecuted::NoLeader);

    fn on(command: CollectionCommand) -> Operation {
        Operation::Collection { name: Name::new("c").expect("the name is short"), command }
    }

    fn values(values: &[u8]) -> List<Bytes> {
        values.iter().map(|value| Bytes::copy_from(&[*value])).collect()
    }

    fn entries(keys: &[u8]) -> List<KeyValue> {
        keys.iter().map(|key| KeyValue::new(&[*key], &[])).collect()
    }

    fn delete(keys: &[u8]) -> Operation {
        on(CollectionCommand::Map(MapCommand::Delete(values(keys))))
    }

    fn pop(count: u64) -> Operation {
        on(CollectionCommand::Queue(QueueCommand::Pop(count)))
    }

    #[test]
    fn limits_apply_only_to_operations_that_can_be_split() {
        let set = on(CollectionCommand::Map(MapCommand::Set(entries(&[1, 2, 3]))));
        let push = on(CollectionCommand::Queue(QueueCommand::Push(values(&[1, 2, 3]))));
        let update = on(CollectionCommand::Record(RecordCommand::UpdateIf {
            fields: entries(&[1, 2, 3]),
            expected: entries(&[1, 2, 3]),
        }));
        let cases = [
            (&set, (0, 0), None),
            (&set, (3, 3), None),
            (&set, (2, 0), Some((3, 2))),
            (&set, (0, 1), Some((3, 1))),
            (&set, (2, 1), Some((3, 1))),
            (&delete(&[1, 2, 3]), (2, 1), Some((3, 2))),
            (&delete(&[1, 2, 3]), (0, 1), None),
            (&push, (1, 0), None),
            (&push, (1, 2), Some((3, 2))),
            (&pop(3), (1, 2), Some((3, 2))),
            (&pop(1024), (0, 0), None),
            (&pop(1025), (0, 0), Some((1025, 1024))),
            (&pop(1025), (0, 2000), Some((1025, 1024))),
            (&update, (1, 1), None),
        ];
        for (operation, (keys, values), exceeded) in cases {
            let found = BulkLimits { keys, values }.exceeded_by(operation);
            assert_eq!(found, exceeded, "{operation:?} with limits {keys} and {values}");
        }
    }

    fn done(index: u64, content: AnswerData) -> Outcome {
        Outcome::Done { index: Index::new(index), answer: Answer(content) }
    }

    fn advance(call: &mut BulkCall, index: u64, content: AnswerData) -> Option<Operation> {
        call.advance(Index::new(index), Answer(content))
    }

    #[test]
    fn parts_run_in_order_and_their_results_are_merged() {
        let (first, mut call) = BulkCall::new(delete(&[1, 2, 3, 4, 5]), 2);
        assert_eq!(first, delete(&[1, 2]));
        let keys = |keys: &[u8]| AnswerData::Keys(values(keys));
        assert_eq!(advance(&mut call, 7, keys(&[2])), Some(delete(&[3, 4])));
        assert_eq!(advance(&mut call, 8, keys(&[])), Some(delete(&[5])));
        assert_eq!(advance(&mut call, 9, keys(&[5])), None);
        assert_eq!(call.conclude(done(9, keys(&[5])), true), done(9, keys(&[2, 5])));
    }

    #[test]
    fn the_first_part_that_fails_ends_the_call() {
        let (_, mut call) = BulkCall::new(delete(&[1, 2, 3, 4, 5]), 2);
        assert_eq!(call.conclude(NO_LEADER, false), NO_LEADER);
        advance(&mut call, 7, AnswerData::Keys(values(&[1])));
        advance(&mut call, 8, AnswerData::Keys(values(&[4])));
        let partial = Outcome::Partial {
            index: Index::new(8),
            answer: Answer(AnswerData::Keys(values(&[1, 4]))),
            next: 4,
            reason: Box::new(NO_LEADER),
        };
        assert_eq!(call.conclude(NO_LEADER, false), partial);
    }

    #[test]
    fn an_empty_queue_ends_a_bulk_pop() {
        let (first, mut call) = BulkCall::new(pop(u64::MAX), 2);
        assert_eq!(first, pop(2));
        let popped = |items: &[u8]| AnswerData::Values(values(items));
        assert_eq!(advance(&mut call, 7, popped(&[1, 2])), Some(pop(2)));
        assert_eq!(advance(&mut call, 8, popped(&[3])), None);
        assert_eq!(call.conclude(done(8, popped(&[3])), true), done(8, popped(&[1, 2, 3])));
        let (_, mut call) = BulkCall::new(pop(3), 2);
        assert_eq!(advance(&mut call, 7, popped(&[1, 2])), Some(pop(1)));
        assert_eq!(advance(&mut call, 8, popped(&[])), None);
    }
}
