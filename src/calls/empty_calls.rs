//! Bulk calls without entries, keys or values. Their result is the same in every state of the
//! group, so they need neither a leader nor a log entry.

use alloc::vec::Vec;

use crate::commands::{
    Answer, AnswerData, CollectionCommand, MapCommand, MapQuery, Operation, Query, QueueCommand,
    RecordCommand, RecordQuery, RemoteAnswer, RemoteCommand, RemoteOperation, RemoteOutcome,
    RemoteQuery,
};
use crate::interface::{RemoteRead, RequestKind};
use crate::types::List;

/// Returns the answer to a request if it is an empty bulk call.
#[inline(always)]
pub(crate) fn answer_if_empty(request: &RequestKind) -> Option<Answer> {
    let answer = match request {
        RequestKind::Command { operation: Operation::Collection { command, .. }, .. } => {
            of_command(command)
        }
        RequestKind::Read(
            Query::Map { query: MapQuery::Get(keys), .. }
            | Query::Record { query: RecordQuery::Get(keys), .. },
        ) => keys.is_empty().then_some(AnswerData::Entries(List::new())),
        RequestKind::RemoteRead(RemoteRead { query: Some(RemoteQuery::Get(keys)), .. }) => {
            keys.is_empty().then(|| remote(RemoteAnswer::Values(Vec::new())))
        }
        RequestKind::Command { .. }
        | RequestKind::Subscription { .. }
        | RequestKind::Read(_)
        | RequestKind::Ready(_)
        | RequestKind::RemoteRead(_)
        | RequestKind::Publish(_)
        | RequestKind::NodeRequest(_)
        | RequestKind::AdminRequest(_) => None,
    };
    answer.map(Answer)
}

