//! Keys and values of clients: JSON on the command line, and CBOR in the group.

use cbor4ii::core::Value as Item;
use cbor4ii::core::dec::Decode;
use cbor4ii::core::types::Bytes;
use cbor4ii::core::utils::SliceReader;
use hamok::codecs::{Codec, Shape, TupleCodec};
use hamok::internal::describe::Type;
use hamok::{Cbor, EncodeError, Map, ValueError};
use serde::de::DeserializeSeed;
use serde_json::Value;

use crate::cbor::{Converter, Numbers, encode};
use crate::readable::decode;

/// A key or a value in CBOR.
#[derive(Clone)]
pub(crate) struct Data(pub(crate) Vec<u8>);

/// Only maps with tuples as keys have prefixes. The first element is the whole encoded key.
pub(crate) type Key = (Data, ());

pub(crate) type DataMap = Map<Key, Data, Encoded>;

/// The codec that changes nothing, and shares maps with [`Cbor`].
pub(crate) enum Encoded {}

/// Like `Encoded`, but it refuses data without a recorded codec.
pub(crate) enum Recorded {}

/// The codec that changes nothing, and states no types.
pub(crate) enum Raw {}

pub(crate) const OTHER_TYPES: &str = "the collection has other types than CBOR; read it with `hamok dump`, \
    or create one whose handle in Rust names no codec";

pub(crate) const NOT_RECORDED: &str = "the collection is not recorded as CBOR, which needs format version 9; \
    read its bytes with `hamok get --hex`, or let a program that names its codec write it";

impl Data {
    pub(crate) fn of_text(text: &str) -> Self {
        Self(encode(&text))
    }

    pub(crate) fn of_bytes(bytes: &[u8]) -> Self {
        Self(encode(&Bytes(bytes)))
    }

    pub(crate) fn of_value(value: &Value, numbers: Numbers) -> Self {
        let mut converter = Converter::new(usize::MAX, numbers);
        converter.deserialize(value).expect("it has no limit");
        Self(converter.bytes)
    }

    /// Returns the byte string, if the data is nothing else.
    pub(crate) fn as_bytes(&self) -> Option<&[u8]> {
        let Bytes(bytes) = Bytes::<&[u8]>::decode(&mut SliceReader::new(&self.0)).ok()?;
        (Self::of_bytes(bytes).0 == self.0).then_some(bytes)
    }

    /// Returns the string, if the data is nothing else.
    pub(crate) fn as_text(&self) -> Option<&str> {
        let text = <&str>::decode(&mut SliceReader::new(&self.0)).ok()?;
        (Self::of_text(text).0 == self.0).then_some(text)
    }

    pub(crate) fn to_json(&self) -> Option<Value> {
        decode(&Type::of("CBOR"), &self.0)
    }

    /// Whether `get` prints this data and that of the JSON `other` alike.
    pub(crate) fn looks_like(&self, other: &Self) -> bool {
        let Some(json) = self.to_json() else { return false };
        Self::of_value(&json, Numbers::ByValue).0 == other.0
            || Self::of_value(&json, Numbers::AsTyped).0 == other.0
    }

    /// Whether a program would read another type after the data has been printed and stored again.
    pub(crate) fn loses_type_in_json(&self) -> bool {
        let Ok(item) = Item::decode(&mut SliceReader::new(&self.0)) else { return false };
        // A `bigint` of TypeScript has more bytes than the same `number`.
        !is_json(&item) || encode(&item).len() < self.0.len()
    }

    /// Sets the field `name` of an object, or `name_hex` if JSON cannot express the data.
    pub(crate) fn add_to(&self, object: &mut Value, name: &str) {
        match self.to_json() {
            Some(value) => object[name] = value,
            None => object[format!("{name}_hex")] = hex::encode(&self.0).into(),
        }
    }
}

#[expect(clippy::wildcard_enum_match_arm, reason = "the enum is not exhaustive")]
fn is_json(item: &Item) -> bool {
    match item {
        Item::Null | Item::Bool(_) | Item::Integer(_) | Item::Text(_) => true,
        Item::Float(number) => number.is_finite(),
        Item::Array(items) => items.iter().all(is_json),
        Item::Map(entries) => {
            entries.iter().all(|(name, field)| matches!(name, Item::Text(_)) && is_json(field))
        }
        _ => false,
    }
}

impl Codec<Data> for Encoded {
    fn encode(data: &Data) -> Result<Vec<u8>, EncodeError> {
        Ok(data.0.clone())
    }

    fn decode(bytes: &[u8]) -> Result<Data, ValueError> {
        Ok(Data(bytes.into()))
    }

    fn shape() -> Option<Shape> {
        <Cbor as Codec<()>>::shape()
    }
}

impl Codec<Data> for Recorded {
    const WRITES_CBOR: bool = true;
    const IS_DEFAULT: bool = true;

    fn encode(data: &Data) -> Result<Vec<u8>, EncodeError> {
        Encoded::encode(data)
    }

    fn decode(bytes: &[u8]) -> Result<Data, ValueError> {
        Encoded::decode(bytes)
    }

    fn shape() -> Option<Shape> {
        <Encoded as Codec<Data>>::shape()
    }
}

impl Codec<Data> for Raw {
    fn encode(data: &Data) -> Result<Vec<u8>, EncodeError> {
        Encoded::encode(data)
    }

    fn decode(bytes: &[u8]) -> Result<Data, ValueError> {
        Encoded::decode(bytes)
    }
}

impl Codec<Key> for Encoded {
    fn encode(key: &Key) -> Result<Vec<u8>, EncodeError> {
        Self::encode(&key.0)
    }

    fn decode(bytes: &[u8]) -> Result<Key, ValueError> {
        Ok((Data(bytes.into()), ()))
    }

    fn shape() -> Option<Shape> {
        <Self as Codec<Data>>::shape()
    }
}

impl TupleCodec for Encoded {
    fn tuple_header(_: u8) -> Vec<u8> {
        Vec::new()
    }
}
