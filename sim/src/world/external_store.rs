//! The external store of remote maps: one server that all nodes call.
//!
//! The store is correct: it follows [`RemoteFence::judge`](hamok::stores::RemoteFence::judge). Faults affect
//! the calls. A call or its answer can be lost or slow, and the store can reject a call permanently.
//! A replica of the store can lag behind, and a faulty adapter can return the wrong kind of result.
//! A call continues when its node crashes or loses the leadership. The store may execute only the beginning of a batch.
//! `store_faults.rs` has the faults that last.

use hamok::NodeId;
use hamok::codecs::Bytes;
use hamok::internal::{SortedMap, SortedSet};
use hamok::operating::{GroupId, Index, Term};
use hamok::stores::{
    PlainError, RemoteAction, RemoteAnswer, RemoteBatch, RemoteCall, RemoteFence, RemoteOperation,
    RemoteOutcome, RemoteQuery, RemoteRefusal, RemoteResult, RemoteRow, RemoteVerdict, StoreError,
};

use super::plain_store::PlainTable;
use super::staging;
use super::store_faults::{BAD_KEY, KeyFault, LARGE_BATCH, StoreFaults, operations_of};
use crate::collections::{PLAIN, fence_of};
use crate::observation::{Invariant, Violation};
use crate::setup::{Draws, Fault, Plan, Stream};

/// The name of a map that another group has written.
pub(crate) const FOREIGN: &str = "foreign";

/// The external store.
#[derive(Debug, Default)]
pub(crate) struct ExternalStore {
    tables: SortedMap<String, Table>,
    /// Earlier states of the tables.
    replica: SortedMap<String, Table>,
    pub(crate) plain: PlainTable,
    /// Whether all maps are in the plain store.
    pub(crate) is_plain: bool,
    pub(crate) faults: StoreFaults,
    /// The operations with an unreadable key.
    unreadable: SortedSet<Index>,
    /// The operations that have had a call without a change: adoptions, and those that were given up.
    emptied: SortedSet<Index>,
    calls: u64,
}

#[derive(Clone, Debug, Default)]
struct Table {
    row: Option<RemoteRow>,
    entries: SortedMap<Bytes, Bytes>,
    /// How a store that is built on `StagedEntries` would have differed.
    difference: Option<String>,
}

/// The delivery of one call and its answer.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CallDelivery {
    /// The microseconds until it reaches the store.
    pub(crate) arrives: u64,
    /// The microseconds from there until the answer is back.
    pub(crate) returns: u64,
    pub(crate) fault: Option<Fault>,
    /// Selects the unusual behaviour of the store, if it shows one.
    pub(crate) oddity: Option<u64>,
}

impl ExternalStore {
    /// Draws the delivery of the next call.
    pub(crate) fn deliver(&mut self, plan: &Plan, draws: &Draws, healed: bool) -> CallDelivery {
        self.calls += 1;
        let number = self.calls;
        let mut rng = draws.rng(Stream::RemoteLatency, number, 0);
        let mut delivery = CallDelivery {
            arrives: rng.between(100, LONGEST_STORE_CALL / 2),
            returns: rng.between(100, LONGEST_STORE_CALL / 2),
            fault: None,
            oddity: (plan.options.odd_store && !healed && rng.chance(250_000)).then(|| rng.raw()),
        };
        let faults =
            [Fault::RemoteDown, Fault::RemoteFails, Fault::RemoteAnswerLost, Fault::RemoteSlow];
        let occurs = |fault| draws.chance(plan.rate(fault), fault.stream(), number, 0);
        delivery.fault = faults.into_iter().find(|it| !healed && occurs(*it));
        if delivery.fault == Some(Fault::RemoteSlow) {
            delivery.arrives = rng.magnitude(20_000, LONGEST_DELAY);
            delivery.returns = rng.magnitude(20_000, LONGEST_DELAY);
        }
        delivery
    }

