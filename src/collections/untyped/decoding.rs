//! Decodes keys and values by the [shape](crate::codecs::Shape) of their collection.
//!
//! A value of postcard only counts as readable if encoding it again gives the same bytes.

use alloc::boxed::Box;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use cbor4ii::core::dec::{Decode, Read};
use cbor4ii::core::utils::SliceReader;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::value::Value;
use crate::collections::map::sorted_keys::{Ascending, Descending, SortedNumber};

/// The type of a key or a value.
#[derive(Clone, Debug, Default)]
pub enum Type {
    /// Its values cannot be decoded.
    #[default]
    Unknown,
    /// UTF-8 without a length.
    Text,
    /// A type without parts, by its name.
    Simple(String),
    /// The opening bracket, and the parts with their names.
    Compound(&'static str, Vec<(String, Type)>),
}

impl Type {
    /// Parses the shape of one type.
    #[must_use]
    pub fn of(mut shape: &str) -> Self {
        Self::parse(&mut shape, MAX_DEPTH).filter(|_| shape.is_empty()).unwrap_or_default()
    }

    /// Parses the shape of a collection, and returns the types of its keys and of its values.
    #[must_use]
    pub fn of_contents(shape: &str) -> (Self, Self) {
        match shape.split_once(" => ") {
            Some((key, value)) => (Self::of(key), Self::of(value)),
            None => (Self::Unknown, Self::of(shape)),
        }
    }

    /// Decodes a value. Returns `None` if the bytes have another type, if the type contains itself, or if
    /// the value would be far larger than its bytes.
    #[must_use]
    pub fn decode(&self, mut bytes: &[u8]) -> Option<Value> {
        let mut budget = Budget::of(bytes);
        self.read(&mut bytes, &mut budget).filter(|_| bytes.is_empty())
    }

    /// Decodes the complete elements at the start of a tuple. Returns their text, which the text of
    /// the whole tuple begins with.
    pub(crate) fn start_of_tuple(&self, mut bytes: &[u8]) -> String {
        let mut budget = Budget::of(bytes);
        let mut text = String::new();
        if let Self::Compound("(", parts) = self {
            text.push('(');
            for (_, part) in parts {
                let Some(element) = part.read(&mut bytes, &mut budget) else { break };
                text += &alloc::format!("{element}, ");
            }
        } else if matches!(self, Self::Simple(name) if name == "CBOR") {
            text.push('[');
            bytes = bytes.get(1..).unwrap_or_default();
            while let Some(element) = self.read(&mut bytes, &mut budget) {
                text += &alloc::format!("{element}, ");
            }
        }
        text
    }

    fn parse(text: &mut &str, depth: usize) -> Option<Self> {
        let Some((open, close)) = BRACKETS.into_iter().find(|(open, _)| skip(text, open)) else {
            return Some(Self::Simple(word(text).into()));
        };

        let mut parts = Vec::new();
        while !text.starts_with(close) && (parts.is_empty() || skip(text, ", ")) {
            let name = if close == '}' { word(text) } else { "" };
            skip(text, ": ");
            parts.push((name.into(), Self::parse(text, depth.checked_sub(1)?)?));
        }
        *text = text.strip_prefix(close)?;
        Some(Self::Compound(open, parts))
    }

    fn read(&self, bytes: &mut &[u8], budget: &mut Budget) -> Option<Value> {
        budget.spend(Budget::PART)?;
        match self {
            Self::Unknown => None,
            Self::Text => Some(Value::Text(str::from_utf8(core::mem::take(bytes)).ok()?.into())),
            Self::Simple(name) => simple(name, bytes),
            Self::Compound(open, parts) => compound(open, parts, bytes, budget),
        }
    }
}

/// Limits the size of a decoded value. Names and `()` take no bytes, so a type such as `[[()]]` needs this.
struct Budget(usize);

impl Budget {
    /// The cost of each part of a value. A name costs its length.
    const PART: usize = 32;
    const PER_BYTE: usize = 256;
    const LEAST: usize = 16 << 10;

    fn of(bytes: &[u8]) -> Self {
        Self(bytes.len().saturating_mul(Self::PER_BYTE).max(Self::LEAST))
    }

    fn spend(&mut self, cost: usize) -> Option<()> {
        self.0 = self.0.checked_sub(cost)?;
        Some(())
    }

