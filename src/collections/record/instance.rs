//! Conversion between a struct and its separately encoded fields.
//!
//! The conversion uses serde. Only a struct with named fields is supported.

use alloc::borrow::ToOwned;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt;

use serde::de::value::StrDeserializer;
use serde::de::{DeserializeOwned, DeserializeSeed, Deserializer, MapAccess, Visitor};
use serde::ser::{Impossible, Serialize, SerializeStruct, Serializer};

use super::field_codec::{FieldCodec, Reader};
use crate::collections::cbor_tags::without_tags;
use crate::collections::checked_postcard::Written;
use crate::collections::codec::{EncodeError, ValueError};
use crate::types::{Bytes, KeyValue};

/// A field of a struct.
#[derive(Debug)]
pub(super) struct EncodedField {
    pub(super) name: &'static str,
    pub(super) entry: KeyValue,
    /// `None` for CBOR.
    pub(super) written: Option<Written>,
}

/// Encodes the fields of a struct, in their order. Fields that it skips when it is serialized are
/// omitted.
pub(super) fn to_fields<T: Serialize + ?Sized>(
    instance: &T,
    codec: FieldCodec,
) -> Result<Vec<EncodedField>, EncodeError> {
    instance.serialize(FieldSerializer { codec, fields: Vec::new() }).map_err(|error| match error {
        FieldError::NotAStruct => EncodeError::NotAStruct,
        FieldError::Instance(_)
        | FieldError::Missing(_)
        | FieldError::Duplicate(_)
        | FieldError::Custom(_) => EncodeError::Unencodable,
    })
}

/// Why fields cannot be converted into a struct.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum InstanceError {
    /// A required field has no value.
    Missing {
        /// The name of the first such field, in the order of the struct.
        field: String,
        /// The names of all fields without a value. They include `field`, optional fields and
        /// aliases.
        unset: Vec<String>,
    },
    /// The value of a field cannot be decoded.
    Value {
        /// The name of the field.
        field: String,
        /// Why.
        reason: ValueError,
    },
    /// The struct's `Deserialize` implementation rejects the decoded values. (An error from the
    /// `Deserialize` implementation of a field is [`InstanceError::Value`] instead.)
    Refused {
        /// The message of the implementation.
        reason: String,
    },
    /// The type is not a struct with named fields.
    NotAStruct,
}

/// A field that a struct has not read, because it has read the same field under another name.
#[derive(Clone, Copy, Debug)]
pub(super) struct Superseded {
    pub(super) stored_as: &'static str,
    /// The name of the field in the struct.
    pub(super) field: &'static str,
}

/// Builds a struct from the fields of a record. Of a field and its aliases, the last one counts.
pub(super) fn from_fields<T: DeserializeOwned>(
    codec: FieldCodec,
    stored: &[KeyValue],
) -> Result<(T, Vec<Superseded>), InstanceError> {
    let names = field_names::<T>()?;
    let mut fields = Vec::new();
    for entry in stored.iter().rev() {
        let Some(name) = names.iter().find(|name| name.as_bytes() == entry.key()) else { continue };
        let plain = (codec == FieldCodec::Cbor).then(|| without_tags(entry.value())).flatten();
        fields.push((*name, plain.map_or_else(|| entry.value_bytes(), Bytes::from)));
    }

    let mut superseded = Vec::new();
    let mut read = |reader| read_fields(names, &mut fields, &mut superseded, reader);
    let instance = match codec {
        FieldCodec::Postcard => read(Reader::Postcard),
        FieldCodec::Cbor => read(Reader::ExactCbor).or_else(|_| read(Reader::ConvertedCbor)),
    };
    Ok((instance?, superseded))
}

