//! Local reads of a range of keys.

use core::fmt;
use core::marker::PhantomData;

use super::range::{MapRange, RangePage, decode_page};
use super::range_answer::RangeAnswer;
use super::view::MapView;
use crate::collections::call::Types;
use crate::collections::codec::{Codec, DefaultCodec, ValueError};
use crate::collections::encode_as::{EncodeAs, to_find};
use crate::collections::results::{decode_entry, within};
use crate::collections::view_error::ViewError;
use crate::commands::Window;
use crate::tables::IndexedRange;
use crate::types::KeyValue;

/// Local reads of a [`MapRange`]: what one node has applied. It may lag behind the group.
///
/// [`MapView::range`] returns it. All its results describe the same state as that view. The costs are for a
/// map of *n* entries.
pub struct RangeView<'a, K, V, C = DefaultCodec> {
    entries: IndexedRange<'a>,
    types: Types<K, V, C>,
}

/// Decodes entries, except for those that are skipped.
struct Decoded<'a, K, V, C>(IndexedRange<'a>, Types<K, V, C>);

impl<'a, K, V, C: Codec<K> + Codec<V>> MapView<'a, K, V, C> {
    /// Returns the entries in a range. O(log n).
    ///
    /// # Errors
    /// If a bound cannot be encoded, the map exists and has no complete [index](crate::Map::build_index), it
    /// contains other types, or the name belongs to a collection of another kind.
    pub fn range(&self, range: &MapRange<K, V, C>) -> Result<RangeView<'a, K, V, C>, ViewError> {
        self.check()?;
        let keys = range.keys.as_ref().map_err(|error| *error)?;
        Ok(RangeView { entries: self.indexed(keys)?, types: PhantomData })
    }
}

impl<'a, K, V, C: Codec<K> + Codec<V>> RangeView<'a, K, V, C> {
    /// Returns the number of entries. O(1).
    #[must_use]
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Returns whether there are no entries. O(1).
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the number of entries before `key`, or `None` if the range does not contain it. O(log n).
    ///
    /// # Errors
    /// If the key cannot be encoded.
    pub fn rank(&self, key: impl EncodeAs<K, C>) -> Result<Option<usize>, ViewError> {
        Ok(self.entries.ranks_of(&to_find::<K, C>(key)?).next())
    }

    /// Iterates over the entries in the order of the range. `skip` and `nth` take O(log n), however far they
    /// go.
    pub fn iter(
        &self,
    ) -> impl DoubleEndedIterator<Item = Result<(K, V), ValueError>> + ExactSizeIterator + use<'a, K, V, C>
    {
        Decoded::<K, V, C>(self.entries.clone(), PhantomData)
    }

    /// Like [`iter`](Self::iter), for the entries after `key`, which need not exist. O(log n).
    ///
    /// # Errors
    /// If the key cannot be encoded.
    pub fn iter_after<Q: EncodeAs<K, C>>(
        &self,
        key: Q,
    ) -> Result<
        impl DoubleEndedIterator<Item = Result<(K, V), ValueError>>
        + ExactSizeIterator
        + use<'a, K, V, C, Q>,
        ViewError,
    > {
        let after = self.entries.ranks_of(&to_find::<K, C>(key)?).end;
        Ok(Decoded::<K, V, C>(self.entries.slice(after..usize::MAX), PhantomData))
    }

    /// Returns the entry of `key` if the range contains it, and `distance` entries on each side, but at most
    /// 511. O(log n), and O(1) per entry.
    ///
    /// # Errors
    /// If the key cannot be encoded, or an entry cannot be decoded.
    pub fn around(
        &self,
        key: impl EncodeAs<K, C>,
        distance: usize,
    ) -> Result<RangePage<K, V>, ViewError> {
        let window = Window::Around { key: to_find::<K, C>(key)?, distance };
        let page = decode_page::<K, V, C>(&RangeAnswer::read(&self.entries, &window));
        Ok(page.map_err(within(self.entries.map_of_entries()))?)
    }
}

impl<K, V, C> Clone for RangeView<'_, K, V, C> {
    fn clone(&self) -> Self {
        Self { entries: self.entries.clone(), types: PhantomData }
    }
}

impl<K, V, C> fmt::Debug for RangeView<'_, K, V, C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.entries.clone().map(|entry| entry.to_bytes())).finish()
    }
}

impl<K, V, C: Codec<K> + Codec<V>> Decoded<'_, K, V, C> {
    fn decode(&self, entry: &KeyValue) -> Result<(K, V), ValueError> {
        decode_entry::<K, V, C>(entry).map_err(within(self.0.map_of_entries()))
    }
}

impl<K, V, C: Codec<K> + Codec<V>> Iterator for Decoded<'_, K, V, C> {
    type Item = Result<(K, V), ValueError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.0.next().map(|entry| self.decode(entry))
    }

    fn nth(&mut self, skipped: usize) -> Option<Self::Item> {
        self.0.nth(skipped).map(|entry| self.decode(entry))
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        self.0.size_hint()
    }
}

impl<K, V, C: Codec<K> + Codec<V>> DoubleEndedIterator for Decoded<'_, K, V, C> {
    fn next_back(&mut self) -> Option<Self::Item> {
        self.0.next_back().map(|entry| self.decode(entry))
    }

    fn nth_back(&mut self, skipped: usize) -> Option<Self::Item> {
        self.0.nth_back(skipped).map(|entry| self.decode(entry))
    }
}

impl<K, V, C: Codec<K> + Codec<V>> ExactSizeIterator for Decoded<'_, K, V, C> {}
