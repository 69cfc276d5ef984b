//! Values of all types and sizes, and names.

use hamok::codecs::Codec;
use hamok::embedding::{Sequence, open_session};
use hamok::events::{MapEvent, QueueEvent, RecordEvent};
use hamok::operating::CollectionKind;
use hamok::{
    Cbor, Cluster, Collection, EncodeError, Failure, Field, Map, NotExecuted, Queue, Record, Ticks,
    ValueError, ViewError,
};
use serde::{Deserialize, Serialize};

use super::group::Group;

use crate::undecodable::mismatch;

fn plain() -> Group {
    Group::settled(3, |_| {})
}

#[test]
fn a_map_stores_zero_and_empty_values() {
    let numbers: Map<String, u64> = Map::new("numbers");
    let empty = String::new();
    let group = &mut plain();
    let set = numbers.set(&empty, 0);
    assert_eq!(group.call(1, set), Ok(None));
    assert_eq!(group.call(2, numbers.read(&empty)), Ok(Some(0)));
    assert_eq!(group.call(3, numbers.insert(&empty, 1)), Ok(Some(0)));
    assert_eq!(group.call(1, numbers.set(&empty, 0)), Ok(Some(0)));
    assert_eq!(group.call(1, numbers.update_if("none", 1, 0)), Ok(false));
    assert_eq!(group.call(1, numbers.update_if(&empty, 0, 0)), Ok(true));
    assert_eq!(group.call(1, numbers.read_all([&empty])), Ok(vec![(empty.clone(), 0)]));
    group.sync();
    let view = group.map(2, &numbers);
    assert_eq!(
        (view.get(&empty), view.contains_key(&empty), view.len()),
        (Ok(Some(0)), Ok(true), 1)
    );
    assert_eq!(group.call(1, numbers.remove_if(&empty, 1)), Ok(false));
    assert_eq!(group.call(1, numbers.remove(&empty)), Ok(Some(0)));
    assert_eq!(group.call(1, numbers.read(&empty)), Ok(None));
}

#[test]
fn a_map_stores_false_none_and_unit() {
    let group = &mut plain();
    let options: Map<Option<bool>, Option<String>> = Map::new("options");
    let entries = [(None, None), (Some(false), Some(String::new())), (Some(true), None)];
    let set = options.set_all(entries.clone());
    assert_eq!(group.call(1, set), Ok(vec![]));
    let again = options.set_all(entries.clone());
    assert_eq!(group.call(2, again), Ok(entries.to_vec()), "each key had a value");
    assert_eq!(group.call(3, options.read(None)), Ok(Some(None)));
    assert_eq!(group.call(3, options.remove(Some(true))), Ok(Some(None)));
    assert_eq!(group.call(3, options.delete(Some(true))), Ok(false));
    // The encoded value has no bytes.
    let nothing: Map<(), ()> = Map::new("nothing");
    assert_eq!(group.call(1, nothing.set((), ())), Ok(None));
    assert_eq!(group.call(1, nothing.insert((), ())), Ok(Some(())));
    assert_eq!(group.call(1, nothing.update_if((), (), ())), Ok(true));
    assert_eq!(group.call(1, nothing.remove_if((), ())), Ok(true));
}

