//! Calls on external stores, their results, and the fence that makes them safe to repeat.
//!
//! The log orders the operations on a [`RemoteMap`](crate::RemoteMap), and the leader executes
//! them, with one call at a time per map. A leader may be deposed while a call is in flight, and a call may
//! take effect although its result is lost, so a later leader may repeat it. To detect this, the
//! store keeps one [`RemoteRow`] per map, next to the entries. It compares the row with the
//! [`RemoteFence`] of each call, and updates it in the same transaction as the entries.
//! [`RemoteFence::judge`] implements the comparison; an adapter may also implement it in the language
//! of the store.

use alloc::boxed::Box;
use core::fmt;

use serde::Serialize;

use super::remote_batch::RemoteBatch;
use super::remote_operation::{RemoteOperation, RemoteOutcome, RemoteQuery};
use super::store_error::StoreError;
use crate::types::{GroupId, Index, Name, RemoteCallId, Term};

/// A call that the application makes on the external store of a remote map.
///
/// Return the result with [`Input::Remote`](crate::embedding::Input::Remote), exactly once per call, even if
/// this node has lost leadership in the meantime. If the result is not known, return
/// [`RemoteResult::Unanswered`]. A call without a result delays the later operations on its map and
/// counts towards [`Config::max_remote_calls`](crate::Config), but no data is lost.
///
/// | what happened | result |
/// |---|---|
/// | the operation was executed, now or by an earlier call | `Completed(Done(answer))` |
/// | the store is full, or can never execute the operation; the entries are unchanged, but the row is updated | `Completed(Failed(error))` |
/// | the row does not allow the operation | `Refused(reason)` |
/// | a read was performed | `Read { row, outcome }` |
/// | anything else, such as a timeout or a lost connection | `Unavailable(error)`, or `Unanswered` |
///
/// **Never report a timeout as `Failed`.** The store may have executed the operation. After the last two results, the
/// node makes the call again, with back-off ([`Config::remote_retry`](crate::Config)), until the store responds.
///
/// Each call that executes an operation has a [`RemoteFence`], which the store must check.
///
/// # Example
///
/// This store is a `BTreeMap`:
///
/// ```
/// use std::collections::BTreeMap;
///
/// use hamok::codecs::Bytes;
/// use hamok::stores::{
///     RemoteAction, RemoteAnswer, RemoteCall, RemoteOperation, RemoteOutcome, RemoteQuery,
///     RemoteResult, RemoteRow, RemoteVerdict, StoreError,
/// };
/// use hamok::{Cluster, RemoteMap};
///
/// const USERS: RemoteMap<u64, String> = RemoteMap::new("users");
///
/// fn main() -> Result<(), Box<dyn std::error::Error>> {
///     let mut cluster = Cluster::new(3)?;
///     let mut store = Store::default();
///     let mut is_first = true;
///     cluster.set_remote_store(move |call| {
///         let result = store.perform(call);
///         // Simulate the loss of the first response.
///         if std::mem::take(&mut is_first) { RemoteResult::Unanswered } else { result }
///     });
///
///     // The leader repeats the call. The store does not insert the name again.
///     assert_eq!(cluster.call(USERS.insert(17, "Ada"))?, None);
///
///     assert_eq!(cluster.call(USERS.set(17, "Ada Lovelace"))?, Some("Ada".into()));
///     assert_eq!(cluster.call(USERS.get(17))?, Some("Ada Lovelace".into()));
///     Ok(())
/// }
///
/// /// The data of one map.
/// #[derive(Default)]
/// struct Store {
///     entries: BTreeMap<Bytes, Bytes>,
///     row: Option<RemoteRow>,
/// }
///
/// impl Store {
///     /// Performs a call. In a real store, this is one transaction.
///     fn perform(&mut self, call: &RemoteCall) -> RemoteResult {
///         match call.action() {
///             RemoteAction::Execute { fence, operation } => {
///                 let outcome = match fence.judge(self.row.as_ref()) {
///                     RemoteVerdict::Execute => self.execute(operation),
///                     RemoteVerdict::Repeat(outcome) => outcome,
///                     RemoteVerdict::Refuse(reason) => return RemoteResult::Refused(reason),
///                 };
///                 self.row = Some(fence.row(outcome.clone()));
///                 RemoteResult::Completed(outcome)
///             }
///             RemoteAction::Read(query) => {
///                 let row = self.row.as_ref().map(|row| (row.group, row.last));
///                 RemoteResult::Read { row, outcome: self.read(query) }
///             }
///             _ => RemoteResult::Unanswered,
///         }
///     }
///
///     fn execute(&mut self, operation: &RemoteOperation) -> RemoteOutcome {
///         let mut previous = Vec::new();
///         match operation {
///             RemoteOperation::Set(entries) => {
///                 for (key, value) in entries {
///                     previous.push(self.entries.insert(key.clone(), value.clone()));
///                 }
///             }
///             RemoteOperation::Insert(entries) => {
///                 for (key, value) in entries {
///                     previous.push(self.entries.get(key).cloned());
///                     self.entries.entry(key.clone()).or_insert(value.clone());
///                 }
///             }
///             _ => return RemoteOutcome::Failed(StoreError::new("not implemented in this example")),
///         }
///         RemoteOutcome::Done(RemoteAnswer::Values(previous))
///     }
///
///     fn read(&self, query: &RemoteQuery) -> RemoteOutcome {
///         match query {
///             RemoteQuery::Get(keys) => {
///                 let values = keys.iter().map(|key| self.entries.get(key).cloned());
///                 RemoteOutcome::Done(RemoteAnswer::Values(values.collect()))
///             }
///             _ => RemoteOutcome::Failed(StoreError::new("not implemented in this example")),
///         }
///     }
/// }
/// ```
#[derive(Clone, Debug, PartialEq, Hash)]
pub struct RemoteCall {
    pub(crate) id: RemoteCallId,
    pub(crate) map: Name,
    /// In a box, so that all outputs are small.
    pub(crate) action: Box<RemoteAction>,
}

