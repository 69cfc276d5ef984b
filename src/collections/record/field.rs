//! Single fields of a record.

use alloc::borrow::Cow;
use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use core::marker::PhantomData;
use core::ops::Deref;
use core::ptr::fn_addr_eq;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::field_codec::{FieldCodec, RecordCodec};
use super::instance::{self, InstanceError};
use super::shapes::{StatedField, recorded_field, types_of_struct};
use crate::collections::call::{Decode, Types};
use crate::collections::codec::{Codec, DefaultCodec, EncodeError, Postcard, ValueError};
use crate::collections::encode_as::{EncodeAs, to_find};
use crate::collections::results::{decode_named, entries};
use crate::collections::trace::trace_fields;
use crate::types::{Bytes, HandleTypes, Index, KeyValue, Name, Shape};

/// A field of a [`Record`](crate::Record): its name, and the type and codec of its value.
///
/// The name is the one that serde uses, after `rename` and `rename_all`. A write with any other name is refused with
/// [`EncodeError::UnknownField`], unless the handle [declares](crate::Record::with_extra_fields) that name.
///
/// A field of the struct must have the struct's type and the codec of the record, since the struct reads it with that codec. Other
/// writes are refused with [`EncodeError::UnreadableField`]. In place of [`Postcard`], your own codec is accepted if
/// it passes its bytes to that codec, and leaves the value unchanged. A field that is not part of the struct can have any codec.
///
/// These checks need a struct that implements `Deserialize`. In generic code, require `T: DeserializeOwned`.
///
/// A `Field` only knows its one name. If a record contains a field under its name and under an `alias`, the struct reads the
/// one that was written last.
pub struct Field<V, C = DefaultCodec> {
    pub(super) name: Cow<'static, str>,
    types: Types<V, V, C>,
}

/// Some fields of a record, as the result of a call.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Fields {
    /// Names and values. Of a field and its alias, the last one counts.
    held: Vec<KeyValue>,
    /// With `Postcard`, the types of the struct that the group has compared. `None` for CBOR.
    postcard_types: Option<HandleTypes>,
}

/// The encoded value of a field, which [`Field::decode`] decodes. It is compared and serialized as its bytes.
#[derive(Clone, Serialize, Deserialize)]
#[serde(transparent)]
pub struct FieldValue {
    bytes: Bytes,
    /// `None` if the program has made it from bytes.
    #[serde(skip)]
    source: Option<Source>,
}

/// The record of a value, and the shape that it has recorded for it.
#[derive(Clone)]
struct Source {
    record: Name,
    shape: Option<Box<str>>,
}

impl FieldValue {
    /// `version` is the index at which the field was written.
    pub(super) fn new(
        record: &Name,
        shape: Option<&Shape>,
        field: &KeyValue,
        version: Index,
    ) -> Self {
        let shape = recorded_field(shape, field.key(), version).map(Box::from);
        Self { bytes: field.value_bytes(), source: Some(Source { record: record.clone(), shape }) }
    }
}

impl<V, C> Field<V, C> {
    /// Returns the field with this name.
    #[must_use]
    pub const fn new(name: &'static str) -> Self {
        Self { name: Cow::Borrowed(name), types: PhantomData }
    }

    /// Returns a field whose name is computed at run time.
    #[must_use]
    pub const fn named(name: String) -> Self {
        Self { name: Cow::Owned(name), types: PhantomData }
    }

    /// Returns the name of the field.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    pub(super) fn key(&self) -> Bytes {
        self.name.as_bytes().into()
    }
}

impl<V, C: Codec<V>> Field<V, C> {
    /// Encodes a value that is only compared with the stored one.
    pub(crate) fn to_find(&self, value: impl EncodeAs<V, C>) -> Result<KeyValue, EncodeError> {
        Ok(KeyValue::new(self.name.as_bytes(), &to_find::<V, C>(value)?))
    }

    /// Decodes a value of this field from an event.
    ///
    /// # Errors
    /// If the value has another codec or type, or cannot be decoded.
    pub fn decode(&self, value: &FieldValue) -> Result<V, ValueError> {
        let Some(Source { record, shape }) = &value.source else { return C::decode(value) };
        self.decode_from(record.as_str(), shape.as_deref(), value)
    }