#[inline(always)]
fn of_command(command: &CollectionCommand) -> Option<AnswerData> {
    let (is_empty, answer) = match command {
        CollectionCommand::Map(MapCommand::Set(entries) | MapCommand::Insert(entries))
        | CollectionCommand::ExpiringMap {
            command: MapCommand::Set(entries) | MapCommand::Insert(entries),
            ..
        }
        | CollectionCommand::Record(RecordCommand::Insert(entries)) => {
            (entries.is_empty(), AnswerData::Entries(List::new()))
        }
        CollectionCommand::Map(MapCommand::Remove(keys)) => {
            (keys.is_empty(), AnswerData::Entries(List::new()))
        }
        CollectionCommand::Map(MapCommand::Delete(keys)) => {
            (keys.is_empty(), AnswerData::Keys(List::new()))
        }
        CollectionCommand::Record(RecordCommand::UpdateIf { fields, expected }) => {
            (fields.is_empty() && expected.is_empty(), AnswerData::Flag(true))
        }
        CollectionCommand::Queue(QueueCommand::Push(values)) => {
            (values.is_empty(), AnswerData::Nothing)
        }
        CollectionCommand::Queue(QueueCommand::Pop(count)) => {
            (*count == 0, AnswerData::Values(List::new()))
        }
        CollectionCommand::RemoteMap(RemoteCommand::Run { operation, .. }) => {
            return of_remote_operation(operation);
        }
        CollectionCommand::Map(_)
        | CollectionCommand::ExpiringMap { .. }
        | CollectionCommand::Record(_)
        | CollectionCommand::Queue(QueueCommand::Clear)
        | CollectionCommand::RemoteMap(RemoteCommand::Adopt | RemoteCommand::GiveUp)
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
    is_empty.then_some(answer)
}

fn of_remote_operation(operation: &RemoteOperation) -> Option<AnswerData> {
    let (is_empty, answer) = match operation {
        RemoteOperation::Set(entries) | RemoteOperation::Insert(entries) => {
            (entries.is_empty(), RemoteAnswer::Values(Vec::new()))
        }
        RemoteOperation::Remove(keys) => (keys.is_empty(), RemoteAnswer::Values(Vec::new())),
        RemoteOperation::Delete(keys) => (keys.is_empty(), RemoteAnswer::Flags(Vec::new())),
        RemoteOperation::UpdateIf { .. }
        | RemoteOperation::RemoveIf { .. }
        | RemoteOperation::Clear
        | RemoteOperation::Adopt => return None,
    };
    is_empty.then(|| remote(answer))
}

fn remote(answer: RemoteAnswer) -> AnswerData {
    AnswerData::Remote(RemoteOutcome::Done(answer))
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;
    use crate::commands::Command;
    use crate::interface::Outcome;
    use crate::replica::{Effect, ReplicatedState};
    use crate::types::{
        Identity, Incarnation, Index, KeyValue, Life, Name, NodeId, Peer, Sequence, SessionId,
    };

    fn name() -> Name {
        Name::new("n").expect("short")
    }

    fn answer_to(command: CollectionCommand) -> Option<Answer> {
        let operation = Operation::Collection { name: name(), command };
        answer_if_empty(&RequestKind::Command { operation, id: None, bound: None })
    }

    /// Executes a command on a state without collections.
    fn execute(command: CollectionCommand) -> Option<Answer> {
        let mut state = ReplicatedState::new(0);
        let peer = Peer { id: NodeId::new(1), incarnation: Incarnation::new(1) };
        let owner = Identity { peer, life: Life::FIRST };
        state.applied(Index::new(1), Command::OpenSession { owner });
        let applied = state.applied(
            Index::new(2),
            Command::Execute {
                session: SessionId::new(Index::new(1)),
                sequence: Sequence::new(0),
                answered_below: Sequence::new(0),
                operation: Operation::Collection { name: name(), command },
            },
        );
        let Some(Effect::Executed { outcome: Outcome::Done { answer, .. }, .. }) = applied.effect
        else {
            return None;
        };
        Some(answer)
    }

    #[test]
    fn the_answer_is_that_of_the_replicated_state() {
        for command in [
            CollectionCommand::Map(MapCommand::Set(vec![].into())),
            CollectionCommand::Map(MapCommand::Insert(vec![].into())),
            CollectionCommand::Map(MapCommand::Remove(vec![].into())),
            CollectionCommand::Map(MapCommand::Delete(vec![].into())),
            CollectionCommand::Queue(QueueCommand::Push(vec![].into())),
            CollectionCommand::Queue(QueueCommand::Pop(0)),
            CollectionCommand::Record(RecordCommand::Insert(vec![].into())),
            CollectionCommand::Record(RecordCommand::UpdateIf {
                fields: vec![].into(),
                expected: vec![].into(),
            }),
        ] {
            let answer = answer_to(command.clone());
            assert!(answer.is_some(), "{command:?}");
            assert_eq!(answer, execute(command.clone()), "{command:?}");
        }
        for query in [
            Query::Map { name: name(), query: MapQuery::Get(vec![]) },
            Query::Record { name: name(), query: RecordQuery::Get(vec![]) },
        ] {
            let read = ReplicatedState::new(0).query(&query).ok();
            assert_eq!(answer_if_empty(&RequestKind::Read(query)), read);
        }
    }

    #[test]
    fn the_answer_is_valid_for_an_external_store() {
        for operation in [
            RemoteOperation::Set(vec![]),
            RemoteOperation::Insert(vec![]),
            RemoteOperation::Remove(vec![]),
            RemoteOperation::Delete(vec![]),
        ] {
            let command = RemoteCommand::Run { operation: operation.clone(), events: true };
            let answer = answer_to(CollectionCommand::RemoteMap(command));
            let Some(Answer(AnswerData::Remote(RemoteOutcome::Done(answer)))) = answer else {
                panic!("{operation:?}: {answer:?}");
            };
            assert!(operation.may_answer(&answer), "{operation:?}: {answer:?}");
        }
    }

    #[test]
    fn other_calls_are_not_empty() {
        let value = || [1].as_slice().into();
        for command in [
            CollectionCommand::Map(MapCommand::Clear),
            CollectionCommand::Map(MapCommand::Delete(vec![value()].into())),
            CollectionCommand::Queue(QueueCommand::Pop(1)),
            CollectionCommand::Record(RecordCommand::UpdateIf {
                fields: vec![].into(),
                expected: [KeyValue::new(&[1], &[1])].into(),
            }),
            CollectionCommand::Create(crate::commands::Contents::Map(vec![])),
        ] {
            assert_eq!(answer_to(command.clone()), None, "{command:?}");
        }
    }
}
