//! Converts keys and values to JSON, by the [shape](hamok::codecs::Shape) that their collection has recorded.
//!
//! A value only counts as readable if encoding it again gives the same bytes, or if it is a `bigint` of TypeScript.

use cbor4ii::core::Value as Cbor;
use cbor4ii::core::dec::Decode;
use cbor4ii::core::enc::Encode;
use cbor4ii::core::utils::{BufWriter, SliceReader};
use hamok::internal::describe::{Type, Value as Decoded};
use serde_json::{Map as Object, Value};

pub(crate) fn decode(known: &Type, bytes: &[u8]) -> Option<Value> {
    convert(known.decode(bytes)?)
}

fn convert(value: Decoded) -> Option<Value> {
    match value {
        Decoded::Bool(flag) => Some(flag.into()),
        Decoded::Signed(number) => Some(number.into()),
        Decoded::Unsigned(number) => Some(number.into()),
        Decoded::Float(number) => Some(float(number)),
        Decoded::Wide(text) | Decoded::Text(text) | Decoded::Variant(text, None) => {
            Some(text.into())
        }
        Decoded::Option(None) => Some(Value::Null),
        Decoded::Option(Some(content)) => convert(*content),
        Decoded::Tuple(mut values) if values.len() < 2 => {
            values.pop().map_or(Some(Value::Null), convert)
        }
        Decoded::Tuple(values) | Decoded::List(values) => values.into_iter().map(convert).collect(),
        Decoded::Map(entries) => {
            let pair = |(key, value)| Some(Value::Array(vec![convert(key)?, convert(value)?]));
            entries.into_iter().map(pair).collect()
        }
        Decoded::Struct(fields) => {
            fields.into_iter().map(|(name, value)| Some((name, convert(value)?))).collect()
        }
        Decoded::Variant(name, Some(content)) => {
            Some(Value::from_iter([(name, convert(*content)?)]))
        }
        Decoded::Cbor(item, encoded) => match_cbor(&item, &mut &*encoded, MAX_KEY_LEVELS),
    }
}

/// Converts a value to JSON, and removes its encoding from the start of the bytes.
///
/// It compares part by part, since a decoded value has lost the sizes of its floats.
fn match_cbor(value: &Cbor, bytes: &mut &[u8], key_levels: u8) -> Option<Value> {
    use cbor4ii::core::types::{Array, Map};

    if let Some(number) = match_bigint(bytes) {
        return Some(number.into());
    }

    let mut start = BufWriter::new(Vec::new());
    if let Cbor::Array(values) = value {
        Array::bounded(values.len(), &mut start).ok()?;
        *bytes = bytes.strip_prefix(start.buffer())?;
        return values.iter().map(|value| match_cbor(value, bytes, key_levels)).collect();
    }
    if let Cbor::Map(entries) = value {
        Map::bounded(entries.len(), &mut start).ok()?;
        *bytes = bytes.strip_prefix(start.buffer())?;
        return match_entries(entries, bytes, key_levels);
    }
    if let Cbor::Tag(tag, content) = value {
        let (_, head) = TAGS.iter().find(|(known, _)| known == tag)?;
        *bytes = bytes.strip_prefix(*head)?;
        return match_cbor(content, bytes, key_levels);
    }
    let number = if let Cbor::Float(number) = value { Some(*number) } else { None };
    match number.filter(|_| bytes.first() == Some(&CBOR_F32)) {
        Some(number) => (number as f32).encode(&mut start).ok()?,
        None => value.encode(&mut start).ok()?,
    }
    *bytes = bytes.strip_prefix(start.buffer())?;
    number.map(float).or_else(|| serde_json::to_value(value).ok())
}

/// Takes an integer in one of the longer forms in which TypeScript writes a `bigint` below 2⁵³.
fn match_bigint(bytes: &mut &[u8]) -> Option<i64> {
    let length = match **bytes {
        [0x1b | 0x3b, 0, 0, 0, 0, ..] => 9,
        [0xc2 | 0xc3, head @ 0x45..=0x47, ..] => 2 + usize::from(head - 0x40),
        _ => return None,
    };
    let number = i128::decode(&mut SliceReader::new(bytes.split_off(..length)?)).ok()?;
    number.try_into().ok()
}

/// A key that is not a string becomes its JSON text.
fn match_entries(entries: &[(Cbor, Cbor)], bytes: &mut &[u8], key_levels: u8) -> Option<Value> {
    let mut object = Object::new();
    for (key, value) in entries {
        let key = match_cbor(key, bytes, key_levels.checked_sub(1)?)?;
        let name = key.as_str().map_or_else(|| key.to_string(), str::to_owned);

        // An object would hide one of the keys `1` and `"1"`.
        if object.insert(name, match_cbor(value, bytes, key_levels)?).is_some() {
            return None;
        }
    }
    Some(object.into())
}

/// JSON has no infinite numbers.
fn float(number: f64) -> Value {
    if number.is_finite() { number.into() } else { number.to_string().into() }
}

/// How deeply keys may contain keys. Each level doubles the backslashes in their text.
const MAX_KEY_LEVELS: u8 = 3;

const CBOR_F32: u8 = 0xfa;

/// The tags of a `Date`, a `Set` and a `Map` of TypeScript, with their encodings.
const TAGS: [(u64, &[u8]); 3] = [(0, DATE_TAG), (258, SET_TAG), (259, ANY_KEYS_TAG)];
pub(crate) const DATE_TAG: &[u8] = &[0xc0];
pub(crate) const SET_TAG: &[u8] = &[0xd9, 1, 2];
pub(crate) const ANY_KEYS_TAG: &[u8] = &[0xd9, 1, 3];
