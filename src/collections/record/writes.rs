//! The calls that write fields of a record.

use alloc::borrow::Cow;
use alloc::vec::Vec;
use core::any::type_name;

use serde::Serialize;

use super::check::StructCheck;
use super::field::{Field, Fields};
use super::field_codec::FieldCodec;
use super::instance::{EncodedField, to_fields};
use crate::collections::call::{Call, Decode};
use crate::collections::codec::sealed::Kinds;
use crate::collections::codec::{Codec, EncodeError, shape_of_cbor, types_of_value};
use crate::collections::collection::Handle;
use crate::collections::default_codec::Written;
use crate::collections::encode_as::{EncodeAs, encode};
use crate::collections::results::{first_field, flag};
use crate::commands::{CollectionCommand, CollectionKind, Contents, RecordCommand};
use crate::interface::{ComparedValue, UsedTypes};
use crate::types::{KeyValue, ShownTypes};

/// The writing calls of a [`Record`](crate::Record) whose struct does not implement `Deserialize`.
///
/// A `Record` dereferences to it, so you need not name this type. Its calls cannot check that the struct
/// reads the written fields. In generic code, require `T: DeserializeOwned` to get that check.
#[derive(Clone, Debug)]
pub struct UncheckedRecord {
    pub(super) handle: Handle,
    pub(super) codec: FieldCodec,
    pub(super) extra_fields: &'static [&'static str],
}

/// Builds one call that writes fields.
pub(super) struct Writes<'a> {
    handle: &'a Handle,
    codec: FieldCodec,
    check: Option<StructCheck>,
    compared: Vec<ComparedValue>,
}

impl UncheckedRecord {
    /// See [`Record::set`](crate::Record::set).
    pub fn set<V, C: Codec<V>>(
        &self,
        field: &Field<V, C>,
        value: impl EncodeAs<V, C>,
    ) -> Call<Option<V>> {
        self.writes().set(field, value)
    }

    /// See [`Record::insert`](crate::Record::insert).
    pub fn insert<V, C: Codec<V>>(
        &self,
        field: &Field<V, C>,
        value: impl EncodeAs<V, C>,
    ) -> Call<Option<V>> {
        self.writes().insert(field, value)
    }

    /// See [`Record::update_if`](crate::Record::update_if).
    pub fn update_if<V, C: Codec<V>>(
        &self,
        field: &Field<V, C>,
        value: impl EncodeAs<V, C>,
        expected: impl EncodeAs<V, C>,
    ) -> Call<bool> {
        self.writes().update_if(field, value, expected)
    }

    /// See [`Record::insert_instance`](crate::Record::insert_instance).
    pub fn insert_instance<P: Serialize>(&self, partial: &P) -> Call<Fields> {
        self.writes().insert_instance(partial)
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

    fn writes(&self) -> Writes<'_> {
        Writes::new(&self.handle, self.codec, None)
    }
}

impl<'a> Writes<'a> {
    pub(super) fn new(handle: &'a Handle, codec: FieldCodec, check: Option<StructCheck>) -> Self {
        Self { handle, codec, check, compared: Vec::new() }
    }

    pub(super) fn set<V, C: Codec<V>>(
        self,
        field: &Field<V, C>,
        value: impl EncodeAs<V, C>,
    ) -> Call<Option<V>> {
        let command = self.field(field, value).map(RecordCommand::Set);
        self.call(command.map(CollectionCommand::Record), first_field::<V, C>)
            .shown_as(ShownTypes::Field(C::shape))
    }

    pub(super) fn insert<V, C: Codec<V>>(
        self,
        field: &Field<V, C>,
        value: impl EncodeAs<V, C>,
    ) -> Call<Option<V>> {
        let command = self.field(field, value).map(|field| RecordCommand::Insert([field].into()));
        self.call(command.map(CollectionCommand::Record), first_field::<V, C>)
            .shown_as(ShownTypes::Field(C::shape))
    }

    pub(super) fn update_if<V, C: Codec<V>>(
        mut self,
        field: &Field<V, C>,
        value: impl EncodeAs<V, C>,
        expected: impl EncodeAs<V, C>,
    ) -> Call<bool> {
        let command = self.field(field, value).and_then(|new| {
            let (name, expected) = (self.handle.to_name(), field.to_find(expected)?);
            let types = types_of_value::<V, C>();
            self.compared.push(ComparedValue {
                name,
                kind: CollectionKind::Record,
                expected: expected.clone(),
                types,
            });
            Ok(RecordCommand::UpdateIf { fields: [new].into(), expected: [expected].into() })
        });
        self.call(command.map(CollectionCommand::Record), flag)
            .shown_as(ShownTypes::Field(C::shape))
    }

    pub(super) fn insert_instance<P: Serialize>(self, partial: &P) -> Call<Fields> {
        let command = self.fields(partial).map(|fields| RecordCommand::Insert(fields.into()));
        let decode = Fields::decoder(self.codec);
        self.call(command.map(CollectionCommand::Record), decode)
    }

    pub(super) fn update_instance_if<P: Serialize, Q: Serialize>(
        self,
        new: &P,
        expected: &Q,
    ) -> Call<bool> {
        let command = self.fields(new).and_then(|fields| {
            let expected =
                to_fields(expected, self.codec)?.into_iter().map(|field| field.entry).collect();
            Ok(RecordCommand::UpdateIf { fields: fields.into(), expected })
        });
        self.call(command.map(CollectionCommand::Record), flag)
    }

    pub(super) fn create<P: Serialize>(self, initial: &P) -> Call<bool> {
        let contents = self.fields(initial).map(Contents::Record);
        self.call(contents.map(CollectionCommand::Create), flag)
    }

    /// Encodes a field, if the struct reads the same value.
    fn field<V, C: Codec<V>>(
        &self,
        field: &Field<V, C>,
        value: impl EncodeAs<V, C>,
    ) -> Result<KeyValue, EncodeError> {
        let value = encode::<V, C>(value)?;
        if let Some(check) = self.check {
            match self.codec {
                FieldCodec::Postcard => check
                    .reads(field.name(), &value, &[], |kinds| C::has_kinds(&value, Kinds(kinds)))?,
                FieldCodec::Cbor => {
                    check.reads_cbor(field.name(), &value, C::shape() == Some(shape_of_cbor()))?
                }
            }
            let constant = if let Cow::Borrowed(name) = field.name { Some(name) } else { None };
            check.has(field.name(), constant)?;
        }
        Ok(KeyValue::new(field.name().as_bytes(), &value))
    }

    /// Encodes the fields of an instance, if the struct reads the same values.
    pub(super) fn fields<P: Serialize>(&self, instance: &P) -> Result<Vec<KeyValue>, EncodeError> {
        let mut entries = Vec::new();
        for EncodedField { name, entry, written } in to_fields(instance, self.codec)? {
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

    fn call<R>(
        self,
        command: Result<CollectionCommand, EncodeError>,
        decode: Decode<R>,
    ) -> Call<R> {
        let mut request = command.map(|command| self.handle.command(command));
        if let Ok(request) = &mut request
            && !self.compared.is_empty()
        {
            request.types = UsedTypes { compared: self.compared, ..UsedTypes::default() }.into();
        }
        Call::encoded(request, decode)
    }
}