fn read_fields<T: DeserializeOwned>(
    names: &[&str],
    fields: &mut Vec<(&'static str, Bytes)>,
    superseded: &mut Vec<Superseded>,
    reader: Reader,
) -> Result<T, InstanceError> {
    loop {
        let mut rest = Fields { reader, rest: fields, current: None };
        let error = match T::deserialize(StructDeserializer(&mut rest)) {
            Ok(instance) => return Ok(instance),
            Err(error) => error,
        };

        // Serde does not list the aliases of a field, but rejects the second of its names.
        let current = rest.current.map(|(name, _)| *name);
        if let (FieldError::Duplicate(field), Some(stored_as)) = (&error, current) {
            superseded.push(Superseded { stored_as, field });
            fields.retain(|(name, _)| *name != stored_as);
            continue;
        }

        return Err(match error {
            FieldError::Instance(error) => error,
            FieldError::NotAStruct => InstanceError::NotAStruct,
            FieldError::Missing(field) => {
                let is_unset = |name: &&&str| !fields.iter().any(|(held, _)| held == *name);
                let unset = names.iter().filter(is_unset).map(ToString::to_string);
                InstanceError::Missing { field: field.to_owned(), unset: unset.collect() }
            }
            FieldError::Duplicate(_) | FieldError::Custom(_) => {
                InstanceError::Refused { reason: error.to_string() }
            }
        });
    }
}

/// Returns the names of the fields of a struct.
pub(super) fn field_names<T: DeserializeOwned>() -> Result<&'static [&'static str], InstanceError> {
    let mut found = None;
    drop(T::deserialize(NameReader { found: &mut found }));
    found.ok_or(InstanceError::NotAStruct)
}

/// An error inside serde.
#[derive(Debug)]
pub(super) enum FieldError {
    Instance(InstanceError),
    NotAStruct,
    Missing(&'static str),
    Duplicate(&'static str),
    Custom(String),
}

impl fmt::Display for FieldError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Instance(error) => error.fmt(f),
            Self::NotAStruct => InstanceError::NotAStruct.fmt(f),
            Self::Missing(field) => write!(f, "field `{field}` has no value"),
            Self::Duplicate(field) => write!(f, "field `{field}` has two values"),
            Self::Custom(reason) => f.write_str(reason),
        }
    }
}

impl core::error::Error for FieldError {}

impl serde::ser::Error for FieldError {
    fn custom<T: fmt::Display>(message: T) -> Self {
        Self::Custom(message.to_string())
    }
}

impl serde::de::Error for FieldError {
    fn custom<T: fmt::Display>(message: T) -> Self {
        Self::Custom(message.to_string())
    }

    fn missing_field(field: &'static str) -> Self {
        Self::Missing(field)
    }

    fn duplicate_field(field: &'static str) -> Self {
        Self::Duplicate(field)
    }
}

/// Serializes a struct into its fields.
struct FieldSerializer {
    codec: FieldCodec,
    fields: Vec<EncodedField>,
}

impl SerializeStruct for FieldSerializer {
    type Ok = Vec<EncodedField>;
    type Error = FieldError;

    fn serialize_field<T: Serialize + ?Sized>(
        &mut self,
        name: &'static str,
        value: &T,
    ) -> Result<(), FieldError> {
        let mut bytes = Vec::new();
        let written = self.codec.write(value, &mut bytes).map_err(serde::ser::Error::custom)?;
        self.fields.push(EncodedField {
            name,
            entry: KeyValue::new(name.as_bytes(), &bytes),
            written,
        });
        Ok(())
    }

    fn end(self) -> Result<Self::Ok, FieldError> {
        Ok(self.fields)
    }
}

/// Implements the serializer methods for everything that is not a struct.
macro_rules! reject {
    ($($method:ident($($argument:ty),*) -> $result:ty;)*) => {
        $(fn $method(self, $(_: $argument),*) -> Result<$result, FieldError> {
            Err(FieldError::NotAStruct)
        })*
    };
}

impl Serializer for FieldSerializer {
    type Ok = Vec<EncodedField>;
    type Error = FieldError;
    type SerializeSeq = Impossible<Self::Ok, FieldError>;
    type SerializeTuple = Impossible<Self::Ok, FieldError>;
    type SerializeTupleStruct = Impossible<Self::Ok, FieldError>;
    type SerializeTupleVariant = Impossible<Self::Ok, FieldError>;
    type SerializeMap = Impossible<Self::Ok, FieldError>;
    type SerializeStruct = Self;
    type SerializeStructVariant = Impossible<Self::Ok, FieldError>;

