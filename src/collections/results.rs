//! Decoding of the group's answers into results of calls.

use alloc::boxed::Box;
use alloc::vec::Vec;

use super::call::Failure;
use super::codec::{Codec, ValueError};
use super::shapes::check_data;
use super::untyped::decoding::Type;
use crate::commands::{Answer, AnswerData};
use crate::interface::LostKeys;
use crate::tables::CollectionRef;
use crate::types::HandleTypes;
use crate::types::{Bytes, Index, KeyValue, SessionId, Shape, Ticks};

pub(super) fn nothing(answer: Answer) -> Result<(), Failure> {
    if let AnswerData::Nothing = answer.0 { Ok(()) } else { Err(Failure::WrongReply) }
}

pub(super) fn flag(answer: Answer) -> Result<bool, Failure> {
    if let AnswerData::Flag(flag) = answer.0 { Ok(flag) } else { Err(Failure::WrongReply) }
}

pub(super) fn count(answer: Answer) -> Result<u64, Failure> {
    if let AnswerData::Count(count) = answer.0 { Ok(count) } else { Err(Failure::WrongReply) }
}

/// Returns `None` without an entry, and `Some(None)` for one without a deadline.
pub(super) fn time_left(answer: Answer) -> Result<Option<Option<Ticks>>, Failure> {
    if let AnswerData::Count(ticks) = answer.0 {
        return Ok(Some(Some(Ticks::new(ticks))));
    }
    Ok(flag(answer)?.then_some(None))
}

pub(super) fn index(answer: Answer) -> Result<Index, Failure> {
    if let AnswerData::Index(index) = answer.0 { Ok(index) } else { Err(Failure::WrongReply) }
}

pub(super) fn session(answer: Answer) -> Result<SessionId, Failure> {
    if let AnswerData::Session(session) = answer.0 { Ok(session) } else { Err(Failure::WrongReply) }
}

pub(super) fn entries(answer: Answer) -> Result<Vec<KeyValue>, Failure> {
    if let AnswerData::Entries(entries) = answer.0 {
        Ok(entries.into_vec())
    } else {
        Err(Failure::WrongReply)
    }
}

pub(super) fn values(answer: Answer) -> Result<Vec<Bytes>, Failure> {
    if let AnswerData::Values(values) = answer.0 {
        Ok(values.into_vec())
    } else {
        Err(Failure::WrongReply)
    }
}

/// Returns whether any of the keys was found.
pub(super) fn any_found(answer: Answer) -> Result<bool, Failure> {
    if let AnswerData::Keys(keys) = answer.0 {
        Ok(!keys.is_empty())
    } else {
        Err(Failure::WrongReply)
    }
}

pub(super) fn all_keys<K, C: Codec<K>>(answer: Answer) -> Result<Vec<K>, Failure> {
    let AnswerData::Keys(keys) = answer.0 else { return Err(Failure::WrongReply) };
    keys.iter().map(|key| Ok(decode_key::<K, C>(key)?)).collect()
}

pub(super) fn all_entries<K, V, C: Codec<K> + Codec<V>>(
    answer: Answer,
) -> Result<Vec<(K, V)>, Failure> {
    let entries = entries(answer)?;
    Ok(entries.iter().map(decode_entry::<K, V, C>).collect::<Result<_, _>>()?)
}

/// Returns the value in an answer with at most one entry.
pub(super) fn first_value<K, V, C: Codec<K> + Codec<V>>(
    answer: Answer,
) -> Result<Option<V>, Failure> {
    only_entry(answer, decode_value::<K, V, C>)
}

/// Returns the value in an answer with at most one field of a record.
pub(super) fn first_field<V, C: Codec<V>>(answer: Answer) -> Result<Option<V>, Failure> {
    only_entry(answer, decode_named::<V, C>)
}

#[inline]
fn only_entry<V>(
    answer: Answer,
    decode: impl FnOnce(&[u8], &[u8]) -> Result<V, ValueError>,
) -> Result<Option<V>, Failure> {
    let AnswerData::Entries(entries) = answer.0 else { return Err(Failure::WrongReply) };
    match entries.as_slice() {
        [] => Ok(None),
        [entry] => Ok(Some(decode(entry.key(), entry.value())?)),
        [..] => Err(Failure::WrongReply),
    }
}

