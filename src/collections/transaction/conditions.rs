//! What transactions can require of collections.

use core::ops::RangeInclusive;

use crate::collections::codec::{Codec, EncodeError, Postcard};
use crate::collections::collection::Collection;
use crate::collections::collection::sealed::Sealed;
use crate::collections::encode_as::{EncodeAs, entry_to_find, to_find};
use crate::collections::jobs::handle::Jobs;
use crate::collections::jobs::state::is_valid;
use crate::collections::lock::handle::{Lock, LockRequest};
use crate::collections::lock::state::holders;
use crate::collections::map::handle::Map;
use crate::collections::map::{cbor_number, key_codecs::CounterCodec};
use crate::collections::queue::handle::Queue;
use crate::collections::record::field::Field;
use crate::collections::record::field_codec::RecordCodec;
use crate::collections::record::handle::Record;
use crate::collections::record::shapes::types_of_field;
use crate::collections::shapes::{types_of_map, types_of_value};
use crate::commands::{ConditionKind, JobReceipt, NamedCondition};
use crate::interface::ExpectedTypes;
use crate::tables::CollectionRef;
use crate::types::{HandleTypes, KeyValue};

/// What a [`Transaction`](crate::Transaction) requires of a collection.
///
/// Methods of handles return conditions:
///
/// | condition | holds if |
/// |---|---|
/// | [`Map::has`], [`Record::has`] | the key or field has this value |
/// | [`Map::has_key`], [`Record::has_field`] | the key or field has any value |
/// | [`Map::lacks`], [`Record::lacks`] | the key or field has no value |
/// | [`exists`](Map::exists), [`is_missing`](Map::is_missing) of a map, queue or record | the collection exists, even if it is empty; or it does not |
/// | [`has_contents`](Map::has_contents) of a map, queue or record | the collection exists and is not empty |
/// | [`Map::is_within`] | the number of the key is within the limits |
/// | [`Lock::is_held_by`] | the request still holds the lock; `LockGuard::request` returns it |
/// | [`Jobs::is_valid`] | the attempt at a job has not ended; `Job::receipt` identifies it |
#[derive(Clone, Debug, PartialEq)]
pub struct Condition {
    pub(super) required: Result<NamedCondition, EncodeError>,
    /// The type of the value that it compares.
    pub(super) compared: Option<HandleTypes>,
    /// The types that its collection must contain.
    pub(super) expected: ExpectedTypes,
}

impl Condition {
    fn new(collection: &impl Collection, condition: Result<ConditionKind, EncodeError>) -> Self {
        let (name, kind) = (collection.handle().to_name(), collection.kind());
        Self {
            required: condition.map(|condition| NamedCondition { name, kind, condition }),
            compared: None,
            expected: ExpectedTypes::OfHandle(None),
        }
    }

    fn on_map<K, V, C: Codec<K> + Codec<V>>(self) -> Self {
        Self { expected: ExpectedTypes::OfHandle(Some(types_of_map::<K, V, C>())), ..self }
    }

    fn contains<V, C: Codec<V>>(
        collection: &impl Collection,
        entry: Result<KeyValue, EncodeError>,
    ) -> Self {
        Self {
            compared: Some(types_of_value::<V, C>()),
            ..Self::new(collection, entry.map(ConditionKind::Contains))
        }
    }
}

impl<K, V, C: Codec<K> + Codec<V>> Map<K, V, C> {
    /// The value of `key` equals `value`. One that [another version of the
    /// type](crate::manual::changing_types#what-to-watch-out-for) has stored matches if it is read as `value`.
    pub fn has(&self, key: impl EncodeAs<K, C>, value: impl EncodeAs<V, C>) -> Condition {
        Condition::contains::<V, C>(self, entry_to_find::<K, V, C>(key, value)).on_map::<K, V, C>()
    }

    /// `key` has a value.
    pub fn has_key(&self, key: impl EncodeAs<K, C>) -> Condition {
        Condition::new(self, to_find::<K, C>(key).map(ConditionKind::HasKey)).on_map::<K, V, C>()
    }

    /// `key` has no value.
    pub fn lacks(&self, key: impl EncodeAs<K, C>) -> Condition {
        Condition::new(self, to_find::<K, C>(key).map(ConditionKind::Lacks)).on_map::<K, V, C>()
    }
}

impl<K, C: Codec<K> + CounterCodec> Map<K, i64, C> {
    /// The value of `key` is within `limits`. A key without a value counts as 0.
    ///
    /// Except with `Postcard`, it needs format version 9.
    pub fn is_within(&self, key: impl EncodeAs<K, C>, limits: RangeInclusive<i64>) -> Condition {
        let (key, limits) = (to_find::<K, C>(key), limits.into_inner());
        let condition = key.map(|key| match C::IS_CBOR {
            true => ConditionKind::WithinCbor { key, limits },
            false => ConditionKind::Within { key, limits },
        });
        Condition::new(self, condition).on_map::<K, i64, C>()
    }
}

