//! Stores without transactions, which keep only the entries of remote maps and no row.

use alloc::borrow::ToOwned;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt;

use super::staged_entries::{StagedChanges, StagedEntries};
use crate::commands::{
    RemoteAction, RemoteAnswer, RemoteCall, RemoteOperation, RemoteOutcome, RemoteQuery,
    RemoteResult, StoreError,
};
use crate::types::{Bytes, SortedSet};

/// An external store that only reads and writes entries, and so needs no transaction.
///
/// Pass it to [`Cluster::set_plain_store`](crate::Cluster::set_plain_store), to `Builder::plain_store` of
/// `hamok-tokio`, or to [`RemoteCall::run_on`]. Each method gets the name of the map, and no empty list. All
/// members of a group must use the same kind of store.
///
/// # Errors
///
/// Choose a [`PlainError`] for each error of your store. It decides what happens to a change:
///
/// | error | the change |
/// |---|---|
/// | `Rejected` | fails, and the map continues. |
/// | `Outage` | waits, with all later ones. |
/// | `Unavailable` | waits, too. But it fails after about a second if `read` keeps failing for its keys while other reads work. |
///
/// [`give_up`](crate::RemoteMap::give_up) ends any wait.
///
/// # Do not block
///
/// With `hamok-tokio`, all stores of a process share two threads, so two blocked calls delay all remote maps. Use an
/// asynchronous client, or put the blocking work into `tokio::task::spawn_blocking`. Give each call a timeout.
///
/// # Guarantees
///
/// The store gets one change of a map at a time, in the order of the log. Each change takes effect exactly once,
/// unless its call is *abandoned*: a method returns `Outage` or `Unavailable`, or times out, or the leader changes
/// before the result is committed. Then:
///
/// - **The change may run again.** If that run is rejected, or finds what an earlier one would have left, the true
///   result is lost. The call then ends with [`Unknown::ResultUnavailable`](crate::Unknown::ResultUnavailable), and
///   streams report a gap in place of its events.
/// - **A late run may overwrite later changes**, also acknowledged ones, and emits no event. It only affects the keys
///   of the abandoned change, which for `clear` are all keys.
///
/// Other keys are not affected, and a key never has a value that no change has written to it. The group also cannot
/// detect that the store has lost data, or that another group uses it. A store with a [`RemoteRow`](crate::stores::RemoteRow)
/// has none of these limits.
pub trait PlainStore {
    /// Returns the value of each key, in order.
    fn read(
        &self,
        map: &str,
        keys: &[Bytes],
    ) -> impl Future<Output = Result<Vec<Option<Bytes>>, PlainError>> + Send;

    /// Sets the value of each key. No key appears twice.
    fn write(
        &self,
        map: &str,
        entries: &[(Bytes, Bytes)],
    ) -> impl Future<Output = Result<(), PlainError>> + Send;

    /// Removes the keys.
    fn remove(
        &self,
        map: &str,
        keys: &[Bytes],
    ) -> impl Future<Output = Result<(), PlainError>> + Send;

    /// Removes all entries.
    fn clear(&self, map: &str) -> impl Future<Output = Result<(), PlainError>> + Send;

    /// Returns the number of entries.
    fn count(&self, map: &str) -> impl Future<Output = Result<u64, PlainError>> + Send;

    /// Returns a page of about `limit` entries, in any stable order. `cursor` is the `next` of the page before.
    fn list(
        &self,
        map: &str,
        cursor: Option<&Bytes>,
        limit: u64,
    ) -> impl Future<Output = Result<PlainPage, PlainError>> + Send;
}

/// The result of [`PlainStore::list`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PlainPage {
    /// The keys and their values.
    pub entries: Vec<(Bytes, Bytes)>,
    /// The cursor of the next page, or `None` if this is the last one.
    pub next: Option<Bytes>,
}

/// Why a method of a [`PlainStore`] has failed.
///
/// `?` turns any error into `Unavailable`. An error that lasts, such as that of a constraint, then blocks the map, and
/// the failover of one shard fails changes. So convert your errors with a function that
/// [chooses](crate::manual::remote_maps#a-plain-store).
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum PlainError {
    /// The store may or may not have executed the call. The node repeats it, and later changes of the map wait.
    ///
    /// If `read` keeps returning this for the keys of a change while other reads work, those keys count as bad. The
    /// change then fails with [`Failure::Store`](crate::Failure::Store).
    Unavailable(String),
    /// The store has changed nothing, and would reject the call again, for example because it is full. The call fails
    /// with [`Failure::Store`](crate::Failure::Store).
    Rejected(StoreError),
    /// Like `Unavailable`, but the keys are not the cause, so the change waits even while other reads work. Return it
    /// for a fault that will pass, such as the failover of one shard.
    Outage(String),
}

/// What an adapter logs once if it has a plain store.
pub const PLAIN_STORE_WARNING: &str = "this plain store has no transactions: after a change of the leader or a lost \
    response, a change may run twice, and a late write may overwrite an acknowledged one";

impl RemoteCall {
    /// Performs this call on a plain store, and returns the result for the node.
    pub async fn run_on(&self, store: &impl PlainStore) -> RemoteResult {
        let map = self.map();
        match self.action() {
            RemoteAction::Execute { operation, .. } => execute(store, map, operation).await,
            // A store may execute only the first operation, which keeps the repetitions to one.
            RemoteAction::ExecuteBatch { batch, .. } => {
                let (_, first) = &batch.operations()[0];
                execute(store, map, first).await
            }
            RemoteAction::Fail { error, .. } => {
                RemoteResult::PlainCompleted(RemoteOutcome::Failed(error.clone()))
            }
            RemoteAction::Read(query) => outcome(read(store, map, query).await)
                .map_or_else(RemoteResult::Unavailable, RemoteResult::PlainRead),
        }
    }

