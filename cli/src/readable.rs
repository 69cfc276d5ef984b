//! Decodes keys and values by the [shape](hamok::Shape) that their collection has recorded.
//!
//! A value only counts as readable if encoding it again gives the same bytes.

use cbor4ii::core::Value as Cbor;
use cbor4ii::core::dec::Decode;
use cbor4ii::core::enc::Encode;
use cbor4ii::core::utils::{BufWriter, SliceReader};
use hamok::{Ascending, Descending, SortedNumber};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

pub(crate) enum Type<'a> {
    /// UTF-8 without a length.
    Text,
    /// A type without parts, or one that is not known.
    Simple(&'a str),
    /// The opening bracket, and the parts with their names.
    Compound(&'a str, Vec<(&'a str, Type<'a>)>),
}

const BRACKETS: [(&str, char); 8] = [
    ("Ascending<", '>'),
    ("Descending<", '>'),
    ("Option<", '>'),
    ("Map<", '>'),
    ("[", ']'),
    ("(", ')'),
    ("{", '}'),
    ("enum {", '}'),
];
const MAX_DEPTH: usize = 64;

impl<'a> Type<'a> {
    pub(crate) fn of(mut shape: &'a str) -> Self {
        Self::parse(&mut shape, MAX_DEPTH).filter(|_| shape.is_empty()).unwrap_or(Self::Simple("?"))
    }

    pub(crate) fn decode(&self, mut bytes: &[u8]) -> Option<Value> {
        self.read(&mut bytes).filter(|_| bytes.is_empty())
    }

    fn parse(text: &mut &'a str, depth: usize) -> Option<Self> {
        let Some((open, close)) = BRACKETS.into_iter().find(|(open, _)| skip(text, open)) else {
            return Some(Self::Simple(word(text)));
        };
        let mut parts = Vec::new();
        while !text.starts_with(close) && (parts.is_empty() || skip(text, ", ")) {
            let name = if close == '}' { word(text) } else { "" };
            skip(text, ": ");
            parts.push((name, Self::parse(text, depth.checked_sub(1)?)?));
        }
        *text = text.strip_prefix(close)?;
        Some(Self::Compound(open, parts))
    }

    fn read(&self, bytes: &mut &[u8]) -> Option<Value> {
        let (open, parts) = match self {
            Self::Text => return Some(str::from_utf8(std::mem::take(bytes)).ok()?.into()),
            Self::Simple(name) => return simple(name, bytes),
            Self::Compound(open, parts) => (*open, parts.as_slice()),
        };
        let tuple = |bytes: &mut &[u8]| match parts {
            [] => Some(Value::Null),
            [(_, only)] => only.read(bytes),
            _ => parts.iter().map(|(_, part)| part.read(bytes)).collect(),
        };
        match open {
            "Option<" if !take::<bool>(bytes)? => Some(Value::Null),
            "Ascending<" | "Descending<" => match parts {
                [(_, Self::Simple(name))] => sorted(open == "Descending<", name, bytes),
                _ => None,
            },
            "[" | "Map<" => {
                let length = take::<usize>(bytes).filter(|length| *length <= bytes.len())?;
                (0..length).map(|_| tuple(bytes)).collect()
            }
            "{" => parts.iter().map(|(name, part)| Some((*name, part.read(bytes)?))).collect(),
            "enum {" => match parts.get(take::<usize>(bytes)?)? {
                (name, Self::Simple("")) => Some(json!(name)),
                (name, part) => Some(json!({ *name: part.read(bytes)? })),
            },
            _ => tuple(bytes),
        }
    }
}

fn skip(text: &mut &str, prefix: &str) -> bool {
    text.strip_prefix(prefix).map(|rest| *text = rest).is_some()
}

fn word<'a>(text: &mut &'a str) -> &'a str {
    let (word, rest) =
        text.split_at(text.find([',', ':', '>', ']', ')', '}']).unwrap_or(text.len()));
    *text = rest;
    word
}

