//! Local reads of a replicated map.

use alloc::vec::Vec;
use core::fmt;
use core::marker::PhantomData;

use crate::collections::call::Types;
use crate::collections::codec::{Codec, DefaultCodec, ValueError};
use crate::collections::encode_as::{EncodeAs, to_find};
use crate::collections::export::Export;
use crate::collections::results::{decode_key, decode_pair, decode_value, within};
use crate::collections::shapes::{check_view, types_of_map};
use crate::collections::view_error::ViewError;
use crate::collections::visible::Visible;
use crate::commands::{CollectionKind, Contents, Expiry, KeyRange};
use crate::tables::{CollectionRef, IndexedRange, Slot};
use crate::types::{Identity, Lifetime, Ticks};

/// Local reads of a map: what one node has applied. It may lag behind the group.
///
/// A map that does not exist reads as empty. If the name belongs to a collection of another kind,
/// `len`, `is_empty` and the iterators read it as empty; the other methods return
/// [`ViewError::WrongKind`]. Iteration follows insertion order, which is the same on all nodes. The
/// costs are for a map of *n* entries.
pub struct MapView<'a, K, V, C = DefaultCodec> {
    map: Option<CollectionRef<'a>>,
    wrong_kind: Option<CollectionKind>,
    /// The committed time.
    time: u64,
    visible: Visible<'a>,
    types: Types<K, V, C>,
}

impl<'a, K, V, C> MapView<'a, K, V, C> {
    pub(crate) fn new(found: Option<CollectionRef<'a>>, time: u64) -> Self {
        let is_map = |found: &CollectionRef<'_>| found.kind() == CollectionKind::Map;
        let wrong_kind = found.filter(|found| !is_map(found)).map(CollectionRef::kind);
        Self {
            map: found.filter(is_map),
            wrong_kind,
            time,
            visible: Visible::default(),
            types: PhantomData,
        }
    }

    pub(crate) fn within(self, visible: Visible<'a>) -> Self {
        Self { visible, ..self }
    }

    /// Returns the number of entries. O(1).
    #[must_use]
    pub fn len(&self) -> usize {
        let len = self.map.map_or(0, CollectionRef::len);
        usize::try_from(len).expect("entries in memory are counted by a usize")
    }

    /// Returns whether there are no entries. O(1).
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns a copy of the map for [`import`](crate::Map::import), without the entries that
    /// [belong to a process](crate::Map::owned). O(n).
    ///
    /// # Errors
    /// If the name belongs to a collection of another kind.
    pub fn export(&self) -> Result<Export, ViewError> {
        self.visible.check_details()?;
        if let Some(actual) = self.wrong_kind {
            return Err(ViewError::WrongKind { actual });
        }
        let entries = || self.map.into_iter().flat_map(CollectionRef::entries_with_lifetimes);
        let expiry = |lifetime: Lifetime| {
            // The owner of an entry belongs to this group.
            let left = lifetime.deadline().map(|deadline| deadline.saturating_sub(self.time));
            left.map_or(Expiry::Never, Expiry::After)
        };
        let exported = entries().filter(|(_, lifetime)| lifetime.owner().is_none());
        let contents = if entries().any(|(_, lifetime)| lifetime.deadline().is_some()) {
            let entries = exported.map(|(entry, lifetime)| (entry.clone(), expiry(lifetime)));
            Contents::ExpiringMap(entries.collect())
        } else {
            Contents::Map(exported.map(|(entry, _)| entry.clone()).collect())
        };
        Ok(Export::new(contents, self.map.and_then(CollectionRef::shape)))
    }

    pub(super) fn slot(&self, key: &[u8]) -> Result<Option<Slot>, ViewError> {
        self.visible.check_key(key)?;
        match self.wrong_kind {
            Some(actual) => Err(ViewError::WrongKind { actual }),
            None => Ok(self.map.and_then(|map| map.get(key))),
        }
    }

    /// Returns the map if it exists, and an error if it lacks a complete index.
    pub(super) fn indexed(&self, range: &KeyRange) -> Result<IndexedRange<'a>, ViewError> {
        self.visible.check_range(range)?;
        match self.wrong_kind {
            Some(actual) => Err(ViewError::WrongKind { actual }),
            None if self.map.is_none_or(CollectionRef::has_complete_index) => {
                Ok(IndexedRange::new(self.map, range))
            }
            None => Err(ViewError::NoIndex),
        }
    }

    fn slots(&self) -> impl DoubleEndedIterator<Item = Slot> + use<'a, K, V, C> {
        self.map.map(CollectionRef::slots).unwrap_or_default()
    }
}

impl<'a, K, V, C: Codec<K> + Codec<V>> MapView<'a, K, V, C> {
    /// Returns an error if the map contains other types.
    pub(super) fn check(&self) -> Result<(), ValueError> {
        check_view(self.map, types_of_map::<K, V, C>())
    }

    pub(super) fn value(&self, slot: &Slot) -> Result<V, ValueError> {
        decode_value::<K, V, C>(&slot.key, &slot.value).map_err(within(self.map))
    }

