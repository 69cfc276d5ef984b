//! The replicated state of a remote map: its queue of operations and their progress. The entries
//! themselves are in an external store.
//!
//! One log entry adds an operation to the queue, the leader executes it, and a later log entry
//! completes it with its outcome. Only the first operation of the queue can be completed, so a
//! repeated outcome is recognized by the index of its operation.

use serde::{Deserialize, Serialize};

use crate::commands::{
    ChangeKind, Refusal, RemoteAnswer, RemoteCommand, RemoteOperation, RemoteOutcome,
};
use crate::config::RemoteQueueLimits;
use crate::interface::CommandId;
use crate::tables::{CollectionMut, CollectionRef, Discarded, Slot};
use crate::types::{Bytes, Index, Name, Sequence, SessionId, SortedMap};

/// An operation in the queue.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct QueuedOperation {
    session: SessionId,
    sequence: Sequence,
    answered_below: Sequence,
    /// Whether its changes are reported.
    pub(crate) events: bool,
    pub(crate) operation: RemoteOperation,
}

/// The queued operations of all maps, by index. Derived from the queues.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct QueuedOperations {
    maps: SortedMap<Index, Name>,
}

impl QueuedOperations {
    /// Adds an operation. Returns whether its index is new.
    pub(crate) fn insert(&mut self, operation: Index, map: Name) -> bool {
        self.maps.insert(operation, map).is_none()
    }

    pub(crate) fn remove(&mut self, operation: Index) {
        self.maps.remove(&operation);
    }

    pub(crate) fn len(&self) -> u64 {
        self.maps.len() as u64
    }

    /// Returns the map in whose queue the operation is.
    pub(crate) fn map_of(&self, operation: Index) -> Option<&Name> {
        self.maps.get(&operation)
    }

    /// Returns the first operation after `after`, and its map.
    pub(crate) fn next(&self, after: Index) -> Option<(Index, &Name)> {
        let mut later =
            self.maps.range((core::ops::Bound::Excluded(&after), core::ops::Bound::Unbounded));
        later.next().map(|(operation, map)| (*operation, map))
    }

    pub(crate) fn discard(self, discarded: &mut Discarded) {
        discarded.add(self.maps);
    }
}

impl QueuedOperation {
    /// Returns the operation in a slot of a remote map, or `None` if the slot is malformed.
    pub(crate) fn from_slot(slot: &Slot) -> Option<Self> {
        match postcard::take_from_bytes(&slot.value) {
            Ok((queued, [])) => Some(queued),
            Ok(_) | Err(_) => None,
        }
    }

    fn command(&self) -> CommandId {
        let Self { session, sequence, answered_below, .. } = *self;
        CommandId { session, sequence, answered_below }
    }

    fn encode(&self) -> Bytes {
        postcard::to_vec(self).expect("an operation serialises into memory").into()
    }
}

/// Returns the operations of the queue and their indexes.
pub(crate) fn queue(map: CollectionRef<'_>) -> impl Iterator<Item = (Index, QueuedOperation)> {
    let decode =
        |slot: &Slot| QueuedOperation::from_slot(slot).expect("only operations are queued");
    map.slots().map(move |slot| (slot.version, decode(&slot)))
}

/// Adds an operation at the end of the queue.
///
/// # Errors
/// If the queue is full.
pub(crate) fn enqueue(
    map: &mut CollectionMut<'_>,
    id: CommandId,
    command: &RemoteCommand,
    limits: RemoteQueueLimits,
) -> Result<(), Refusal> {
    let (operation, events, adopts) = match command {
        RemoteCommand::Run { operation, events } => (operation.clone(), *events, false),
        RemoteCommand::Adopt => (RemoteOperation::Adopt, false, true),
        RemoteCommand::GiveUp => unreachable!("it is answered at once"),
    };
    let CommandId { session, sequence, answered_below } = id;
    let queued = QueuedOperation { session, sequence, answered_below, events, operation }.encode();
    let (index, length) = (map.index(), map.as_ref().len());
    let progress = map.progress_mut();
    let bytes = progress.queued_bytes.saturating_add(queued.len_u64());
    // An operation that exceeds the byte limit by itself is accepted if the queue is empty. An
    // adoption may exceed the limit by one, because the queued operations may depend on it.
    let is_full = if adopts {
        length > limits.operations
    } else {
        length >= limits.operations || (length > 0 && bytes > limits.bytes)
    };
    if is_full {
        return Err(Refusal::RemoteQueueFull { operations: length });
    }
    progress.queued_bytes = bytes;
    if adopts {
        progress.adopted = index;
    }
    map.push(queued);
    Ok(())
}