    /// Executes a call and returns its result. If `fails` is true, the store rejects the operation.
    pub(crate) fn execute(&mut self, call: &RemoteCall, fails: bool) -> RemoteResult {
        self.execute_as(call, fails, None)
    }

    pub(super) fn execute_as(
        &mut self,
        call: &RemoteCall,
        fails: bool,
        oddity: Option<u64>,
    ) -> RemoteResult {
        if let (Some(fence), [first, ..]) = (fence_of(call), &operations_of(call)[..]) {
            if **first == RemoteOperation::Adopt {
                self.emptied.insert(fence.index);
            } else if self.faults.refuses(call.map(), &first.keys(), KeyFault::Unreadable) {
                self.unreadable.insert(fence.index);
            }
        }

        if self.is_plain || call.map() == PLAIN {
            return self.plain.perform(call, &self.faults, fails);
        }
        self.lasting_error(call).unwrap_or_else(|| self.execute_with_row(call, fails, oddity))
    }

    /// Returns whether a call has a change that the leader has given up since.
    pub(super) fn is_replaced(&self, call: &RemoteCall) -> bool {
        fence_of(call).is_some_and(|fence| self.emptied.contains(&fence.index))
            && operations_of(call) != [&RemoteOperation::Adopt]
    }

    /// Checks that a call does not end a change that only an outage has delayed.
    pub(super) fn check_failure(&self, call: &RemoteCall) -> Result<(), String> {
        if let RemoteAction::Fail { fence, .. } = call.action()
            && !self.unreadable.contains(&fence.index)
        {
            return Err(format!("the store refuses no key of this change: {call}"));
        }
        Ok(())
    }

    /// Checks the batches of a call's map.
    pub(super) fn check_staging(&self, call: &RemoteCall) -> Result<(), String> {
        let table = self.tables.get(call.map());
        table.and_then(|table| table.difference.clone()).map_or(Ok(()), Err)
    }

    /// Returns the result of a call whose whole transaction fails.
    fn lasting_error(&self, call: &RemoteCall) -> Option<RemoteResult> {
        if let RemoteAction::Read(query) = call.action() {
            let keys = if let RemoteQuery::Get(keys) = query { &keys[..] } else { &[] };
            let error = self.faults.check_read(call.map(), keys).err()?;
            return Some(RemoteResult::Unavailable(error.into()));
        }

        let operations = operations_of(call);
        let keys = Vec::from_iter(operations.iter().flat_map(|operation| operation.keys()));
        if self.faults.batch_limit.is_some_and(|limit| operations.len() > limit.max(1)) {
            Some(RemoteResult::Unavailable(StoreError::new(LARGE_BATCH)))
        } else if let Err(error) = self.faults.check_read(call.map(), &keys) {
            Some(RemoteResult::Unreadable(error.into()))
        } else if let Err(PlainError::Unavailable(error)) =
            self.faults.check_write(call.map(), &keys)
        {
            Some(RemoteResult::Unavailable(error.into()))
        } else {
            None
        }
    }

