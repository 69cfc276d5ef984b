//! The remote map in a plain store, which has no row and executes every call that reaches it.
//!
//! It checks that an operation runs twice or out of order only after an abandoned call, and records the keys of late
//! runs. `workload/plain_store.rs` checks that they affect no other key.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::sync::Mutex;
use std::task::{Context, Poll, Waker};

use hamok::{
    Bytes, Index, MemoryStore, RemoteAction, RemoteCall, RemoteFence, RemoteOperation,
    RemoteOutcome, RemoteResult, StoreError, Term,
};

use crate::collections::PLAIN;
use crate::observation::Invariant;

pub(crate) const PLAIN_RUNS: Invariant =
    Invariant::new("RM", "only the abandoned calls of a plain store repeat or overwrite a change");

#[derive(Debug, Default)]
pub(crate) struct PlainTable {
    store: Mutex<MemoryStore>,
    /// The operations that have run, and the terms in which their leaders have received an outcome.
    answered: BTreeMap<Index, BTreeSet<Term>>,
    highest_term: Term,
    disturbed: BTreeSet<Bytes>,
}

impl PlainTable {
    pub(super) fn perform(&self, call: &RemoteCall, fails: bool) -> RemoteResult {
        if fails && change_of(call).is_some() {
            let error = StoreError::new("it is full");
            return RemoteResult::PlainCompleted(RemoteOutcome::Failed(error));
        }

        let store = self.store.lock().expect("a run has one thread");
        match pin!(call.perform_on(&*store)).poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(Ok(result)) => result,
            other @ (Poll::Ready(Err(_)) | Poll::Pending) => {
                panic!("a store in memory responds at once, and not with {other:?}")
            }
        }
    }

    /// Checks a call that the store has performed. `is_answered` is false if its result is lost.
    pub(super) fn check(&mut self, call: &RemoteCall, is_answered: bool) -> Result<(), String> {
        let Some((fence, operation)) = change_of(call).filter(|_| call.map() == PLAIN) else {
            return Ok(());
        };
        let is_deposed = fence.term < self.highest_term;
        self.highest_term = self.highest_term.max(fence.term);

        if fence.previous != Index::ZERO && !self.answered.contains_key(&fence.previous) {
            return Err(format!("the previous operation has not run: {call}"));
        }
        let is_late = self.answered.last_key_value().is_some_and(|(last, _)| *last > fence.index);
        if is_late && !is_deposed {
            return Err(format!("the current leader repeats an earlier operation: {call}"));
        }
        if is_late {
            self.disturbed.extend(operation.keys());
        }

        let terms = self.answered.entry(fence.index).or_default();
        if terms.contains(&fence.term) {
            return Err(format!("this leader has received an outcome before: {call}"));
        }
        terms.extend(is_answered.then_some(fence.term));
        Ok(())
    }

    /// Returns whether an operation on this key has run after a later one.
    pub(crate) fn is_disturbed(&self, key: &[u8]) -> bool {
        self.disturbed.contains(&Bytes::copy_from(key))
    }
}

/// Returns the operation that a plain store executes for a call.
fn change_of(call: &RemoteCall) -> Option<(&RemoteFence, &RemoteOperation)> {
    match call.action() {
        RemoteAction::Execute { fence, operation } => Some((fence, operation)),
        RemoteAction::ExecuteBatch { fence, batch } => Some((fence, &batch.operations()[0].1)),
        RemoteAction::Read(_) | _ => None,
    }
}
