//! An old version of a program updates the entries of a new one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicUsize, Ordering};

use hamok::codecs::Codec;
use hamok::{Cbor, Cluster, EncodeError, Map, ValueError};
use proptest::prelude::*;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Old {}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct New {
    #[serde(default)]
    gold: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Player<V> {
    name: String,
    score: u8,
    #[serde(flatten)]
    added: V,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Room<V> {
    title: String,
    owner: Player<V>,
    seats: BTreeMap<u8, Player<V>>,
    #[serde(flatten)]
    added: V,
}

fn player(name: &str, score: u8, gold: u64) -> Player<New> {
    Player { name: name.into(), score, added: New { gold } }
}

fn guest(name: &str, score: u8) -> Player<Old> {
    Player { name: name.into(), score, added: Old {} }
}

/// Stores a value of the new version, lets the old one update it, and reads it with the new one.
fn updated<N, O>(stored: N, change: impl Fn(&mut O) + Send) -> N
where
    N: Serialize + DeserializeOwned,
    O: Serialize + DeserializeOwned + 'static,
{
    let (new, old) = (Map::<u8, N, Cbor>::new("map"), Map::<u8, O, Cbor>::new("map"));
    let mut cluster = Cluster::new(1).unwrap();
    cluster.call(new.set(1, stored)).unwrap();
    cluster.update(&old, 1, move |value| value.as_mut().map(&change).ok_or(())).unwrap().unwrap();
    cluster.call(old.read(1)).expect("the old version reads what it has written");
    cluster.call(new.read(1)).unwrap().unwrap()
}

fn room() -> Room<New> {
    let seats = [(1, player("bob", 0, 20)), (2, player("cleo", 0, 30))].into();
    Room { title: "lobby".into(), owner: player("ada", 0, 10), seats, added: New { gold: 99 } }
}

/// Returns the gold of each player after the old version has changed their list.
fn gold_after(players: &[(&str, u8)], change: impl Fn(&mut Vec<Player<Old>>) + Send) -> Vec<u64> {
    let stored = players.iter().zip(1..).map(|(&(name, score), gold)| player(name, score, gold));
    updated(Vec::from_iter(stored), change).iter().map(|player| player.added.gold).collect()
}

#[test]
fn the_top_struct_and_each_unchanged_value_keep_their_unknown_fields() {
    let renamed = updated(room(), |room: &mut Room<Old>| room.title = "hall".into());
    assert_eq!(renamed, Room { title: "hall".into(), ..room() });

    let reseated = updated(room(), |room: &mut Room<Old>| {
        room.seats.remove(&1);
        room.seats.insert(3, guest("dan", 0));
    });
    let seats = [(2, player("cleo", 0, 30)), (3, player("dan", 0, 0))].into();
    assert_eq!(reseated, Room { seats, ..room() });
}

#[test]
fn a_struct_in_the_place_of_another_one_gets_none_of_its_fields() {
    let changed = updated(room(), |room: &mut Room<Old>| room.owner = guest("eve", 0));
    assert_eq!(changed, Room { owner: player("eve", 0, 0), ..room() });
}

#[test]
fn set_and_a_removal_drop_unknown_fields() {
    let new = Map::<u8, Player<New>, Cbor>::new("map");
    let old = Map::<u8, Player<Old>, Cbor>::new("map");
    let mut cluster = Cluster::new(1).unwrap();
    cluster.call(new.set_all([(1, player("ada", 0, 10)), (2, player("bob", 0, 20))])).unwrap();

    cluster.call(old.set(1, guest("ada", 1))).unwrap();
    cluster.update(&old, 2, |it| Ok::<_, ()>(it.take())).unwrap().unwrap();
    cluster.update(&old, 2, |it| Ok::<_, ()>(it.replace(guest("bob", 1)))).unwrap().unwrap();
    let expected = vec![(1, player("ada", 1, 0)), (2, player("bob", 1, 0))];
    assert_eq!(cluster.call(new.read_all([1, 2])), Ok(expected));
}

#[test]
fn the_elements_of_a_list_take_their_unknown_fields_along() {
    let players = &[("ada", 1), ("bob", 2), ("cleo", 3)];
    assert_eq!(gold_after(players, |list| drop(list.remove(0))), [2, 3]);
    assert_eq!(gold_after(players, |list| list.insert(0, guest("dan", 4))), [0, 1, 2, 3]);
    assert_eq!(gold_after(players, |list| list.push(guest("ada", 1))), [1, 2, 3, 0]);
    assert_eq!(gold_after(players, |list| list.reverse()), [3, 2, 1]);
    assert_eq!(gold_after(players, |list| list[1].score += 5), [1, 0, 3]);

    let slide = |list: &mut Vec<_>| {
        list.remove(0);
        list.push(guest("dan", 4));
    };
    assert_eq!(gold_after(players, slide), [2, 3, 0]);
}

#[test]
fn an_element_that_could_be_another_one_gets_no_unknown_fields() {
    let twins = &[("ada", 1), ("ada", 1), ("bob", 2)];
    assert_eq!(gold_after(twins, |list| drop(list.remove(0))), [0, 3]);
    assert_eq!(gold_after(twins, |list| drop(list.pop())), [1, 2]);
    assert_eq!(gold_after(twins, |list| list.insert(0, guest("dan", 4))), [0, 1, 2, 3]);

    let moved_beside_twin = |list: &mut Vec<_>| {
        list.insert(0, guest("ada", 1));
        list.insert(0, guest("bob", 2));
    };
    assert_eq!(gold_after(&[("ada", 1)], moved_beside_twin), [0, 0, 0]);

    let seats = &[("", 1), ("", 2)];
    assert_eq!(gold_after(seats, |list| list.iter_mut().for_each(|seat| seat.score += 1)), [0, 0]);
    assert_eq!(gold_after(seats, |list| list[0].score += 1), [0, 2]);
    assert_eq!(gold_after(seats, |list| drop(list.remove(0))), [2]);

    let next_round = |list: &mut Vec<Player<Old>>| {
        list.iter_mut().for_each(|seat| seat.score += 1);
        list.push(guest("", 0));
    };
    assert_eq!(gold_after(seats, next_round), [0, 0, 0]);
}

#[test]
fn a_set_that_reads_its_elements_in_another_order_gets_what_the_function_has_left() {
    #[derive(Serialize, Deserialize)]
    struct Team<P> {
        players: P,
    }

    let stored = Team { players: vec![player("bob", 2, 20), player("ada", 1, 10)] };
    let team =
        updated(stored, |team: &mut Team<BTreeSet<Player<Old>>>| drop(team.players.pop_first()));
    assert_eq!(
        team.players,
        [player("bob", 2, 0)],
        "Ada is stored at the position at which it reads Bob"
    );
}

#[test]
fn a_field_without_a_fixed_order_does_not_prevent_it() {
    /// Like a `HashSet`, it has another order after each read.
    fn rotated<'de, D: serde::Deserializer<'de>>(from: D) -> Result<Vec<u8>, D::Error> {
        static READS: AtomicUsize = AtomicUsize::new(0);
        let mut tags = Vec::deserialize(from)?;
        tags.rotate_left(READS.fetch_add(1, Ordering::Relaxed) % 50);
        Ok(tags)
    }
    #[derive(Serialize, Deserialize)]
    struct Tagged<V> {
        #[serde(deserialize_with = "rotated")]
        tags: Vec<u8>,
        level: u8,
        #[serde(flatten)]
        added: V,
    }

    let stored = Tagged { tags: (0..50).collect(), level: 1, added: New { gold: 99 } };
    let tagged = updated(stored, |tagged: &mut Tagged<Old>| tagged.level += 1);
    assert_eq!((tagged.added.gold, tagged.level, tagged.tags.len()), (99, 2, 50));
}

#[test]
fn an_alias_stays_until_its_field_changes() {
    #[derive(Serialize, Deserialize)]
    struct Written {
        silver: u8,
        #[serde(skip_serializing_if = "Option::is_none")]
        points: Option<u8>,
        level: u8,
        gold: u8,
    }
    #[derive(Serialize, Deserialize)]
    struct Renamed {
        #[serde(alias = "points", skip_serializing_if = "Option::is_none")]
        score: Option<u8>,
        level: u8,
    }

    let after = |change: fn(&mut Renamed)| {
        let written = updated(Written { silver: 3, points: Some(5), level: 1, gold: 9 }, change);
        assert_eq!(written.silver, 3);
        (written.points, written.level, written.gold)
    };
    assert_eq!(after(|it| it.level = 2), (Some(5), 2, 9));
    assert_eq!(after(|it| it.score = Some(6)), (None, 1, 9), "both names would be unreadable");
    assert_eq!(after(|it| it.score = None), (None, 1, 9), "the alias would restore the score");
}

#[test]
fn one_conflicting_field_among_a_thousand_costs_no_other_one() {
    #[derive(Serialize, Deserialize)]
    struct Renamed {
        #[serde(alias = "field 500")]
        score: u16,
    }

    let stored = BTreeMap::from_iter((0..1000_u16).map(|n| (format!("field {n}"), n)));
    let mut expected = stored.clone();
    expected.remove("field 500");
    expected.insert("score".into(), 501);
    assert_eq!(updated(stored, |renamed: &mut Renamed| renamed.score += 1), expected);
}

#[test]
fn a_default_is_stored_unless_it_may_have_another_name() {
    #[derive(Serialize, Deserialize)]
    struct Any {
        #[serde(skip_serializing_if = "Option::is_none")]
        coins: Option<u64>,
        #[serde(skip_serializing_if = "Option::is_none")]
        gold: Option<u64>,
        name: String,
        score: u8,
    }

    let gold_beside = |coins| {
        let stored = Any { coins, gold: None, name: "ada".into(), score: 0 };
        updated(stored, |player: &mut Player<New>| player.score += 1).gold
    };
    assert_eq!(gold_beside(None), Some(0));
    assert_eq!(gold_beside(Some(5)), None);
}

#[test]
fn another_variant_gets_none_of_the_fields() {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    #[serde(tag = "role")]
    enum User<V> {
        Guest(Player<V>),
        Host(Player<V>),
    }

    let stored = || User::Guest(player("ada", 0, 10));
    let same = updated(stored(), |user: &mut User<Old>| *user = User::Guest(guest("ada", 1)));
    assert_eq!(same, User::Guest(player("ada", 1, 10)));
    let other = updated(stored(), |user: &mut User<Old>| *user = User::Host(guest("ada", 1)));
    assert_eq!(other, User::Host(player("ada", 1, 0)));
}

#[test]
fn the_forms_of_typescript_are_kept_and_no_stored_key_undoes_the_change() {
    enum Raw {}
    impl Codec<Vec<u8>> for Raw {
        fn encode(bytes: &Vec<u8>) -> Result<Vec<u8>, EncodeError> {
            Ok(bytes.clone())
        }

        fn decode(bytes: &[u8]) -> Result<Vec<u8>, ValueError> {
            Ok(bytes.into())
        }
    }
    #[derive(Serialize, Deserialize)]
    struct Visit {
        at: String,
        n: u8,
    }

    fn bytes_after<T: Serialize + DeserializeOwned + 'static>(
        stored: &[u8],
        change: fn(&mut T),
    ) -> Vec<u8> {
        let raw = Map::<Vec<u8>, Vec<u8>, Raw>::new("map");
        let mut cluster = Cluster::new(1).unwrap();
        cluster.call(raw.set(vec![1], stored.to_vec())).unwrap();
        let typed = Map::<u8, T, Cbor>::new("map");
        cluster.update(&typed, 1, |it| it.as_mut().map(change).ok_or(())).unwrap().unwrap();
        cluster.call(raw.read(vec![1])).unwrap().unwrap()
    }

    // The tag makes a `Date` of the text.
    let visit = |n: u8| [&b"\xa2\x62at\xc0\x641970\x61n"[..], &[n]].concat();
    assert_eq!(bytes_after(&visit(1), |visit: &mut Visit| visit.n += 1), visit(2));
    let counts =
        bytes_after(b"\xa1\x617\x01", |counts: &mut BTreeMap<u8, u8>| _ = counts.insert(7, 2));
    assert_eq!(counts, b"\xa1\x07\x02");

    // The key "a" has a longer head than it needs.
    type Lists = BTreeMap<String, Vec<u8>>;
    let reverse = |lists: &mut Lists| lists.values_mut().for_each(|list| list.reverse());
    let lists = bytes_after(b"\xa1\x78\x01a\x82\x01\x02", reverse);
    assert_eq!(Cbor::decode(&lists), Ok(Lists::from([("a".into(), vec![2, 1])])));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn players_with_names_keep_their_own_gold_unless_they_change(
        order in Just(Vec::from_iter(0..8_u8)).prop_shuffle(),
        length in 0..=8_usize,
        changed in 0..8_u8,
    ) {
        // The players from 5 on are new.
        let stored = Vec::from_iter((0..5).map(|n| player(&n.to_string(), n, u64::from(n) + 1)));
        let score = |n| if n == changed { 100 } else { n };
        let left = Vec::from_iter(order[..length].iter().map(|&n| guest(&n.to_string(), score(n))));

        let gold = |n| if n < 5 && n != changed { u64::from(n) + 1 } else { 0 };
        let expected = order[..length].iter().map(|&n| player(&n.to_string(), score(n), gold(n)));
        let found = updated(stored, |list: &mut Vec<_>| list.clone_from(&left));
        prop_assert_eq!(found, Vec::from_iter(expected));
    }
}