    fn execute_with_row(
        &mut self,
        call: &RemoteCall,
        fails: bool,
        oddity: Option<u64>,
    ) -> RemoteResult {
        let mut table = self.tables.entry(call.map().to_owned()).or_default();
        if call.map() == FOREIGN && table.row.is_none() {
            let (group, term, last) = (GroupId::new(0), Term::new(1_000), Index::new(5));
            let outcome = RemoteOutcome::Done(RemoteAnswer::Nothing);
            table.row = Some(RemoteRow { group, term, last, outcome });
        }
        // Clients read these maps only linearizably.
        if oddity.is_some() && call.map().starts_with("far-") {
            let replica = self.replica.entry(call.map().to_owned()).or_default();
            if matches!(call.action(), RemoteAction::Read(_)) {
                table = replica
            } else {
                replica.clone_from(table)
            }
        }
        let error = |text: &str| {
            StoreError::new(&format!("{text}{}", "€".repeat(oddity.unwrap_or(0) as usize % 500)))
        };
        let bad_key = |operation: &RemoteOperation| {
            let is_rejected =
                self.faults.refuses(call.map(), &operation.keys(), KeyFault::Rejected);
            is_rejected.then(|| StoreError::new(BAD_KEY))
        };
        let full = fails.then(|| error("the disk is full"));
        match call.action() {
            RemoteAction::Execute { fence, operation } => {
                table.change(fence, |table| match full.or_else(|| bad_key(operation)) {
                    Some(error) => RemoteOutcome::Failed(error),
                    None => RemoteOutcome::Done(table.run(operation)),
                })
            }
            RemoteAction::ExecuteBatch { fence, batch } => table.change(fence, |table| {
                let count =
                    oddity.map_or(usize::MAX, |it| 1 + it as usize % batch.operations().len());
                table.run_batch(batch, count, full, bad_key)
            }),
            RemoteAction::Fail { fence, error } => {
                table.change(fence, |_| RemoteOutcome::Failed(error.clone()))
            }
            RemoteAction::Read(query) => {
                let row = table.row.as_ref().map(|row| (row.group, row.last));
                let outcome = match fails {
                    true => RemoteOutcome::Failed(error("too many readers")),
                    false => RemoteOutcome::Done(table.read(query)),
                };
                RemoteResult::Read { row, outcome }
            }
            other => panic!("the simulated store does not support {other:?}"),
        }
    }
}

impl CallDelivery {
    /// Perhaps returns only the first new outcome of a batch. The leader commits that one, and gets the others from the
    /// row, as after a change of the leader in the middle of the batch.
    pub(super) fn shortened(self, call: &RemoteCall, result: RemoteResult) -> RemoteResult {
        let (RemoteResult::Completed(outcome), Some(fence)) = (&result, fence_of(call)) else {
            return result;
        };
        let Some(outcomes) = outcome.to_batch().filter(|_| self.returns.is_multiple_of(4)) else {
            return result;
        };
        let first = outcomes.iter().filter(|(index, _)| *index <= fence.index);
        RemoteResult::Completed(RemoteOutcome::of_batch(first.map(|(index, it)| (*index, it))))
    }

    /// Returns what the node gets if this result is lost: nothing, or a result that no such call can have.
    pub(super) fn in_place_of(self, result: RemoteResult) -> RemoteResult {
        let wrong = [RemoteAnswer::Values(vec![None; 99]), RemoteAnswer::Flags(vec![true; 99])];
        let Some(oddity) = self.oddity else { return RemoteResult::Unanswered };
        let outcome = RemoteOutcome::Done(wrong[oddity as usize % 2].clone());
        match (result, oddity % 3) {
            (RemoteResult::Read { row, .. }, 1..) => RemoteResult::Read { row, outcome },
            (RemoteResult::Completed(outcome) | RemoteResult::PlainCompleted(outcome), 0) => {
                RemoteResult::Read { row: None, outcome }
            }
            (_, _) => RemoteResult::Completed(outcome),
        }
    }
}

