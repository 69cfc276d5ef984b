//! The calls that write fields of a record.

use alloc::borrow::Cow;
use alloc::vec::Vec;
use core::any::type_name;
use core::fmt;
use core::marker::PhantomData;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::check::StructCheck;
use super::field::{Field, Fields};
use super::field_codec::{FieldCodec, RecordCodec};
use super::instance::{EncodedField, to_fields};
use super::shapes::{shape_of_fields, types_of_field, types_of_struct};
use crate::collections::call::{Call, Decode};
use crate::collections::checked_postcard::Written;
use crate::collections::codec::sealed::Kinds;
use crate::collections::codec::{Codec, DefaultCodec, EncodeError};
use crate::collections::codec_errors::Unreadable;
use crate::collections::collection::Handle;
use crate::collections::encode_as::{EncodeAs, encode};
use crate::collections::nested_none;
use crate::collections::results::{first_field, flag};
use crate::collections::shapes::types_of_value;
use crate::commands::{CollectionCommand, CollectionKind, Contents, RecordCommand};
use crate::interface::{ComparedValue, ExpectedTypes, UsedTypes};
use crate::types::{HandleTypes, KeyValue, Shape};

/// The writing calls of a [`Record`](crate::Record) whose struct does not implement `Deserialize`.
///
/// A `Record` dereferences to it, so you need not name this type. Its calls cannot check that the struct
/// reads the written fields. In generic code, require `T: DeserializeOwned` to get that check.
pub struct UncheckedRecord<C = DefaultCodec> {
    pub(super) handle: Handle,
    pub(super) codec: PhantomData<fn() -> C>,
    pub(super) extra_fields: &'static [&'static str],
}

/// Builds one call that writes fields.
pub(super) struct Writes<'a, C> {
    handle: &'a Handle,
    /// Both are `None` if the struct does not implement `Deserialize`.
    check: Option<StructCheck>,
    types: Option<HandleTypes>,
    codec: PhantomData<C>,
}

impl<C: RecordCodec> UncheckedRecord<C> {
    /// See [`Record::set`](crate::Record::set).
    pub fn set<V, F: Codec<V>>(
        &self,
        field: &Field<V, F>,
        value: impl EncodeAs<V, F>,
    ) -> Call<Option<V>> {
        self.writes().set(field, value)
    }

    /// See [`Record::insert`](crate::Record::insert).
    pub fn insert<V, F: Codec<V>>(
        &self,
        field: &Field<V, F>,
        value: impl EncodeAs<V, F>,
    ) -> Call<Option<V>> {
        self.writes().insert(field, value)
    }

    /// See [`Record::update_if`](crate::Record::update_if).
    pub fn update_if<V, F: Codec<V>>(
        &self,
        field: &Field<V, F>,
        value: impl EncodeAs<V, F>,
        expected: impl EncodeAs<V, F>,
    ) -> Call<bool> {
        self.writes().update_if(field, value, expected)
    }

    /// See [`Record::insert_instance`](crate::Record::insert_instance).
    pub fn insert_instance<P: Serialize>(&self, partial: &P) -> Call<Fields> {
        self.writes().insert_instance(partial, Fields::decoder::<(), C>())
    }

    /// See [`Record::update_instance_if`](crate::Record::update_instance_if).
    pub fn update_instance_if<P: Serialize, Q: Serialize>(
        &self,
        new: &P,
        expected: &Q,
    ) -> Call<bool> {
        self.writes().update_instance_if(new, expected)
    }

    /// See [`Record::create`](crate::Record::create).
    pub fn create<P: Serialize>(&self, initial: &P) -> Call<bool> {
        self.writes().create(initial)
    }

    fn writes(&self) -> Writes<'_, C> {
        Writes { handle: &self.handle, check: None, types: None, codec: PhantomData }
    }
}

impl<C> fmt::Debug for UncheckedRecord<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("UncheckedRecord").field(&self.handle.as_str()).finish()
    }
}

