//! The entries of a map whose keys have a number within two bounds, and their ranks.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::fmt;
use core::ops::{Bound, RangeBounds};

use super::handle::Map;
use super::key_codecs::SortedCodec;
use super::range_answer::RangeAnswer;
use super::sorted_keys::SortedKey;
use crate::collections::call::{Call, Decode, Failure};
use crate::collections::codec::sealed::Purpose;
use crate::collections::codec::{Codec, DefaultCodec, EncodeError, ValueError};
use crate::collections::collection::Collection;
use crate::collections::collection::sealed::Sealed;
use crate::collections::encode_as::{EncodeAs, to_find};
use crate::collections::results::{decode_entry, nothing};
use crate::commands::{
    Answer, Boundary, CollectionKind, KeyRange, KeySpan, MapQuery, RangeQuery, Window,
};
use crate::interface::{Follow, NodeRequest, RequestKind};

/// The entries of a [`Map`] whose keys have a number within two bounds. [`Map::range`] returns it.
///
/// The entries are ordered by that number, and entries with equal numbers by the encoding of the rest of
/// their keys. The *rank* of an entry is the number of entries before it in the range, so the first has
/// rank 0.
///
/// The calls of this type are linearizable. For local reads, pass it to
/// [`MapView::range`](crate::views::MapView::range). A map that does not exist reads as empty. For a map without a
/// complete [index](Map::build_index), the calls fail with [`Refusal::NoIndex`](crate::Refusal).
///
/// The costs are for a map of *n* entries, of which a call returns *m*. The
/// [manual](crate::manual::maps#keep-a-leaderboard) has a leaderboard.
///
/// | to read | linearizable: a call of the range | local: `view.range(&range)?` |
/// |---|---|---|
/// | the first entries | `read(limit)` | `iter().take(limit)` |
/// | the entries from a rank on | `read_from(rank, limit)` | `iter().skip(rank)`, without a scan |
/// | the next page | `read_after(last_key, limit)` | `iter_after(last_key)` |
/// | a key and its neighbours | `read_around(key, distance)` | `around(key, distance)` |
/// | the rank of a key | `read_rank(key)` | `rank(key)` |
/// | the number of entries | `read_len()` | `len()` |
///
/// A bound includes or excludes all keys with that number. Among these keys, further `Ascending` and `Descending`
/// elements keep their order. Strings of up to 255 bytes are ordered by length, then by their bytes: `"eve"` precedes
/// `"carol"`. The order of other types is the same on all nodes, but do not rely on it otherwise.
///
/// A range contains the same entries as every other read. So an entry whose deadline has passed, or whose owner has
/// ended, keeps its rank until the group removes it.
///
/// # Leaderboards
///
/// These variants refer to the [leaderboard of the manual](crate::manual::maps#keep-a-leaderboard), whose map `RANKING`
/// has the key `(Descending(score), player)`.
///
/// - Players with equal scores get different ranks. If they should share one, count the better players instead: the
///   length of `RANKING.range(score + 1..)`.
/// - If the player who reached a score first should win, use the key `(Descending(score), Ascending(time), player)`,
///   and store the time in `SCORES`, too.
/// - For one leaderboard per season, begin the key with the season, and select it with `prefix_range("spring", ..)`.
/// - A linearizable rank needs two reads: the score, then `read_rank`. If the score has changed in between, `read_rank`
///   returns `None`, so read again. Two local reads of one view always agree.
///
/// # Example
///
/// ```
/// use hamok::{Ascending, Cluster, Map};
///
/// const EVENTS: Map<Ascending<u64>, String> = Map::new("events by time");
///
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let mut cluster = Cluster::new(3)?;
/// while cluster.call(EVENTS.build_index())? {}
/// cluster.call(EVENTS.set_all([(Ascending(256), "goal"), (Ascending(129), "foul")]))?;
///
/// let latest = cluster.call(EVENTS.range(100..300).rev().read(1))?;
/// assert_eq!(latest.entries, [(Ascending(256), "goal".to_owned())]);
/// assert!(latest.has_more);
/// # Ok(())
/// # }
/// ```
pub struct MapRange<K, V, C = DefaultCodec> {
    map: Map<K, V, C>,
    pub(super) keys: Result<KeyRange, EncodeError>,
}

/// Consecutive entries of a [`MapRange`], at one point in time.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct RangePage<K, V> {
    /// Up to 1,024 entries, in the order of the range.
    pub entries: Vec<(K, V)>,
    /// The number of entries of the range before this page. It is the rank of the page's first entry.
    pub first_rank: usize,
    /// The number of entries in the whole range.
    pub total: usize,
    /// Whether more follow. Pass the last key to [`MapRange::read_after`].
    pub has_more: bool,
}

