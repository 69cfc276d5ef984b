//! The entries of a map whose keys are tuples with the same first elements.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::fmt;

use super::handle::{Map, MapEvent};
use super::key_codecs::TupleCodec;
use super::range::page;
use super::range_answer::PAGE_LEN;
use super::state::MAX_DELETED;
use super::view::MapView;
use crate::collections::call::Call;
use crate::collections::codec::sealed::Purpose;
use crate::collections::codec::{Codec, DefaultCodec, EncodeError, ValueError};
use crate::collections::collection::sealed::Sealed;
use crate::collections::collection::{Collection, Handle};
use crate::collections::encode_as::{EncodeAs, to_find};
use crate::collections::results::{decode_entry, flag, nothing, within};
use crate::collections::view_error::ViewError;
use crate::commands::{
    Change, CollectionCommand, CollectionKind, KeyRange, MapQuery, PrefixCommand, RangeQuery,
    Window,
};
use crate::types::Bytes;

/// The entries of a [`Map`] whose keys begin with the same elements. [`Map::prefix`] returns it.
///
/// Reading and deleting them needs the [index](Map::build_index) of the map; events do not. The entries are
/// ordered by the encoding of their keys, which is the same on all nodes, but differs from `Ord`. To order
/// them by a number, use [`Map::prefix_range`].
///
/// As a [`Collection`], it has the name of the map. The calls that would close, reopen or drop the map fail
/// with [`EncodeError::NeedsWholeMap`]. The [manual](crate::manual::maps#group-entries-by-a-prefix) has an
/// example.
pub struct MapPrefix<K, V, C = DefaultCodec> {
    map: Map<K, V, C>,
    prefix: Bytes,
}

/// Entries with a common prefix, at one point in time.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct PrefixPage<K, V> {
    /// Up to 1,024 entries.
    pub entries: Vec<(K, V)>,
    /// Whether more follow. Pass the last key to [`MapPrefix::read_after`].
    pub has_more: bool,
}

impl<K, V, C: Codec<K> + Codec<V>> Map<K, V, C> {
    /// Gives the map the index that [prefixes](MapPrefix) and [ranges](crate::MapRange) need. Returns whether
    /// keys are left to add: repeat the call until it returns false.
    ///
    /// Each call adds up to 1,024 existing keys, so one is enough for a new map. Later calls change nothing,
    /// so every server may make them when it starts. The index remains until the map is dropped, and is not
    /// part of an export. It contains a copy of each key. `clear` and `import` keep the index.
    pub fn build_index(&self) -> Call<bool> {
        self.call(Ok(CollectionCommand::Prefix(PrefixCommand::BuildIndex)), flag)
    }
}

macro_rules! prefixes {
    ($($len:literal ($($all:ident),*) $method:ident($($element:ident: $type:ident),*);)*) => {$(
        impl<$($all,)* V, C: TupleCodec> Map<($($all),*), V, C> {
            /// Returns a handle of the entries whose keys begin with the given elements.
            ///
            /// # Errors
            /// If an element cannot be encoded.
            pub fn $method(
                &self,
                $($element: impl EncodeAs<$type, C>,)*
            ) -> Result<MapPrefix<($($all),*), V, C>, EncodeError> {
                let mut prefix = C::tuple_header($len);
                $($element.encode_as(&mut prefix, Purpose::Find)?;)*
                Ok(MapPrefix { map: self.clone(), prefix: prefix.into() })
            }
        }
    )*};
}

prefixes! {
    2 (K1, K2) prefix(first: K1);
    3 (K1, K2, K3) prefix(first: K1);
    3 (K1, K2, K3) prefix2(first: K1, second: K2);
    4 (K1, K2, K3, K4) prefix(first: K1);
    4 (K1, K2, K3, K4) prefix2(first: K1, second: K2);
    4 (K1, K2, K3, K4) prefix3(first: K1, second: K2, third: K3);
}

impl<K, V, C> MapPrefix<K, V, C> {
    /// Returns the handle of the whole map.
    #[must_use]
    pub fn map(&self) -> &Map<K, V, C> {
        &self.map
    }

    /// Returns whether a change affects an entry with this prefix, or clears or drops the map. It only
    /// compares bytes, and runs no codec.
    #[must_use]
    pub fn is_affected_by(&self, change: &Change) -> bool {
        change.collection() == self.name()
            && change.kind() == CollectionKind::Map
            && change.map_key().is_none_or(|key| key.starts_with(&self.prefix))
    }

    /// Returns [`is_affected_by`](Self::is_affected_by) as a function that does not depend on the types.
    pub fn change_filter(&self) -> Box<dyn Fn(&Change) -> bool + Send + Sync> {
        let map = Map::<(), ()>::named(self.name().into()).expect("the name was checked");
        let untyped = MapPrefix { map, prefix: self.prefix.clone() };
        Box::new(move |change| untyped.is_affected_by(change))
    }
}

