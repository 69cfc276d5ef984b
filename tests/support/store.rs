//! An external store in memory, with the fence rows that reject late calls.

use std::collections::BTreeMap;

use hamok::codecs::Bytes;
use hamok::operating::Index;
use hamok::stores::{
    RemoteAction, RemoteAnswer, RemoteCall, RemoteFence, RemoteOperation, RemoteOutcome,
    RemoteQuery, RemoteResult, RemoteRow, RemoteVerdict, StoreError,
};

/// The entries and the fence row of each map.
#[derive(Clone, Debug, Default)]
pub(crate) struct Store {
    pub(crate) maps: BTreeMap<String, BTreeMap<Bytes, Bytes>>,
    pub(crate) rows: BTreeMap<String, RemoteRow>,
    /// How often each operation was executed. Repeated results do not count.
    pub(crate) executed: BTreeMap<Index, u64>,
    /// If set, each operation fails with this error.
    pub(crate) failing: Option<StoreError>,
    /// If set, the reads of this key get no result.
    pub(crate) unreadable: Option<Bytes>,
    /// If set, only this many operations of a batch are executed.
    pub(crate) longest_batch: Option<usize>,
}

impl Store {
    /// Executes a call as an adapter would: in one transaction with the check of the fence row.
    pub(crate) fn perform(&mut self, call: &RemoteCall) -> RemoteResult {
        match call.action() {
            RemoteAction::Execute { fence, operation } => self
                .change(call.map(), fence, |store| store.run(call.map(), fence.index, operation)),
            RemoteAction::ExecuteBatch { fence, batch } => {
                self.change(call.map(), fence, |store| {
                    let count = store.longest_batch.unwrap_or(usize::MAX);
                    let mut outcomes = Vec::new();
                    for (index, operation) in batch.operations().iter().take(count) {
                        outcomes.push((*index, store.run(call.map(), *index, operation)));
                    }
                    RemoteOutcome::of_batch(
                        outcomes.iter().map(|(index, outcome)| (*index, outcome)),
                    )
                })
            }
            RemoteAction::Fail { fence, error } => {
                self.change(call.map(), fence, |_| RemoteOutcome::Failed(error.clone()))
            }
            RemoteAction::Read(RemoteQuery::Get(keys))
                if self.unreadable.as_ref().is_some_and(|key| keys.contains(key)) =>
            {
                RemoteResult::Unanswered
            }
            RemoteAction::Read(query) => {
                let row = self.rows.get(call.map()).map(|row| (row.group, row.last));
                let map = self.maps.entry(call.map().to_owned()).or_default();
                RemoteResult::Read { row, outcome: RemoteOutcome::Done(answer(map, query)) }
            }
            other => panic!("unknown action {other:?}"),
        }
    }

    fn change(
        &mut self,
        map: &str,
        fence: &RemoteFence,
        run: impl FnOnce(&mut Self) -> RemoteOutcome,
    ) -> RemoteResult {
        let outcome = match fence.judge(self.rows.get(map)) {
            RemoteVerdict::Refuse(reason) => return RemoteResult::Refused(reason),
            RemoteVerdict::Repeat(outcome) => outcome,
            RemoteVerdict::Execute => run(self),
        };
        self.rows.insert(map.to_owned(), fence.row(outcome.clone()));
        RemoteResult::Completed(outcome)
    }

    fn run(&mut self, map: &str, index: Index, operation: &RemoteOperation) -> RemoteOutcome {
        *self.executed.entry(index).or_default() += 1;
        let map = self.maps.entry(map.to_owned()).or_default();
        match &self.failing {
            Some(error) => RemoteOutcome::Failed(error.clone()),
            None => RemoteOutcome::Done(execute(map, operation)),
        }
    }

    /// The entries of a map as text.
    pub(crate) fn text(&self, map: &str) -> String {
        let entries = self.maps.get(map).into_iter().flatten();
        let text = |bytes: &Bytes| String::from_utf8_lossy(bytes).into_owned();
        entries
            .map(|(key, value)| format!("{}={}", text(key), text(value)))
            .collect::<Vec<_>>()
            .join(" ")
    }
}

fn execute(map: &mut BTreeMap<Bytes, Bytes>, operation: &RemoteOperation) -> RemoteAnswer {
    match operation {
        RemoteOperation::Set(entries) => {
            let set = |(key, value): &(Bytes, Bytes)| map.insert(key.clone(), value.clone());
            RemoteAnswer::Values(entries.iter().map(set).collect())
        }
        RemoteOperation::Insert(entries) => {
            let insert = |(key, value): &(Bytes, Bytes)| match map.get(key) {
                Some(old) => Some(old.clone()),
                None => map.insert(key.clone(), value.clone()),
            };
            RemoteAnswer::Values(entries.iter().map(insert).collect())
        }
        RemoteOperation::UpdateIf { key, value, expected } => {
            let fits = map.get(key) == Some(expected);
            if fits {
                map.insert(key.clone(), value.clone());
            }
            RemoteAnswer::Flags(vec![fits])
        }
        RemoteOperation::Remove(keys) => {
            RemoteAnswer::Values(keys.iter().map(|key| map.remove(key)).collect())
        }
        RemoteOperation::RemoveIf { key, expected } => {
            let fits = map.get(key) == Some(expected);
            if fits {
                map.remove(key);
            }
            RemoteAnswer::Flags(vec![fits])
        }
        RemoteOperation::Delete(keys) => {
            RemoteAnswer::Flags(keys.iter().map(|key| map.remove(key).is_some()).collect())
        }
        RemoteOperation::Clear => {
            let count = map.len() as u64;
            map.clear();
            RemoteAnswer::Count(count)
        }
        RemoteOperation::Adopt => RemoteAnswer::Nothing,
        other => panic!("unknown operation {other}"),
    }
}

/// Answers a query. Pages are in key order; a cursor is the last key of the previous page.
fn answer(map: &BTreeMap<Bytes, Bytes>, query: &RemoteQuery) -> RemoteAnswer {
    let page = |cursor: &Option<Bytes>, limit: u64| -> (Vec<(Bytes, Bytes)>, Option<Bytes>) {
        let after = map.iter().filter(|(key, _)| cursor.as_ref().is_none_or(|from| *key > from));
        let mut entries: Vec<_> = after.map(|(key, value)| (key.clone(), value.clone())).collect();
        let limit = usize::try_from(limit).expect("a page fits in memory");
        let more = entries.len() > limit;
        entries.truncate(limit);
        let next = entries.last().filter(|_| more).map(|(key, _)| key.clone());
        (entries, next)
    };
    match query {
        RemoteQuery::Get(keys) => {
            RemoteAnswer::Values(keys.iter().map(|key| map.get(key).cloned()).collect())
        }
        RemoteQuery::Len => RemoteAnswer::Count(map.len() as u64),
        RemoteQuery::Keys { cursor, limit } => {
            let (entries, next) = page(cursor, *limit);
            RemoteAnswer::Keys { keys: entries.into_iter().map(|(key, _)| key).collect(), next }
        }
        RemoteQuery::Entries { cursor, limit } => {
            let (entries, next) = page(cursor, *limit);
            RemoteAnswer::Entries { entries, next }
        }
        other => panic!("unknown query {other:?}"),
    }
}