/// What a call does.
#[derive(Clone, Debug, PartialEq, Hash)]
#[non_exhaustive]
pub enum RemoteAction {
    /// Compares the fence with the map's row, then executes the operation and updates the row, in
    /// one transaction. Returns [`RemoteResult::Completed`] or [`RemoteResult::Refused`].
    Execute {
        /// The fence to compare with the row.
        fence: RemoteFence,
        /// The operation to execute.
        operation: RemoteOperation,
    },
    /// Reads entries, and the `group` and `last` of the map's row, from the same state of the
    /// store. Returns [`RemoteResult::Read`].
    Read(RemoteQuery),
    /// Like `Execute`, for several operations. Only with [`Config::store_executes_batches`](crate::Config).
    ExecuteBatch {
        /// The fence of the first operation.
        fence: RemoteFence,
        /// The operations to execute.
        batch: RemoteBatch,
    },
    /// Like `Execute`, for an operation that changes nothing and has the outcome [`RemoteOutcome::Failed`]. Only after
    /// the store has returned [`RemoteResult::Unreadable`] for it.
    Fail {
        /// The fence to compare with the row.
        fence: RemoteFence,
        /// The error for the outcome.
        error: StoreError,
    },
}

/// The result of a call.
#[derive(Clone, Debug, PartialEq, Hash)]
#[non_exhaustive]
pub enum RemoteResult {
    /// The operation succeeded or failed with this outcome. If an earlier call has already executed
    /// it, this is the outcome stored in the row.
    Completed(RemoteOutcome),
    /// The result of a read.
    Read {
        /// The row's `group` and `last`, or `None` if the map has no row.
        ///
        /// A linearizable read is repeated if the row belongs to another group, or does not include
        /// all operations that the group has completed. The read then used an outdated replica or
        /// backup.
        row: Option<(GroupId, Index)>,
        /// The data, or the error of the store.
        outcome: RemoteOutcome,
    },
    /// The row does not permit the call. The store has not changed anything.
    Refused(RemoteRefusal),
    /// The store could not be reached or did not respond. The call may have taken effect, or may
    /// still do so. It is repeated after a delay.
    Unanswered,
    /// The result of a read of a [plain store](crate::stores::PlainStore), which has no row.
    PlainRead(RemoteOutcome),
    /// A [plain store](crate::stores::PlainStore) has run the operation with this outcome, perhaps not for the first time.
    PlainCompleted(RemoteOutcome),
    /// Like `Unanswered`, with the cause. If it lasts, all members show it as a
    /// [problem](crate::operating::ProblemKind::StoreFailing), so it should contain no secret.
    Unavailable(StoreError),
    /// Like `Unavailable`, but the store has failed to read the keys of a change, and this call writes nothing.
    ///
    /// The leader then tries another read. If that keeps working while the keys stay unreadable, it ends the change
    /// with [`RemoteAction::Fail`]. So return this only if you handle that action.
    Unreadable(StoreError),
}