    /// Decodes a value with this recorded shape.
    pub(super) fn decode_from(
        &self,
        record: &str,
        recorded: Option<&str>,
        value: &[u8],
    ) -> Result<V, ValueError> {
        if !(C::WRITES_CBOR && recorded == Some(Shape::CBOR))
            && let Some(own) = C::shape()
        {
            let stated =
                StatedField { text: own.as_str(), is_main: false, is_default: C::IS_DEFAULT };
            stated.check(record, recorded)?;
        }
        decode_named::<V, C>(self.name.as_bytes(), value)
            .map_err(|error| error.in_collection(record))
    }
}

impl Fields {
    pub(super) fn decoder<T: DeserializeOwned, C: RecordCodec>() -> Decode<Self> {
        |answer| {
            let postcard_types = (C::FIELDS == FieldCodec::Postcard).then(types_of_struct::<T, C>);
            Ok(Self { held: entries(answer)?, postcard_types })
        }
    }

    /// Returns the number of fields that have a value.
    #[must_use]
    pub fn len(&self) -> usize {
        self.held.len()
    }

    /// Returns whether no field has a value.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.held.is_empty()
    }

    /// Iterates over the names of the fields that have a value.
    pub fn names(&self) -> impl Iterator<Item = Cow<'_, str>> {
        self.held.iter().map(|field| String::from_utf8_lossy(field.key()))
    }

    /// Iterates over the names and the encoded values. Only for the engine of the npm package.
    #[doc(hidden)]
    pub fn encoded(&self) -> impl Iterator<Item = (&[u8], &[u8])> {
        self.held.iter().map(|field| (field.key(), field.value()))
    }

    /// Returns the value of a field, if it has one.
    ///
    /// # Errors
    /// If the field has another codec than the record, or the value cannot be decoded. With `Postcard`, also if it has another
    /// type than in the struct of the record.
    pub fn get<V, C: Codec<V>>(&self, field: &Field<V, C>) -> Result<Option<V>, ValueError> {
        let found = self.held.iter().find(|held| held.key() == field.name.as_bytes());
        let Some(found) = found else { return Ok(None) };

        if let Some(expected) = C::shape() {
            let of_struct = self.postcard_types.and_then(|types| (types.shape)());
            check_field(of_struct.as_ref(), found.key(), expected.as_str())?;
        }
        C::decode(found.value()).map(Some)
    }

    /// Converts the fields into a struct.
    ///
    /// # Errors
    /// If a required field is missing, or a value cannot be decoded. With `Postcard`, also if a field has another type than in
    /// the struct of the record.
    pub fn instance<T: DeserializeOwned>(&self) -> Result<T, InstanceError> {
        let Some(types) = self.postcard_types else {
            return Ok(instance::from_fields(FieldCodec::Cbor, &self.held)?.0);
        };

        // To describe a struct takes long, and it is usually that of the record.
        if !fn_addr_eq(types.shape, types_of_struct::<T, Postcard>().shape) {
            let of_struct = (types.shape)();
            for (name, text) in trace_fields::<T>() {
                if self.names().any(|held| held == name) {
                    check_field(of_struct.as_ref(), name.as_bytes(), &text)
                        .map_err(|reason| InstanceError::Value { field: name.into(), reason })?;
                }
            }
        }
        Ok(instance::from_fields(FieldCodec::Postcard, &self.held)?.0)
    }
}

/// Returns an error if a field of [`Fields`] has another shape than `expected`. A struct in CBOR has no shape here.
fn check_field(of_struct: Option<&Shape>, field: &[u8], expected: &str) -> Result<(), ValueError> {
    let stored = of_struct.map_or(Shape::CBOR, |it| it.field(field).unwrap_or(Shape::UNTRACED));
    if Shape::may_be_equal(stored, expected) {
        return Ok(());
    }
    Err(ValueError::OtherShape { stored: Shape::new(stored), expected: Shape::new(expected) })
}

impl From<Bytes> for FieldValue {
    fn from(bytes: Bytes) -> Self {
        Self { bytes, source: None }
    }
}

impl Deref for FieldValue {
    type Target = Bytes;

    fn deref(&self) -> &Bytes {
        &self.bytes
    }
}

impl PartialEq for FieldValue {
    fn eq(&self, other: &Self) -> bool {
        self.bytes == other.bytes
    }
}

impl Eq for FieldValue {}

impl fmt::Debug for FieldValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.bytes.fmt(f)
    }
}

impl<V, C> Clone for Field<V, C> {
    fn clone(&self) -> Self {
        Self { name: self.name.clone(), types: PhantomData }
    }
}

impl<V, C> fmt::Debug for Field<V, C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Field").field(&self.name).finish()
    }
}