/// Returns whether the first operation should report changes that this outcome does not show.
pub(crate) fn lacks_events(map: CollectionRef<'_>, first: Index, outcome: &RemoteOutcome) -> bool {
    // After an adoption, the store may contain any entries.
    if first == map.progress().adopted || *outcome == RemoteOutcome::Done(RemoteAnswer::Nothing) {
        true
    } else if outcome.is_unknown() {
        queue(map).next().is_some_and(|(_, queued)| queued.events)
    } else if let RemoteOutcome::Done(RemoteAnswer::Flags(flags)) = outcome {
        // No handle asks for the events of a `Delete`, but the protocol of clients allows it.
        let deletes =
            |queued: &QueuedOperation| matches!(queued.operation, RemoteOperation::Delete(_));
        flags.contains(&true)
            && queue(map).next().is_some_and(|(_, queued)| queued.events && deletes(&queued))
    } else {
        false
    }
}

/// Completes the operation with this index. Returns the command that queued it, or `None` if the
/// operation is not the first of the queue or cannot have this outcome.
pub(crate) fn complete(
    map: &mut CollectionMut<'_>,
    operation: Index,
    outcome: &RemoteOutcome,
) -> Option<CommandId> {
    let (index, queued) = queue(map.as_ref()).next()?;
    let is_valid = match outcome {
        RemoteOutcome::Done(answer) => queued.operation.may_answer(answer),
        RemoteOutcome::Failed(_) => true,
    };
    if index != operation || !is_valid {
        return None;
    }
    let slot = map.pop().expect("the first operation");
    let progress = map.progress_mut();
    progress.executed = operation;
    progress.queued_bytes = progress.queued_bytes.saturating_sub(slot.value.len_u64());
    match outcome {
        RemoteOutcome::Done(answer) if queued.events => {
            for change in queued.operation.changes(answer) {
                map.report(ChangeKind::RemoteMap { operation, change });
            }
        }
        RemoteOutcome::Done(_) => {}
        RemoteOutcome::Failed(error) => {
            map.report(ChangeKind::RemoteFailed { operation, error: error.clone() });
        }
    }
    Some(queued.command())
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString;
    use alloc::vec;

    use super::*;
    use crate::commands::{CollectionCommand, Command, Operation, StoreError};
    use crate::config::SessionLimits;
    use crate::interface::{Outcome, Unknown};
    use crate::replica::{Applied, Effect, ReplicatedState};
    use crate::tables::metadata::RemoteProgress;
    use crate::types::{Identity, Incarnation, Life, NodeId, Peer};

    const DONE: RemoteOutcome = RemoteOutcome::Done(RemoteAnswer::Count(3));

    fn name() -> Name {
        Name::new("m").expect("short")
    }

    /// Returns a store with one session and these limits for the queues.
    fn store(operations: u64, bytes: u64) -> ReplicatedState {
        let mut state = ReplicatedState::new(0);
        let sessions = SessionLimits { lifetime_entries: 50, ..SessionLimits::default() };
        state.set_limits(sessions, RemoteQueueLimits { operations, bytes });
        let peer = Peer { id: NodeId::new(1), incarnation: Incarnation::new(1) };
        let owner = Identity { peer, life: Life::FIRST };
        state.applied(Index::new(1), Command::OpenSession { owner });
        state
    }

    fn run(
        state: &mut ReplicatedState,
        index: u64,
        sequence: u64,
        command: RemoteCommand,
    ) -> Effect {
        let command = CollectionCommand::RemoteMap(command);
        let command = Command::Execute {
            session: SessionId::new(Index::new(1)),
            sequence: Sequence::new(sequence),
            answered_below: Sequence::new(1),
            operation: Operation::Collection { name: name(), command },
        };
        state.applied(Index::new(index), command).effect.expect("a command has an effect")
    }

    fn clear(state: &mut ReplicatedState, index: u64, sequence: u64) -> Effect {
        let operation = RemoteOperation::Clear;
        run(state, index, sequence, RemoteCommand::Run { operation, events: true })
    }

    fn set(state: &mut ReplicatedState, index: u64, bytes: usize) -> Effect {
        let operation = RemoteOperation::Set(vec![(Bytes::default(), vec![0; bytes].into())]);
        run(state, index, index, RemoteCommand::Run { operation, events: true })
    }

    fn complete(
        state: &mut ReplicatedState,
        index: u64,
        operation: u64,
        outcome: RemoteOutcome,
    ) -> Applied {
        let (name, operation) = (name(), Index::new(operation));
        state.applied(Index::new(index), Command::CompleteRemote { name, operation, outcome })
    }

    fn is_queued(effect: &Effect) -> bool {
        matches!(effect, Effect::Queued { duplicate: false, .. })
    }

    fn refusal(effect: &Effect) -> Option<Refusal> {
        if let Effect::Executed { outcome: Outcome::Refused { reason, .. }, .. } = effect {
            return Some(*reason);
        }
        None
    }

    fn progress(state: &ReplicatedState) -> RemoteProgress {
        state.collection("m").expect("the map exists").progress()
    }

    #[test]
    fn a_queue_has_a_limit_of_operations_and_of_bytes() {
        let mut state = store(3, 200);
        let full = |operations| Some(Refusal::RemoteQueueFull { operations });
        assert!(is_queued(&set(&mut state, 2, 500)), "an empty queue accepts any size");
        assert_eq!(refusal(&set(&mut state, 3, 1)), full(1));
        complete(&mut state, 4, 2, RemoteOutcome::Failed(StoreError::new("full")));
        assert_eq!(progress(&state).queued_bytes, 0);
        for index in 5..8 {
            assert!(is_queued(&set(&mut state, index, 1)), "{index}");
        }
        assert_eq!(refusal(&set(&mut state, 8, 1)), full(3));
        complete(&mut state, 9, 5, RemoteOutcome::Done(RemoteAnswer::Values(vec![None])));
        assert!(is_queued(&set(&mut state, 10, 1)));
        assert_eq!(progress(&state).executed, Index::new(5));
    }

    #[test]
    fn only_the_first_operation_is_completed_and_only_once() {
        let mut state = store(9, 900);
        assert!(is_queued(&clear(&mut state, 2, 1)) && is_queued(&clear(&mut state, 3, 2)));
        let ignored =
            |operation| Some(Effect::CompletionIgnored { operation: Index::new(operation) });
        let invalid = RemoteOutcome::Done(RemoteAnswer::Nothing);
        // Not the first operation, no operation, and an invalid outcome.
        for (index, operation, outcome) in [(4, 3, DONE), (5, 4, DONE), (6, 2, invalid)] {
            let digest = state.digest();
            assert_eq!(complete(&mut state, index, operation, outcome).effect, ignored(operation));
            assert_eq!(state.digest(), digest);
        }
        let completed = complete(&mut state, 7, 2, DONE);
        let Some(Effect::Completed { operation, outcome }) = completed.effect else {
            panic!("{completed:?}")
        };
        assert_eq!((operation, &*outcome.to_string()), (Index::new(2), "done at 2: 3"));
        assert_eq!(completed.changes[0].to_string(), r#"remote map "m" at 7: clear by 2"#);
        // The same outcome again, from a leader that had not applied the first.
        assert_eq!(complete(&mut state, 8, 2, DONE).effect, ignored(2));
        assert_eq!(
            (progress(&state).executed, state.is_queued(Index::new(3))),
            (Index::new(2), true)
        );
        // A retry returns the first result, or waits for the queued operation.
        let retry = clear(&mut state, 9, 1);
        assert!(matches!(retry, Effect::Executed { duplicate: true, .. }), "{retry:?}");
        let retry = clear(&mut state, 10, 2);
        assert!(
            matches!(retry, Effect::Queued { operation, duplicate: true, .. }
            if operation == Index::new(3)),
            "{retry:?}"
        );
    }

    #[test]
    fn a_result_that_is_too_large_completes_an_operation_without_changes() {
        let mut state = store(9, 900);
        assert!(is_queued(&set(&mut state, 2, 1)));
        let completed =
            complete(&mut state, 3, 2, RemoteOutcome::Done(RemoteAnswer::TooLarge { bytes: 9 }));
        assert!(matches!(completed.effect, Some(Effect::Completed { .. })));
        assert_eq!((completed.changes.len(), state.next_queued(Index::ZERO)), (0, None));
    }

    #[test]
    fn operations_remain_queued_after_their_session_expires() {
        let mut state = store(9, 900);
        assert!(is_queued(&clear(&mut state, 2, 1)));
        assert!(is_queued(&run(&mut state, 3, 2, RemoteCommand::Adopt)));
        assert_eq!(progress(&state).adopted, Index::new(3));
        assert_eq!(state.advance(Index::new(90)), [SessionId::new(Index::new(1))]);
        let expired = clear(&mut state, 91, 1);
        let Effect::Executed { outcome, .. } = expired else { panic!("{expired:?}") };
        assert_eq!(outcome, Outcome::Unknown(Unknown::SessionExpired));
        assert_eq!(state.next_queued(Index::ZERO), Some((Index::new(2), &name())));
        assert_eq!(state.next_queued(Index::new(2)), Some((Index::new(3), &name())));
        assert_eq!(state.next_queued(Index::new(3)), None);
        assert!(matches!(complete(&mut state, 92, 2, DONE).effect, Some(Effect::Completed { .. })));
        let (index, first) = state.queue_of(&name()).next().expect("the adoption");
        assert_eq!((index, first.operation), (Index::new(3), RemoteOperation::Adopt));
    }
}
