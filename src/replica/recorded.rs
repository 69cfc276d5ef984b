//! Runs a command that only has the digest of its shapes. See [`Recorded`].

use alloc::vec::Vec;

use super::apply::Executor;
use super::session::StoredResult;
use super::shapes::digest_of;
use crate::collections::map::state as map;
use crate::collections::queue::state as queue;
use crate::collections::record::state as record;
use crate::commands::{
    Answer, CollectionCommand, CollectionKind, MapCommand, Operation, RecordCommand, Recorded,
    Refusal,
};
use crate::interface::CommandId;
use crate::tables::CollectionMut;
use crate::types::{Name, Shape};

impl Executor<'_> {
    /// Runs the most frequent commands with only one search for their collection, while the state is not full. Returns `None` if a command needs the other checks.
    #[inline(always)]
    pub(super) fn run_recorded(
        &mut self,
        operation: &Operation,
        recorded: Recorded,
    ) -> Option<Answer> {
        let Operation::Collection { name, command } = operation else { return None };
        if let CollectionCommand::Map(command) = command
            && !matches!(command, MapCommand::Renew(_))
        {
            self.edit_recorded(name, CollectionKind::Map, recorded, |it| {
                map::apply(it, command, None)
            })
        } else if let CollectionCommand::Queue(command) = command {
            self.edit_recorded(name, CollectionKind::Queue, recorded, |it| {
                queue::apply(it, command)
            })
        } else if let CollectionCommand::Record(command @ RecordCommand::Set(_)) = command {
            self.edit_recorded(name, CollectionKind::Record, recorded, |it| {
                record::apply(it, command)
            })
        } else {
            None
        }
    }

    /// Returns `None` unless the collection has the recorded shape. It creates a missing one, as the command would do anyway.
    #[inline(always)]
    fn edit_recorded(
        &mut self,
        name: &Name,
        kind: CollectionKind,
        recorded: Recorded,
        execute: impl FnOnce(&mut CollectionMut<'_>) -> Answer,
    ) -> Option<Answer> {
        let edited = self.edit_as(name, kind, None, |collection| {
            (digest_of(collection.as_ref()) == Some(recorded.digest())).then(|| execute(collection))
        });
        edited.ok()?
    }

    #[inline(never)]
    pub(super) fn check_and_run(
        &mut self,
        id: CommandId,
        operation: &Operation,
        recorded: Option<Recorded>,
        is_full: bool,
    ) -> StoredResult {
        match recorded.filter(|it| self.state.digest_of_shapes(operation) != Some(it.digest())) {
            Some(recorded) => self.run_with_outdated_shapes(id, operation, recorded, is_full),
            None if is_full => self.run_while_full(id, operation),
            None => self.run(id, operation),
        }
    }

    /// Runs an operation although a collection was dropped or replaced since its node compared the types.
    #[inline(never)]
    fn run_with_outdated_shapes(
        &mut self,
        id: CommandId,
        operation: &Operation,
        recorded: Recorded,
        is_full: bool,
    ) -> StoredResult {
        // Each request for a free lock comes here. A refusal must not leave the lock.
        if recorded.digest() == 0
            && let Operation::Collection { name, command: CollectionCommand::Lock { .. } } =
                operation
            && self.state.collection(name.as_str()).is_none()
            && !is_full
        {
            let shape = Some(Shape::new(Shape::CBOR));
            self.edit_as(name, CollectionKind::Lock, shape, |_| ()).expect("it has no other kind");
            let result = self.run(id, operation);
            self.state.remove_free_lock(name);
            return result;
        }

        let shapes = if recorded.digest() == 0 {
            Self::shapes_in_cbor(operation, recorded.is_default())
        } else if self.state.has_other_shapes(operation) {
            return StoredResult::Refused(Refusal::OtherShape);
        } else {
            // The next command records the shapes of the new collections.
            Vec::new()
        };

        let mut executor = Executor::new(self.state, self.index, self.applied, &shapes);
        executor.session = self.session;
        if is_full { executor.run_while_full(id, operation) } else { executor.run(id, operation) }
    }
}
