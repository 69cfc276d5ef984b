//! Sorted keys, ranges and ranks.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::ops::{Bound, RangeBounds};

use hamok::codecs::{Codec, Postcard, SortedCodec};
use hamok::events::Event;
use hamok::operating::Export;
use hamok::results::RangePage;
use hamok::views::MapView;
use hamok::{
    Ascending, Cbor, Cluster, Descending, EncodeError, Failure, Map, MapRange, Queue, Refusal,
    Ticks, Transaction, ValueError, ViewError,
};
use proptest::prelude::*;

const SCORES: Map<String, u64> = Map::new("scores");
const RANKING: Map<(Descending<u64>, String), ()> = Map::new("ranking");
const TIMES: Map<Ascending<u64>, u64> = Map::new("times");

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

/// Returns the transaction of the manual, for a player who had the score `old`.
fn change_score(player: &str, old: Option<u64>, score: u64) -> Transaction {
    let mut change = Transaction::new();
    change.require(old.map_or(SCORES.lacks(player), |old| SCORES.has(player, old)));
    change.add(RANKING.delete_all(old.map(|old| (Descending(old), player.to_owned()))));
    change.add(RANKING.set((Descending(score), player.to_owned()), ()));
    change.add(SCORES.set(player, score));
    change
}

fn players(page: &RangePage<(Descending<u64>, String), ()>) -> Vec<&str> {
    page.entries.iter().map(|((_, player), ())| player.as_str()).collect()
}

fn times(numbers: impl Iterator<Item = u64>) -> Vec<(Ascending<u64>, u64)> {
    numbers.map(|number| (Ascending(number), number)).collect()
}

/// Asserts that the range of all keys contains what a scan finds. Returns the number of entries.
fn assert_agrees_with_a_scan(view: MapView<'_, Ascending<u64>, u64>) -> Result<usize> {
    let (all, mut scanned) = (view.range(&TIMES.range(..))?, Vec::from_iter(view.iter().flatten()));
    scanned.sort_unstable();
    assert_eq!((all.len(), &Vec::from_iter(all.iter().flatten())), (view.len(), &scanned));
    for (rank, (key, _)) in scanned.iter().enumerate() {
        assert_eq!(all.rank(key)?, Some(rank));
    }
    Ok(all.len())
}

#[test]
fn a_leaderboard_has_each_player_once_in_the_order_of_the_scores() -> Result {
    let mut cluster = Cluster::new(3)?;
    cluster.call(RANKING.build_index())?;
    for (player, score) in [("ada", 128), ("bob", 256), ("carol", 129), ("eve", 129), ("al", 0)] {
        cluster.call(change_score(player, None, score).commit())??;
    }
    // Two servers have read the same score.
    cluster.call_on(1, change_score("ada", Some(128), 300).commit())??;
    assert!(cluster.call_on(2, change_score("ada", Some(128), 200).commit())?.is_err());

    let (board, eve) = (RANKING.range(..), (Descending(129), "eve".to_owned()));
    let top = cluster.call_on(3, board.read(10))?;
    assert_eq!(players(&top), ["ada", "bob", "eve", "carol", "al"], "shorter names come first");
    assert_eq!(cluster.call(board.read_rank(&eve))?, Some(2));
    assert_eq!(cluster.call(board.read_rank((Descending(128), "ada".to_owned())))?, None);
    let around = cluster.call(board.read_around(&eve, 1))?;
    assert_eq!((around.first_rank, players(&around)), (1, vec!["bob", "eve", "carol"]));
    assert_eq!(
        cluster.call(RANKING.range(130..).read_len())?,
        2,
        "the players with a better score"
    );
    Ok(())
}

#[test]
fn ties_are_ordered_by_the_length_of_a_name_and_then_by_its_bytes() -> Result {
    const NAMED: Map<(Descending<u64>, String), (), Cbor> = Map::new("named");
    let names = [0, 1, 23, 24, 127, 128, 129, 255].map(|len| "z".repeat(len));
    let keys = names.iter().flat_map(|name| [name.replace('z', "a"), name.clone()]).skip(1);
    let entries = Vec::from_iter(keys.map(|name| ((Descending(7), name), ())));
    let mut cluster = Cluster::new(1)?;
    for index in [RANKING.build_index(), NAMED.build_index()] {
        cluster.call(index)?;
    }
    cluster.call(RANKING.set_all(entries.iter().rev().cloned()))?;
    cluster.call(NAMED.set_all(entries.iter().rev().cloned()))?;
    assert_eq!(cluster.call(RANKING.range(7..=7).read(99))?.entries, entries);
    assert_eq!(cluster.call(NAMED.range(7..=7).read(99))?.entries, entries);
    Ok(())
}

