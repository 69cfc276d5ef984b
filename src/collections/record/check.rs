//! The check that the struct of a record reads a field as it is written.

use core::any::type_name;

use serde::de::value::StrDeserializer;
use serde::de::{DeserializeOwned, DeserializeSeed, MapAccess};

use super::instance::{FieldError, StructDeserializer, field_names};
use crate::collections::codec_errors::{EncodeError, Unreadable};
use crate::collections::default_codec::{self, Outline};
use crate::interface::OutsideField;

/// How the struct of a record reads its fields.
#[derive(Clone, Copy)]
pub(super) struct StructCheck {
    type_name: &'static str,
    fields: &'static [&'static str],
    read: fn(&mut SingleField<'_>),
}

/// Passes one field to a struct, and then aborts.
struct SingleField<'de> {
    name: Option<&'static str>,
    value: &'de [u8],
    variants: &'de [&'static str],
    /// `None` until the struct has read the value.
    outline: Option<Result<Outline, Unreadable>>,
}

impl StructCheck {
    /// Returns `None` if `T` is not a struct with named fields.
    pub(super) fn of<T: DeserializeOwned>() -> Option<Self> {
        let read = |field: &mut SingleField<'_>| drop(T::deserialize(StructDeserializer(field)));
        Some(Self { type_name: type_name::<T>(), fields: field_names::<T>().ok()?, read })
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
        let Some(&field) = self.fields.iter().find(|field| **field == name) else { return Ok(()) };
        let mut single = SingleField { name: Some(field), value, variants, outline: None };
        (self.read)(&mut single);
        let reason = match single.outline {
            Some(Err(reason)) => reason,
            Some(Ok(outline)) if !were_written(outline.kinds) => Unreadable::Different,
            Some(Ok(_)) | None => return Ok(()),
        };
        Err(EncodeError::UnreadableField { type_name: self.type_name, field, reason })
    }

    /// Returns the field if the struct does not have it. A struct without fields is only a placeholder.
    pub(super) fn outside(self, field: &'static str) -> Option<OutsideField> {
        let Self { type_name, fields, .. } = self;
        let is_outside = !fields.is_empty() && !fields.contains(&field);
        is_outside.then_some(OutsideField { type_name, field, fields })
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
        let read = default_codec::read(seed, self.value, self.variants);
        self.outline = Some(read.map(|(_, outline)| outline));
        // Any error ends the attempt, before the struct misses its other fields.
        Err(FieldError::NotAStruct)
    }
}
