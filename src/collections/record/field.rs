//! Single fields of a record.

use alloc::borrow::Cow;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use core::marker::PhantomData;

use serde::de::DeserializeOwned;

use super::field_codec::FieldCodec;
use super::instance::{self, InstanceError};
use crate::collections::call::{Decode, Types};
use crate::collections::codec::{Codec, EncodeError, Postcard, ValueError};
use crate::collections::encode_as::{EncodeAs, to_find};
use crate::collections::results::entries;
use crate::types::{Bytes, KeyValue};

/// A field of a [`Record`](crate::Record): its name, and the type and codec of its value.
///
/// The name is the one that serde uses, after `rename` and `rename_all`. A write with any other name is refused with
/// [`EncodeError::UnknownField`], unless the handle [declares](crate::Record::with_extra_fields) that name.
///
/// A field of the struct must have the struct's type and [the codec of the record](crate::Record::with_cbor), since the struct reads it
/// with that codec. Other writes are refused with [`EncodeError::UnreadableField`]. In place of [`Postcard`], your own codec is accepted if
/// it passes its bytes to that codec, and leaves the value unchanged. A field that is not part of the struct can have any codec.
///
/// These checks need a struct that implements `Deserialize`. In generic code, require `T: DeserializeOwned`.
///
/// Use one name per field. If a record contains a field under its name and under an `alias`, `instance` fails.
pub struct Field<V, C = Postcard> {
    pub(super) name: Cow<'static, str>,
    types: Types<V, V, C>,
}

/// Some fields of a record, as the result of a call.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Fields {
    /// Names and values, in the order of the request.
    held: Vec<KeyValue>,
    codec: FieldCodec,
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
    /// If the value cannot be decoded.
    pub fn decode(&self, bytes: &Bytes) -> Result<V, ValueError> {
        C::decode(bytes)
    }
}

impl Fields {
    pub(super) fn decoder(codec: FieldCodec) -> Decode<Self> {
        match codec {
            FieldCodec::Postcard => {
                |answer| Ok(Self { held: entries(answer)?, codec: FieldCodec::Postcard })
            }
            FieldCodec::Cbor => {
                |answer| Ok(Self { held: entries(answer)?, codec: FieldCodec::Cbor })
            }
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
    /// If the value cannot be decoded.
    pub fn get<V, C: Codec<V>>(&self, field: &Field<V, C>) -> Result<Option<V>, ValueError> {
        self.value(field.name()).map(|value| C::decode(&value)).transpose()
    }

    /// Converts the fields into a struct.
    ///
    /// # Errors
    /// If a required field is missing, or a value cannot be decoded.
    pub fn instance<T: DeserializeOwned>(&self) -> Result<T, InstanceError> {
        instance::from_fields(self.codec, |name| self.value(name))
    }

    fn value(&self, name: &str) -> Option<Bytes> {
        let found = self.held.iter().find(|field| field.key() == name.as_bytes());
        found.map(KeyValue::value_bytes)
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