#[test]
fn a_read_returns_at_most_1024_entries() -> Result {
    let mut cluster = Cluster::new(1)?;
    cluster.call(TIMES.build_index())?;
    cluster.call(TIMES.set_all(times(0..5_000)))?;
    let (all, most) = (TIMES.range(..), usize::MAX);
    for (read, first, len, has_more) in [
        (all.read(most), 0, 1_024, true),
        (all.read(0), 0, 0, true),
        (all.read_after(Ascending(3_975), most), 3_976, 1_024, false),
        (all.read_after(Ascending(u64::MAX), most), 5_000, 0, false),
        (all.read_from(most, most), 5_000, 0, false),
        (all.read_around(Ascending(2_000), most), 1_489, 1_023, true),
    ] {
        let page = cluster.call(read)?;
        assert_eq!((page.first_rank as u64, page.total, page.has_more), (first, 5_000, has_more));
        assert_eq!(page.entries, times(first..first + len));
    }
    assert_eq!(assert_agrees_with_a_scan(cluster.node(1).map(&TIMES))?, 5_000);
    Ok(())
}

#[test]
fn a_range_needs_a_complete_index_and_the_stored_types() -> Result {
    let mut cluster = Cluster::new(1)?;
    let all = TIMES.range(..);
    assert_eq!(cluster.call(all.read_rank(Ascending(1)))?, None);
    assert!(cluster.node(1).map(&TIMES).range(&all)?.around(Ascending(1), 5)?.entries.is_empty());

    cluster.call(TIMES.set_all(times(0..1_500)))?;
    for is_incomplete in [true, false] {
        assert_eq!(cluster.call(all.read_len()), Err(Failure::Refused(Refusal::NoIndex)));
        assert_eq!(cluster.node(1).map(&TIMES).range(&all).err(), Some(ViewError::NoIndex));
        assert_eq!(cluster.call(TIMES.build_index())?, is_incomplete);
        cluster.call(TIMES.delete_all([3, 1_400].map(Ascending)))?;
    }
    assert_eq!(assert_agrees_with_a_scan(cluster.node(1).map(&TIMES))?, 1_498);

    let reversed = Map::<Descending<u64>, u64>::new("times");
    assert_eq!(cluster.call(reversed.range(..).read(1)), Err(Failure::Refused(Refusal::OtherKeys)));
    let error = cluster.node(1).map(&reversed).range(&reversed.range(..)).expect_err("other types");
    let text = "the collection contains CBOR => CBOR with key: Ascending<u64>, \
                not CBOR => CBOR with key: Descending<u64>";
    assert_eq!(error.to_string(), text);

    cluster.call(Queue::<u64>::new("ranking").push(1))?;
    let found = cluster.node(1).map(&RANKING).range(&RANKING.range(..));
    assert!(matches!(found, Err(ViewError::WrongKind { .. })));
    Ok(())
}

#[test]
fn floats_sort_and_nan_is_refused() -> Result {
    const LAPS: Map<Ascending<f64>, ()> = Map::new("laps");
    let mut cluster = Cluster::new(1)?;
    cluster.call(LAPS.build_index())?;
    cluster.call(LAPS.set_all([2.5, -0.0, -7.0, 0.0, 0.25].map(|it| (Ascending(it), ()))))?;
    let page = cluster.call(LAPS.range(..2.5).read(9))?;
    assert_eq!(page.entries, [-7.0, 0.0, 0.25].map(|it| (Ascending(it), ())));
    let (nan, unencodable) = (LAPS.range(f64::NAN..), EncodeError::Unencodable);
    assert_eq!(cluster.call(LAPS.set(Ascending(f64::NAN), ())), Err(unencodable.into()));
    assert_eq!(cluster.call(nan.read_len()), Err(unencodable.into()));
    assert_eq!(cluster.node(1).map(&LAPS).range(&nan).err(), Some(unencodable.into()));
    Ok(())
}

#[test]
fn with_cbor_a_number_can_be_widened_and_a_key_of_another_type_is_an_error() -> Result {
    const NARROW: Map<Descending<i16>, (), Cbor> = Map::new("map");
    const WIDE: Map<Descending<i64>, (), Cbor> = Map::new("map");
    let mut cluster = Cluster::new(1)?;
    cluster.call(NARROW.build_index())?;
    cluster.call(NARROW.set(Descending(-5), ()))?;
    cluster.call(WIDE.set(Descending(1 << 40), ()))?;
    assert_eq!(cluster.call(WIDE.range(..).read_rank(Descending(-5)))?, Some(1));
    let read = cluster.call(NARROW.range(..).read(1));
    let Err(Failure::Value(ValueError::Undecodable { collection, key: Some(_), reason })) = read
    else {
        panic!("{read:?}")
    };
    assert_eq!((&*collection, *reason), ("map", ValueError::Malformed));
    Ok(())
}

