//! Lets a function update the struct of a record.

use alloc::vec::Vec;
use core::any::{TypeId, type_name};

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::field_codec::{FieldCodec, RecordCodec};
use super::handle::Record;
use super::instance::{field_names, from_fields};
use super::shapes::types_of_struct;
use super::writes::Writes;
use crate::collections::codec::EncodeError;
use crate::collections::codec_errors::Unreadable;
use crate::collections::encode_as::EncodeAs;
use crate::collections::update::subject::{Edit, State, Subject, Updatable};
use crate::collections::view_error::ViewError;
use crate::commands::{CollectionKind, Expiry};
use crate::types::KeyValue;

impl<T: Serialize + DeserializeOwned + 'static, C: RecordCodec> Updatable for Record<T, C> {
    type Key = ();
    type Value = T;
    type Codec = C;

    fn subject(&self, _: impl EncodeAs<(), C>) -> Result<Subject, EncodeError> {
        let names = field_names::<T>().map_err(|_| EncodeError::NotAStruct)?;
        Ok(Subject {
            handle: self.handle.clone(),
            handle_type: TypeId::of::<Self>(),
            kind: CollectionKind::Record,
            keys: names.iter().map(|name| name.as_bytes().into()).collect(),
            expiry_of_new: Expiry::Unchanged,
            expiry_of_existing: Expiry::Unchanged,
            renews_unchanged: false,
            types: types_of_struct::<T, C>(),
        })
    }

    fn decode_state(_: &Subject, state: &State) -> Result<T, ViewError> {
        let (instance, _) = from_fields(C::FIELDS, &state.0).map_err(ViewError::Instance)?;
        Ok(instance)
    }

    fn encode_state(subject: &Subject, value: &T) -> Result<State, EncodeError> {
        let mut written = Writes::<C>::of_struct::<T>(&subject.handle, &[]).fields(value)?;

        // A field that the struct writes but does not read was not compared, so it keeps its value.
        written.retain(|field| subject.keys.iter().any(|key| **key == *field.key()));
        Ok(State(written))
    }

    fn state_to_store(subject: &Subject, edit: Edit<'_>) -> Result<State, EncodeError> {
        let Edit { stored, before, after } = edit;
        if after == *before {
            return Ok(stored.clone());
        }

        // Each changed field follows the stored ones. For one that the struct now omits, its former value stands in.
        let is_changed = |key: &[u8]| before.get(key) != after.get(key);
        let mut fields: Vec<KeyValue> =
            stored.0.iter().filter(|field| !is_changed(field.key())).cloned().collect();
        let changed = subject.keys.iter().filter(|key| is_changed(key));
        fields.extend(changed.filter_map(|key| after.get(key).or(before.get(key))).cloned());

        // The aliases of a changed field get its value, too. Otherwise another version would read the old one.
        let superseded = from_fields::<T>(C::FIELDS, &fields).map(|(_, it)| it).unwrap_or_default();
        let mut state = State::default();
        for field in &fields {
            let alias = superseded.iter().find(|alias| alias.stored_as.as_bytes() == field.key());
            let name = alias.map_or(field.key(), |alias| alias.field.as_bytes());
            if !is_changed(name) {
                state.0.push(field.clone());
            } else if let Some(new) = after.get(name) {
                state.0.push(KeyValue::new(field.key(), new.value()));
            }
        }

        if !state.0.is_empty() && Self::decode_state(subject, &state).is_err() {
            let reason = match C::FIELDS {
                FieldCodec::Postcard => Unreadable::Rejected,
                FieldCodec::Cbor => Unreadable::RejectedAsCbor,
            };
            return Err(EncodeError::Unreadable { type_name: type_name::<T>(), reason });
        }
        Ok(state)
    }
}
