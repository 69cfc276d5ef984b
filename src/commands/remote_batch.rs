//! Several operations of a remote map in one call, and their outcomes in its row.

use alloc::vec::Vec;

use super::remote_operation::{RemoteAnswer, RemoteOperation, RemoteOutcome};
use crate::types::{Bytes, Index};

/// Consecutive operations on one [`RemoteMap`](crate::RemoteMap), which a store executes in one transaction.
///
/// A store gets batches only with [`Config::store_executes_batches`](crate::Config). It judges the fence, which is
/// that of the first operation, as for a single operation. If the verdict is to execute, the store
///
/// 1. executes the first operation, and as many of the following ones as it wants, in order;
/// 2. stops once the values that they return have reached [`budget`](Self::budget);
/// 3. combines their outcomes with [`RemoteOutcome::of_batch`], stores that outcome in the row, and returns it.
///
/// Each operation has its own outcome. One that fails changes nothing, and does not affect the others. The leader
/// passes the remaining operations in its next call. [`StagedEntries`](crate::stores::StagedEntries) executes operations in
/// memory, so that a store needs only one read and one write for all of them.
///
/// If a batch gets no outcome, the leader repeats its first half, down to one operation. It then keeps the batches of
/// that map near a size that works. So a store may limit its transactions.
///
/// With `hamok-tokio`, return true from `RemoteStore::executes_batches` to get batches. They arrive as
/// [`RemoteAction::ExecuteBatch`](crate::stores::RemoteAction::ExecuteBatch).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct RemoteBatch {
    pub(crate) operations: Vec<(Index, RemoteOperation)>,
    pub(crate) budget: u64,
}

impl RemoteBatch {
    /// Returns the operations in the order of the log, each with its index.
    ///
    /// There are at least two. None is [`Clear`](RemoteOperation::Clear) or [`Adopt`](RemoteOperation::Adopt).
    #[must_use]
    pub fn operations(&self) -> &[(Index, RemoteOperation)] {
        &self.operations
    }

    /// Returns the number of bytes of returned values after which the store should begin no further operation.
    ///
    /// It limits the size of the row.
    #[must_use]
    pub fn budget(&self) -> u64 {
        self.budget
    }
}

// The outcome of a batch has the form of a page of entries, which no operation returns. So its row needs no further
// column, and everything that can decode the row of a single operation can decode it, too.
impl RemoteOutcome {
    /// Combines the outcomes of the executed operations of a [`RemoteBatch`], in their order.
    #[must_use]
    pub fn of_batch<'a>(outcomes: impl IntoIterator<Item = (Index, &'a Self)>) -> Self {
        let mut entries = Vec::new();
        for (index, outcome) in outcomes {
            let key = Bytes::copy_from(&index.get().to_be_bytes());
            entries.push((key, outcome.encode().into()));
        }
        Self::Done(RemoteAnswer::Entries { entries, next: None })
    }

    /// Returns the outcomes that [`of_batch`](Self::of_batch) has combined, or `None` for any other outcome.
    #[must_use]
    pub fn to_batch(&self) -> Option<Vec<(Index, Self)>> {
        let Self::Done(RemoteAnswer::Entries { entries, .. }) = self else { return None };
        let mut outcomes = Vec::new();
        for (key, outcome) in entries {
            outcomes.push((index_of(key)?, Self::decode(outcome)?));
        }
        Some(outcomes)
    }

    /// Returns the operations of a batch whose outcomes this one combines.
    pub(super) fn batch_indexes(&self) -> impl DoubleEndedIterator<Item = Index> {
        let entries = if let Self::Done(RemoteAnswer::Entries { entries, .. }) = self {
            &entries[..]
        } else {
            &[]
        };
        entries.iter().filter_map(|(key, _)| index_of(key))
    }
}

impl RemoteOperation {
    /// Returns whether the operation can be a part of a batch. The others concern the whole map.
    pub(crate) fn fits_batch(&self) -> bool {
        !matches!(self, Self::Clear | Self::Adopt)
    }
}

fn index_of(key: &[u8]) -> Option<Index> {
    Index::try_from(u64::from_be_bytes(key.try_into().ok()?)).ok()
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::super::store_error::StoreError;
    use super::*;

    #[test]
    fn the_outcome_of_a_batch_has_a_stable_encoding() {
        let flag = RemoteOutcome::Done(RemoteAnswer::Flags(vec![true]));
        let failure = RemoteOutcome::Failed(StoreError::new("x"));
        let (first, second) = (Index::new(7), Index::new(258));
        let batch = RemoteOutcome::of_batch([(first, &flag), (second, &failure)]);

        let bytes = b"\x00\x05\x02\x08\0\0\0\0\0\0\0\x07\x04\x00\x02\x01\x01\x08\0\0\0\0\0\0\x01\x02\x03\x01\x01x\x00";
        assert_eq!(batch.encode(), bytes);
        assert_eq!(flag.to_batch(), None);
        assert_eq!(batch.to_batch(), Some(vec![(first, flag), (second, failure)]));
    }
}