#[test]
fn ranks_agree_with_the_map_while_entries_expire_or_lose_their_owner() -> Result {
    let mut cluster = Cluster::new(3)?;
    cluster.call(TIMES.build_index())?;
    let third = |rest| times((0..1_800).filter(|number| number % 3 == rest));
    cluster.call(TIMES.set_all(third(0)))?;
    cluster.call_on(3, TIMES.owned().set_all(third(1)))?;
    cluster.call(TIMES.expires_after(Ticks::new(5)).set_all(third(2)))?;
    cluster.crash(3);
    let mut lens = vec![assert_agrees_with_a_scan(cluster.node(1).map(&TIMES))?];
    for _ in 0..200 {
        cluster.advance(Ticks::new(1));
        let view = cluster.node(1).map(&TIMES);
        if lens.last() != Some(&view.len()) {
            lens.push(assert_agrees_with_a_scan(view)?);
        }
    }
    assert!(lens.len() >= 3 && lens.ends_with(&[600]), "{lens:?}");
    Ok(())
}

#[test]
fn ranks_outlast_snapshots_and_imports_and_a_captured_view_keeps_its_own() -> Result {
    let mut cluster = Cluster::with_config(3, |config| config.max_log_entries = 2)?;
    cluster.call(TIMES.build_index())?;
    cluster.call_on(1, TIMES.set_all(times((0..900).map(|it| it * 7 % 900))))?;
    let captured = cluster.node(1).view();
    cluster.call(TIMES.delete_all((100..700).map(Ascending)))?;
    for _ in 0..2 {
        cluster.call(hamok::embedding::submit(vec![0; 100_000]))?;
    }
    cluster.crash(3);
    cluster.restart(3);
    assert_eq!(cluster.call_on(3, TIMES.range(..).read_rank(Ascending(700)))?, Some(100));
    assert!(cluster.take_events(3).iter().any(|it| matches!(it, Event::SnapshotLoaded { .. })));
    assert_eq!(assert_agrees_with_a_scan(cluster.node(3).map(&TIMES))?, 300);

    let export = Export::decode(&captured.map(&TIMES).export()?.encode())?;
    assert!(Map::<Ascending<i64>, u64>::new("other").import(&export, false).is_err());
    cluster.call_on(1, TIMES.import(&export, false)?)?;
    assert_eq!(assert_agrees_with_a_scan(cluster.node(1).map(&TIMES))?, 900);
    assert_eq!(assert_agrees_with_a_scan(captured.map(&TIMES))?, 900);
    Ok(())
}

type Key = (Ascending<i64>, Descending<u64>, Ascending<i8>, Descending<u16>);

/// Few numbers, so that keys have ties and bounds are hit. Plain encodings would order them differently.
const SIGNED: [i64; 4] = [i64::MIN, -1, 0, i64::MAX];
const UNSIGNED: [u64; 5] = [0, 129, 255, 256, u64::MAX];

#[derive(Clone, Debug)]
struct Question {
    /// How many elements of `key` are the prefix.
    depth: usize,
    key: Key,
    /// The bounds are elements of these keys.
    bounds: (Bound<Key>, Bound<Key>),
    is_reversed: bool,
    rank: usize,
    limit: usize,
}

fn key() -> impl Strategy<Value = Key> {
    (0..4_usize, 0..5_usize, -2..2_i8, 254..258_u16).prop_map(|(a, b, c, d)| {
        (Ascending(SIGNED[a]), Descending(UNSIGNED[b]), Ascending(c), Descending(d))
    })
}

fn question() -> impl Strategy<Value = Question> {
    let bound = || {
        let (included, excluded) =
            (key().prop_map(Bound::Included), key().prop_map(Bound::Excluded));
        prop_oneof![Just(Bound::Unbounded), included, excluded]
    };
    (0..4_usize, key(), (bound(), bound()), any::<bool>(), 0..20_usize, 0..8_usize).prop_map(
        |(depth, key, bounds, is_reversed, rank, limit)| Question {
            depth,
            key,
            bounds,
            is_reversed,
            rank,
            limit,
        },
    )
}

impl Question {
    fn bounds<T>(&self, number: fn(Key) -> T) -> (Bound<T>, Bound<T>) {
        (self.bounds.0.map(number), self.bounds.1.map(number))
    }

    fn range<C: KeyCodec>(&self, map: &Map<Key, u8, C>) -> MapRange<Key, u8, C> {
        let (a, b, c, _) = self.key;
        let range = match self.depth {
            0 => map.range(self.bounds(|it| it.0.0)),
            1 => map.prefix_range(a, self.bounds(|it| it.1.0)),
            2 => map.prefix2_range(a, b, self.bounds(|it| it.2.0)),
            _ => map.prefix3_range(a, b, c, self.bounds(|it| it.3.0)),
        };
        if self.is_reversed { range.rev() } else { range }
    }

