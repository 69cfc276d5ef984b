//! Measures the values that an operation would pop, without executing it.
//!
//! A popped value exists only in the result. So a replica executes the pop of a client only if the gateway has room
//! for that result (`clients/gateway/pops.rs`).

use alloc::collections::VecDeque;

use super::state::ReplicatedState;
use crate::collections::holds;
use crate::collections::queue::state::MAX_POPPED;
use crate::commands::answer::OVERHEAD;
use crate::commands::{CollectionCommand, CollectionKind, Operation, QueueCommand};
use crate::tables::CollectionRef;
use crate::types::{Name, SortedSet};

impl ReplicatedState {
    /// Returns the size of the answers to all pops in an operation, if it were executed now.
    pub(crate) fn popped_bytes(&self, operation: &Operation) -> u64 {
        if let Operation::Collection { name, command } = operation {
            return self.popped_from(name, &mut [command].into_iter());
        }
        let Operation::Transaction(transaction) = operation else { return 0 };

        for condition in &transaction.conditions {
            let found = self.collection_of_kind(&condition.name, condition.kind);
            if !holds(found, &condition.condition) {
                return 0;
            }
        }

        let mut measured = SortedSet::new();
        let mut bytes = 0;
        for (name, command) in &transaction.commands {
            let is_pop = matches!(command, CollectionCommand::Queue(QueueCommand::Pop(_)));
            if is_pop && measured.insert(name) {
                let on_queue = transaction.commands.iter().filter(|(other, _)| other == name);
                bytes += self.popped_from(name, &mut on_queue.map(|(_, command)| command));
            }
        }
        bytes
    }

    /// Follows the commands on one queue, since a pop may return what an earlier command has pushed.
    fn popped_from(
        &self,
        name: &Name,
        commands: &mut dyn Iterator<Item = &CollectionCommand>,
    ) -> u64 {
        let queue = self.collection_of_kind(name, CollectionKind::Queue);
        let mut stored = queue.map(|queue| queue.slots().map(|slot| slot.value.len_u64()));
        let mut pushed = VecDeque::new();
        let mut bytes = 0;

        for command in commands {
            let CollectionCommand::Queue(command) = command else { continue };
            match command {
                QueueCommand::Push(values) => {
                    pushed.extend(values.iter().map(|value| value.len_u64()))
                }
                QueueCommand::Clear => {
                    stored = None;
                    pushed.clear();
                }
                QueueCommand::Pop(count) => {
                    bytes += OVERHEAD;
                    for _ in 0..MAX_POPPED.min(*count) {
                        let next = stored.as_mut().and_then(Iterator::next);
                        let Some(size) = next.or_else(|| pushed.pop_front()) else { break };
                        bytes += OVERHEAD + size;
                    }
                }
            }
        }
        bytes
    }

    fn collection_of_kind(&self, name: &Name, kind: CollectionKind) -> Option<CollectionRef<'_>> {
        self.collection(name.as_str()).filter(|found| found.kind() == kind)
    }
}
