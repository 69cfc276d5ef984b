//! Lets a function update an entry of a map.

use core::any::TypeId;

use super::handle::Map;
use crate::collections::codec::{Codec, EncodeError};
use crate::collections::collection::sealed::Sealed;
use crate::collections::encode_as::{EncodeAs, encode};
use crate::collections::results::decode_value;
use crate::collections::shapes::types_of_map;
use crate::collections::unknown_fields::Forms;
use crate::collections::update::subject::{Edit, State, Subject, Updatable};
use crate::collections::view_error::ViewError;
use crate::commands::{CollectionKind, Expiry};
use crate::types::KeyValue;

impl<K: 'static, V: 'static, C: Codec<K> + Codec<V> + 'static> Map<K, V, C> {
    pub(super) fn subject_with(
        &self,
        key: impl EncodeAs<K, C>,
        expiry_of_existing: Expiry,
    ) -> Result<Subject, EncodeError> {
        let sets_deadline = matches!(expiry_of_existing, Expiry::After(_));
        let renews_unchanged = match self.renews_unchanged {
            None if sets_deadline => return Err(EncodeError::UnclearRenewal),
            Some(true) if !sets_deadline => return Err(EncodeError::UnclearRenewal),
            stated => stated.unwrap_or(false),
        };

        Ok(Subject {
            handle: self.handle().clone(),
            handle_type: TypeId::of::<Self>(),
            kind: CollectionKind::Map,
            keys: [encode::<K, C>(key)?].into(),
            expiry_of_new: self.expiry.unwrap_or(Expiry::Unchanged),
            expiry_of_existing,
            renews_unchanged,
            types: types_of_map::<K, V, C>(),
        })
    }
}

impl<K: 'static, V: 'static, C: Codec<K> + Codec<V> + 'static> Updatable for Map<K, V, C> {
    type Key = K;
    type Value = V;
    type Codec = C;

    fn subject(&self, key: impl EncodeAs<K, C>) -> Result<Subject, EncodeError> {
        self.subject_with(key, self.expiry.unwrap_or(Expiry::Unchanged))
    }

    fn decode_state(subject: &Subject, state: &State) -> Result<V, ViewError> {
        let value = decode_value::<K, V, C>(subject.key(), state.0[0].value());
        Ok(value.map_err(|error| error.in_collection(subject.name()))?)
    }

    fn encode_state(subject: &Subject, value: &V) -> Result<State, EncodeError> {
        let value = encode::<V, C>(value)?;
        Ok(State([KeyValue::new(subject.key(), &value)].into()))
    }

    fn state_to_store(subject: &Subject, edit: Edit<'_>) -> Result<State, EncodeError> {
        if edit.after == *edit.before {
            return Ok(edit.stored.clone());
        }
        if !<C as Codec<V>>::READS_BACK && Self::decode_state(subject, &edit.after).is_err() {
            return Err(EncodeError::Unencodable);
        }
        if edit.stored == edit.before {
            return Ok(edit.after);
        }

        let [stored, before, after] =
            [edit.stored, edit.before, &edit.after].map(|state| state.0[0].value());
        Ok(match <C as Codec<V>>::with_unknown_fields(Forms { stored, before, after }) {
            Some(value) => State([KeyValue::new(subject.key(), &value)].into()),
            None => edit.after,
        })
    }
}
