//! What an update stores: records in CBOR, renamed fields, values that their type rejects, and deadlines.

use hamok::codecs::Codec;
use hamok::codecs::{Postcard, RecordCodec};
use hamok::{
    Cbor, Cluster, EncodeError, Failure, Field, Map, Record, Ticks, ValueError, ViewError,
};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
struct Stats {
    visits: i32,
    ratio: f64,
}

const STATS: Record<Stats> = Record::new("stats");
const VISITS: Field<i32, Cbor> = Field::new("visits");

fn change<T: Serialize + DeserializeOwned + 'static, C: RecordCodec>(
    cluster: &mut Cluster,
    record: &Record<T, C>,
    change: impl Fn(&mut T) + Send,
) -> Result<(), Failure> {
    let changed = cluster.update(record, (), move |value| value.as_mut().map(&change).ok_or(()));
    changed.map(|found| found.expect("the record exists"))
}

fn names<T>(cluster: &Cluster, record: &Record<T>) -> Vec<String> {
    let mut names = Vec::from_iter(cluster.node(1).record(record).iter().map(|(name, _)| name));
    names.sort();
    names
}

#[test]
fn a_record_with_cbor_uses_that_codec_in_each_call_with_a_struct() {
    let mut cluster = Cluster::new(1).unwrap();
    let stats = |visits| Stats { visits, ratio: 0.5 };
    cluster.call(STATS.clone().create(&stats(30))).unwrap();
    assert_eq!(cluster.call(STATS.update_instance_if(&stats(31), &stats(30))), Ok(true));
    change(&mut cluster, &STATS, |stats| stats.visits += 1).unwrap();

    let stored = cluster.node(1).record(&STATS).iter().next().unwrap();
    assert_eq!((stored.0.as_str(), &stored.1[..]), ("visits", &[0x18, 32][..]));
    assert_eq!(cluster.node(1).record(&STATS).instance(), Ok(stats(32)));
    assert_eq!(cluster.call(STATS.read_instance()).unwrap().instance(), Ok(stats(32)));
    assert_eq!(cluster.call(STATS.insert_instance(&stats(0))).unwrap().instance(), Ok(stats(32)));
}

#[test]
fn a_record_with_cbor_reads_the_numbers_of_other_languages_and_keeps_their_bytes() {
    const WHOLE_RATIO: Field<u8, Cbor> = Field::new("ratio");
    let mut cluster = Cluster::new(1).unwrap();
    cluster.call(STATS.set(&VISITS, 1)).unwrap();
    cluster.call(STATS.set(&WHOLE_RATIO, 2)).unwrap();

    change(&mut cluster, &STATS, |stats| stats.visits += 1).unwrap();
    assert_eq!(cluster.node(1).record(&STATS).instance(), Ok(Stats { visits: 2, ratio: 2.0 }));
    assert_eq!(&cluster.node(1).record(&STATS).iter().nth(1).unwrap().1[..], [2]);
}

#[test]
fn a_record_with_cbor_refuses_a_field_of_another_codec_or_type_and_names_an_unreadable_one() {
    let of_postcard = STATS.set(&Field::<i32, Postcard>::new("visits"), 5).into_parts().err();
    let of_text = STATS.set(&Field::<String, Cbor>::new("visits"), "5").into_parts().err();
    for error in [of_postcard, of_text] {
        assert!(error.unwrap().to_string().contains("could not read its field `visits` as CBOR"));
    }

    let mut cluster = Cluster::new(1).unwrap();
    cluster.call(STATS.create(&Stats::default())).unwrap();
    let untyped: Record<()> = Record::new("stats");
    cluster.call(untyped.delete(&Field::<()>::new("ratio"))).unwrap();
    cluster.call(untyped.set(&Field::<String, Cbor>::new("ratio"), "half")).unwrap();
    let Err(ViewError::Instance(error)) = cluster.node(1).record(&STATS).instance() else {
        panic!("it reads a text")
    };
    assert!(error.to_string().contains("ratio"), "{error}");
}

