//! Reads of external stores. The node that receives the request calls the store itself.
//!
//! A direct read calls the store at the end of the step. A linearizable read first requests a read
//! index from the leader, applies it, and waits until all operations on the map up to that index
//! are complete. Calls without a result are repeated with exponential backoff until the request
//! times out.
//!
//! The reads of keys that are due in one step share a call. A call that was sent gets no further read, since the store
//! may have executed it before that read began.

use alloc::borrow::ToOwned;
use alloc::string::ToString;
use alloc::vec::Vec;
use core::ops::Range;

use super::pending::{RemoteReadStage, RequestKey};
use super::table::{CalledRead, FailingRead, PendingCalls};
use crate::commands::{
    Answer, AnswerData, Calls, CollectionKind, Refusal, RemoteAction, RemoteAnswer, RemoteCall,
    RemoteOutcome, RemoteQuery, RemoteRefusal, RemoteResult, StoreError,
};
use crate::interface::{Diagnostic, Event, Outcome, Output, Problem};
use crate::raft::Raft;
use crate::replica::ReplicatedState;
use crate::tables::CollectionRef;
use crate::types::{GroupId, Index, RemoteCallId};

/// The most keys in a shared call. A store serves no other call while it reads them.
const MAX_SHARED_KEYS: usize = 128;

const BEHIND: &str = "the store lacks completed changes; if it has lost them, call `adopt`";

impl PendingCalls {
    /// Handles the result of a call. Returns the result if the call was not made by a read.
    pub(crate) fn on_remote_result(
        &mut self,
        call: RemoteCallId,
        result: RemoteResult,
        group: Option<GroupId>,
        state: &ReplicatedState,
        now: u64,
    ) -> Option<RemoteResult> {
        let Some(reads) = self.remote_reads.calls.remove(&call) else { return Some(result) };

        let mut is_used = false;
        if let [read] = &reads[..] {
            is_used = self.on_read_result(read.key, call, result, group, state, now);
        } else {
            let total = reads.last().map_or(0, |read| read.keys.end);
            for CalledRead { key, keys } in reads {
                let part = part_of(&result, keys, total);
                is_used |= self.on_read_result(key, call, part, group, state, now);
            }
        }

        if !is_used {
            self.outputs
                .push(Output::Event(Event::Diagnostic(Diagnostic::RemoteResultIgnored { call })));
        }
        None
    }

    /// Ends a read, or lets it wait for its next call. Returns false if it has ended before, or cannot have this result.
    fn on_read_result(
        &mut self,
        key: RequestKey,
        call: RemoteCallId,
        result: RemoteResult,
        group: Option<GroupId>,
        state: &ReplicatedState,
        now: u64,
    ) -> bool {
        let Some(remote) = self.pending.get_mut(&key).and_then(|it| it.remote_read_mut()) else {
            return false;
        };
        let RemoteReadStage::Result { call: awaited, min_executed } = remote.stage else {
            return false;
        };
        assert_eq!(awaited, call, "a read has one call at a time");

        if let Some(doubt) = remote.doubt(&result, group, state) {
            self.on_doubt(key, doubt);
            return true;
        }

        let mut is_unanswered = result == RemoteResult::Unanswered;
        let checked = match result {
            RemoteResult::Read { row, outcome } => {
                Some((check_row(row, min_executed, group), outcome))
            }
            RemoteResult::PlainRead(outcome) => {
                Some((Ok(min_executed.unwrap_or_default()), outcome))
            }
            RemoteResult::Unavailable(error) | RemoteResult::Unreadable(error) => {
                remote.error = Some(error);
                is_unanswered = true;
                None
            }
            RemoteResult::Completed(_)
            | RemoteResult::PlainCompleted(_)
            | RemoteResult::Refused(_)
            | RemoteResult::Unanswered => None,
        };
        let checked = checked.filter(|(_, outcome)| is_valid(remote.read.query.as_ref(), outcome));
        let is_used = is_unanswered || checked.is_some();

        match checked {
            Some((Ok(index), outcome)) => {
                let answer = Answer(AnswerData::Remote(outcome));
                self.finish(key, Outcome::Done { index, answer });
                return true;
            }
            Some((Err(Some(reason)), _)) => {
                remote.error = Some(reason.to_string().into());
                let collection = remote.read.map.as_str().to_owned();
                let event = Event::RemoteRefused { collection, operation: None, reason };
                self.outputs.push(Output::Event(event));
            }
            Some((Err(None), _)) => remote.error = Some(StoreError::new(BEHIND)),
            None => {}
        }

        let retry = now.saturating_add(remote.back_off(self.limits.max_remote_retry));
        self.set_retry(key, Some(retry));
        self.report_if_failing(key, now);
        is_used
    }