#[test]
fn a_queue_stores_none_and_empty_values() {
    let jobs: Queue<Option<String>> = Queue::new("jobs");
    let group = &mut plain();
    let values = [None, Some(String::new()), None];
    group.call(1, jobs.push_all(&values)).unwrap();
    assert_eq!(group.call(2, jobs.read_len()), Ok(3));
    assert_eq!(group.call(2, jobs.read_front()), Ok(Some(None)));
    group.sync();
    assert_eq!(group.node(3).queue(&jobs).peek(), Ok(Some(None)));
    assert_eq!(group.call(2, jobs.pop()), Ok(Some(None)), "a value of None is not an empty queue");
    assert_eq!(group.call(2, jobs.pop_many(9)), Ok(values[1..].to_vec()));
    assert_eq!(group.call(2, jobs.pop()), Ok(None));
    let add = |change: &_| jobs.event(change) == Some(Ok(QueueEvent::Add { value: None }));
    assert_eq!(group.take_changes(1).iter().filter(|change| add(change)).count(), 2);
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Settings {
    number: u32,
    text: String,
    flag: bool,
    choice: Option<u8>,
    nothing: (),
}

#[test]
fn a_record_stores_zero_and_empty_fields() {
    let settings: Record<Settings> = Record::new("settings").with_extra_fields(&[""]);
    let nil = Settings { number: 0, text: String::new(), flag: false, choice: None, nothing: () };
    let flag: Field<bool> = Field::new("flag");
    let choice: Field<Option<u8>> = Field::new("choice");
    let unnamed: Field<u8> = Field::new("");
    let group = &mut plain();
    assert_eq!(group.call(1, settings.insert_instance(&nil)).map(|had| had.len()), Ok(0));
    let existing = group.call(2, settings.insert_instance(&nil)).unwrap();
    assert_eq!(existing.len(), 5, "all fields exist");
    assert_eq!(existing.instance(), Ok(nil.clone()));
    assert_eq!(group.call(3, settings.set(&unnamed, 0)), Ok(None));
    assert_eq!(group.call(3, settings.read(&unnamed)), Ok(Some(0)));
    assert_eq!(group.call(3, settings.read(&choice)), Ok(Some(None)));
    assert_eq!(group.call(3, settings.insert(&choice, Some(1))), Ok(Some(None)));
    assert_eq!(group.call(3, settings.update_if(&flag, true, false)), Ok(true));
    assert_eq!(group.call(3, settings.update_if(&flag, false, true)), Ok(true));
    group.sync();
    assert_eq!(group.node(1).record(&settings).instance(), Ok(nil.clone()));
    assert_eq!(group.call(1, settings.update_instance_if(&nil, &nil)), Ok(true));
    assert_eq!(group.call(1, settings.delete(&choice)), Ok(true));
    assert_eq!(group.call(1, settings.read(&choice)), Ok(None), "the field does not exist");
    let inserted = |change: &_| matches!(settings.event(change), Some(RecordEvent::Insert { field, .. }) if field == "flag");
    assert_eq!(group.take_changes(2).iter().filter(|change| inserted(change)).count(), 1);
}

/// Writes a number as its decimal digits.
struct Digits;

impl Codec<u32> for Digits {
    fn encode(value: &u32) -> Result<Vec<u8>, EncodeError> {
        // Some codecs cannot encode every value.
        if *value == u32::MAX {
            Err(EncodeError::Unencodable)
        } else {
            Ok(value.to_string().into())
        }
    }

    fn decode(bytes: &[u8]) -> Result<u32, ValueError> {
        let digits = std::str::from_utf8(bytes).map_err(|_| ValueError::Malformed)?;
        digits.parse().map_err(|_| ValueError::Malformed)
    }
}

#[test]
fn fields_and_maps_can_have_custom_codecs() {
    let settings: Record<Settings> = Record::new("settings").with_extra_fields(&["digits"]);
    let digits: Field<u32, Digits> = Field::new("digits");
    let plain_field: Field<u32> = Field::new("digits");
    let scores: Map<u32, u32, Digits> = Map::new("scores");
    let group = &mut plain();
    assert_eq!(group.call(1, settings.set(&digits, 1234)), Ok(None));
    assert_eq!(group.call(2, settings.update_if(&digits, 5, 1234)), Ok(true));
    assert_eq!(group.call(3, settings.read(&digits)), Ok(Some(5)));
    group.sync();
    let changes = group.take_changes(1);
    let Some(RecordEvent::Update { old, new, .. }) = settings.event(&changes[1]) else {
        panic!("{changes:?}");
    };
    assert_eq!((&**old, digits.decode(&new)), (&b"1234"[..], Ok(5)));
    let misread = group.node(1).record(&settings).get(&plain_field);
    assert!(
        matches!(misread, Err(hamok::ViewError::Value(ValueError::NeedsCodec(_)))),
        "{misread:?}"
    );
    let unencodable = Some(EncodeError::Unencodable);
    assert_eq!(settings.set(&digits, u32::MAX).into_parts().err(), unencodable);
    assert_eq!(group.call(1, scores.set(10, 20)), Ok(None));
    assert_eq!(group.call(2, scores.read(10)), Ok(Some(20)));
    assert_eq!(scores.set(u32::MAX, 0).into_parts().err(), unencodable);
}

#[test]
fn values_of_one_mebibyte_are_supported() {
    let blobs: Map<String, Vec<u8>> = Map::new("blobs");
    let queue: Queue<Vec<u8>> = Queue::new("blob queue");
    let group = &mut Group::settled(3, |config| {
        config.max_entry_bytes = 4 << 20;
        config.max_uncommitted_bytes = 16 << 20;
        config.sessions.max_reply_bytes = 4 << 20;
    });
    let mebibyte: Vec<u8> = (0..1 << 20).map(|at: u32| (at % 251) as u8).collect();
    let at = group.follower();
    assert_eq!(group.call(at, blobs.set("a", &mebibyte)), Ok(None));
    let before = group.call(at, blobs.set("a", vec![]));
    assert!(before == Ok(Some(mebibyte.clone())));
    group.call(at, blobs.set("a", &mebibyte)).unwrap();
    group.call(at, queue.push_all([&mebibyte, &vec![], &mebibyte])).unwrap();
    group.sync();
    for id in group.ids() {
        assert!(group.map(id, &blobs).get("a") == Ok(Some(mebibyte.clone())));
        assert_eq!(group.node(id).queue(&queue).len(), 3);
    }
    assert!(group.call(at, blobs.remove("a")) == Ok(Some(mebibyte.clone())));
    assert!(group.call(at, queue.pop_many(3)).map(|popped| popped.len()) == Ok(3));
}

#[test]
fn a_value_above_the_limit_is_refused_with_its_size() {
    let blobs: Map<String, Vec<u8>> = Map::new("blobs");
    let group = &mut plain();
    let mebibyte = vec![7; 1 << 20];
    for id in group.ids() {
        let failure = group.call(id, blobs.set("a", &mebibyte));
        let Err(Failure::NotExecuted(NotExecuted::TooLarge { bytes, limit })) = failure else {
            panic!("{failure:?}");
        };
        assert_eq!(limit, 1 << 20);
        assert!(bytes > limit && bytes < limit + 100, "{bytes}");
    }
    assert_eq!(group.call(1, blobs.read_len()), Ok(0));
    assert_eq!(group.call(1, blobs.set("a", vec![1])), Ok(None), "the map still works");
}

#[test]
fn names_can_be_any_text_and_are_compared_bytewise() {
    let group = &mut plain();
    // The first two names look the same but have different bytes.
    let names = ["é", "e\u{301}", "地図 🗺", "خريطة", "", " ", "a\0b", "Scores", "scores"];
    for (at, name) in names.iter().enumerate() {
        let map: Map<String, usize> = Map::named((*name).into()).unwrap();
        assert_eq!(group.call(1, map.set(*name, at)), Ok(None), "{name:?}");
    }
    group.sync();
    for id in group.ids() {
        let mut listed: Vec<&str> = group.node(id).collections().map(|it| it.name).collect();
        listed.sort_unstable();
        let mut expected = names;
        expected.sort_unstable();
        assert_eq!(listed, expected);
        for (at, name) in names.iter().enumerate() {
            assert_eq!(group.node(id).collection_kind(name), Some(CollectionKind::Map));
            let map: Map<String, usize> = Map::named((*name).into()).unwrap();
            assert_eq!(map.name(), *name);
            assert_eq!(group.map(id, &map).get(*name), Ok(Some(at)));
        }
    }
    let longest = "地".repeat(85);
    assert!(Map::<u8, u8>::named(longest.clone()).is_ok(), "255 bytes");
    assert!(Map::<u8, u8>::named(longest + "a").is_err(), "256 bytes");
    let record: Record<Settings> = Record::new("プロフィール").with_extra_fields(&["имя"]);
    let field: Field<String> = Field::new("имя");
    group.call(2, record.set(&field, "Олена")).unwrap();
    assert_eq!(group.call(3, record.read(&field)), Ok(Some("Олена".into())));
}

#[test]
fn a_value_that_does_not_decode_fails_only_its_reader() {
    let wide: Map<u8, u64, Cbor> = Map::new("map");
    let narrow: Map<u8, u8, Cbor> = Map::new("map");
    let group = &mut plain();
    group.call(1, wide.set(1, 300)).unwrap();
    let too_large = |key| mismatch("map", Some(key), "invalid value, expected u8");
    let malformed = Failure::Value(too_large("1"));
    assert_eq!(group.call(2, narrow.read(1)), Err(malformed.clone()));
    let set = group.call(2, narrow.set(1, 9));
    assert_eq!(set, Err(malformed), "the command is executed, but its result does not decode");
    assert_eq!(group.call(2, wide.read(1)), Ok(Some(9)));
    group.call(2, wide.set(2, 70_000)).unwrap();
    group.sync();
    let view = group.map(3, &narrow);
    assert_eq!(view.get(2), Err(ViewError::Value(too_large("2"))));
    assert_eq!(view.contains_key(2), Ok(true));
    assert_eq!(view.iter().filter(Result::is_ok).count(), 1, "other values can be read");
    assert_eq!(view.len(), 2);
    let changes = group.take_changes(3);
    let readable: Vec<bool> =
        changes.iter().map(|change| narrow.event(change).unwrap().is_ok()).collect();
    assert_eq!(readable, [false, false, false]);
    let last = MapEvent::Insert { key: 2, value: 70_000 };
    assert_eq!(wide.event(&changes[2]), Some(Ok(last)));
}

#[test]
fn numbers_are_added_once_and_within_limits() -> Result<(), Box<dyn std::error::Error>> {
    const COUNTS: Map<u64, i64> = Map::new("counts");
    let mut cluster = Cluster::new(3)?;
    let session = cluster.call(open_session())?;
    let first = Sequence::new(1);
    for node in 1..=3 {
        let add = COUNTS.add(1, 5).in_session(session, first, first);
        assert_eq!(cluster.call_on(node, add)?, Some(5));
    }
    assert_eq!(cluster.call(COUNTS.add_within(1, -6, 0..=9))?, None);
    assert_eq!(cluster.call(COUNTS.add_within(1, -5, 0..=9))?, Some(0));
    assert_eq!(cluster.call(COUNTS.add_within(2, -1, 0..=9))?, None);
    assert_eq!(cluster.node(1).map(&COUNTS).len(), 1);
    cluster.call(COUNTS.set(1, i64::MAX))?;
    assert_eq!(cluster.call(COUNTS.add(1, 1))?, None);

    // The time until an entry expires does not start again.
    cluster.call(COUNTS.expires_after(Ticks::new(30)).set(3, 1))?;
    cluster.advance(Ticks::new(20));
    assert_eq!(cluster.call(COUNTS.add(3, 1))?, Some(2));
    cluster.advance(Ticks::new(20));
    assert_eq!(cluster.call(COUNTS.add(3, 1))?, Some(1));

    Ok(())
}