    fn copy(&mut self, name: &str) -> Option<String> {
        self.spend(name.len())?;
        Some(name.into())
    }
}

fn skip(text: &mut &str, prefix: &str) -> bool {
    text.strip_prefix(prefix).map(|rest| *text = rest).is_some()
}

fn word<'a>(text: &mut &'a str) -> &'a str {
    let end = text.find([',', ':', '>', ']', ')', '}']).unwrap_or(text.len());
    let (word, rest) = text.split_at(end);
    *text = rest;
    word
}

fn compound(
    open: &str,
    parts: &[(String, Type)],
    bytes: &mut &[u8],
    budget: &mut Budget,
) -> Option<Value> {
    Some(match (open, parts) {
        ("Option<", _) if !take::<bool>(bytes)? => Value::Option(None),
        ("Option<", [(_, content)]) => Value::Option(Some(Box::new(content.read(bytes, budget)?))),
        ("Ascending<" | "Descending<", [(_, Type::Simple(name))]) => {
            sorted(open == "Descending<", name, bytes)?
        }
        ("[", [(_, element)]) => {
            let mut elements = Vec::new();
            for _ in 0..length(bytes)? {
                elements.push(element.read(bytes, budget)?);
            }
            Value::List(elements)
        }
        ("Map<", [(_, key), (_, value)]) => {
            let mut entries = Vec::new();
            for _ in 0..length(bytes)? {
                entries.push((key.read(bytes, budget)?, value.read(bytes, budget)?));
            }
            Value::Map(entries)
        }
        ("(", _) => {
            let mut elements = Vec::new();
            for (_, part) in parts {
                elements.push(part.read(bytes, budget)?);
            }
            Value::Tuple(elements)
        }
        ("{", _) => {
            let mut fields = Vec::new();
            for (name, part) in parts {
                fields.push((budget.copy(name)?, part.read(bytes, budget)?));
            }
            Value::Struct(fields)
        }
        ("enum {", _) => match parts.get(take::<usize>(bytes)?)? {
            (name, Type::Simple(unit)) if unit.is_empty() => {
                Value::Variant(budget.copy(name)?, None)
            }
            (name, part) => {
                Value::Variant(budget.copy(name)?, Some(Box::new(part.read(bytes, budget)?)))
            }
        },
        _ => return None,
    })
}

fn simple(name: &str, bytes: &mut &[u8]) -> Option<Value> {
    Some(match name {
        "bool" => Value::Bool(take(bytes)?),
        "u8" => Value::Unsigned(take::<u8>(bytes)?.into()),
        "i8" => Value::Signed(take::<i8>(bytes)?.into()),
        "u16" | "u32" | "u64" => Value::Unsigned(take(bytes)?),
        "i16" | "i32" | "i64" => Value::Signed(take(bytes)?),
        "u128" => Value::Wide(take::<u128>(bytes)?.to_string()),
        "i128" => Value::Wide(take::<i128>(bytes)?.to_string()),
        "f32" => Value::Float(take::<f32>(bytes)?.into()),
        "f64" => Value::Float(take(bytes)?),
        "char" | "String" => Value::Text(take(bytes)?),
        "CBOR" => {
            let mut reader = SliceReader::new(bytes);
            let item = Decode::decode(&mut reader).ok()?;
            let Ok(rest) = reader.fill(usize::MAX);
            let encoded = bytes.split_off(..bytes.len() - rest.as_ref().len())?;
            Value::Cbor(item, encoded.into())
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
        "u8" | "u16" | "u32" | "u64" => Value::Unsigned(number(is_descending, bytes)?),
        "i8" | "i16" | "i32" | "i64" => Value::Signed(number(is_descending, bytes)?),
        "f32" | "f64" => Value::Float(number(is_descending, bytes)?),
        _ => return None,
    })
}

fn length(bytes: &mut &[u8]) -> Option<usize> {
    take(bytes).filter(|length| *length <= bytes.len())
}

/// Reads a value of postcard.
fn take<T: Serialize + DeserializeOwned>(bytes: &mut &[u8]) -> Option<T> {
    let value = postcard::from_bytes(bytes).ok()?;
    *bytes = bytes.strip_prefix(&*postcard::to_vec(&value).ok()?)?;
    Some(value)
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