    /// Reports a problem if this is a read that has long been calling its store.
    pub(super) fn report_if_failing(&mut self, key: RequestKey, now: u64) {
        let patience = self.limits.store_patience;
        if let Some(remote) = self.pending.get_mut(&key).and_then(|it| it.remote_read_mut())
            && remote.called_at.is_some_and(|at| now - at >= patience / 4)
        {
            let error =
                remote.error.as_ref().map_or_else(StoreError::silence, StoreError::for_problem);
            let problem = Problem::failing_read(&remote.read.map, &error);
            let until = now.saturating_add(2 * patience);
            self.remote_reads.failing = Some(FailingRead { problem, until });
        }
    }

    pub(crate) fn read_problem(&self, now: u64) -> Option<Problem> {
        let failing = self.remote_reads.failing.as_ref()?;
        (now < failing.until).then(|| failing.problem.clone())
    }

    /// Calls the stores for the reads that are due.
    pub(crate) fn read_stores(
        &mut self,
        applied: Index,
        state: &ReplicatedState,
        calls: &mut Calls,
        now: u64,
    ) {
        let reads = &mut self.remote_reads;
        let mut ready = Vec::new();
        reads.by_operation.retain(|map, waiting| {
            let first_queued = state.first_queued_index(map);
            while let Some(&(index, key)) = waiting.first()
                && first_queued.is_none_or(|first_queued| first_queued > index)
            {
                waiting.pop_first();
                ready.push(key);
            }
            !waiting.is_empty()
        });
        reads.due.extend(ready);

        let mut shared = None;
        while let Some(key) = self.remote_reads.due.pop_first() {
            self.read_store(key, applied, state, calls, &mut shared, now);
        }
        self.outputs.extend(shared.map(Output::Remote));
    }

    /// Whether [`read_stores`](Self::read_stores) may have something to do.
    pub(crate) fn has_remote_reads(&self) -> bool {
        !self.remote_reads.by_operation.is_empty() || !self.remote_reads.due.is_empty()
    }

    /// The number of calls without a result.
    pub(crate) fn remote_calls(&self) -> u64 {
        self.remote_reads.calls.len() as u64
    }

    /// The number of calls that were retries.
    pub(crate) fn remote_reads_repeated(&self) -> u64 {
        self.remote_reads.repeated
    }

    pub(super) fn has_too_many_calls(&self) -> bool {
        self.remote_calls() >= self.limits.requests
    }

    pub(super) fn forward_remote_read(&mut self, key: RequestKey, raft: &mut Raft, now: u64) {
        let Some(pending) = self.pending.get_mut(&key) else { return };
        let is_retry_due = pending.retry.is_none();
        let Some(remote) = pending.remote_read_mut() else { return };
        match remote.stage {
            RemoteReadStage::ReadIndex { .. } => self.forward_read(key, raft, now),
            // A new leader also makes requests due. That does not shorten the backoff.
            RemoteReadStage::Backoff if is_retry_due => {
                remote.stage = RemoteReadStage::Call { is_retry: true };
                self.remote_reads.due.insert(key);
            }
            RemoteReadStage::Call { .. } => {
                self.remote_reads.due.insert(key);
            }
            RemoteReadStage::Apply(_)
            | RemoteReadStage::Operations(_)
            | RemoteReadStage::Result { .. }
            | RemoteReadStage::Backoff => {}
        }
    }

    /// Continues a linearizable read whose index was applied: it waits for the operations up to
    /// that index.
    pub(super) fn wait_for_operations(&mut self, key: RequestKey, index: Index) {
        if let Some(remote) =
            self.pending.get_mut(&key).and_then(|pending| pending.remote_read_mut())
        {
            remote.stage = RemoteReadStage::Operations(index);
            let map = remote.read.map.clone();
            self.remote_reads.by_operation.entry(map).or_default().insert((index, key));
        }
    }