impl<T, C: RecordCodec> Record<T, C> {
    /// The value of `field` equals `value`. One that [another version of the
    /// type](crate::manual::changing_types#what-to-watch-out-for) has stored matches if it is read as `value`.
    pub fn has<V, F: Codec<V>>(
        &self,
        field: &Field<V, F>,
        value: impl EncodeAs<V, F>,
    ) -> Condition {
        let expected = types_of_field::<V, F, C>(&self.handle().to_name(), field.name());
        Condition { expected, ..Condition::contains::<V, F>(self, field.to_find(value)) }
    }

    /// `field` has a value.
    #[must_use]
    pub fn has_field<V, F>(&self, field: &Field<V, F>) -> Condition {
        Condition::new(self, Ok(ConditionKind::HasKey(field.name().as_bytes().into())))
    }

    /// `field` has no value.
    #[must_use]
    pub fn lacks<V, F>(&self, field: &Field<V, F>) -> Condition {
        Condition::new(self, Ok(ConditionKind::Lacks(field.name().as_bytes().into())))
    }
}

macro_rules! conditions_on_existence {
    ($($handle:ident<$($types:ident),*>),*) => {$(
        impl<$($types),*> $handle<$($types),*> {
            /// The collection exists, even if it is empty. A command on its contents creates it, also one
            /// that changes nothing.
            #[must_use]
            pub fn exists(&self) -> Condition {
                Condition::new(self, Ok(ConditionKind::Exists(true)))
            }

            /// The collection does not [exist](Self::exists).
            #[must_use]
            pub fn is_missing(&self) -> Condition {
                Condition::new(self, Ok(ConditionKind::Exists(false)))
            }

            /// The collection exists and is not empty.
            #[must_use]
            pub fn has_contents(&self) -> Condition {
                Condition::new(self, Ok(ConditionKind::HasContents))
            }
        }
    )*};
}

conditions_on_existence!(Map<K, V, C>, Queue<T, C>, Record<T, C>);

impl<T, C> Lock<T, C> {
    /// This request holds the lock. Then the transaction is not executed after the process has lost
    /// the lock, even if the process was paused.
    #[must_use]
    pub fn is_held_by(&self, request: LockRequest) -> Condition {
        Condition::new(self, Ok(ConditionKind::Held(request.0)))
    }

    /// The lock does not exist. Only for the turns of `update`.
    #[doc(hidden)]
    #[must_use]
    pub fn is_missing(&self) -> Condition {
        Condition::new(self, Ok(ConditionKind::Exists(false)))
    }
}

impl<T, C> Jobs<T, C> {
    /// This attempt has not ended. Together with [`complete`](Jobs::complete), a transaction stores the
    /// result of a job exactly once.
    #[must_use]
    pub fn is_valid(&self, receipt: JobReceipt) -> Condition {
        Condition::new(self, Ok(ConditionKind::Claimed(receipt)))
    }
}

/// Returns whether a condition on a collection holds. A collection that does not exist is empty.
pub(crate) fn holds(collection: Option<CollectionRef<'_>>, condition: &ConditionKind) -> bool {
    let entry = |key: &[u8]| collection.and_then(|collection| collection.entry(key));
    match condition {
        ConditionKind::Contains(expected) => entry(expected.key()) == Some(expected),
        ConditionKind::ContainsEither { entry: expected, other_form } => entry(expected.key())
            .is_some_and(|stored| stored == expected || stored.value() == &**other_form),
        ConditionKind::Exists(exists) => collection.is_some() == *exists,
        ConditionKind::HasContents => collection.is_some_and(|collection| collection.len() > 0),
        ConditionKind::HasKey(key) => entry(key).is_some(),
        ConditionKind::Lacks(key) => entry(key).is_none(),
        ConditionKind::Within { key, limits } => {
            let number =
                entry(key).map_or(Ok(0), |entry| <Postcard as Codec<i64>>::decode(entry.value()));
            number.is_ok_and(|number| (limits.0..=limits.1).contains(&number))
        }
        ConditionKind::WithinCbor { key, limits } => {
            let number = entry(key).map_or(Some(0), |entry| cbor_number::decode(entry.value()));
            number.is_some_and(|number| (limits.0..=limits.1).contains(&number))
        }
        ConditionKind::Held(request) => {
            collection.is_some_and(|lock| holders(lock).any(|holder| holder.request == *request))
        }
        ConditionKind::Claimed(receipt) => collection.is_some_and(|jobs| is_valid(jobs, *receipt)),
    }
}