    /// Use [`run_on`](Self::run_on). This method keeps the errors from the node, which then can neither name them nor
    /// detect a bad key.
    ///
    /// # Errors
    /// The message of [`PlainError::Unavailable`] or [`PlainError::Outage`]. Log it, and pass [`RemoteResult::Unanswered`] to the node.
    pub async fn perform_on(&self, store: &impl PlainStore) -> Result<RemoteResult, String> {
        let result = self.run_on(store).await;
        if let RemoteResult::Unavailable(error) | RemoteResult::Unreadable(error) = result {
            return Err(error.into());
        }
        Ok(result)
    }
}

/// Returns what the group commits for an operation that an earlier call may have run.
pub(super) fn outcome_of_repetition(
    operation: &RemoteOperation,
    outcome: RemoteOutcome,
) -> RemoteOutcome {
    match &outcome {
        RemoteOutcome::Done(answer) if !may_show_earlier_run(operation, answer) => outcome,
        RemoteOutcome::Done(_) | RemoteOutcome::Failed(_) => RemoteOutcome::UNKNOWN,
    }
}

/// Returns whether an answer can be the effect of the same operation, for at least one key.
fn may_show_earlier_run(operation: &RemoteOperation, answer: &RemoteAnswer) -> bool {
    match (operation, answer) {
        (
            RemoteOperation::Set(entries) | RemoteOperation::Insert(entries),
            RemoteAnswer::Values(found),
        ) => {
            // A key may appear twice, so its value may be that of another place.
            let written: SortedSet<&Bytes> = entries.iter().map(|(_, value)| value).collect();
            found.iter().flatten().any(|value| written.contains(&value))
        }
        (_, RemoteAnswer::Values(found)) => found.contains(&None),
        (_, RemoteAnswer::Flags(flags)) => flags.contains(&false),
        (RemoteOperation::Adopt, _) => false,
        (_, _) => true,
    }
}

async fn execute(store: &impl PlainStore, map: &str, operation: &RemoteOperation) -> RemoteResult {
    let keys = operation.keys();
    let result = match values(store, map, &keys).await {
        Ok(values) => {
            let found = keys.into_iter().zip(values).filter_map(|(key, value)| Some((key, value?)));
            let staged = StagedEntries::new(found);
            write(store, map, operation, staged).await
        }
        Err(PlainError::Unavailable(message)) => return RemoteResult::Unreadable(message.into()),
        Err(other @ (PlainError::Rejected(_) | PlainError::Outage(_))) => Err(other),
    };
    outcome(result).map_or_else(RemoteResult::Unavailable, RemoteResult::PlainCompleted)
}

async fn write(
    store: &impl PlainStore,
    map: &str,
    operation: &RemoteOperation,
    mut staged: StagedEntries,
) -> Result<RemoteAnswer, PlainError> {
    let Some(answer) = staged.execute(operation) else {
        let count = store.count(map).await?;
        store.clear(map).await?;
        return Ok(RemoteAnswer::Count(count));
    };

    // An operation either writes or removes, so a rejection leaves no part of it behind.
    let StagedChanges { inserted, updated, removed } = staged.changes();
    let written = [inserted, updated].concat();
    assert!(written.is_empty() || removed.is_empty());
    if !written.is_empty() {
        store.write(map, &written).await?;
    }
    if !removed.is_empty() {
        store.remove(map, &removed).await?;
    }
    Ok(answer)
}

async fn read(
    store: &impl PlainStore,
    map: &str,
    query: &RemoteQuery,
) -> Result<RemoteAnswer, PlainError> {
    Ok(match query {
        RemoteQuery::Get(keys) => RemoteAnswer::Values(values(store, map, keys).await?),
        RemoteQuery::Len => RemoteAnswer::Count(store.count(map).await?),
        RemoteQuery::Keys { cursor, limit } => {
            let PlainPage { entries, next } = store.list(map, cursor.as_ref(), *limit).await?;
            RemoteAnswer::Keys { keys: entries.into_iter().map(|(key, _)| key).collect(), next }
        }
        RemoteQuery::Entries { cursor, limit } => {
            let PlainPage { entries, next } = store.list(map, cursor.as_ref(), *limit).await?;
            RemoteAnswer::Entries { entries, next }
        }
    })
}

async fn values(
    store: &impl PlainStore,
    map: &str,
    keys: &[Bytes],
) -> Result<Vec<Option<Bytes>>, PlainError> {
    if keys.is_empty() {
        return Ok(Vec::new());
    }

    let values = store.read(map, keys).await?;
    if values.len() != keys.len() {
        let message = "`PlainStore::read` must return one value or `None` for each key";
        return Err(PlainError::Rejected(message.to_owned().into()));
    }
    Ok(values)
}

fn outcome(result: Result<RemoteAnswer, PlainError>) -> Result<RemoteOutcome, StoreError> {
    match result {
        Ok(answer) => Ok(RemoteOutcome::Done(answer)),
        Err(PlainError::Rejected(error)) => Ok(RemoteOutcome::Failed(error)),
        Err(PlainError::Unavailable(message) | PlainError::Outage(message)) => Err(message.into()),
    }
}

// For this conversion, `PlainError` itself cannot be an `Error`.
impl<E: core::error::Error> From<E> for PlainError {
    fn from(error: E) -> Self {
        Self::Unavailable(error.to_string())
    }
}

impl fmt::Display for PlainError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unavailable(message) | Self::Outage(message) => {
                write!(f, "the store is unavailable: {message}")
            }
            Self::Rejected(error) => write!(f, "the store has rejected the call: {error}"),
        }
    }
}
