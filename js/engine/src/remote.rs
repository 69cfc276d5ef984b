//! Calls on external stores. `js/src/collections/remote-store.ts` performs them.
//!
//! The store keeps the row of a map as text, its *token*: `group.term.last.outcome`.

use std::collections::BTreeMap;

use hamok::codecs::Bytes;
use hamok::embedding::Input;
use hamok::operating::{GroupId, Index, Term};
use hamok::stores::{
    RemoteAction, RemoteAnswer, RemoteCall, RemoteCallId, RemoteFence, RemoteOperation,
    RemoteOutcome, RemoteQuery, RemoteResult, RemoteRow, RemoteVerdict, StoreError,
};

use crate::error::Error;
use crate::list;
use crate::value::{Arguments, Value};

/// The calls that TypeScript performs, by id.
#[derive(Debug, Default)]
pub(crate) struct RemoteCalls(BTreeMap<u64, Call>);

#[derive(Debug)]
struct Call {
    /// `None` for a read.
    fence: Option<RemoteFence>,
    /// The indexes of its operations.
    operations: Vec<Index>,
    /// `None` while a plain store runs a change, which a repetition must not overtake.
    deadline: Option<u64>,
}

/// The microseconds after which a call counts as unanswered, so that the node repeats it.
const TIMEOUT: u64 = 10_000_000;

impl RemoteCalls {
    /// Returns the output for a call.
    pub(crate) fn begin(&mut self, call: &RemoteCall, now: u64) -> Value {
        let mut pending =
            Call { fence: None, operations: Vec::new(), deadline: Some(now + TIMEOUT) };
        let action = match call.action() {
            RemoteAction::Execute { fence, operation } => {
                pending.fence = Some(*fence);
                pending.operations.push(fence.index);
                list!["change", list![describe(operation)], 0_u64]
            }
            RemoteAction::ExecuteBatch { fence, batch } => {
                pending.fence = Some(*fence);
                pending.operations.extend(batch.operations().iter().map(|(index, _)| *index));
                let operations =
                    batch.operations().iter().map(|(_, operation)| describe(operation));
                list!["change", Value::list(operations), batch.budget()]
            }
            RemoteAction::Fail { fence, error } => {
                pending.fence = Some(*fence);
                list!["fail", list![], 0_u64, error.as_str()]
            }
            RemoteAction::Read(query) => list!["read", list![describe_query(query)], 0_u64],
            _ => list!["read", list![list!["unsupported"]], 0_u64],
        };
        self.0.insert(call.id().get(), pending);
        list!["remote", call.id().get(), call.map(), action]
    }

    /// Takes the id of a change, the stored token, and the answers to its first operations if those are known already.
    ///
    /// Returns the token to store, `true` if the answers are needed for that, or `undefined` if the store
    /// must not be changed.
    pub(crate) fn next_token(&self, from: &mut Arguments) -> Result<Value, Error> {
        let Some(Call { fence: Some(fence), operations, .. }) = self.0.get(&from.number()?) else {
            return Ok(Value::Nothing);
        };
        let outcome = match fence.judge(from.optional(row)?.as_ref()) {
            RemoteVerdict::Execute if from.is_empty() => return Ok(true.into()),
            RemoteVerdict::Execute => {
                let mut outcomes = from.each(outcome)?;
                match outcomes.len() {
                    1 => outcomes.swap_remove(0),
                    _ => RemoteOutcome::of_batch(operations.iter().copied().zip(&outcomes)),
                }
            }
            RemoteVerdict::Repeat(outcome) => outcome,
            RemoteVerdict::Refuse(_) => return Ok(Value::Nothing),
        };

        let RemoteRow { group, term, last, outcome } = fence.row(outcome);
        let outcome = hex::encode(outcome.encode());
        Ok(format!("{}.{}.{}.{outcome}", group.get(), term.get(), last.get()).into())
    }

    /// Takes the id of a call, and the kind of its result:
    ///
    /// - `plain` adds the answer.
    /// - `token` adds the token that the store contains now, and the answer of a read.
    /// - `unavailable` and `unreadable` add the error.
    /// - `running` does not end the call, but removes its deadline.
    pub(crate) fn end(&mut self, from: &mut Arguments) -> Result<Option<Input>, Error> {
        let id = from.number()?;
        let kind = from.text()?;
        if kind == "running" {
            self.remove_deadline(id);
            return Ok(None);
        }

        let Some(Call { fence, .. }) = self.0.remove(&id) else { return Ok(None) };
        let result = match (kind.as_str(), fence) {
            ("unavailable", _) => from.text().map(|error| RemoteResult::Unavailable(error.into())),
            ("unreadable", _) => from.text().map(|error| RemoteResult::Unreadable(error.into())),
            ("plain", None) => outcome(from).map(RemoteResult::PlainRead),
            ("plain", Some(_)) => outcome(from).map(RemoteResult::PlainCompleted),
            (_, _) => result(fence, from),
        };
        let malformed =
            |_| RemoteResult::Unavailable(StoreError::new("its token or its answer is malformed"));
        Ok(Some(Input::Remote(RemoteCallId::new(id), result.unwrap_or_else(malformed))))
    }

