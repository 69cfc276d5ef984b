//! Converts JSON to CBOR as the default codec of TypeScript does, since the group compares bytes.
//!
//! It builds no tree, which would take up to forty times the size of the text.

use std::fmt;
use std::ops::Range;

use cbor4ii::core::dec::Decode;
use cbor4ii::core::enc::Encode;
use cbor4ii::core::types::{Array, Map, Null};
use cbor4ii::core::utils::{BufWriter, SliceReader};
use serde::de::{self, DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};

/// Appends each value that it visits, and fails beyond its limit.
pub(crate) struct Converter {
    pub(crate) bytes: Vec<u8>,
    limit: usize,
    numbers: Numbers,
    pub(crate) is_too_large: bool,
    /// Whether an object has repeated a name.
    pub(crate) repeats_name: bool,
}

/// Which part of a number must be kept.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Numbers {
    /// Its text, since `1.10` or `1.0` may be the name of a release. So `1.0` remains a float, unlike in TypeScript.
    AsTyped,
    /// Only its value. `1.0` becomes the integer 1.
    ByValue,
}

/// The greatest whole number that JavaScript writes as an integer.
const MAX_SAFE_INTEGER: f64 = ((1_u64 << 53) - 1) as f64;

impl Converter {
    pub(crate) fn new(limit: usize, numbers: Numbers) -> Self {
        Self { bytes: Vec::new(), limit, numbers, is_too_large: false, repeats_name: false }
    }

    fn make_room<E: de::Error>(&mut self, length: usize) -> Result<(), E> {
        self.is_too_large = length > self.limit.saturating_sub(self.bytes.len());
        if self.is_too_large { Err(E::custom("the value is too large")) } else { Ok(()) }
    }

    fn append<E: de::Error>(&mut self, item: &impl Encode) -> Result<(), E> {
        self.insert(self.bytes.len(), &encode(item))
    }

    fn insert<E: de::Error>(&mut self, position: usize, bytes: &[u8]) -> Result<(), E> {
        self.make_room(bytes.len())?;
        self.bytes.splice(position..position, bytes.iter().copied());
        Ok(())
    }

    /// Returns the name with which an encoded field begins.
    fn name_of(&self, field: &Range<usize>) -> &str {
        <&str>::decode(&mut SliceReader::new(&self.bytes[field.clone()]))
            .expect("a name is a string")
    }
}

impl<'de> DeserializeSeed<'de> for &mut Converter {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, json: D) -> Result<(), D::Error> {
        json.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for &mut Converter {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JSON")
    }

    fn visit_unit<E: de::Error>(self) -> Result<(), E> {
        self.append(&Null)
    }

    fn visit_bool<E: de::Error>(self, flag: bool) -> Result<(), E> {
        self.append(&flag)
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<(), E> {
        self.append(&number)
    }

    fn visit_i64<E: de::Error>(self, number: i64) -> Result<(), E> {
        self.append(&number)
    }

    fn visit_f64<E: de::Error>(self, number: f64) -> Result<(), E> {
        let is_integer = number.fract() == 0.0 && number.abs() <= MAX_SAFE_INTEGER;
        if is_integer && self.numbers == Numbers::ByValue {
            return self.append(&(number as i64));
        }
        self.append(&number)
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<(), E> {
        self.make_room(text.len())?;
        self.append(&text)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut values: A) -> Result<(), A::Error> {
        let start = self.bytes.len();
        let mut count = 0;
        while values.next_element_seed(&mut *self)?.is_some() {
            count += 1;
        }

        let mut header = BufWriter::new(Vec::new());
        Array::bounded(count, &mut header).expect("it is written to memory");
        self.insert(start, header.buffer())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut object: A) -> Result<(), A::Error> {
        let start = self.bytes.len();
        let mut fields = Vec::new();
        let mut next = start;
        while object.next_key_seed(&mut *self)?.is_some() {
            object.next_value_seed(&mut *self)?;
            fields.push(next..self.bytes.len());
            next = self.bytes.len();
        }

        fields.sort_by(|one, other| {
            self.name_of(one).encode_utf16().cmp(self.name_of(other).encode_utf16())
        });
        self.repeats_name |=
            fields.array_windows().any(|[one, next]| self.name_of(one) == self.name_of(next));

        let mut header = BufWriter::new(Vec::new());
        Map::bounded(fields.len(), &mut header).expect("it is written to memory");
        let mut sorted = header.into_inner();
        for field in fields {
            sorted.extend_from_slice(&self.bytes[field]);
        }
        self.bytes.truncate(start);
        self.insert(start, &sorted)
    }
}

pub(crate) fn encode(item: &impl Encode) -> Vec<u8> {
    let mut bytes = BufWriter::new(Vec::new());
    item.encode(&mut bytes).expect("it is written to memory");
    bytes.into_inner()
}