impl<K, V, C: Codec<K> + Codec<V>> MapPrefix<K, V, C> {
    /// Reads the first 1,024 entries, linearizably. O(log n + m).
    ///
    /// A map that does not exist reads as empty. For one without an index, the call fails with
    /// [`Refusal::NoIndex`](crate::Refusal).
    pub fn read(&self) -> Call<PrefixPage<K, V>> {
        self.read_page(Ok(Window::From { rank: 0, limit: PAGE_LEN }))
    }

    /// Like [`read`](Self::read), for the entries after `key`, which need not exist. Other changes may come
    /// between two pages.
    pub fn read_after(&self, key: impl EncodeAs<K, C>) -> Call<PrefixPage<K, V>> {
        self.read_page(to_find::<K, C>(key).map(|key| Window::After { key, limit: PAGE_LEN }))
    }

    /// Removes the first `limit` entries atomically: at least 1 and at most 1,024. Returns whether any are
    /// left.
    ///
    /// Emits one [`MapEvent::Remove`] per entry. In a [`Transaction`](crate::Transaction), it counts as
    /// `limit` keys. Without an index, it fails with [`Refusal::NoIndex`](crate::Refusal). O(m log n).
    pub fn delete_up_to(&self, limit: u64) -> Call<bool> {
        let (prefix, limit) = (self.prefix.clone(), limit.clamp(1, MAX_DELETED));
        self.map.call(Ok(CollectionCommand::Prefix(PrefixCommand::Delete { prefix, limit })), flag)
    }

    /// Decodes a change like [`Map::event`]. Returns `None` unless it [affects](Self::is_affected_by) this
    /// prefix.
    ///
    /// # Errors
    /// If the key or a value cannot be decoded.
    pub fn event(&self, change: &Change) -> Option<Result<MapEvent<K, V>, ValueError>> {
        if self.is_affected_by(change) { self.map.event(change) } else { None }
    }

    fn read_page(&self, window: Result<Window, EncodeError>) -> Call<PrefixPage<K, V>> {
        let range = KeyRange::with_prefix(&self.prefix);
        let query = window.map(|window| MapQuery::Range(Box::new(RangeQuery { range, window })));
        self.map.query(query, |answer| {
            let page = page::<K, V, C>(answer)?;
            Ok(PrefixPage { entries: page.entries, has_more: page.has_more })
        })
    }
}

impl<'a, K, V, C: Codec<K> + Codec<V>> MapView<'a, K, V, C> {
    /// Iterates over the entries with a prefix, ordered by the encoding of their keys. O(log n), and O(1) per
    /// entry.
    ///
    /// # Errors
    /// If the map exists and has no complete [index](Map::build_index), contains other types, or the name
    /// belongs to a collection of another kind.
    pub fn with_prefix(
        &self,
        prefix: &MapPrefix<K, V, C>,
    ) -> Result<impl Iterator<Item = Result<(K, V), ValueError>> + use<'a, K, V, C>, ViewError>
    {
        self.check()?;
        let found = self.indexed(&KeyRange::with_prefix(&prefix.prefix))?;
        let within = within(found.map_of_entries());
        Ok(found.map(move |entry| decode_entry::<K, V, C>(entry).map_err(within)))
    }
}

impl<K, V, C> Sealed for MapPrefix<K, V, C> {
    const KIND: CollectionKind = CollectionKind::Map;

    fn handle(&self) -> &Handle {
        self.map.handle()
    }

    fn followed_keys(&self) -> Bytes {
        self.prefix.clone()
    }
}

impl<K, V, C> Collection for MapPrefix<K, V, C> {
    fn close(&self) -> Call<()> {
        Call::encoded(Err(EncodeError::NeedsWholeMap), nothing)
    }

    fn reopen(&self) -> Call<()> {
        Call::encoded(Err(EncodeError::NeedsWholeMap), nothing)
    }

    fn drop_collection(&self) -> Call<bool> {
        Call::encoded(Err(EncodeError::NeedsWholeMap), flag)
    }

    fn drop_if_empty(&self) -> Call<bool> {
        Call::encoded(Err(EncodeError::NeedsWholeMap), flag)
    }

    fn forget_codec(&self) -> Call<bool> {
        Call::encoded(Err(EncodeError::NeedsWholeMap), flag)
    }
}

impl<K, V, C> Clone for MapPrefix<K, V, C> {
    fn clone(&self) -> Self {
        Self { map: self.map.clone(), prefix: self.prefix.clone() }
    }
}

impl<K, V, C> fmt::Debug for MapPrefix<K, V, C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("MapPrefix").field(&self.name()).field(&self.prefix).finish()
    }
}