    fn select(&self, model: &BTreeMap<Key, u8>) -> Vec<(Key, u8)> {
        let numbers =
            |(a, b, c, d): Key| -> [i128; 4] { [a.0.into(), b.0.into(), c.0.into(), d.0.into()] };
        let [least, greatest] =
            [self.bounds.0, self.bounds.1].map(|it| it.map(|key| numbers(key)[self.depth]));
        let mut found = Vec::from_iter(model.clone());
        found.retain(|(key, _)| {
            numbers(*key).starts_with(&numbers(self.key)[..self.depth])
                && (least, greatest).contains(&numbers(*key)[self.depth])
        });
        if self.is_reversed {
            found.reverse();
        }
        found
    }

    fn check<C: KeyCodec>(&self, cluster: &mut Cluster, model: &BTreeMap<Key, u8>) -> Result {
        let (&Self { key, rank, limit, .. }, map) = (self, Map::<Key, u8, C>::new("map"));
        let (range, all) = (self.range(&map), self.select(model));
        let position = all.iter().position(|(other, _)| *other == key);
        let precedes = |other: &Key| if self.is_reversed { *other > key } else { *other < key };
        let before = all.iter().filter(|(other, _)| precedes(other)).count();
        let after = before + usize::from(position.is_some());
        let assert_page = |page: RangePage<Key, u8>, start: usize, end: usize| {
            let [start, end] = [start, end].map(|rank| rank.min(all.len()));
            assert_eq!(page.entries, all[start..end]);
            assert_eq!((page.first_rank, page.total), (start, all.len()));
            assert_eq!(page.has_more, end < all.len());
        };
        let first_around = before.saturating_sub(limit);
        assert_page(cluster.call(range.read(limit))?, 0, limit);
        assert_page(cluster.call(range.read_from(rank, limit))?, rank, rank + limit);
        assert_page(cluster.call(range.read_after(key, limit))?, after, after + limit);
        assert_page(cluster.call(range.read_around(key, limit))?, first_around, after + limit);
        assert_eq!(cluster.call(range.read_rank(key))?, position);
        assert_eq!(cluster.call(range.read_len())?, all.len() as u64);

        let local = cluster.node(1).map(&map).range(&range)?;
        assert_eq!((local.len(), local.rank(key)?), (all.len(), position));
        assert_page(local.around(key, limit)?, first_around, after + limit);
        assert!(local.iter().flatten().eq(all.clone()));
        assert!(local.iter_after(key)?.rev().flatten().eq(all[after..].iter().rev().copied()));
        let (mut found, mut expected) = (local.iter(), all.iter().copied().map(Ok));
        for _ in 0..3 {
            assert_eq!(found.nth(rank), expected.nth(rank));
            assert_eq!(found.nth_back(limit), expected.nth_back(limit));
            assert_eq!(found.len(), expected.len());
        }
        Ok(())
    }
}

trait KeyCodec:
    SortedCodec
    + Codec<Key>
    + Codec<u8>
    + Codec<Ascending<i64>>
    + Codec<Descending<u64>>
    + Codec<Ascending<i8>>
    + Codec<Descending<u16>>
{
}

impl KeyCodec for Postcard {}

impl KeyCodec for Cbor {}

type Round = (Vec<(Key, u8)>, Vec<Key>, Vec<Question>);

fn compare_with_a_model<C: KeyCodec>(rounds: &[Round]) -> Result {
    let (mut cluster, mut model) = (Cluster::new(1)?, BTreeMap::new());
    let map = Map::<Key, u8, C>::new("map");
    for (written, deleted, questions) in rounds {
        cluster.call(map.set_all(written.iter().copied()))?;
        cluster.call(map.delete_all(deleted))?;
        cluster.call(map.build_index())?;
        model.extend(written.iter().copied());
        model.retain(|key, _| !deleted.contains(key));
        questions.iter().try_for_each(|it| it.check::<C>(&mut cluster, &model))?;
    }
    Ok(())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn ranges_and_ranks_equal_those_of_a_sorted_list(
        rounds in prop::collection::vec((
            prop::collection::vec((key(), any::<u8>()), 0..400),
            prop::collection::vec(key(), 0..200),
            prop::collection::vec(question(), 12),
        ), 1..4),
    ) {
        compare_with_a_model::<Postcard>(&rounds).expect("all calls succeed");
        compare_with_a_model::<Cbor>(&rounds).expect("all calls succeed");
    }
}
