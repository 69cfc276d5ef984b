//! Lets a function update the struct of a record.

use core::any::{TypeId, type_name};

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::check::StructCheck;
use super::field_codec::FieldCodec;
use super::handle::{Record, struct_type};
use super::instance::{field_names, from_fields};
use super::writes::Writes;
use crate::collections::codec::{EncodeError, Postcard};
use crate::collections::codec_errors::Unreadable;
use crate::collections::encode_as::EncodeAs;
use crate::collections::update::subject::{Edit, State, Subject, Updatable};
use crate::collections::view_error::ViewError;
use crate::commands::{CollectionKind, Expiry};
use crate::types::KeyValue;

impl<T: Serialize + DeserializeOwned + 'static> Updatable for Record<T> {
    type Key = ();
    type Value = T;
    type Codec = Postcard;

    fn subject(&self, _: impl EncodeAs<(), Postcard>) -> Result<Subject, EncodeError> {
        let names = field_names::<T>().map_err(|_| EncodeError::NotAStruct)?;
        Ok(Subject {
            handle: self.handle.clone(),
            handle_type: TypeId::of::<Self>(),
            kind: CollectionKind::Record,
            keys: names.iter().map(|name| name.as_bytes().into()).collect(),
            expiry_of_new: Expiry::Unchanged,
            expiry_of_existing: Expiry::Unchanged,
            field_codec: self.codec,
            types: None,
            shown: struct_type::<T>(self.codec),
        })
    }

    fn decode_state(subject: &Subject, state: &State) -> Result<T, ViewError> {
        from_fields(subject.field_codec, |name| {
            state.get(name.as_bytes()).map(KeyValue::value_bytes)
        })
        .map_err(ViewError::Instance)
    }

    fn encode_state(subject: &Subject, value: &T) -> Result<State, EncodeError> {
        let writes = Writes::new(&subject.handle, subject.field_codec, StructCheck::of::<T>(&[]));
        let written = State(writes.fields(value)?);

        // A field that the struct writes but does not read was not compared, so it keeps its value.
        Ok(select(subject, |key| written.get(key)))
    }

    fn state_to_store(subject: &Subject, edit: Edit<'_>) -> Result<State, EncodeError> {
        let Edit { stored, before, after } = edit;
        if after == *before {
            return Ok(stored.clone());
        }

        let is_changed = |key: &[u8]| before.get(key) != after.get(key);
        let mut state =
            select(subject, |key| if is_changed(key) { after.get(key) } else { stored.get(key) });

        // If a changed field was stored under an alias, the alias would now repeat it, or restore its old value.
        let unstored =
            subject.keys.iter().filter(|key| is_changed(key) && stored.get(key).is_none());
        for field in unstored.filter_map(|key| before.get(key).or(after.get(key))) {
            if let Some(alias) = alias_of::<T>(subject, stored, field) {
                state.0.retain(|kept| kept.key() != alias.key());
            }
        }

        if !state.0.is_empty() && Self::decode_state(subject, &state).is_err() {
            return Err(unreadable::<T>(subject));
        }
        Ok(state)
    }
}

/// Returns the stored field that is another name of `field`.
///
/// Serde does not list the aliases of a field. But a struct rejects a field together with its alias, and accepts either one alone.
fn alias_of<'a, T: Serialize + DeserializeOwned + 'static>(
    subject: &Subject,
    stored: &'a State,
    field: &KeyValue,
) -> Option<&'a KeyValue> {
    let is_readable_without = |omitted: Option<&KeyValue>| {
        let others = stored.0.iter().filter(|other| Some(*other) != omitted);
        let state = State(others.chain([field]).cloned().collect());
        Record::<T>::decode_state(subject, &state).is_ok()
    };
    if is_readable_without(None) {
        return None;
    }

    // The struct never writes an alias.
    let written =
        Record::<T>::encode_state(subject, &Record::<T>::decode_state(subject, stored).ok()?)
            .ok()?;
    stored
        .0
        .iter()
        .find(|other| written.get(other.key()).is_none() && is_readable_without(Some(other)))
}

/// Returns the fields that `field` returns for the keys of a subject.
fn select<'a>(subject: &Subject, field: impl Fn(&[u8]) -> Option<&'a KeyValue>) -> State {
    State(subject.keys.iter().filter_map(|key| field(key)).cloned().collect())
}

fn unreadable<T>(subject: &Subject) -> EncodeError {
    let reason = match subject.field_codec {
        FieldCodec::Postcard => Unreadable::Rejected,
        FieldCodec::Cbor => Unreadable::RejectedAsCbor,
    };
    EncodeError::Unreadable { type_name: type_name::<T>(), reason }
}
