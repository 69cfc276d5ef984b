//! A value is accepted exactly if it can be read back.

use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::ffi::CString;
use std::fmt::Debug;
use std::net::IpAddr;
use std::time::Duration;

use hamok::codecs::{Codec, Postcard, Unreadable};
use hamok::{
    Call, Cbor, Cluster, Emitter, EncodeError, Failure, Field, Jobs, Leases, Lock, Map, Queue,
    Record, RemoteMap, Schedule, Ticks, Transaction, ValueError,
};
use proptest::collection::{btree_map, vec};
use proptest::option;
use proptest::prelude::*;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

macro_rules! types {
    ($($type:item)*) => { $(#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)] $type)* };
}

types! {
    /// All 29 types of serde's data model, around the types below.
    enum Any {
        Unit,
        Empty((), Marker),
        Signed(i8, i16, i32, i64, i128),
        Unsigned(u8, u16, u32, u64, u128),
        Other((bool, f32, f64, char, String, CString)),
        Library(IpAddr, Duration, BTreeSet<u8>, [u8; 3]),
        Option(Option<Box<Any>>),
        List(Vec<Any>),
        Map(BTreeMap<u8, Any>),
        Fields { newtype: Newtype, pair: Pair },
        Player(Player),
        Rank(Rank),
        Renamed(Renamed),
        OneWay(OneWay),
        Tagged(Tagged),
    }
    struct Marker;
    struct Newtype(Box<Any>);
    struct Pair(u8, Box<Any>);

    struct Player {
        #[serde(default, skip_serializing_if = "Option::is_none")]
        clan: Option<String>,
        level: u32,
        items: Vec<u32>,
    }
    enum Rank {
        #[serde(alias = "Beginner")]
        Novice,
        #[serde(skip)]
        Unknown,
        Expert,
        Master,
    }
    #[serde(rename_all = "camelCase", deny_unknown_fields)]
    struct Renamed {
        #[serde(alias = "born")]
        year_of_birth: u16,
        #[serde(skip)]
        cache: u8,
        #[serde(rename = "n")]
        name: String,
    }
    struct OneWay {
        #[serde(default, skip_serializing)]
        read: u8,
        #[serde(skip_deserializing)]
        written: u8,
    }
    #[serde(tag = "type")]
    enum Tagged { Mail { to: String } }
    #[serde(tag = "type", content = "data")]
    enum Adjacent { Mail { to: String } }
    #[serde(untagged)]
    enum Untagged { Number(u32), Text(String) }
    struct Flat { #[serde(flatten)] inner: BTreeMap<String, u8> }
    #[serde(transparent)]
    struct Transparent { inner: u32 }
    struct NoDefault { #[serde(skip_serializing_if = "Vec::is_empty")] items: Vec<u8> }
    struct NotWritten { #[serde(default, skip_serializing)] secret: u8, id: u8 }
    struct NotRead { #[serde(skip_deserializing)] sum: u8, id: u8 }
    struct Trimmed(#[serde(deserialize_with = "trimmed")] String, Rank);
    struct Blob(#[serde(serialize_with = "as_bytes")] Vec<u8>);
    struct Signed(#[serde(serialize_with = "as_signed")] u32);
}

fn trimmed<'de, D: Deserializer<'de>>(input: D) -> Result<String, D::Error> {
    Ok(String::deserialize(input)?.trim().into())
}

fn as_bytes<S: Serializer>(bytes: &[u8], output: S) -> Result<S::Ok, S::Error> {
    output.serialize_bytes(bytes)
}

fn as_signed<S: Serializer>(number: &u32, output: S) -> Result<S::Ok, S::Error> {
    output.serialize_i64((*number).into())
}

fn player(clan: Option<&str>) -> Player {
    Player { clan: clan.map(Into::into), level: 0, items: vec![1, 9] }
}

fn values() -> impl Strategy<Value = Any> {
    // Small numbers, since those are most often misread without an error.
    let players = (option::weighted(0.7, "a?"), 0..3_u32, vec(0..3_u32, 0..4));
    let simple = prop_oneof![
        Just(Any::Unit),
        Just(Any::Empty((), Marker)),
        any::<(i8, i16, i32, i64, i128)>().prop_map(|(a, b, c, d, e)| Any::Signed(a, b, c, d, e)),
        any::<(u8, u16, u32, u64, u128)>().prop_map(|(a, b, c, d, e)| Any::Unsigned(a, b, c, d, e)),
        any::<(bool, f32, f64, char, String, CString)>().prop_map(Any::Other),
        any::<(IpAddr, Duration, BTreeSet<u8>, [u8; 3])>()
            .prop_map(|(a, b, c, d)| Any::Library(a, b, c, d)),
    ];
    let leaves = prop_oneof![
        12 => simple,
        6 => players.prop_map(|(clan, level, items)| Any::Player(Player { clan, level, items })),
        2 => prop_oneof![Just(Rank::Novice), Just(Rank::Expert), Just(Rank::Master)].prop_map(Any::Rank),
        2 => any::<(u16, String)>()
            .prop_map(|(year_of_birth, name)| Any::Renamed(Renamed { year_of_birth, cache: 0, name })),
        1 => (0..2_u8).prop_map(|written| Any::OneWay(OneWay { read: 0, written })),
        1 => Just(Any::Tagged(Tagged::Mail { to: "ada".into() })),
    ];
    leaves.prop_recursive(3, 12, 3, |inner| {
        let boxed = || inner.clone().prop_map(Box::new);
        prop_oneof![
            option::of(boxed()).prop_map(Any::Option),
            vec(inner.clone(), 0..3).prop_map(Any::List),
            btree_map(0..4_u8, inner.clone(), 0..3).prop_map(Any::Map),
            (boxed(), 0..3_u8, boxed())
                .prop_map(|(a, b, c)| Any::Fields { newtype: Newtype(a), pair: Pair(b, c) }),
        ]
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(4000))]

    #[test]
    fn the_default_codec_accepts_exactly_what_postcard_reads_back(value in values()) {
        let bytes = postcard::to_vec(&value).unwrap();
        let is_read_back = Postcard::decode(&bytes) == Ok(value.clone());
        prop_assert_eq!(Postcard::encode(&value).ok(), is_read_back.then_some(bytes));
    }

    #[test]
    fn cbor_reads_what_it_accepts(value in values()) {
        let bytes = cbor4ii::serde::to_vec(Vec::new(), &value).unwrap();
        let is_read = <Cbor as Codec<Any>>::decode(&bytes).is_ok();
        prop_assert_eq!(Cbor::encode(&value).ok(), is_read.then_some(bytes));
    }
}

/// Returns whether `Postcard` and `Cbor` accept a value, which they must then read back.
fn accepted<T: Debug + PartialEq + Serialize + DeserializeOwned>(value: T) -> [bool; 2] {
    fn by<C: Codec<T>, T: Debug + PartialEq>(value: &T) -> bool {
        match C::encode(value) {
            Ok(bytes) => assert_eq!(C::decode(&bytes).as_ref(), Ok(value)),
            Err(EncodeError::Unreadable { .. }) => return false,
            Err(error) => panic!("{value:?}: {error}"),
        }
        true
    }
    [by::<Postcard, T>(&value), by::<Cbor, T>(&value)]
}

#[test]
fn attributes_work_as_the_table_in_the_manual_states() {
    let (both, cbor, neither) = ([true, true], [false, true], [false, false]);
    assert_eq!(accepted(Renamed { year_of_birth: 1815, cache: 0, name: "ada".into() }), both);
    assert_eq!(accepted(Transparent { inner: 7 }), both);
    assert_eq!(accepted(player(Some("red"))), both);
    assert_eq!(accepted(player(None)), cbor);
    assert_eq!(accepted(NoDefault { items: vec![] }), neither);
    assert_eq!(accepted(NotWritten { secret: 0, id: 1 }), cbor);
    assert_eq!(accepted(NotRead { sum: 0, id: 1 }), cbor);
    assert_eq!(accepted(Rank::Novice), both);
    assert_eq!([Rank::Expert, Rank::Master].map(accepted), [cbor; 2]);
    assert_eq!(Postcard::encode(&Rank::Unknown), Err(EncodeError::Unencodable));
    assert_eq!(accepted(Tagged::Mail { to: "ada".into() }), cbor);
    assert_eq!(accepted(Adjacent::Mail { to: "ada".into() }), cbor);
    assert_eq!([Untagged::Number(1), Untagged::Text("a".into())].map(accepted), [cbor; 2]);
    assert_eq!(accepted(Flat { inner: [("a".into(), 1)].into() }), cbor);
    assert_eq!(accepted(Signed(3)), cbor);
}

#[test]
fn a_type_may_read_its_value_in_another_way_than_it_writes() {
    assert!(accepted(Blob(vec![0, 200, 1]))[0]);
    let bytes = Postcard::encode(&Trimmed(" ada ".into(), Rank::Novice)).unwrap();
    assert_eq!(Postcard::decode(&bytes), Ok(Trimmed("ada".into(), Rank::Novice)));
    // A list that is read as a heap changes its order, like a hash set.
    #[derive(Serialize, Deserialize)]
    struct Unordered {
        #[serde(alias = "all", deserialize_with = "as_heap")]
        items: Vec<u8>,
    }
    fn as_heap<'de, D: Deserializer<'de>>(input: D) -> Result<Vec<u8>, D::Error> {
        BinaryHeap::deserialize(input).map(BinaryHeap::into_vec)
    }
    assert!(Postcard::encode(&Unordered { items: vec![1, 2, 3] }).is_ok());
}

#[test]
fn every_call_that_stores_a_value_names_the_type_the_reason_and_the_way_out() {
    #[track_caller]
    fn is_refused<R>(call: Call<R>) {
        let error = call.into_parts().err().expect("it is refused");
        let EncodeError::Unreadable { reason, .. } = error else { panic!("{error}") };
        assert_eq!(reason, Unreadable::Skipped { field: "clan" });
        assert!(
            ["Player", "`clan`", "default codec"].iter().all(|it| error.to_string().contains(it)),
            "{error}"
        );
    }
    let (bad, good, time) = (&player(None), &player(Some("red")), Ticks::new(9));
    let map: Map<u8, Player, Postcard> = Map::new("a");
    is_refused(map.set(1, bad));
    is_refused(map.insert_all([(1, good), (2, bad)]));
    is_refused(map.update_if(1, bad, good));
    is_refused(map.create([(1, bad)]));
    is_refused(Map::<Player, i64, Postcard>::new("a").add(bad, 1));
    is_refused(Map::<u8, Vec<Player>, Postcard>::new("a").set(1, std::slice::from_ref(bad)));
    is_refused(RemoteMap::<u8, Player, Postcard>::new("a").set(1, bad));
    is_refused(Queue::<Player, Postcard>::new("a").push(bad));
    is_refused(Jobs::<Player, Postcard>::new("a").push(bad));
    is_refused(Lock::<Player, Postcard>::new("a").acquire(bad));
    is_refused(Leases::<Player, Postcard>::new("a").open(bad, time));
    is_refused(Emitter::<Player, (), Postcard>::new("a").publish("joined", bad));
    is_refused(Record::<()>::new("a").set(&Field::<Player, Postcard>::new("best"), bad));
    is_refused(Schedule::<Player, Postcard>::new("a").after(bad, time, Transaction::new()));
    let mut transaction = Transaction::new();
    transaction.add(map.set(1, bad));
    is_refused(transaction.commit());
}

/// The default codec of the first release.
enum Unchecked {}

impl<T: Serialize + DeserializeOwned> Codec<T> for Unchecked {
    fn encode(value: &T) -> Result<Vec<u8>, EncodeError> {
        Ok(postcard::to_vec(value).unwrap())
    }

    fn decode(bytes: &[u8]) -> Result<T, ValueError> {
        Postcard::decode(bytes)
    }
}

#[test]
fn unreadable_keys_and_values_that_are_stored_can_be_found_and_replaced() -> Result<(), Failure> {
    let mut cluster = Cluster::new(1).unwrap();
    let key = &Tagged::Mail { to: "ada".into() };
    cluster.call(Map::<Tagged, u8, Unchecked>::new("keys").set(key, 7))?;
    let keys: Map<Tagged, u8, Postcard> = Map::new("keys");
    assert_eq!(cluster.node(1).map(&keys).get(key), Ok(Some(7)));
    assert_eq!(cluster.call(keys.read(key))?, Some(7));
    assert_eq!(cluster.call(keys.remove(key))?, Some(7));

    cluster.call(Map::<u8, Player, Unchecked>::new("values").set(1, player(None)))?;
    let values: Map<u8, Player, Postcard> = Map::new("values");
    assert!(cluster.call(values.update_if(1, player(Some("red")), player(None)))?);
    Ok(())
}

#[test]
fn the_default_codec_refuses_a_nested_none_that_it_would_lose() {
    #[derive(Serialize, Deserialize)]
    struct Patch {
        email: Option<Option<String>>,
    }
    fn reason<R>(call: Call<R>) -> Option<Unreadable> {
        let error = call.into_parts().err()?;
        let EncodeError::Unreadable { reason, .. } = error else { panic!("{error}") };
        Some(reason)
    }

    for email in [None, Some(None), Some(Some("ada".to_owned()))] {
        let expected = (email == Some(None)).then_some(Unreadable::NestedNone);
        let patch = &Patch { email: email.clone() };
        assert_eq!(
            reason(Map::<u8, Vec<Patch>>::new("a").set(1, std::slice::from_ref(patch))),
            expected
        );
        assert_eq!(reason(Map::<Option<Option<String>>, u8>::new("a").set(email, 1)), expected);
        assert_eq!(reason(Record::<Patch>::new("a").create(patch)), expected);
        assert_eq!(reason(Queue::<Patch, Postcard>::new("a").push(patch)), None);
    }
}