    /// Returns the value of `key`. O(log n).
    ///
    /// # Errors
    /// If the key cannot be encoded, the value cannot be decoded, or the name belongs to a
    /// collection of another kind.
    pub fn get(&self, key: impl EncodeAs<K, C>) -> Result<Option<V>, ViewError> {
        self.check()?;
        let slot = self.slot(&to_find::<K, C>(key)?)?;
        Ok(slot.map(|slot| self.value(&slot)).transpose()?)
    }

    /// Returns the entries of `keys` that have a value, in the order of `keys`. O(log n) per key.
    ///
    /// # Errors
    /// If a key cannot be encoded, an entry cannot be decoded, or the name belongs to a collection
    /// of another kind.
    pub fn get_all(
        &self,
        keys: impl IntoIterator<Item = impl EncodeAs<K, C>>,
    ) -> Result<Vec<(K, V)>, ViewError> {
        self.check()?;
        let mut found = Vec::new();
        for key in keys {
            if let Some(slot) = self.slot(&to_find::<K, C>(key)?)? {
                found.push(entry::<K, V, C>(slot).map_err(within(self.map))?);
            }
        }
        Ok(found)
    }

    /// Returns whether `key` has a value, which need not be decodable. O(log n).
    ///
    /// # Errors
    /// If the key cannot be encoded, or the name belongs to a collection of another kind.
    pub fn contains_key(&self, key: impl EncodeAs<K, C>) -> Result<bool, ViewError> {
        self.check()?;
        Ok(self.slot(&to_find::<K, C>(key)?)?.is_some())
    }

    /// Returns the time until `key` [expires](crate::Map::expires_after), or `None` if it does not.
    /// O(log n).
    ///
    /// The result [decreases in steps](crate::manual::guarantees#deadlines). It is too high by up to a
    /// sixtieth, or by up to an election timeout if that is more.
    ///
    /// A sixtieth is 24 minutes if the next deadline is a day away. Exports and backups contain the same value.
    /// A new process of a leader begins with steps of at most 120 election timeouts, and doubles them. So
    /// frequent restarts do not stop the time.
    ///
    /// # Errors
    /// If the key cannot be encoded, or the name belongs to a collection of another kind.
    pub fn time_left(&self, key: impl EncodeAs<K, C>) -> Result<Option<Ticks>, ViewError> {
        self.visible.check_details()?;
        self.check()?;
        let key = to_find::<K, C>(key)?;
        if let Some(actual) = self.wrong_kind {
            return Err(ViewError::WrongKind { actual });
        }
        let deadline = self.map.and_then(|map| map.lifetime(&key)?.deadline());
        Ok(deadline.map(|deadline| Ticks::new(deadline.saturating_sub(self.time))))
    }

    /// Returns the process that [owns](crate::Map::owned) the entry of `key`, if any. O(log n).
    ///
    /// # Errors
    /// If the key cannot be encoded, or the name belongs to a collection of another kind.
    pub fn owner(&self, key: impl EncodeAs<K, C>) -> Result<Option<Identity>, ViewError> {
        self.visible.check_details()?;
        self.check()?;
        let key = to_find::<K, C>(key)?;
        Ok(self.slot(&key)?.and_then(|_| self.map?.lifetime(&key)?.process()))
    }

    /// Iterates over the keys, in insertion order. O(n).
    pub fn keys(
        &self,
    ) -> impl DoubleEndedIterator<Item = Result<K, ValueError>> + use<'a, K, V, C> {
        self.decoded(|slot| decode_key::<K, C>(&slot.key))
    }

    /// Iterates over the values, in the insertion order of their keys. O(n).
    pub fn values(
        &self,
    ) -> impl DoubleEndedIterator<Item = Result<V, ValueError>> + use<'a, K, V, C> {
        self.decoded(|slot| decode_value::<K, V, C>(&slot.key, &slot.value))
    }

    /// Iterates over the entries, in insertion order. O(n).
    pub fn iter(
        &self,
    ) -> impl DoubleEndedIterator<Item = Result<(K, V), ValueError>> + use<'a, K, V, C> {
        self.decoded(entry::<K, V, C>)
    }

    fn decoded<T>(
        &self,
        decode: fn(Slot) -> Result<T, ValueError>,
    ) -> impl DoubleEndedIterator<Item = Result<T, ValueError>> + use<'a, K, V, C, T> {
        let checked = self.check();
        let within = within(self.map);
        let decode = move |slot| checked.clone().and_then(|()| decode(slot).map_err(within));
        self.visible.all(self.slots().map(decode))
    }
}

fn entry<K, V, C: Codec<K> + Codec<V>>(slot: Slot) -> Result<(K, V), ValueError> {
    decode_pair::<K, V, C>(&slot.key, &slot.value)
}

impl<K, V, C> Clone for MapView<'_, K, V, C> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<K, V, C> Copy for MapView<'_, K, V, C> {}

impl<K, V, C> fmt::Debug for MapView<'_, K, V, C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let entries = self.slots().map(|slot| (slot.key, slot.value));
        f.debug_map().entries(entries).finish()
    }
}