    fn serialize_struct(self, _: &'static str, _: usize) -> Result<Self, FieldError> {
        Ok(self)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(
        self,
        _: &'static str,
        value: &T,
    ) -> Result<Self::Ok, FieldError> {
        value.serialize(self)
    }

    reject! {
        serialize_bool(bool) -> Self::Ok;
        serialize_i8(i8) -> Self::Ok;
        serialize_i16(i16) -> Self::Ok;
        serialize_i32(i32) -> Self::Ok;
        serialize_i64(i64) -> Self::Ok;
        serialize_u8(u8) -> Self::Ok;
        serialize_u16(u16) -> Self::Ok;
        serialize_u32(u32) -> Self::Ok;
        serialize_u64(u64) -> Self::Ok;
        serialize_f32(f32) -> Self::Ok;
        serialize_f64(f64) -> Self::Ok;
        serialize_char(char) -> Self::Ok;
        serialize_str(&str) -> Self::Ok;
        serialize_bytes(&[u8]) -> Self::Ok;
        serialize_none() -> Self::Ok;
        serialize_unit() -> Self::Ok;
        serialize_unit_struct(&'static str) -> Self::Ok;
        serialize_unit_variant(&'static str, u32, &'static str) -> Self::Ok;
        serialize_seq(Option<usize>) -> Self::SerializeSeq;
        serialize_tuple(usize) -> Self::SerializeTuple;
        serialize_tuple_struct(&'static str, usize) -> Self::SerializeTupleStruct;
        serialize_tuple_variant(&'static str, u32, &'static str, usize)
            -> Self::SerializeTupleVariant;
        serialize_map(Option<usize>) -> Self::SerializeMap;
        serialize_struct_variant(&'static str, u32, &'static str, usize)
            -> Self::SerializeStructVariant;
    }

    fn serialize_some<T: Serialize + ?Sized>(self, _: &T) -> Result<Self::Ok, FieldError> {
        Err(FieldError::NotAStruct)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: &'static str,
        _: u32,
        _: &'static str,
        _: &T,
    ) -> Result<Self::Ok, FieldError> {
        Err(FieldError::NotAStruct)
    }
}

/// Deserializes a struct from its fields.
pub(super) struct StructDeserializer<F>(pub(super) F);

impl<'de, F: MapAccess<'de, Error = FieldError>> Deserializer<'de> for StructDeserializer<F> {
    type Error = FieldError;

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, FieldError> {
        visitor.visit_map(self.0)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, FieldError> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, FieldError> {
        Err(FieldError::NotAStruct)
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf option
        unit unit_struct seq tuple tuple_struct map enum identifier ignored_any
    }
}

/// The remaining fields, and the one whose name was read last.
struct Fields<'de> {
    reader: Reader,
    rest: &'de [(&'static str, Bytes)],
    current: Option<&'de (&'static str, Bytes)>,
}

impl<'de> MapAccess<'de> for Fields<'de> {
    type Error = FieldError;

    fn next_key_seed<K: DeserializeSeed<'de>>(
        &mut self,
        seed: K,
    ) -> Result<Option<K::Value>, FieldError> {
        let Some((field, rest)) = self.rest.split_first() else { return Ok(None) };
        self.rest = rest;
        self.current = Some(field);
        seed.deserialize(StrDeserializer::new(field.0)).map(Some)
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(
        &mut self,
        seed: V,
    ) -> Result<V::Value, FieldError> {
        let (name, bytes) = self.current.take().expect("a value follows its name");
        let error =
            |reason| FieldError::Instance(InstanceError::Value { field: name.to_string(), reason });
        self.reader.read(seed, bytes).map_err(error)
    }
}

/// Records the names of the fields of a struct, then fails.
struct NameReader<'a> {
    found: &'a mut Option<&'static [&'static str]>,
}

impl<'de> Deserializer<'de> for NameReader<'_> {
    type Error = FieldError;

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        _: V,
    ) -> Result<V::Value, FieldError> {
        *self.found = Some(fields);
        Err(FieldError::NotAStruct)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, FieldError> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, FieldError> {
        Err(FieldError::NotAStruct)
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf option
        unit unit_struct seq tuple tuple_struct map enum identifier ignored_any
    }
}

impl fmt::Display for InstanceError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Missing { field, .. } => write!(f, "field `{field}` has no value"),
            Self::Value { field, reason } => {
                write!(f, "field `{field}` cannot be decoded: {reason}")
            }
            Self::Refused { reason } => {
                write!(f, "the struct rejects the values: {reason}")
            }
            Self::NotAStruct => f.write_str("the type is not a struct with named fields"),
        }
    }
}