#[derive(Serialize, Deserialize)]
struct Old {
    points: u64,
    nick: Option<String>,
    secret: u64,
    level: u64,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct New {
    #[serde(alias = "points")]
    score: u64,
    #[serde(alias = "nick", skip_serializing_if = "Option::is_none")]
    name: Option<String>,
    #[serde(skip_serializing)]
    secret: u64,
    level: u64,
}

#[test]
fn an_update_of_a_renamed_field_writes_both_names() {
    let old = Old { points: 5, nick: Some("ada".into()), secret: 7, level: 1 };
    let new = |score, name: Option<&str>, level| New {
        score,
        name: name.map(Into::into),
        secret: 7,
        level,
    };
    let changes = [
        (
            (|game| game.level += 1) as fn(&mut New),
            new(5, Some("ada"), 2),
            &["level", "nick", "points", "secret"][..],
        ),
        (
            |game| game.score += 1,
            new(6, Some("ada"), 1),
            &["level", "nick", "points", "score", "secret"],
        ),
        (|game| game.name = None, new(5, None, 1), &["level", "points", "secret"]),
    ];

    for (function, expected, stored) in changes {
        let mut cluster = Cluster::new(1).unwrap();
        let record: Record<New> = Record::new("game");
        cluster.call(Record::<Old>::new("game").create(&old)).unwrap();

        change(&mut cluster, &record, function).unwrap();
        assert_eq!(cluster.node(1).record(&record).instance(), Ok(expected));
        assert_eq!(names(&cluster, &record), stored);
    }
}

#[test]
fn an_update_keeps_a_field_that_is_never_written_although_its_struct_reads_another_value_back() {
    #[derive(Serialize, Deserialize)]
    struct Shouting {
        #[serde(deserialize_with = "in_capitals")]
        nick: Option<String>,
        #[serde(default, skip_serializing)]
        secret: u64,
    }

    fn in_capitals<'de, D: serde::Deserializer<'de>>(from: D) -> Result<Option<String>, D::Error> {
        Ok(Option::<String>::deserialize(from)?.map(|text| text.to_uppercase()))
    }

    let mut cluster = Cluster::new(1).unwrap();
    let old = Old { points: 5, nick: None, secret: 7, level: 1 };
    cluster.call(Record::<Old>::new("game").create(&old)).unwrap();

    let record = Record::<Shouting>::new("game");
    change(&mut cluster, &record, |game| game.nick = Some("ada".into())).unwrap();
    assert_eq!(cluster.node(1).record(&record).instance().unwrap().secret, 7);
}

#[test]
fn an_update_does_not_store_a_record_that_its_struct_rejects() {
    #[derive(Clone, Serialize, Deserialize)]
    struct Bounds {
        low: u8,
        high: u8,
    }

    #[derive(Clone, Serialize, Deserialize)]
    #[serde(try_from = "Bounds")]
    struct Ordered(Bounds);

    impl TryFrom<Bounds> for Ordered {
        type Error = &'static str;

        fn try_from(bounds: Bounds) -> Result<Self, Self::Error> {
            if bounds.low <= bounds.high { Ok(Self(bounds)) } else { Err("wrong order") }
        }
    }

    fn check<C: RecordCodec>(record: Record<Ordered, C>) {
        let mut cluster = Cluster::new(1).unwrap();
        cluster.call(record.create(&Bounds { low: 1, high: 2 })).unwrap();
        let refused = change(&mut cluster, &record, |range| range.0.low = 3);
        assert!(matches!(refused, Err(Failure::Encode(EncodeError::Unreadable { .. }))));
        assert_eq!(change(&mut cluster, &record, |range| range.0.low = 2), Ok(()));
    }
    check::<Postcard>(Record::new("range"));
    check::<Cbor>(Record::new("range"));
}

#[test]
fn an_update_does_not_store_an_entry_that_its_own_codec_rejects() {
    enum Digits {}

    impl Codec<u8> for Digits {
        fn encode(value: &u8) -> Result<Vec<u8>, EncodeError> {
            Ok(vec![*value])
        }

        fn decode(bytes: &[u8]) -> Result<u8, ValueError> {
            bytes.first().copied().filter(|digit| *digit < 10).ok_or(ValueError::Malformed)
        }
    }

    let mut cluster = Cluster::new(1).unwrap();
    let digits: Map<u8, u8, Digits> = Map::new("digits");
    let mut store =
        |digit| cluster.update(&digits, 0, move |value| Ok::<_, ()>(value.replace(digit)));
    assert_eq!(store(9), Ok(Ok(None)));
    assert_eq!(store(10), Err(Failure::Encode(EncodeError::Unencodable)));
    assert_eq!(store(1), Ok(Ok(Some(9))));
}

#[test]
fn an_unchanged_value_only_gets_a_new_deadline_if_its_handle_states_that() {
    const SEEN: Map<u8, bool> = Map::new("seen");
    let expiring = SEEN.expires_after(Ticks::new(100));
    let keep = |value: &mut Option<bool>| Ok::<_, ()>(*value.get_or_insert(true));
    let mut cluster = Cluster::new(1).unwrap();

    for _ in 0..2 {
        cluster.update(&expiring.clone().renews_unchanged(true), 0, keep).unwrap().unwrap();
        cluster.update(&expiring.clone().renews_unchanged(false), 2, keep).unwrap().unwrap();
        cluster.update(&SEEN.in_window(Ticks::new(100)), 1, keep).unwrap().unwrap();
        cluster.advance(Ticks::new(60));
    }
    assert_eq!(cluster.node(1).map(&SEEN).keys().collect::<Vec<_>>(), [Ok(0)]);

    for unclear in [expiring, SEEN.owned().renews_unchanged(true)] {
        let refused = cluster.update(&unclear, 3, keep);
        assert_eq!(refused, Err(hamok::EncodeError::UnclearRenewal.into()));
    }
}