impl<K, V, C> Map<K, V, C> {
    /// Returns a handle of the entries whose keys begin with a number within `numbers`.
    ///
    /// The key must be an [`Ascending`](crate::Ascending) or a [`Descending`](crate::Descending) number, or a
    /// tuple that begins with one. In both cases, write the smaller bound first: `10..=20`, `10..` or `..`.
    /// Otherwise the range is empty. If a bound is NaN, reads fail with [`EncodeError::Unencodable`].
    #[must_use]
    pub fn range(&self, numbers: impl RangeBounds<K::Number>) -> MapRange<K, V, C>
    where
        K: SortedKey<C>,
    {
        MapRange { map: self.clone(), keys: key_range::<K, C>(&[], numbers) }
    }

    /// Returns the range with only this key, for a client to [follow](MapRange::follow). That follow needs no index.
    #[must_use]
    pub fn only(&self, key: impl EncodeAs<K, C>) -> MapRange<K, V, C>
    where
        C: Codec<K>,
    {
        let keys = to_find::<K, C>(key).map(|key| {
            let next_key = [&key[..], &[0]].concat();
            KeySpan { start: key, end: Some(next_key.into()) }.to_range()
        });
        MapRange { map: self.clone(), keys }
    }
}

macro_rules! ranges {
    ($($len:literal ($($all:ident),*) $method:ident($($element:ident: $type:ident),*) $next:ident;)*) => {$(
        impl<$($all,)* V, C: SortedCodec> Map<($($all),*), V, C> {
            /// Like [`range`](Map::range), for the keys that begin with the given elements. The bounds apply
            /// to the next element.
            #[must_use]
            pub fn $method(
                &self,
                $($element: impl EncodeAs<$type, C>,)*
                numbers: impl RangeBounds<$next::Number>,
            ) -> MapRange<($($all),*), V, C>
            where
                $next: SortedKey<C>,
            {
                let encode = || {
                    let mut prefix = C::tuple_header($len);
                    $($element.encode_as(&mut prefix, Purpose::Find)?;)*
                    key_range::<$next, C>(&prefix, numbers)
                };
                MapRange { map: self.clone(), keys: encode() }
            }
        }
    )*};
}

ranges! {
    2 (K1, K2) prefix_range(first: K1) K2;
    3 (K1, K2, K3) prefix_range(first: K1) K2;
    3 (K1, K2, K3) prefix2_range(first: K1, second: K2) K3;
    4 (K1, K2, K3, K4) prefix_range(first: K1) K2;
    4 (K1, K2, K3, K4) prefix2_range(first: K1, second: K2) K3;
    4 (K1, K2, K3, K4) prefix3_range(first: K1, second: K2, third: K3) K4;
}

impl<K, V, C> MapRange<K, V, C> {
    /// Returns a handle of the same entries in the opposite order. Its ranks count from the other end.
    #[must_use]
    pub fn rev(&self) -> Self {
        let reversed = |keys: KeyRange| KeyRange { is_reversed: !keys.is_reversed, ..keys };
        Self { map: self.map.clone(), keys: self.keys.clone().map(reversed) }
    }

    /// Returns the handle of the whole map.
    #[must_use]
    pub fn map(&self) -> &Map<K, V, C> {
        &self.map
    }

    /// Lets a [client](crate::manual::clients#keys-and-ranges) read these entries locally, and receive their changes.
    /// Completes once they are readable. On a member, it does nothing.
    ///
    /// A limited client needs the right to read a prefix that contains the whole range.
    pub fn follow(&self) -> Call<()> {
        self.set_followed(true)
    }

    /// Ends a [`follow`](Self::follow) of the same range. The client keeps the entries that another follow has.
    pub fn unfollow(&self) -> Call<()> {
        self.set_followed(false)
    }

    /// Returns its keys. Only for `hamok-app`.
    #[doc(hidden)]
    pub fn span(&self) -> Result<KeySpan, EncodeError> {
        self.keys.clone().map(|keys| KeySpan::of_range(&keys, 0))
    }

    fn set_followed(&self, is_wanted: bool) -> Call<()> {
        let handle = self.map.handle();
        let request = self.keys.clone().map(|keys| {
            let follow = Follow::of_range(handle.to_name(), &keys);
            let request = NodeRequest::Follow { follow, kind: CollectionKind::Map, is_wanted };
            handle.request(RequestKind::NodeRequest(request))
        });
        Call::encoded(request, nothing)
    }
}

