//! A call that changes entries, in one form for a single operation and for a batch.

use hamok::operating::Index;
use hamok::stores::{RemoteAction, RemoteFence, RemoteOperation, RemoteOutcome};

/// The operations to execute in one transaction.
#[derive(Clone)]
pub(super) struct Change<'a> {
    pub(super) fence: &'a RemoteFence,
    /// At least one.
    pub(super) operations: Vec<(Index, &'a RemoteOperation)>,
    /// See [`RemoteBatch::budget`](hamok::stores::RemoteBatch::budget).
    pub(super) budget: u64,
}

impl<'a> Change<'a> {
    /// Returns `None` for a read, and for an action of a later version of the library.
    pub(super) fn of(action: &'a RemoteAction) -> Option<Self> {
        match action {
            RemoteAction::Execute { fence, operation } => {
                Some(Self { fence, operations: vec![(fence.index, operation)], budget: 0 })
            }
            RemoteAction::ExecuteBatch { fence, batch } => {
                let operations = batch.operations().iter().map(|(index, it)| (*index, it));
                Some(Self { fence, operations: operations.collect(), budget: batch.budget() })
            }
            RemoteAction::Read(_) | _ => None,
        }
    }

    /// Combines the outcomes of the first operations. A single one keeps the form that every store can read.
    pub(super) fn outcome(&self, mut outcomes: Vec<RemoteOutcome>) -> RemoteOutcome {
        if outcomes.len() == 1 {
            return outcomes.swap_remove(0);
        }
        let indexes = self.operations.iter().map(|(index, _)| *index);
        RemoteOutcome::of_batch(indexes.zip(&outcomes))
    }
}