/// The position of an operation in the history of its map, which the store compares with its
/// [`RemoteRow`].
///
/// It works like a [`Fence`](crate::Fence): it rejects calls of deposed leaders. In addition, it
/// detects repeated calls.
///
/// The leader may repeat an operation, because a response was lost or because the leader is new. So the store must
/// compare the row, execute the operation and update the row **in one transaction**. [`judge`](Self::judge) makes the
/// comparison. A script that runs inside the store must do the same. The first matching line applies:
///
/// | row | action | with `fence.adopt` |
/// |---|---|---|
/// | does not exist | execute if `fence.previous` is 0, otherwise refuse | execute |
/// | belongs to another group | refuse | execute |
/// | has a higher term | refuse | refuse |
/// | has the outcome of `fence.index` | return the stored outcome | return the stored outcome |
/// | its last operation is `fence.previous` | execute | execute |
/// | its last operation is before `fence.index` | refuse | execute |
/// | its last operation is after `fence.index` | refuse | refuse |
///
/// Unless the call is refused, the row gets the group and the term of this call, the last executed operation, and the
/// outcome, even if that is `Failed`. [`row`](Self::row) returns that row.
///
/// This makes each operation take effect exactly once:
///
/// - A map has one call at a time. It begins with the first operation of the log whose outcome is not committed.
/// - A new leader first applies all outcomes that were committed before. So it can only repeat operations of the last call, and
///   the row contains their outcomes.
/// - Calls of a replaced leader are refused as soon as the store has executed a call of the new leader on the same
///   map. Before that, they can only execute the operations that are next anyway.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct RemoteFence {
    /// The group that orders the operations.
    pub group: GroupId,
    /// The term of the leader that makes the call.
    pub term: Term,
    /// The operation, as the index of its log entry.
    pub index: Index,
    /// The previous operation on this map, or [`Index::ZERO`] for the first one.
    pub previous: Index,
    /// Whether to execute the operation although the row belongs to another group or is missing
    /// operations. Set after [`RemoteMap::adopt`](crate::RemoteMap::adopt).
    pub adopt: bool,
}

/// The row that the external store keeps for one map, separately from the map's entries. Clearing
/// the map does not change it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemoteRow {
    /// The group whose operations were executed.
    pub group: GroupId,
    /// The highest term among the calls that were permitted.
    pub term: Term,
    /// The last operation that was executed.
    pub last: Index,
    /// The outcome of that operation, or [of its batch](RemoteOutcome::of_batch).
    pub outcome: RemoteOutcome,
}

/// What the store must do with a call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RemoteVerdict {
    /// Execute the operation. In the same transaction, replace the row by [`RemoteFence::row`] with
    /// the outcome.
    Execute,
    /// Execute nothing: return this outcome of the earlier call, and set the row's term to the fence's
    /// term. That call may have been a batch, even if this one is not.
    Repeat(RemoteOutcome),
    /// Change nothing, and return [`RemoteResult::Refused`].
    Refuse(RemoteRefusal),
}

/// Why a row does not permit a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize)]
#[non_exhaustive]
pub enum RemoteRefusal {
    /// The leader was deposed: the store has executed calls of a later term.
    StaleTerm {
        /// The highest term that the store has seen.
        highest: Term,
    },
    /// The entries belong to another group.
    OtherGroup {
        /// The group in the row.
        group: GroupId,
    },
    /// The last executed operation is neither this one nor the previous one. The store has lost data
    /// in a failover, was emptied or restored from a backup, or the map was dropped and created again.
    /// [`RemoteMap::adopt`](crate::RemoteMap::adopt) continues with the stored entries.
    OutOfOrder {
        /// The last operation in the row.
        last: Index,
    },
}

/// Creates calls with ids that are unique within one process run.
#[derive(Debug, Default)]
pub(crate) struct Calls {
    made: u64,
}

impl RemoteCall {
    /// Returns the id to report the result under.
    #[must_use]
    pub fn id(&self) -> RemoteCallId {
        self.id
    }

    /// Returns the name of the map.
    #[must_use]
    pub fn map(&self) -> &str {
        self.map.as_str()
    }

