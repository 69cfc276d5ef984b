//! Decoding of the answers of external stores into results of calls.

use alloc::vec::Vec;

use super::page::{Cursor, Page, StoredValue};
use crate::collections::call::Failure;
use crate::collections::codec::{Codec, ValueError};
use crate::collections::results::{decode_key, decode_pair, decode_value, removed};
use crate::commands::{Answer, AnswerData, RemoteAnswer, RemoteOutcome};
use crate::interface::Unknown;
use crate::types::Bytes;

pub(super) fn nothing(answer: Answer) -> Result<(), Failure> {
    if outcome(answer)? == RemoteAnswer::Nothing { Ok(()) } else { Err(Failure::WrongReply) }
}

pub(super) fn count(answer: Answer) -> Result<u64, Failure> {
    if let RemoteAnswer::Count(count) = outcome(answer)? {
        Ok(count)
    } else {
        Err(Failure::WrongReply)
    }
}

/// Returns whether a count is 0.
pub(super) fn is_zero(answer: Answer) -> Result<bool, Failure> {
    Ok(count(answer)? == 0)
}

/// Returns the only flag.
pub(super) fn flag(answer: Answer) -> Result<bool, Failure> {
    match flags(answer)?.as_slice() {
        [flag] => Ok(*flag),
        [..] => Err(Failure::WrongReply),
    }
}

/// Returns the value of the only key.
pub(super) fn value<K, V, C: Codec<K> + Codec<V>>(
    keys: &[Bytes],
    answer: Answer,
) -> Result<Option<V>, Failure> {
    Ok(only(answer)?.map(|value| decode_value::<K, V, C>(&keys[0], &value)).transpose()?)
}

/// Returns the value of the only key, with its encoding.
pub(super) fn stored_value<K, V, C: Codec<K> + Codec<V>>(
    keys: &[Bytes],
    answer: Answer,
) -> Result<Option<StoredValue<V>>, Failure> {
    let held = |bytes: Bytes| -> Result<StoredValue<V>, ValueError> {
        Ok(StoredValue { value: decode_value::<K, V, C>(&keys[0], &bytes)?, bytes })
    };
    Ok(only(answer)?.map(held).transpose()?)
}

/// Returns whether the only key has a value.
pub(super) fn has_value(_: &[Bytes], answer: Answer) -> Result<bool, Failure> {
    Ok(only(answer)?.is_some())
}

/// Returns the keys that have a value, with it.
pub(super) fn entries<K, V, C: Codec<K> + Codec<V>>(
    keys: &[Bytes],
    answer: Answer,
) -> Result<Vec<(K, V)>, Failure> {
    let found = keys.iter().zip(values(answer)?).filter_map(|(key, value)| Some((key, value?)));
    let entry = |(key, value): (&Bytes, Bytes)| Ok(decode_pair::<K, V, C>(key, &value)?);
    found.map(entry).collect()
}

/// Returns the value of the only key, which the call has removed.
pub(super) fn removed_value<K, V, C: Codec<K> + Codec<V>>(
    keys: &[Bytes],
    answer: Answer,
) -> Result<Option<V>, Failure> {
    let Some(value) = only(answer)? else { return Ok(None) };
    let decoded = decode_value::<K, V, C>(&keys[0], &value);
    decoded.map(Some).map_err(|reason| removed(reason, (keys.into(), [value].into())))
}

/// Returns the entries that a call has removed.
pub(super) fn removed_entries<K, V, C: Codec<K> + Codec<V>>(
    keys: &[Bytes],
    answer: Answer,
) -> Result<Vec<(K, V)>, Failure> {
    match entries::<K, V, C>(keys, answer.clone()) {
        Err(Failure::Value(reason)) => {
            let all = keys.iter().cloned().zip(values(answer)?);
            Err(removed(reason, all.filter_map(|(key, value)| Some((key, value?))).unzip()))
        }
        result => result,
    }
}

/// Returns the keys that had a value.
pub(super) fn keys_with_value<K, C: Codec<K>>(
    keys: &[Bytes],
    answer: Answer,
) -> Result<Vec<K>, Failure> {
    let found = keys.iter().zip(had_values(answer)?).filter(|(_, there)| *there);
    found.map(|(key, _)| Ok(decode_key::<K, C>(key)?)).collect()
}

/// Returns whether the only key had a value.
pub(super) fn had_value(answer: Answer) -> Result<bool, Failure> {
    match had_values(answer)?.as_slice() {
        [there] => Ok(*there),
        [..] => Err(Failure::WrongReply),
    }
}

pub(super) fn page_of_keys<K, C: Codec<K>>(answer: Answer) -> Result<Page<K>, Failure> {
    let RemoteAnswer::Keys { keys, next } = outcome(answer)? else {
        return Err(Failure::WrongReply);
    };
    let items = keys.iter().map(|key| decode_key::<K, C>(key)).collect::<Result<_, _>>()?;
    Ok(Page { items, next: next.map(Cursor) })
}

pub(super) fn page_of_entries<K, V, C: Codec<K> + Codec<V>>(
    answer: Answer,
) -> Result<Page<(K, V)>, Failure> {
    let RemoteAnswer::Entries { entries, next } = outcome(answer)? else {
        return Err(Failure::WrongReply);
    };
    let entry = |(key, value): &(Bytes, Bytes)| decode_pair::<K, V, C>(key, value);
    let items = entries.iter().map(entry).collect::<Result<_, _>>()?;
    Ok(Page { items, next: next.map(Cursor) })
}

fn only(answer: Answer) -> Result<Option<Bytes>, Failure> {
    match values(answer)?.as_mut_slice() {
        [value] => Ok(value.take()),
        [..] => Err(Failure::WrongReply),
    }
}

fn values(answer: Answer) -> Result<Vec<Option<Bytes>>, Failure> {
    if let RemoteAnswer::Values(values) = outcome(answer)? {
        Ok(values)
    } else {
        Err(Failure::WrongReply)
    }
}

/// Returns for each key whether it had a value. The answer contains either the values or flags.
fn had_values(answer: Answer) -> Result<Vec<bool>, Failure> {
    match outcome(answer)? {
        RemoteAnswer::Values(values) => Ok(values.iter().map(Option::is_some).collect()),
        RemoteAnswer::Flags(flags) => Ok(flags),
        RemoteAnswer::Nothing
        | RemoteAnswer::Count(_)
        | RemoteAnswer::Keys { .. }
        | RemoteAnswer::Entries { .. }
        | RemoteAnswer::TooLarge { .. }
        | RemoteAnswer::Uncertain(_) => Err(Failure::WrongReply),
    }
}

fn flags(answer: Answer) -> Result<Vec<bool>, Failure> {
    if let RemoteAnswer::Flags(flags) = outcome(answer)? {
        Ok(flags)
    } else {
        Err(Failure::WrongReply)
    }
}

fn outcome(answer: Answer) -> Result<RemoteAnswer, Failure> {
    let AnswerData::Remote(outcome) = answer.0 else { return Err(Failure::WrongReply) };
    match outcome {
        _ if outcome.is_unknown() => Err(Failure::Unknown(Unknown::ResultUnavailable)),
        RemoteOutcome::Done(answer) => Ok(answer),
        RemoteOutcome::Failed(error) => Err(Failure::Store(error)),
    }
}