/// Checks the verdicts on a call for the rows that a store has after a failover, or from another group.
pub(super) fn check_verdicts(node: NodeId, call: &RemoteCall) -> Result<(), Violation> {
    use RemoteVerdict::{Execute, Refuse, Repeat};
    let Some(fence) = fence_of(call) else { return Ok(()) };
    let own = fence.row(RemoteOutcome::Done(RemoteAnswer::Count(7)));
    let (later, other) = (Term::new(fence.term.get() + 1), GroupId::new(!fence.group.get()));
    let row = |group, term, last| Some(RemoteRow { group, term, last, ..own.clone() });
    let gap = |last| Refuse(RemoteRefusal::OutOfOrder { last });
    let unless_adopted = |verdict| if fence.adopt { Execute } else { verdict };
    let behind = |last| if last == fence.previous { Execute } else { unless_adopted(gap(last)) };
    let stale = Refuse(RemoteRefusal::StaleTerm { highest: later });
    let indexes = [fence.previous, fence.index, fence.index.next()];
    let batch = RemoteOutcome::of_batch(indexes.map(|index| (index, &own.outcome)));
    let cases = [
        (
            Some(RemoteRow { last: indexes[2], outcome: batch.clone(), ..own.clone() }),
            Repeat(batch),
        ),
        (None, behind(Index::ZERO)),
        (row(own.group, Term::new(1), Index::new(1)), behind(Index::new(1))),
        (row(own.group, own.term, own.last.next()), gap(own.last.next())),
        (Some(own.clone()), Repeat(own.outcome.clone())),
        (row(own.group, later, own.last), stale.clone()),
        (row(own.group, later, fence.previous), stale),
        (
            row(other, later, own.last),
            unless_adopted(Refuse(RemoteRefusal::OtherGroup { group: other })),
        ),
    ];
    let wrong = cases.iter().find(|(row, verdict)| fence.judge(row.as_ref()) != *verdict);
    let text = wrong.map(|(row, verdict)| format!("{row:?} does not yield {verdict:?}: {call}"));
    text.map_or(Ok(()), |it| Err(VERDICTS.violated(Some(node), it)))
}

const VERDICTS: Invariant =
    Invariant::new("RM", "a fence permits only the next operation of the current leader");
/// The maximum delay of a slow call or answer. It exceeds an election, but does not delay the
/// recovery after the faults.
pub(crate) const LONGEST_DELAY: u64 = 6_000_000;

impl Table {
    /// Executes a change if its fence permits that, and updates the row.
    fn change(
        &mut self,
        fence: &RemoteFence,
        execute: impl FnOnce(&mut Self) -> RemoteOutcome,
    ) -> RemoteResult {
        let outcome = match fence.judge(self.row.as_ref()) {
            RemoteVerdict::Execute => execute(self),
            RemoteVerdict::Repeat(outcome) => outcome,
            RemoteVerdict::Refuse(reason) => return RemoteResult::Refused(reason),
        };
        // An adapter stores the outcome as bytes.
        let stored = RemoteOutcome::decode(&outcome.encode()).expect("it is intact");
        self.row = Some(fence.row(stored));
        RemoteResult::Completed(outcome)
    }

    /// Executes at most `count` operations. A full store fails all but the removals with its error.
    fn run_batch(
        &mut self,
        batch: &RemoteBatch,
        count: usize,
        full: Option<StoreError>,
        bad_key: impl Fn(&RemoteOperation) -> Option<StoreError>,
    ) -> RemoteOutcome {
        use RemoteOperation::{Delete, Remove, RemoveIf};

        let before = self.entries.clone();
        let mut executed = Vec::new();
        let (mut outcomes, mut bytes) = (Vec::new(), 0);
        for (index, operation) in batch.operations().iter().take(count) {
            let is_removal = matches!(operation, Remove(_) | RemoveIf { .. } | Delete(_));
            let outcome = match full.clone().filter(|_| !is_removal).or_else(|| bad_key(operation))
            {
                Some(error) => RemoteOutcome::Failed(error),
                None => {
                    let answer = self.run(operation);
                    bytes += answer.size();
                    executed.push((operation, answer.clone()));
                    RemoteOutcome::Done(answer)
                }
            };
            outcomes.push((*index, outcome));
            if bytes >= batch.budget() {
                break;
            }
        }

        self.difference =
            self.difference.take().or(staging::difference(before, &executed, &self.entries));
        RemoteOutcome::of_batch(outcomes.iter().map(|(index, outcome)| (*index, outcome)))
    }