impl core::error::Error for InstanceError {}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeMap;
    use alloc::vec;

    use serde::{Deserialize, Serialize};

    use super::*;

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Profile {
        name: String,
        age: u32,
        town: Option<String>,
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        tags: Vec<u8>,
    }

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Wrapped(Profile);

    fn profile(tags: Vec<u8>) -> Profile {
        Profile { name: String::new(), age: 0, town: None, tags }
    }

    fn fields<T: Serialize>(instance: &T) -> BTreeMap<Bytes, Bytes> {
        to_fields(instance, FieldCodec::Postcard)
            .unwrap()
            .iter()
            .map(|field| field.entry.to_bytes())
            .collect()
    }

    fn put<T: DeserializeOwned>(fields: &BTreeMap<Bytes, Bytes>) -> Result<T, InstanceError> {
        let stored: Vec<_> =
            fields.iter().map(|(name, value)| KeyValue::new(name, value)).collect();
        from_fields(FieldCodec::Postcard, &stored).map(|(instance, _)| instance)
    }

    #[test]
    fn a_struct_is_put_together_as_it_was_taken_apart() {
        for tags in [vec![], vec![7]] {
            let held = fields(&profile(tags.clone()));
            assert_eq!(held.len(), 3 + usize::from(!tags.is_empty()));
            assert_eq!(put(&held), Ok(profile(tags.clone())));
            assert_eq!(put(&held), Ok(Wrapped(profile(tags))));
        }
        assert_eq!(field_names::<Wrapped>(), Ok(&["name", "age", "town", "tags"][..]));
        assert_eq!(fields(&Wrapped(profile(vec![]))), fields(&profile(vec![])));
    }

    #[test]
    fn what_is_missing_or_unreadable_is_named() {
        let mut held = fields(&profile(vec![]));
        held.remove(b"name".as_slice());
        held.remove(b"age".as_slice());
        let missing: Result<Profile, _> = put(&held);
        let unset = vec!["name".into(), "age".into(), "tags".into()];
        assert_eq!(missing, Err(InstanceError::Missing { field: "name".into(), unset }));
        held.insert(b"name".as_slice().into(), b"\0".as_slice().into());
        let unset = vec!["age".into(), "tags".into()];
        assert_eq!(
            put::<Wrapped>(&held),
            Err(InstanceError::Missing { field: "age".into(), unset })
        );
        let mut held = fields(&profile(vec![]));
        held.insert(b"age".as_slice().into(), b"\x01\x02".as_slice().into());
        let reason = ValueError::LeftOver { bytes: 1 };
        let field = String::from("age");
        assert_eq!(put::<Profile>(&held), Err(InstanceError::Value { field, reason }));
    }

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    #[serde(try_from = "Range")]
    struct Ascending(Range);

    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    struct Range {
        #[serde(alias = "from")]
        start: u8,
        end: u8,
    }

    impl TryFrom<Range> for Ascending {
        type Error = &'static str;

        fn try_from(range: Range) -> Result<Self, Self::Error> {
            if range.start <= range.end { Ok(Self(range)) } else { Err("it descends") }
        }
    }

    #[test]
    fn what_a_struct_does_not_take_is_told_in_its_words() {
        let refused = |reason: &str| InstanceError::Refused { reason: reason.into() };
        let mut held = fields(&Range { start: 3, end: 2 });
        assert_eq!(put::<Ascending>(&held), Err(refused("it descends")));
        held.insert(b"start".as_slice().into(), b"\x01".as_slice().into());
        assert_eq!(put(&held), Ok(Ascending(Range { start: 1, end: 2 })));
    }

    #[test]
    fn fields_that_the_struct_does_not_know_are_left_alone() {
        let mut held = fields(&profile(vec![]));
        held.insert(b"later".as_slice().into(), Bytes::default());
        assert_eq!(put(&held), Ok(profile(vec![])));
    }

    #[test]
    fn only_structs_have_fields() {
        assert_eq!(to_fields(&7, FieldCodec::Postcard).err(), Some(EncodeError::NotAStruct));
        assert_eq!(
            to_fields(&Some(profile(vec![])), FieldCodec::Postcard).err(),
            Some(EncodeError::NotAStruct)
        );
        assert_eq!(
            to_fields(&BTreeMap::from([("a", 1)]), FieldCodec::Postcard).err(),
            Some(EncodeError::NotAStruct)
        );
        assert_eq!(field_names::<(u8, u8)>(), Err(InstanceError::NotAStruct));
        assert_eq!(put::<u8>(&BTreeMap::new()), Err(InstanceError::NotAStruct));
    }
}
