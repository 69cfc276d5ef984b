//! What transactions can require of collections.

use core::ops::RangeInclusive;

use crate::collections::codec::{Codec, EncodeError, Postcard};
use crate::collections::collection::Collection;
use crate::collections::encode_as::{EncodeAs, entry_to_find, to_find};
use crate::collections::jobs::handle::Jobs;
use crate::collections::jobs::state::is_valid;
use crate::collections::lock::handle::{Lock, LockRequest};
use crate::collections::lock::state::holders;
use crate::collections::map::handle::Map;
use crate::collections::record::field::Field;
use crate::collections::record::handle::Record;
use crate::commands::{ConditionKind, JobReceipt, NamedCondition};
use crate::tables::CollectionRef;

/// What a [`Transaction`](crate::Transaction) requires of a collection.
///
/// [`Map::has`], [`Map::lacks`], [`Map::is_within`], [`Record::has`], [`Lock::is_held_by`] and
/// [`Jobs::is_valid`] return conditions.
#[derive(Clone, Debug, PartialEq)]
pub struct Condition(pub(super) Result<NamedCondition, EncodeError>);

impl Condition {
    fn new(collection: &impl Collection, condition: Result<ConditionKind, EncodeError>) -> Self {
        let (name, kind) = (collection.handle().to_name(), collection.kind());
        Self(condition.map(|condition| NamedCondition { name, kind, condition }))
    }
}

impl<K, V, C: Codec<K> + Codec<V>> Map<K, V, C> {
    /// The value of `key` equals `value`. Values are compared by their encoding.
    pub fn has(&self, key: impl EncodeAs<K, C>, value: impl EncodeAs<V, C>) -> Condition {
        Condition::new(self, entry_to_find::<K, V, C>(key, value).map(ConditionKind::Contains))
    }

    /// `key` has no value.
    pub fn lacks(&self, key: impl EncodeAs<K, C>) -> Condition {
        Condition::new(self, to_find::<K, C>(key).map(ConditionKind::Lacks))
    }
}

impl<K> Map<K, i64> {
    /// The value of `key` is within `limits`. A key without a value counts as 0.
    pub fn is_within(
        &self,
        key: impl EncodeAs<K, Postcard>,
        limits: RangeInclusive<i64>,
    ) -> Condition {
        let (key, limits) = (to_find::<K, Postcard>(key), limits.into_inner());
        Condition::new(self, key.map(|key| ConditionKind::Within { key, limits }))
    }
}

impl<T> Record<T> {
    /// The value of `field` equals `value`. Values are compared by their encoding.
    pub fn has<V, C: Codec<V>>(
        &self,
        field: &Field<V, C>,
        value: impl EncodeAs<V, C>,
    ) -> Condition {
        Condition::new(self, field.to_find(value).map(ConditionKind::Contains))
    }
}

impl<T, C> Lock<T, C> {
    /// This request holds the lock. Then the transaction is not executed after the process has lost
    /// the lock, even if the process was paused.
    #[must_use]
    pub fn is_held_by(&self, request: LockRequest) -> Condition {
        Condition::new(self, Ok(ConditionKind::Held(request.0)))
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
        ConditionKind::Lacks(key) => entry(key).is_none(),
        ConditionKind::Within { key, limits } => {
            let number =
                entry(key).map_or(Ok(0), |entry| <Postcard as Codec<i64>>::decode(entry.value()));
            number.is_ok_and(|number| (limits.0..=limits.1).contains(&number))
        }
        ConditionKind::Held(request) => {
            collection.is_some_and(|lock| holders(lock).any(|holder| holder.request == *request))
        }
        ConditionKind::Claimed(receipt) => collection.is_some_and(|jobs| is_valid(jobs, *receipt)),
    }
}
