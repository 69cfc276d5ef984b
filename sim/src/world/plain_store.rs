//! The remote map in a plain store, which has no row and executes every call that reaches it.
//!
//! It checks that an operation runs twice or out of order only after an abandoned call, and records the keys of late
//! runs. `workload/stores.rs` checks that they affect no other key.

use std::sync::{Mutex, MutexGuard};

use futures_util::FutureExt;
use hamok::codecs::Bytes;
use hamok::internal::{SortedMap, SortedSet};
use hamok::operating::{Index, Term};
use hamok::stores::{
    MemoryStore, PlainError, PlainPage, PlainStore, RemoteCall, RemoteOperation, RemoteResult,
    StoreError,
};

use super::store_faults::{StoreFaults, operations_of};
use crate::collections::fence_of;
use crate::observation::Invariant;

pub(crate) const PLAIN_RUNS: Invariant =
    Invariant::new("RM", "only the abandoned calls of a plain store repeat or overwrite a change");

#[derive(Debug, Default)]
pub(crate) struct PlainTable {
    store: Mutex<MemoryStore>,
    /// The operations that have run, and the terms in which their leaders have received an outcome.
    answered: SortedMap<Index, SortedSet<Term>>,
    highest_term: Term,
    given_up: SortedSet<Index>,
    disturbed: SortedSet<Bytes>,
}

/// What the leader learns about a run of its call.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Run {
    Answered,
    Unanswered,
    /// It has got an error before the run.
    Late,
}

/// The entries, behind the faults that one call meets.
struct FaultyStore<'a> {
    entries: &'a Mutex<MemoryStore>,
    faults: &'a StoreFaults,
    is_full: bool,
}

impl PlainTable {
    pub(super) fn perform(
        &self,
        call: &RemoteCall,
        faults: &StoreFaults,
        is_full: bool,
    ) -> RemoteResult {
        at_once(call.run_on(&FaultyStore { entries: &self.store, faults, is_full }))
    }

    /// Checks a call that the store has performed.
    pub(super) fn check(
        &mut self,
        call: &RemoteCall,
        result: &RemoteResult,
        run: Run,
    ) -> Result<(), String> {
        let (Some(fence), RemoteResult::PlainCompleted(_)) = (fence_of(call), result) else {
            return Ok(());
        };
        let operation = operations_of(call).first().copied();
        if operation == Some(&RemoteOperation::Adopt) {
            self.given_up.insert(fence.index);
        }
        // A leader that gives up an operation does not wait for its call.
        let is_abandoned = run == Run::Late || self.given_up.contains(&fence.index);
        let is_deposed = fence.term < self.highest_term;
        self.highest_term = self.highest_term.max(fence.term);

        if fence.previous != Index::ZERO && !self.answered.contains_key(&fence.previous) {
            return Err(format!("the previous operation has not run: {call}"));
        }
        let is_late = self.answered.last().is_some_and(|(last, _)| *last > fence.index);
        if is_late && !is_deposed && !is_abandoned {
            return Err(format!("the current leader repeats an earlier operation: {call}"));
        }
        if is_late && let Some(operation) = operation {
            self.disturbed.extend(operation.keys());
        }

        let terms = self.answered.entry(fence.index).or_default();
        if terms.contains(&fence.term) && !is_abandoned {
            return Err(format!("this leader has received an outcome before: {call}"));
        }
        terms.extend((run == Run::Answered).then_some(fence.term));
        Ok(())
    }

    /// Returns whether an operation on this key has run after a later one.
    pub(crate) fn is_disturbed(&self, key: &[u8]) -> bool {
        self.disturbed.contains(&Bytes::copy_from(key))
    }
}

impl FaultyStore<'_> {
    fn for_read(
        &self,
        map: &str,
        keys: &[Bytes],
    ) -> Result<MutexGuard<'_, MemoryStore>, PlainError> {
        self.faults.check_read(map, keys).map_err(PlainError::Unavailable)?;
        Ok(self.entries.lock().expect("a run has one thread"))
    }

    fn for_write(
        &self,
        map: &str,
        keys: &[Bytes],
    ) -> Result<MutexGuard<'_, MemoryStore>, PlainError> {
        self.faults.check_write(map, keys)?;
        if self.is_full {
            return Err(PlainError::Rejected(StoreError::new("it is full")));
        }
        Ok(self.entries.lock().expect("a run has one thread"))
    }
}

impl PlainStore for FaultyStore<'_> {
    async fn read(&self, map: &str, keys: &[Bytes]) -> Result<Vec<Option<Bytes>>, PlainError> {
        at_once(self.for_read(map, keys)?.read(map, keys))
    }

    async fn write(&self, map: &str, entries: &[(Bytes, Bytes)]) -> Result<(), PlainError> {
        let keys = Vec::from_iter(entries.iter().map(|(key, _)| key.clone()));
        at_once(self.for_write(map, &keys)?.write(map, entries))
    }

    async fn remove(&self, map: &str, keys: &[Bytes]) -> Result<(), PlainError> {
        at_once(self.for_write(map, keys)?.remove(map, keys))
    }

    async fn clear(&self, map: &str) -> Result<(), PlainError> {
        at_once(self.for_write(map, &[])?.clear(map))
    }

    async fn count(&self, map: &str) -> Result<u64, PlainError> {
        at_once(self.for_read(map, &[])?.count(map))
    }

    async fn list(
        &self,
        map: &str,
        cursor: Option<&Bytes>,
        limit: u64,
    ) -> Result<PlainPage, PlainError> {
        at_once(self.for_read(map, &[])?.list(map, cursor, limit))
    }
}

fn at_once<T>(call: impl Future<Output = T>) -> T {
    call.now_or_never().expect("a store in memory responds at once")
}
