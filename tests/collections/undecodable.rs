//! What the error says about a value that a handle cannot decode.

use std::collections::BTreeMap;
use std::fmt::{Debug, Display};

use hamok::codecs::Codec;
use hamok::events::Event;
use hamok::stores::MemoryStore;
use hamok::{
    Ascending, Cbor, Cluster, Emitter, Failure, Field, Jobs, Leases, Lock, Map, Queue, Record,
    RemoteMap, Ticks, Transaction, ValueError,
};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize)]
struct Old {
    title: String,
}

#[derive(Serialize, Deserialize)]
struct New {
    topic: String,
}

fn new() -> New {
    New { topic: "secret".into() }
}

pub(crate) fn mismatch(collection: &str, key: Option<&str>, reason: &str) -> ValueError {
    let reason = Box::new(ValueError::Mismatch { reason: reason.into() });
    ValueError::Undecodable { collection: collection.into(), key: key.map(Into::into), reason }
}

#[track_caller]
fn names<T: Debug, E: Display>(result: Result<T, E>, place: &str) {
    let text = result.map_err(|error| error.to_string()).expect_err("the type differs");
    assert!(text.contains(&format!(" {place}: missing field `title`")), "{text}");
}

fn last_change(cluster: &mut Cluster) -> hamok::events::Change {
    let mut events = cluster.take_events(1).into_iter().rev();
    events.find_map(|event| if let Event::Changed(it) = event { Some(it) } else { None }).unwrap()
}

#[test]
fn each_read_of_a_map_names_the_collection_the_key_and_the_field() -> Result<(), Failure> {
    const OLD: Map<(String, String), Old, Cbor> = Map::new("rooms");
    const NEW: Map<(String, String), New, Cbor> = Map::new("rooms");
    const PLACE: &str = r#"["oslo", "lobby"] in "rooms""#;
    let key = || ("oslo".to_owned(), "lobby".to_owned());
    let mut cluster = Cluster::new(1).unwrap();
    cluster.call(NEW.build_index())?;
    cluster.call(NEW.set(key(), new()))?;

    names(OLD.event(&last_change(&mut cluster)).unwrap(), PLACE);
    let view = cluster.node(1).map(&OLD);
    names(view.get(key()), PLACE);
    names(view.get_all([key()]), PLACE);
    names(view.iter().next().unwrap(), PLACE);
    names(view.values().next().unwrap(), PLACE);
    names(view.with_prefix(&OLD.prefix("oslo")?)?.next().unwrap(), PLACE);

    names(cluster.call(OLD.read(key())), PLACE);
    names(cluster.call(OLD.read_all([key()])), PLACE);
    names(cluster.update(&OLD, key(), |_| Ok::<_, ()>(())), PLACE);

    let mut transaction = Transaction::new();
    let part = transaction.add(OLD.remove(key()));
    transaction.add(Map::<u8, u8>::new("other").set(1, 1));
    names(cluster.call(transaction.commit())?.unwrap().get(part), PLACE);
    Ok(())
}