    /// Calls the store for one read. A read without a query ends here.
    ///
    /// `shared` is the call of this step that further reads may join. It is not among the outputs yet.
    fn read_store(
        &mut self,
        key: RequestKey,
        applied: Index,
        state: &ReplicatedState,
        calls: &mut Calls,
        shared: &mut Option<RemoteCall>,
        now: u64,
    ) {
        let Some(remote) = self.pending.get_mut(&key).and_then(|pending| pending.remote_read_mut())
        else {
            return;
        };
        let read = &remote.read;
        let collection = state.collection(read.map.as_str());
        let actual = collection.map_or(CollectionKind::RemoteMap, CollectionRef::kind);
        if actual != CollectionKind::RemoteMap {
            let reason = Refusal::WrongKind { actual };
            return self.finish(key, Outcome::Refused { index: applied, reason });
        }
        if let Err(reason) = remote.check_shape(collection) {
            return self.finish(key, Outcome::Refused { index: applied, reason });
        }
        let executed = collection.map_or(Index::ZERO, |map| map.progress().executed);
        let Some(query) = read.query.clone() else {
            let answer = Answer(AnswerData::Nothing);
            return self.finish(key, Outcome::Done { index: executed, answer });
        };
        let is_retry = matches!(remote.stage, RemoteReadStage::Call { is_retry: true });
        self.remote_reads.repeated += u64::from(is_retry);
        let min_executed = read.ordered.then_some(executed);
        remote.called_at.get_or_insert(now);

        // A retry has its own call, so a key that makes the store fail affects no other read for long.
        let keys = match &query {
            RemoteQuery::Get(keys) if self.limits.shares_reads && !is_retry => Some(&keys[..]),
            RemoteQuery::Get(_)
            | RemoteQuery::Len
            | RemoteQuery::Keys { .. }
            | RemoteQuery::Entries { .. } => None,
        };
        if let (Some(keys), Some(call)) = (keys, shared.as_mut())
            && call.map == read.map
            && let RemoteAction::Read(RemoteQuery::Get(all)) = &mut *call.action
            && all.len() + keys.len() <= MAX_SHARED_KEYS
        {
            let reads = self.remote_reads.calls.get_mut(&call.id).expect("it has no result");
            reads.push(CalledRead { key, keys: all.len()..all.len() + keys.len() });
            all.extend_from_slice(keys);
            remote.stage = RemoteReadStage::Result { call: call.id, min_executed };
            return;
        }

        let count = keys.map(<[_]>::len);
        let call = calls.make(read.map.clone(), RemoteAction::Read(query));
        remote.stage = RemoteReadStage::Result { call: call.id, min_executed };
        let called = CalledRead { key, keys: 0..count.unwrap_or(0) };
        self.remote_reads.calls.insert(call.id, [called].into());
        let complete = if count.is_some() { shared.replace(call) } else { Some(call) };
        self.outputs.extend(complete.map(Output::Remote));
    }
}

/// Returns the result of one of the reads that share a call with `total` keys.
fn part_of(result: &RemoteResult, keys: Range<usize>, total: usize) -> RemoteResult {
    let part = |outcome: &RemoteOutcome| match outcome {
        RemoteOutcome::Done(RemoteAnswer::Values(values)) if values.len() == total => {
            Some(RemoteOutcome::Done(RemoteAnswer::Values(values[keys].to_vec())))
        }
        // The cause may be the key of another read.
        RemoteOutcome::Done(_) | RemoteOutcome::Failed(_) => None,
    };
    let result = match result {
        RemoteResult::Read { row, outcome } => {
            part(outcome).map(|outcome| RemoteResult::Read { row: *row, outcome })
        }
        RemoteResult::PlainRead(outcome) => part(outcome).map(RemoteResult::PlainRead),
        RemoteResult::Unavailable(_) | RemoteResult::Unreadable(_) => Some(result.clone()),
        RemoteResult::Completed(_)
        | RemoteResult::PlainCompleted(_)
        | RemoteResult::Refused(_)
        | RemoteResult::Unanswered => None,
    };
    result.unwrap_or(RemoteResult::Unanswered)
}

/// Checks the fence row of a store against a read. Returns the last operation of this group that
/// the store has executed.
///
/// A linearizable read has a `min_executed`. It fails with a refusal if the store belongs to
/// another group, and without one if the store has not executed that operation yet, like a replica
/// that lags behind.
fn check_row(
    row: Option<(GroupId, Index)>,
    min_executed: Option<Index>,
    group: Option<GroupId>,
) -> Result<Index, Option<RemoteRefusal>> {
    let other_group = row.map(|(found, _)| found).filter(|found| group != Some(*found));
    let executed = match (row, other_group) {
        (Some((_, executed)), None) => executed,
        (None, _) | (Some(_), Some(_)) => Index::ZERO,
    };
    match (min_executed, other_group) {
        (None, _) => Ok(executed),
        (Some(_), Some(group)) => Err(Some(RemoteRefusal::OtherGroup { group })),
        (Some(min_executed), None) if executed >= min_executed => Ok(executed),
        (Some(_), None) => Err(None),
    }
}

/// Whether an outcome can be the result of this query.
fn is_valid(query: Option<&RemoteQuery>, outcome: &RemoteOutcome) -> bool {
    match outcome {
        RemoteOutcome::Done(answer) => query.is_some_and(|query| query.may_answer(answer)),
        RemoteOutcome::Failed(_) => true,
    }
}