    /// Returns what the call does.
    #[must_use]
    pub fn action(&self) -> &RemoteAction {
        &self.action
    }
}

impl RemoteFence {
    /// Returns what a store must do with the call, given the map's row, or `None` if it has none.
    #[must_use]
    pub fn judge(&self, row: Option<&RemoteRow>) -> RemoteVerdict {
        let refuse = RemoteVerdict::Refuse;
        match row {
            None if self.adopt || self.previous == Index::ZERO => RemoteVerdict::Execute,
            None => refuse(RemoteRefusal::OutOfOrder { last: Index::ZERO }),
            Some(row) if row.group != self.group => {
                let other = RemoteRefusal::OtherGroup { group: row.group };
                if self.adopt { RemoteVerdict::Execute } else { refuse(other) }
            }
            Some(row) if self.term < row.term => {
                refuse(RemoteRefusal::StaleTerm { highest: row.term })
            }
            // Checked before the order, so that a repeated call always returns the first outcome.
            Some(row) if row.has_outcome_of(self.index) => {
                RemoteVerdict::Repeat(row.outcome.clone())
            }
            Some(row) if row.last == self.previous => RemoteVerdict::Execute,
            // The indexes of a map's operations increase, so a lower index is a delayed call.
            Some(row) if self.adopt && row.last < self.index => RemoteVerdict::Execute,
            Some(row) => refuse(RemoteRefusal::OutOfOrder { last: row.last }),
        }
    }

    /// Returns the row to store after the operation, or a batch, was executed with this outcome.
    #[must_use]
    pub fn row(&self, outcome: RemoteOutcome) -> RemoteRow {
        let last = outcome.batch_indexes().next_back().unwrap_or(self.index);
        RemoteRow { group: self.group, term: self.term, last, outcome }
    }
}

impl RemoteRow {
    fn has_outcome_of(&self, operation: Index) -> bool {
        self.last == operation || self.outcome.batch_indexes().any(|index| index == operation)
    }
}

impl Calls {
    pub(crate) fn make(&mut self, map: Name, action: RemoteAction) -> RemoteCall {
        self.made += 1;
        RemoteCall { id: RemoteCallId::new(self.made), map, action: Box::new(action) }
    }

    /// Returns the number of calls created.
    pub(crate) fn made(&self) -> u64 {
        self.made
    }
}

impl fmt::Display for RemoteCall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} on {:?}: ", self.id, self.map)?;
        match &*self.action {
            RemoteAction::Execute { fence, operation } => write!(f, "{operation}, {fence}"),
            RemoteAction::ExecuteBatch { fence, batch } => {
                write!(f, "{} operations from {fence}", batch.operations().len())
            }
            RemoteAction::Fail { fence, error } => write!(f, "fail {fence}: {error}"),
            RemoteAction::Read(query) => write!(f, "{query:?}"),
        }
    }
}

impl fmt::Display for RemoteFence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { group: _, term, index, previous, adopt } = self;
        write!(f, "{index} after {previous} in {term}")?;
        if *adopt { f.write_str(", adopting") } else { Ok(()) }
    }
}

impl fmt::Display for RemoteResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Completed(outcome) | Self::PlainCompleted(outcome) => {
                write!(f, "completed: {outcome}")
            }
            Self::Read { row, outcome } => {
                let last = row.map_or(Index::ZERO, |(_, last)| last);
                write!(f, "read at {last}: {outcome}")
            }
            Self::PlainRead(outcome) => write!(f, "read: {outcome}"),
            Self::Refused(reason) => write!(f, "refused: {reason}"),
            Self::Unanswered => f.write_str("unanswered"),
            Self::Unavailable(error) => write!(f, "unavailable: {error}"),
            Self::Unreadable(error) => write!(f, "unreadable: {error}"),
        }
    }
}

