//! The check that the struct of a record reads a field as it is written.

use core::any::type_name;

use serde::de::value::StrDeserializer;
use serde::de::{DeserializeOwned, DeserializeSeed, MapAccess};

use super::field_codec::Reader;
use super::instance::{FieldError, StructDeserializer, field_names};
use crate::collections::checked_postcard::{self, Outline};
use crate::collections::codec_errors::{EncodeError, Unreadable};

/// How the struct of a record reads its fields.
#[derive(Clone, Copy)]
pub(super) struct StructCheck {
    type_name: &'static str,
    fields: &'static [&'static str],
    /// The further fields that the handle declares.
    extra_fields: &'static [&'static str],
    read: fn(&mut SingleField<'_>),
}

/// Passes one field to a struct, and then aborts.
struct SingleField<'de> {
    name: Option<&'static str>,
    value: &'de [u8],
    check: Check<'de>,
    /// `None` until the struct has read the value. Only postcard reports an outline.
    outline: Option<Result<Option<Outline>, Unreadable>>,
}

#[derive(Clone, Copy)]
enum Check<'de> {
    /// With the variants that were written.
    Postcard(&'de [&'static str]),
    Cbor(Reader),
}

impl StructCheck {
    /// Returns `None` if `T` is not a struct with named fields.
    pub(super) fn of<T: DeserializeOwned>(extra_fields: &'static [&'static str]) -> Option<Self> {
        let read = |field: &mut SingleField<'_>| drop(T::deserialize(StructDeserializer(field)));
        Some(Self {
            type_name: type_name::<T>(),
            fields: field_names::<T>().ok()?,
            extra_fields,
            read,
        })
    }

    /// Returns an error if the struct has this field and does not read the written value.
    ///
    /// `were_written` gets the kinds of simple values that the struct reads.
    pub(super) fn reads(
        self,
        name: &str,
        value: &[u8],
        variants: &[&'static str],
        were_written: impl FnOnce(u64) -> bool,
    ) -> Result<(), EncodeError> {
        let Some(field) = self.field(name) else { return Ok(()) };
        let reason = match self.try_field(field, value, Check::Postcard(variants)) {
            Err(reason) => reason,
            Ok(Some(outline)) if !were_written(outline.kinds) => Unreadable::Different,
            Ok(_) => return Ok(()),
        };
        Err(EncodeError::UnreadableField { type_name: self.type_name, field, reason })
    }

    /// Like [`reads`](Self::reads), for a record with CBOR. `is_cbor` is whether the value was written with that codec, too.
    pub(super) fn reads_cbor(
        self,
        name: &str,
        value: &[u8],
        is_cbor: bool,
    ) -> Result<(), EncodeError> {
        let Some(field) = self.field(name) else { return Ok(()) };
        let reads = |reader| self.try_field(field, value, Check::Cbor(reader)).is_ok();
        if is_cbor && (reads(Reader::ExactCbor) || reads(Reader::ConvertedCbor)) {
            return Ok(());
        }
        Err(EncodeError::UnreadableField {
            type_name: self.type_name,
            field,
            reason: Unreadable::RejectedAsCbor,
        })
    }

    pub(super) fn field(self, name: &str) -> Option<&'static str> {
        self.fields.iter().copied().find(|field| *field == name)
    }

    fn try_field(
        self,
        field: &'static str,
        value: &[u8],
        check: Check<'_>,
    ) -> Result<Option<Outline>, Unreadable> {
        let mut single = SingleField { name: Some(field), value, check, outline: None };
        (self.read)(&mut single);
        single.outline.unwrap_or(Ok(None))
    }

    /// Returns an error if neither the struct nor the handle has this field. `constant` is its name, unless that is computed.
    pub(super) fn has(self, name: &str, constant: Option<&'static str>) -> Result<(), EncodeError> {
        let Self { type_name, fields, extra_fields, .. } = self;
        // A struct without fields is only a placeholder.
        if fields.is_empty() || fields.contains(&name) || extra_fields.contains(&name) {
            return Ok(());
        }
        Err(EncodeError::UnknownField { type_name, field: constant, fields })
    }

    /// Returns whether `P` is the struct itself. That may write fields which it does not read.
    pub(super) fn is_of<P>(self) -> bool {
        type_name::<P>().trim_start_matches('&') == self.type_name
    }
}

impl<'de> MapAccess<'de> for SingleField<'de> {
    type Error = FieldError;

    fn next_key_seed<K: DeserializeSeed<'de>>(
        &mut self,
        seed: K,
    ) -> Result<Option<K::Value>, FieldError> {
        self.name.take().map(|name| seed.deserialize(StrDeserializer::new(name))).transpose()
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(
        &mut self,
        seed: V,
    ) -> Result<V::Value, FieldError> {
        self.outline = Some(match self.check {
            Check::Postcard(variants) => {
                checked_postcard::read(seed, self.value, variants).map(|(_, outline)| Some(outline))
            }
            Check::Cbor(reader) => {
                reader.read(seed, self.value).map(|_| None).map_err(|_| Unreadable::RejectedAsCbor)
            }
        });
        // Any error ends the attempt, before the struct misses its other fields.
        Err(FieldError::NotAStruct)
    }
}