fn simple(name: &str, bytes: &mut &[u8]) -> Option<Value> {
    Some(match name {
        "bool" => take::<bool>(bytes)?.into(),
        "u8" => take::<u8>(bytes)?.into(),
        "i8" => take::<i8>(bytes)?.into(),
        "u16" | "u32" | "u64" => take::<u64>(bytes)?.into(),
        "i16" | "i32" | "i64" => take::<i64>(bytes)?.into(),
        "u128" => take::<u128>(bytes)?.to_string().into(),
        "i128" => take::<i128>(bytes)?.to_string().into(),
        "f32" => float(take::<f32>(bytes)?.into()),
        "f64" => float(take(bytes)?),
        "char" | "String" => take::<String>(bytes)?.into(),
        "CBOR" => {
            let value = Cbor::decode(&mut SliceReader::new(bytes)).ok()?;
            match_cbor(&value, bytes)?
        }
        _ => return None,
    })
}

/// Reads a sorted number. The smaller types are encoded like the largest one.
fn sorted(is_descending: bool, name: &str, bytes: &mut &[u8]) -> Option<Value> {
    fn number<T: SortedNumber>(is_descending: bool, bytes: &mut &[u8]) -> Option<T> {
        Some(if is_descending {
            take::<Descending<T>>(bytes)?.0
        } else {
            take::<Ascending<T>>(bytes)?.0
        })
    }
    Some(match name {
        "u8" | "u16" | "u32" | "u64" => number::<u64>(is_descending, bytes)?.into(),
        "i8" | "i16" | "i32" | "i64" => number::<i64>(is_descending, bytes)?.into(),
        "f32" | "f64" => float(number(is_descending, bytes)?),
        _ => return None,
    })
}

/// Reads a value of postcard.
fn take<T: Serialize + DeserializeOwned>(bytes: &mut &[u8]) -> Option<T> {
    let value = postcard::from_bytes(bytes).ok()?;
    *bytes = bytes.strip_prefix(&*postcard::to_allocvec(&value).ok()?)?;
    Some(value)
}

/// Converts a value to JSON, and removes its encoding from the start of the bytes.
///
/// It compares part by part, since a decoded value has lost the sizes of its floats.
fn match_cbor(value: &Cbor, bytes: &mut &[u8]) -> Option<Value> {
    use cbor4ii::core::types::{Array, Map};

    let mut start = BufWriter::new(Vec::new());
    if let Cbor::Array(values) = value {
        Array::bounded(values.len(), &mut start).ok()?;
        *bytes = bytes.strip_prefix(start.buffer())?;
        return values.iter().map(|value| match_cbor(value, bytes)).collect();
    }
    if let Cbor::Map(entries) = value {
        Map::bounded(entries.len(), &mut start).ok()?;
        *bytes = bytes.strip_prefix(start.buffer())?;
        let entries = entries.iter().map(|(key, value)| {
            let key = match_cbor(key, bytes)?;
            Some((
                key.as_str().map_or_else(|| key.to_string(), str::to_owned),
                match_cbor(value, bytes)?,
            ))
        });
        return entries.collect();
    }
    if let Cbor::Tag(tag, content) = value {
        let (_, head) = TAGS.iter().find(|(known, _)| known == tag)?;
        *bytes = bytes.strip_prefix(*head)?;
        return match_cbor(content, bytes);
    }
    let number = if let Cbor::Float(number) = value { Some(*number) } else { None };
    match number.filter(|_| bytes.first() == Some(&CBOR_F32)) {
        Some(number) => (number as f32).encode(&mut start).ok()?,
        None => value.encode(&mut start).ok()?,
    }
    *bytes = bytes.strip_prefix(start.buffer())?;
    number.map(float).or_else(|| serde_json::to_value(value).ok())
}

/// JSON has no infinite numbers.
fn float(number: f64) -> Value {
    if number.is_finite() { number.into() } else { number.to_string().into() }
}

const CBOR_F32: u8 = 0xfa;

/// The tags of a `Date`, a `Set` and a `Map` of TypeScript, with their encodings.
const TAGS: [(u64, &[u8]); 3] = [(0, &[0xc0]), (258, &[0xd9, 1, 2]), (259, &[0xd9, 1, 3])];