impl fmt::Display for RemoteRefusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::StaleTerm { highest } => {
                write!(f, "{} {highest}", StoreError::STALE_TERM)
            }
            Self::OtherGroup { group } => write!(f, "{} {group}", StoreError::OTHER_GROUP),
            Self::OutOfOrder { last } => {
                write!(
                    f,
                    "{} {last}; if the store has lost data or the map was dropped, \
                     call `RemoteMap::adopt` to continue with the stored entries",
                    StoreError::OUT_OF_ORDER
                )
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::remote_operation::RemoteAnswer;
    use super::super::store_error::StoreError;
    use super::*;

    fn fence(group: u64, term: u64, index: u64, previous: u64) -> RemoteFence {
        let (group, term) = (GroupId::new(group), Term::new(term));
        let (index, previous) = (Index::new(index), Index::new(previous));
        RemoteFence { group, term, index, previous, adopt: false }
    }

    fn row(group: u64, term: u64, last: u64) -> RemoteRow {
        let outcome = RemoteOutcome::Failed(StoreError::new("full"));
        fence(group, term, last, 0).row(outcome)
    }

    #[test]
    fn only_the_next_operation_is_executed_and_the_last_one_is_repeated() {
        use RemoteVerdict::{Execute, Refuse, Repeat};

        let out_of_order = |last| Refuse(RemoteRefusal::OutOfOrder { last: Index::new(last) });
        let other_group = Refuse(RemoteRefusal::OtherGroup { group: GroupId::new(1) });
        let stale = Refuse(RemoteRefusal::StaleTerm { highest: Term::new(3) });
        let repeat = || Repeat(row(1, 3, 7).outcome);
        // Fence, row, verdict, and the verdict with `adopt`.
        let cases = [
            (fence(1, 3, 7, 0), None, Execute, Execute),
            (fence(1, 3, 7, 5), None, out_of_order(0), Execute),
            (fence(1, 3, 9, 7), Some(row(1, 3, 7)), Execute, Execute),
            (fence(1, 4, 9, 7), Some(row(1, 3, 7)), Execute, Execute),
            (fence(1, 3, 7, 5), Some(row(1, 3, 7)), repeat(), repeat()),
            (fence(1, 4, 7, 5), Some(row(1, 3, 7)), repeat(), repeat()),
            (fence(1, 2, 7, 5), Some(row(1, 3, 7)), stale.clone(), stale.clone()),
            (fence(1, 2, 9, 7), Some(row(1, 3, 7)), stale.clone(), stale),
            (fence(1, 3, 9, 8), Some(row(1, 3, 7)), out_of_order(7), Execute),
            (fence(1, 3, 5, 0), Some(row(1, 3, 7)), out_of_order(7), out_of_order(7)),
            (fence(2, 3, 9, 7), Some(row(1, 3, 7)), other_group.clone(), Execute),
            (fence(2, 1, 7, 5), Some(row(1, 3, 7)), other_group, Execute),
        ];
        for (fence, row, verdict, adopting) in cases {
            assert_eq!(fence.judge(row.as_ref()), verdict, "{fence} at {row:?}");
            let adopt = RemoteFence { adopt: true, ..fence };
            assert_eq!(adopt.judge(row.as_ref()), adopting, "{adopt} at {row:?}");
        }
    }

    #[test]
    fn the_row_of_a_batch_repeats_each_of_its_operations_and_permits_only_the_next() {
        let outcome = RemoteOutcome::Done(RemoteAnswer::Nothing);
        let batch = RemoteOutcome::of_batch([5, 7, 9].map(|index| (Index::new(index), &outcome)));
        let row = fence(1, 3, 5, 2).row(batch.clone());
        assert_eq!(row.last, Index::new(9));

        for adopt in [false, true] {
            let judge = |fence| RemoteFence { adopt, ..fence }.judge(Some(&row));
            for (index, previous) in [(5, 2), (7, 5), (9, 7)] {
                let repeat = RemoteVerdict::Repeat(batch.clone());
                assert_eq!(judge(fence(1, 4, index, previous)), repeat);
            }
            assert_eq!(judge(fence(1, 4, 11, 9)), RemoteVerdict::Execute);
            assert!(matches!(judge(fence(1, 4, 2, 0)), RemoteVerdict::Refuse(_)));
            assert!(matches!(judge(fence(1, 2, 7, 5)), RemoteVerdict::Refuse(_)));
        }
    }

    #[test]
    fn the_new_row_permits_the_next_operation() {
        let outcome = RemoteOutcome::Done(RemoteAnswer::Nothing);
        let after = fence(1, 3, 7, 5).row(outcome.clone());
        assert_eq!(fence(1, 3, 7, 5).judge(Some(&after)), RemoteVerdict::Repeat(outcome));
        assert_eq!(fence(1, 3, 8, 7).judge(Some(&after)), RemoteVerdict::Execute);
    }
}