impl<K, V, C: Codec<K> + Codec<V>> MapRange<K, V, C> {
    /// Reads the first `limit` entries, but at most 1,024. O(log n + m).
    pub fn read(&self, limit: usize) -> Call<RangePage<K, V>> {
        self.read_from(0, limit)
    }

    /// Like [`read`](Self::read), for the entries from `rank` on.
    pub fn read_from(&self, rank: usize, limit: usize) -> Call<RangePage<K, V>> {
        self.query(Ok(Window::From { rank, limit }), page::<K, V, C>)
    }

    /// Like [`read`](Self::read), for the entries after `key`, which need not exist.
    ///
    /// Other changes may come between two pages. With this method, they cannot cause an unchanged key to be
    /// repeated or skipped. With [`read_from`](Self::read_from), they can.
    pub fn read_after(&self, key: impl EncodeAs<K, C>, limit: usize) -> Call<RangePage<K, V>> {
        self.query(to_find::<K, C>(key).map(|key| Window::After { key, limit }), page::<K, V, C>)
    }

    /// Reads the entry of `key` if the range contains it, and `distance` entries on each side, but at most
    /// 511. O(log n + m).
    pub fn read_around(&self, key: impl EncodeAs<K, C>, distance: usize) -> Call<RangePage<K, V>> {
        self.query(
            to_find::<K, C>(key).map(|key| Window::Around { key, distance }),
            page::<K, V, C>,
        )
    }

    /// Reads the rank of `key`, or `None` if the range does not contain it. O(log n).
    pub fn read_rank(&self, key: impl EncodeAs<K, C>) -> Call<Option<usize>> {
        self.query(to_find::<K, C>(key).map(|key| Window::Around { key, distance: 0 }), |answer| {
            let found = RangeAnswer::decode(answer)?;
            Ok((!found.entries.is_empty()).then_some(found.first_rank))
        })
    }

    /// Reads the number of entries. O(log n).
    pub fn read_len(&self) -> Call<u64> {
        let nothing = Window::From { rank: 0, limit: 0 };
        self.query(Ok(nothing), |answer| Ok(RangeAnswer::decode(answer)?.total as u64))
    }

    fn query<R>(&self, window: Result<Window, EncodeError>, decode: Decode<R>) -> Call<R> {
        let query = |range| Ok(MapQuery::Range(Box::new(RangeQuery { range, window: window? })));
        self.map.query(self.keys.clone().and_then(query), decode)
    }
}

impl<K, V, C> Clone for MapRange<K, V, C> {
    fn clone(&self) -> Self {
        Self { map: self.map.clone(), keys: self.keys.clone() }
    }
}

impl<K, V, C> fmt::Debug for MapRange<K, V, C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("MapRange").field(&self.map.name()).field(&self.keys).finish()
    }
}

/// Returns the keys in which `prefix` is followed by an `S` whose number is within `numbers`.
fn key_range<S: SortedKey<C>, C>(
    prefix: &[u8],
    numbers: impl RangeBounds<S::Number>,
) -> Result<KeyRange, EncodeError> {
    let boundary = |bound: Bound<&S::Number>, is_start: bool| {
        let mut bytes = prefix.to_vec();
        if let Bound::Included(number) | Bound::Excluded(number) = bound {
            S::encode_start(Purpose::Find, *number, &mut bytes)?;
        }
        let is_before = is_start != matches!(bound, Bound::Excluded(_));
        Ok(if is_before { Boundary::Before(bytes.into()) } else { Boundary::After(bytes.into()) })
    };
    let (least, greatest) = (numbers.start_bound(), numbers.end_bound());
    let (first, last) = if S::IS_DESCENDING { (greatest, least) } else { (least, greatest) };
    Ok(KeyRange { start: boundary(first, true)?, end: boundary(last, false)?, is_reversed: false })
}

pub(super) fn page<K, V, C: Codec<K> + Codec<V>>(
    answer: Answer,
) -> Result<RangePage<K, V>, Failure> {
    Ok(decode_page::<K, V, C>(&RangeAnswer::decode(answer)?)?)
}

pub(super) fn decode_page<K, V, C: Codec<K> + Codec<V>>(
    &RangeAnswer { ref entries, first_rank, total }: &RangeAnswer,
) -> Result<RangePage<K, V>, ValueError> {
    let has_more = entries.len() < total.saturating_sub(first_rank);
    let entries = entries.iter().map(decode_entry::<K, V, C>).collect::<Result<_, _>>()?;
    Ok(RangePage { entries, first_rank, total, has_more })
}