impl<'a, C: RecordCodec> Writes<'a, C> {
    pub(super) fn of_struct<T: DeserializeOwned>(
        handle: &'a Handle,
        extra_fields: &'static [&'static str],
    ) -> Self {
        let (check, types) = (StructCheck::of::<T>(extra_fields), Some(types_of_struct::<T, C>()));
        Self { handle, check, types, codec: PhantomData }
    }

    pub(super) fn set<V, F: Codec<V>>(
        self,
        field: &Field<V, F>,
        value: impl EncodeAs<V, F>,
    ) -> Call<Option<V>> {
        let command = self.field(field, value).map(RecordCommand::Set);
        self.call(command, first_field::<V, F>).expecting(self.types_of_field(field))
    }

    pub(super) fn insert<V, F: Codec<V>>(
        self,
        field: &Field<V, F>,
        value: impl EncodeAs<V, F>,
    ) -> Call<Option<V>> {
        let command = self.field(field, value).map(|field| RecordCommand::Insert([field].into()));
        self.call(command, first_field::<V, F>).expecting(self.types_of_field(field))
    }

    pub(super) fn update_if<V, F: Codec<V>>(
        self,
        field: &Field<V, F>,
        value: impl EncodeAs<V, F>,
        expected: impl EncodeAs<V, F>,
    ) -> Call<bool> {
        let name = self.handle.to_name();
        let mut types = UsedTypes::default();
        types.add(&name, self.types_of_field(field));

        let command = self.field(field, value).and_then(|new| {
            let expected = field.to_find(expected)?;
            types.compared.push(ComparedValue {
                name,
                kind: CollectionKind::Record,
                expected: expected.clone(),
                types: types_of_value::<V, F>(),
            });
            Ok(RecordCommand::UpdateIf { fields: [new].into(), expected: [expected].into() })
        });
        self.call(command, flag).expecting(types.into())
    }

    pub(super) fn insert_instance<P: Serialize>(
        self,
        partial: &P,
        decode: Decode<Fields>,
    ) -> Call<Fields> {
        let fields = self.fields(partial);
        let types = self.types_of_fields(fields.iter().flatten());
        let command = fields.map(|fields| RecordCommand::Insert(fields.into()));
        self.call(command, decode).expecting(types)
    }

    pub(super) fn update_instance_if<P: Serialize, Q: Serialize>(
        self,
        new: &P,
        expected: &Q,
    ) -> Call<bool> {
        let command = self.fields(new).and_then(|fields| {
            let expected =
                to_fields(expected, C::FIELDS)?.into_iter().map(|field| field.entry).collect();
            Ok(RecordCommand::UpdateIf { fields: fields.into(), expected })
        });
        let used = command.iter().flat_map(|it| it.written().iter().chain(it.compared()));
        let types = self.types_of_fields(used);
        self.call(command, flag).expecting(types)
    }

    pub(super) fn create<P: Serialize>(self, initial: &P) -> Call<bool> {
        let fields = self.fields(initial);
        let types = self.types_of_fields(fields.iter().flatten());
        let command = fields.map(Contents::Record).map(CollectionCommand::Create);
        self.handle.call(command, flag).expecting(types)
    }

    fn types_of_field<V, F: Codec<V>>(&self, field: &Field<V, F>) -> ExpectedTypes {
        // The write is checked, so it leaves a value of the struct's type, even through a narrower one.
        let is_in_struct = self.check.is_some_and(|check| check.field(field.name()).is_some());
        if C::FIELDS == FieldCodec::Postcard && is_in_struct {
            return ExpectedTypes::OfHandle(self.types);
        }
        types_of_field::<V, F, C>(&self.handle.to_name(), field.name())
    }

    /// Returns the types of a call with the fields of an instance.
    fn types_of_fields<'f>(&self, fields: impl Iterator<Item = &'f KeyValue>) -> ExpectedTypes {
        if C::FIELDS == FieldCodec::Cbor {
            return ExpectedTypes::OfHandle(Some(types_of_value::<(), C>()));
        }

        // Only the types of the record's own struct can be described.
        let names = fields.filter_map(|field| str::from_utf8(field.key()).ok());
        let others = names.filter(|name| self.check.is_none_or(|it| it.field(name).is_none()));
        let others = shape_of_fields(others.map(|name| (name, Shape::UNTRACED)));

        let name = self.handle.to_name();
        let mut types = UsedTypes::default();
        types.add(&name, ExpectedTypes::OfHandle(self.types));
        types.stated.extend(others.has_parts().then_some((name, others)));
        types.into()
    }

    /// Encodes a field, if the struct reads the same value.
    fn field<V, F: Codec<V>>(
        &self,
        field: &Field<V, F>,
        value: impl EncodeAs<V, F>,
    ) -> Result<KeyValue, EncodeError> {
        let value = encode::<V, F>(value)?;
        if let Some(check) = self.check {
            match C::FIELDS {
                FieldCodec::Postcard => check
                    .reads(field.name(), &value, &[], |kinds| F::has_kinds(&value, Kinds(kinds)))?,
                FieldCodec::Cbor => {
                    let is_cbor = F::WRITES_CBOR || F::shape().is_some_and(|it| it.is_cbor());
                    check.reads_cbor(field.name(), &value, is_cbor)?
                }
            }
            let constant = if let Cow::Borrowed(name) = field.name { Some(name) } else { None };
            check.has(field.name(), constant)?;
        }
        Ok(KeyValue::new(field.name().as_bytes(), &value))
    }

    /// Encodes the fields of an instance, if the struct reads the same values.
    pub(super) fn fields<P: Serialize>(&self, instance: &P) -> Result<Vec<KeyValue>, EncodeError> {
        if C::IS_DEFAULT && nested_none::count(instance) > 0 {
            let (type_name, reason) = (type_name::<P>(), Unreadable::NestedNone);
            return Err(EncodeError::Unreadable { type_name, reason });
        }

        let mut entries = Vec::new();
        for EncodedField { name, entry, written } in to_fields(instance, C::FIELDS)? {
            if let Some(reason) = written.as_ref().and_then(Written::omission) {
                return Err(EncodeError::UnreadableField {
                    type_name: type_name::<P>(),
                    field: name,
                    reason,
                });
            }
            if let Some(check) = self.check {
                match written {
                    Some(Written { variants, outline, .. }) => {
                        check
                            .reads(name, entry.value(), &variants, |kinds| kinds == outline.kinds)?
                    }
                    None => check.reads_cbor(name, entry.value(), true)?,
                }
                if !check.is_of::<P>() {
                    check.has(name, Some(name))?;
                }
            }
            entries.push(entry);
        }
        Ok(entries)
    }

    fn call<R>(&self, command: Result<RecordCommand, EncodeError>, decode: Decode<R>) -> Call<R> {
        self.handle.call(command.map(CollectionCommand::Record), decode)
    }
}