/// Returns the entries that a call has removed.
pub(super) fn removed_entries<K, V, C: Codec<K> + Codec<V>>(
    answer: Answer,
) -> Result<Vec<(K, V)>, Failure> {
    let entries = entries(answer)?;
    let decoded: Result<_, _> = entries.iter().map(decode_entry::<K, V, C>).collect();
    decoded.map_err(|reason| removed(reason, entries.iter().map(KeyValue::to_bytes).unzip()))
}

/// Returns the value of the only entry that a call has removed.
pub(super) fn removed_value<K, V, C: Codec<K> + Codec<V>>(
    answer: Answer,
) -> Result<Option<V>, Failure> {
    let Some(entry) = at_most_one(entries(answer)?)? else { return Ok(None) };
    let decoded = decode_value::<K, V, C>(entry.key(), entry.value()).map(Some);
    decoded.map_err(|reason| removed(reason, [entry.to_bytes()].into_iter().unzip()))
}

/// Returns the failure of a call that has removed these keys and values, and cannot decode them.
pub(super) fn removed(reason: ValueError, (keys, values): (Vec<Bytes>, Vec<Bytes>)) -> Failure {
    Failure::Value(ValueError::Removed { reason: Box::new(reason), keys, values })
}

pub(super) fn at_most_one<T>(mut items: Vec<T>) -> Result<Option<T>, Failure> {
    if items.len() <= 1 { Ok(items.pop()) } else { Err(Failure::WrongReply) }
}

pub(super) fn decode_entry<K, V, C: Codec<K> + Codec<V>>(
    entry: &KeyValue,
) -> Result<(K, V), ValueError> {
    decode_pair::<K, V, C>(entry.key(), entry.value())
}

#[inline]
pub(super) fn decode_pair<K, V, C: Codec<K> + Codec<V>>(
    key: &[u8],
    value: &[u8],
) -> Result<(K, V), ValueError> {
    Ok((decode_key::<K, C>(key)?, decode_value::<K, V, C>(key, value)?))
}

#[inline]
pub(super) fn decode_key<K, C: Codec<K>>(key: &[u8]) -> Result<K, ValueError> {
    C::decode_exact(key).map_err(|error| at_key(error, key, C::shape))
}

/// Decodes the keys of a loss, if that is one of this collection.
pub(super) fn decode_lost<K, C: Codec<K>>(
    lost: &LostKeys,
    name: &str,
    types: HandleTypes,
) -> Option<Result<Vec<K>, ValueError>> {
    if lost.collection() != name {
        return None;
    }
    let keys = check_data(name, lost.shape.as_ref(), types)
        .and_then(|()| lost.keys.iter().map(|key| decode_key::<K, C>(key)).collect());
    Some(keys.map_err(|error| error.in_collection(name)))
}

/// Decodes the value of a key. An error names the key.
#[inline]
pub(super) fn decode_value<K, V, C: Codec<K> + Codec<V>>(
    key: &[u8],
    value: &[u8],
) -> Result<V, ValueError> {
    <C as Codec<V>>::decode(value).map_err(|error| at_key(error, key, <C as Codec<K>>::shape))
}

/// Decodes the value of a field or an event. An error has its name.
#[inline]
pub(super) fn decode_named<V, C: Codec<V>>(name: &[u8], value: &[u8]) -> Result<V, ValueError> {
    C::decode(value).map_err(|error| at_key(error, name, || None))
}

/// Returns a function that adds the name of a collection to an error. Only an existing collection has such errors.
pub(super) fn within(
    collection: Option<CollectionRef<'_>>,
) -> impl Fn(ValueError) -> ValueError + Copy + use<'_> {
    move |error| error.in_collection(collection.map_or("", CollectionRef::name))
}

#[cold]
fn at_key(error: ValueError, key: &[u8], shape: fn() -> Option<Shape>) -> ValueError {
    match shape().and_then(|shape| Type::of(shape.as_str()).decode(key)) {
        Some(key) => error.at_key(&key),
        None => error.at_key(&Bytes::copy_from(key)),
    }
}