#[test]
fn each_read_of_a_range_names_the_collection() -> Result<(), Failure> {
    const OLD: Map<Ascending<u8>, Old, Cbor> = Map::new("rooms");
    const NEW: Map<Ascending<u8>, New, Cbor> = Map::new("rooms");
    let mut cluster = Cluster::new(1).unwrap();
    cluster.call(NEW.build_index())?;
    cluster.call(NEW.set(Ascending(1), new()))?;

    let range = cluster.node(1).map(&OLD).range(&OLD.range(..))?;
    names(range.iter().next_back().unwrap(), r#"in "rooms""#);
    names(range.around(Ascending(1), 1), r#"in "rooms""#);
    names(cluster.call(OLD.range(..).read(1)), r#"in "rooms""#);
    Ok(())
}

#[test]
fn a_set_that_replaces_an_unreadable_value_says_that_it_took_effect() -> Result<(), Failure> {
    let old: Map<String, Old, Cbor> = Map::new("rooms");
    let mut cluster = Cluster::new(1).unwrap();
    cluster.call(Map::<String, New, Cbor>::new("rooms").set("lobby", new()))?;

    let failure = cluster.call(old.set("lobby", Old { title: "Review".into() })).unwrap_err();
    assert!(failure.to_string().contains("any change has taken effect"), "{failure}");
    assert_eq!(failure, mismatch("rooms", Some(r#""lobby""#), "missing field `title`").into());
    assert_eq!(cluster.call(old.read("lobby"))?.unwrap().title, "Review");
    Ok(())
}

#[test]
fn remote_maps_and_records_name_the_key() -> Result<(), Failure> {
    let mut cluster = Cluster::new(1).unwrap();
    cluster.set_plain_store(MemoryStore::default());

    let (remote, place) = (RemoteMap::<u8, Old, Cbor>::new("remote"), r#"7 in "remote""#);
    cluster.call(RemoteMap::<u8, New, Cbor>::new("remote").set(7, new()))?;
    names(cluster.call(remote.read(7)), place);
    names(cluster.call(remote.get_stored(7)), place);
    names(cluster.call(remote.read_all([7])), place);
    names(cluster.call(remote.read_entries(None, 10)), place);
    names(cluster.call(remote.insert(7, Old { title: String::new() })), place);
    names(cluster.call(remote.remove(7)), place);

    let (record, field) = (Record::<()>::new("record"), Field::<Old, Cbor>::new("room"));
    cluster.call(record.set(&Field::<New, Cbor>::new("room"), new()))?;
    names(cluster.call(record.read(&field)), r#""room" in "record""#);
    names(cluster.node(1).record(&record).get(&field), r#""room" in "record""#);
    Ok(())
}

#[test]
fn the_other_kinds_name_their_collection() -> Result<(), Failure> {
    let mut cluster = Cluster::new(1).unwrap();

    let (queue, place) = (Queue::<Old, Cbor>::new("queue"), r#"a value in "queue""#);
    cluster.call(Queue::<New, Cbor>::new("queue").push(new()))?;
    names(cluster.node(1).queue(&queue).peek(), place);
    names(cluster.call(queue.pop()), place);

    let (jobs, place) = (Jobs::<Old, Cbor>::new("jobs"), r#"job 0 in "jobs""#);
    let job = cluster.call(Jobs::<New, Cbor>::new("jobs").push(new()))?;
    names(jobs.event(&last_change(&mut cluster)).unwrap(), place);
    names(cluster.node(1).jobs(&jobs).get(job).unwrap().value, place);

    let (lock, place) = (Lock::<Old, Cbor>::new("lock"), r#"a value in "lock""#);
    cluster.call(Lock::<New, Cbor>::new("lock").acquire(new()))?;
    names(lock.event(&last_change(&mut cluster)).unwrap(), place);
    names(cluster.node(1).lock(&lock).holder(), place);

    let (leases, place) = (Leases::<Old, Cbor>::new("leases"), r#"a value in "leases""#);
    let lease = cluster.call(Leases::<New, Cbor>::new("leases").open(new(), Ticks::new(100)))?;
    names(leases.event(&last_change(&mut cluster)).unwrap(), place);
    names(cluster.node(1).leases(&leases).get(lease), place);

    let emitter = Emitter::<Old, (), Cbor>::new("emitter");
    cluster.call(emitter.subscribe("moved", ()))?;
    cluster.call(Emitter::<New, (), Cbor>::new("emitter").publish("moved", new()))?;
    let mut events = cluster.take_events(1).into_iter();
    let emitted =
        events.find_map(|it| if let Event::Emitted(it) = it { emitter.emitted(&it) } else { None });
    names(emitted.unwrap(), r#""moved" in "emitter""#);
    Ok(())
}

#[test]
fn the_reason_has_the_path_of_its_field_and_no_part_of_the_value() {
    #[derive(Debug, Serialize, Deserialize)]
    struct Room<T> {
        guests: BTreeMap<String, Vec<Guest<T>>>,
    }
    #[derive(Debug, Serialize, Deserialize)]
    struct Guest<T> {
        phone: T,
    }
    #[derive(Debug, Serialize, Deserialize)]
    enum Line {
        Mobile,
    }
    #[derive(Debug, Serialize, Deserialize)]
    #[serde(try_from = "String")]
    struct Checked;
    impl TryFrom<String> for Checked {
        type Error = String;

        fn try_from(text: String) -> Result<Self, String> {
            Err(format!("{text} is wrong"))
        }
    }
    #[derive(Debug, Serialize, Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Strict {}

    fn reason<W, R>(phone: W) -> String
    where
        W: Serialize + DeserializeOwned,
        R: Serialize + DeserializeOwned + Debug,
    {
        let room = Room { guests: [("secret".into(), vec![Guest { phone }])].into() };
        let read: Result<Room<R>, _> = Cbor::decode(&Cbor::encode(&room).unwrap());
        let text = read.unwrap_err().to_string();
        text.strip_prefix("in the field `guests.phone`: ").expect(&text).to_owned()
    }

    let secret = || "secret".to_owned();
    assert_eq!(reason::<_, u64>(secret()), "expected u64");
    assert_eq!(reason::<_, bool>(secret()), "expected a boolean");
    assert_eq!(reason::<_, String>(5_550_199), "expected a string");
    assert_eq!(reason::<_, u8>(5_550_199), "invalid value, expected u8");
    assert_eq!(reason::<_, Old>(secret()), "expected struct Old");
    assert_eq!(reason::<_, (u8,)>((1, 2)), "it has too many elements");
    assert_eq!(reason::<_, Line>(secret()), r#"unknown variant, expected one of ["Mobile"]"#);
    assert!(!reason::<_, Checked>(secret()).contains("secret"));
    assert!(!reason::<_, Strict>(BTreeMap::from([(secret(), 1)])).contains("secret"));

    let cut: Result<String, _> = Cbor::decode(b"\x66sec");
    assert_eq!(cut, Err(ValueError::Malformed));
}