    /// Ends the calls whose deadline has passed.
    pub(crate) fn expire(&mut self, now: u64, inputs: &mut Vec<Input>) {
        while let Some((id, deadline)) = self.first_to_expire()
            && deadline <= now
        {
            self.0.remove(&id);
            inputs.push(Input::Remote(RemoteCallId::new(id), RemoteResult::Unanswered));
        }
    }

    pub(crate) fn next_deadline(&self) -> Option<u64> {
        self.first_to_expire().map(|(_, deadline)| deadline)
    }

    /// Returns the id and the deadline of a call. Ids and deadlines rise together.
    fn first_to_expire(&self) -> Option<(u64, u64)> {
        self.0.iter().find_map(|(id, call)| Some((*id, call.deadline?)))
    }

    fn remove_deadline(&mut self, id: u64) {
        if let Some(call) = self.0.get_mut(&id) {
            call.deadline = None;
        }
    }
}

fn result(fence: Option<RemoteFence>, from: &mut Arguments) -> Result<RemoteResult, Error> {
    let row = from.optional(row)?;
    Ok(match fence.map(|fence| fence.judge(row.as_ref())) {
        None => {
            RemoteResult::Read { row: row.map(|it| (it.group, it.last)), outcome: outcome(from)? }
        }
        Some(RemoteVerdict::Repeat(outcome)) => RemoteResult::Completed(outcome),
        Some(RemoteVerdict::Refuse(reason)) => RemoteResult::Refused(reason),
        Some(RemoteVerdict::Execute) => {
            RemoteResult::Unavailable(StoreError::new("`commit` has returned false"))
        }
    })
}

fn describe_query(query: &RemoteQuery) -> Value {
    match query {
        RemoteQuery::Get(keys) => list!["get", Value::list(keys)],
        RemoteQuery::Len => list!["size"],
        _ => list!["unsupported"],
    }
}

fn describe(operation: &RemoteOperation) -> Value {
    let keys = |entries: &[(Bytes, Bytes)]| Value::list(entries.iter().map(|(key, _)| key));
    let values = |entries: &[(Bytes, Bytes)]| Value::list(entries.iter().map(|(_, value)| value));
    match operation {
        RemoteOperation::Set(entries) => list!["set", keys(entries), values(entries)],
        RemoteOperation::Insert(entries) => list!["insert", keys(entries), values(entries)],
        RemoteOperation::UpdateIf { key, value, expected } => {
            list!["updateIf", list![key], list![value, expected]]
        }
        RemoteOperation::Remove(keys) => list!["remove", Value::list(keys)],
        RemoteOperation::RemoveIf { key, expected } => {
            list!["removeIf", list![key], list![expected]]
        }
        RemoteOperation::Delete(keys) => list!["delete", Value::list(keys)],
        RemoteOperation::Clear => list!["clear"],
        RemoteOperation::Adopt => list!["adopt"],
        _ => list!["unsupported"],
    }
}

fn outcome(from: &mut Arguments) -> Result<RemoteOutcome, Error> {
    let mut from = from.list()?;
    Ok(RemoteOutcome::Done(match from.text()?.as_str() {
        "values" => RemoteAnswer::Values(
            from.each(|from| Ok(from.optional(Arguments::bytes)?.map(Bytes::from)))?,
        ),
        "flags" => RemoteAnswer::Flags(from.each(|from| Ok(from.flag()))?),
        "count" => RemoteAnswer::Count(from.number()?),
        "nothing" => RemoteAnswer::Nothing,
        "uncertain" => RemoteAnswer::Uncertain(from.text()?.into()),
        _ => return Ok(RemoteOutcome::Failed(StoreError::new(&from.text()?))),
    }))
}

fn row(from: &mut Arguments) -> Result<RemoteRow, Error> {
    parse(&from.text()?).ok_or_else(|| Error::expected("the token that `commit` has stored"))
}

fn parse(token: &str) -> Option<RemoteRow> {
    let mut parts = token.split('.');
    let mut number = || parts.next()?.parse::<u64>().ok();
    let (group, term, last) = (number()?, number()?, number()?);
    let bytes = hex::decode(parts.next()?).ok()?;
    Some(RemoteRow {
        group: GroupId::new(group),
        term: Term::try_from(term).ok()?,
        last: Index::try_from(last).ok()?,
        outcome: RemoteOutcome::decode(&bytes)?,
    })
}
