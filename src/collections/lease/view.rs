//! Local reads of leases.

use core::fmt;
use core::marker::PhantomData;

use super::state::{lease_of, value_of};
use crate::collections::call::Types;
use crate::collections::codec::{Codec, DefaultCodec, ValueError};
use crate::collections::results::within;
use crate::collections::shapes::{check_data, types_of_value};
use crate::collections::visible::Visible;
use crate::commands::CollectionKind;
use crate::tables::CollectionRef;
use crate::types::Lease;

/// Local reads of leases: what one node has applied. It may lag behind the group.
///
/// A collection that does not exist, or that is of another kind, reads as empty.
pub struct LeasesView<'a, T, C = DefaultCodec> {
    leases: Option<CollectionRef<'a>>,
    visible: Visible<'a>,
    types: Types<T, T, C>,
}

impl<'a, T, C> LeasesView<'a, T, C> {
    pub(crate) fn new(found: Option<CollectionRef<'a>>) -> Self {
        let leases = found.filter(|found| found.kind() == CollectionKind::Leases);
        Self { leases, visible: Visible::default(), types: PhantomData }
    }

    pub(crate) fn within(self, visible: Visible<'a>) -> Self {
        Self { visible, ..self }
    }

    /// Returns whether a lease is open. O(1).
    #[must_use]
    pub fn contains(&self, lease: Lease) -> bool {
        self.leases.is_some_and(|leases| value_of(leases, lease).is_some())
    }
}

impl<'a, T, C: Codec<T>> LeasesView<'a, T, C> {
    /// Returns the value of a lease, if it is open. O(1).
    ///
    /// # Errors
    /// If the value cannot be decoded.
    pub fn get(&self, lease: Lease) -> Result<Option<T>, ValueError> {
        if !self.visible.covers(&[]) {
            return Err(ValueError::NotFollowed);
        }
        self.leases.and_then(|leases| value::<T, C>(leases, lease)).transpose()
    }

    /// Iterates over the open leases and their values, in the order in which they were opened.
    pub fn iter(&self) -> impl Iterator<Item = Result<(Lease, T), ValueError>> + use<'a, T, C> {
        let leases = self.leases.into_iter();
        let all = leases.flat_map(|leases| leases.entries().map(move |entry| (leases, entry)));
        self.visible.all(all.filter_map(|(leases, entry)| {
            let lease = lease_of(entry.key())?;
            Some(value::<T, C>(leases, lease)?.map(|value| (lease, value)))
        }))
    }
}

fn value<T, C: Codec<T>>(leases: CollectionRef<'_>, lease: Lease) -> Option<Result<T, ValueError>> {
    let value = value_of(leases, lease)?;
    let checked = check_data(leases.name(), leases.shape(), types_of_value::<T, C>());
    Some(checked.and_then(|()| C::decode(&value).map_err(within(Some(leases)))))
}

impl<T, C> Clone for LeasesView<'_, T, C> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T, C> Copy for LeasesView<'_, T, C> {}

impl<T, C> fmt::Debug for LeasesView<'_, T, C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let keys = self.leases.into_iter().flat_map(CollectionRef::entries);
        f.debug_list().entries(keys.filter_map(|entry| lease_of(entry.key()))).finish()
    }
}