    fn run(&mut self, operation: &RemoteOperation) -> RemoteAnswer {
        let entries = &mut self.entries;
        match operation {
            RemoteOperation::Set(pairs) => {
                let set =
                    |(key, value): &(Bytes, Bytes)| entries.insert(key.clone(), value.clone());
                RemoteAnswer::Values(pairs.iter().map(set).collect())
            }
            RemoteOperation::Insert(pairs) => {
                let insert = |(key, value): &(Bytes, Bytes)| {
                    let existing = entries.get(key).cloned();
                    if existing.is_none() {
                        entries.insert(key.clone(), value.clone());
                    }
                    existing
                };
                RemoteAnswer::Values(pairs.iter().map(insert).collect())
            }
            RemoteOperation::UpdateIf { key, value, expected } => {
                let matches = entries.get(key) == Some(expected);
                if matches {
                    entries.insert(key.clone(), value.clone());
                }
                RemoteAnswer::Flags(vec![matches])
            }
            RemoteOperation::Remove(keys) => {
                RemoteAnswer::Values(keys.iter().map(|key| entries.remove(key)).collect())
            }
            RemoteOperation::RemoveIf { key, expected } => {
                let matches = entries.get(key) == Some(expected);
                if matches {
                    entries.remove(key);
                }
                RemoteAnswer::Flags(vec![matches])
            }
            RemoteOperation::Delete(keys) => {
                let delete = |key: &Bytes| entries.remove(key).is_some();
                RemoteAnswer::Flags(keys.iter().map(delete).collect())
            }
            RemoteOperation::Clear => RemoteAnswer::Count(std::mem::take(entries).len() as u64),
            RemoteOperation::Adopt => RemoteAnswer::Nothing,
            other => panic!("the simulated store does not support {other}"),
        }
    }

    fn read(&self, query: &RemoteQuery) -> RemoteAnswer {
        match query {
            RemoteQuery::Get(keys) => RemoteAnswer::Values(
                keys.iter().map(|key| self.entries.get(key).cloned()).collect(),
            ),
            RemoteQuery::Len => RemoteAnswer::Count(self.entries.len() as u64),
            RemoteQuery::Keys { cursor, limit } => {
                let (page, next) = self.page(cursor.as_ref(), *limit);
                RemoteAnswer::Keys { keys: page.into_iter().map(|(key, _)| key).collect(), next }
            }
            RemoteQuery::Entries { cursor, limit } => {
                let (entries, next) = self.page(cursor.as_ref(), *limit);
                RemoteAnswer::Entries { entries, next }
            }
            other => panic!("the simulated store does not support {other:?}"),
        }
    }

    /// Returns the entries after the cursor, and the cursor of the next page.
    fn page(&self, cursor: Option<&Bytes>, limit: u64) -> (Vec<(Bytes, Bytes)>, Option<Bytes>) {
        let after = |key: &Bytes| cursor.is_none_or(|cursor| key > cursor);
        let limit = usize::try_from(limit).unwrap_or(usize::MAX);
        let rest = self.entries.iter().filter(|(key, _)| after(key));
        let page: Vec<_> =
            rest.clone().take(limit).map(|(key, value)| (key.clone(), value.clone())).collect();
        let has_more = rest.count() > page.len();
        let next = page.last().filter(|_| has_more).map(|(key, _)| key.clone());
        (page, next)
    }
}

/// The most microseconds for a call without a fault.
pub(crate) const LONGEST_STORE_CALL: u64 = 40_000;

#[cfg(test)]
mod tests {
    use hamok::codecs::{Codec, Postcard};

    use super::*;
    use crate::checkers::testing::Recording;

    #[test]
    fn only_a_change_with_an_unreadable_key_may_be_ended() {
        let recording = Recording::of_unreadable_key();
        let check = |mut store: ExternalStore| {
            recording.remote_calls().try_for_each(|call| {
                store.execute(call, false);
                store.check_failure(call)
            })
        };
        assert!(check(ExternalStore::default()).is_err());

        let mut store = ExternalStore::default();
        let key = <Postcard as Codec<u8>>::encode(&1).expect("it is a number");
        store.faults.refuse("far", &key, KeyFault::Unreadable);
        assert_eq!(check(store), Ok(()));
    }
}
