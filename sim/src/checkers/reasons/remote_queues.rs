//! Adds up what the queue of each remote map can contain, from the committed log.

use hamok::embedding::RemoteQueueLimits;
use hamok::events::Event;
use hamok::internal::{Entry, SortedMap};
use hamok::operating::Index;

use crate::checkers::remote_log::{self, RemoteEntry};
use crate::checkers::steps::events;
use crate::observation::{Cluster, Step, newly_committed};

#[derive(Debug, Default)]
pub(crate) struct RemoteQueues {
    /// The commands on all remote maps, also the repeated and the refused ones.
    commands: SortedMap<Index, RemoteCommand>,
    /// The last entry that was read.
    committed: Index,
}

#[derive(Debug)]
struct RemoteCommand {
    map: String,
    /// The size of the command, which contains all that the queue stores.
    bytes: u64,
    /// The entry that has completed the operation, if a node has reported its changes.
    completed_at: Option<Index>,
}

impl RemoteQueues {
    pub(crate) fn update(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) {
        for entry in newly_committed(cluster, step, self.committed.get()) {
            self.committed = entry.id().index;
            if let Some(command) = RemoteCommand::of(entry) {
                self.commands.insert(self.committed, command);
            }
        }

        for event in events(step) {
            if let Event::Changed(change) = event
                && let Some(command) = change.operation().and_then(|it| self.commands.get_mut(&it))
            {
                command.completed_at = Some(change.index());
            }
        }
    }

    /// Returns whether a queue with this number of operations can be too full for the command at `index`.
    pub(super) fn is_full(&self, index: Index, operations: u64, limits: RemoteQueueLimits) -> bool {
        // A node whose disk fails may apply entries that no log shows yet.
        let Some(refused) = self.commands.get(&index) else { return index > self.committed };

        // Operations complete in order, so the queue only has those after the last completed one.
        let mut sizes = Vec::new();
        for earlier in self.commands.range(..index).rev().map(|(_, command)| command) {
            if earlier.map != refused.map {
                continue;
            }
            if earlier.completed_at.is_some_and(|completed| completed < index) {
                break;
            }
            sizes.push(earlier.bytes);
        }

        // An adoption may exceed the limit by one.
        if operations > (sizes.len() as u64).min(limits.operations.saturating_add(1)) {
            return false;
        }
        sizes.sort_unstable();
        let queued: u64 = sizes.iter().rev().take(operations as usize).sum();
        operations >= limits.operations || operations > 0 && queued + refused.bytes > limits.bytes
    }
}

impl RemoteCommand {
    fn of(entry: &Entry) -> Option<Self> {
        let RemoteEntry::Call { map, command } = RemoteEntry::of(entry)? else { return None };
        let bytes = entry.command()?.len() as u64;
        let is_queued = !matches!(command, remote_log::RemoteCommand::GiveUp);
        is_queued.then(|| Self { map: map.into(), bytes, completed_at: None })
    }
}
