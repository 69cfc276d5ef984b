//! Lets a function update the struct of a record.

use core::any::TypeId;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::check::StructCheck;
use super::handle::{Record, struct_type};
use super::instance::{field_names, from_fields};
use super::writes::Writes;
use crate::collections::codec::{EncodeError, Postcard};
use crate::collections::encode_as::EncodeAs;
use crate::collections::update::subject::{State, Subject, Updatable};
use crate::collections::view_error::ViewError;
use crate::commands::CollectionKind;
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
            expiry: None,
            types: None,
            shown: struct_type::<T>(),
        })
    }

    fn decode_state(state: &State) -> Result<T, ViewError> {
        from_fields(|name| state.get(name.as_bytes()).map(KeyValue::value_bytes))
            .map_err(ViewError::Instance)
    }

    fn encode_state(subject: &Subject, value: &T) -> Result<State, EncodeError> {
        let written = State(Writes::new(&subject.handle, StructCheck::of::<T>()).fields(value)?);

        // A field that the struct writes but does not read was not compared, so it keeps its value.
        Ok(State(subject.keys.iter().filter_map(|key| written.get(key)).cloned().collect()))
    }
}
