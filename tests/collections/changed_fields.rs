//! The table of changed types: each kind of collection, each pair of codecs, and each change, in both directions.

use std::fmt::Debug;

use hamok::codecs::{Bytes, Codec, DefaultCodec, Postcard, RecordCodec};
use hamok::events::Event;
use hamok::results::JobResult;
use hamok::stores::MemoryStore;
use hamok::{
    Cbor, Cluster, Emitter, Jobs, Leases, Lock, Map, Queue, Record, RemoteMap, Schedule, Service,
    Ticks, Transaction,
};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

trait Value: Serialize + DeserializeOwned + Debug + PartialEq + 'static {}
impl<T: Serialize + DeserializeOwned + Debug + PartialEq + 'static> Value for T {}

/// All versions of a struct behind one type would hide their shapes, so each is a type.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Original {
    phone: u64,
    #[serde(default)]
    age: u64,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Added {
    phone: u64,
    age: u64,
    #[serde(default)]
    gold: u64,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Removed {
    phone: u64,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Reordered {
    age: u64,
    phone: u64,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Retyped {
    phone: bool,
    age: i64,
}

const LONG: Ticks = Ticks::new(1_000);
const RECORD: usize = 2;

fn cluster() -> Cluster {
    let mut cluster = Cluster::new(1).unwrap();
    cluster.set_plain_store(MemoryStore::default());
    cluster
}

fn write<T: Value, C: RecordCodec + Codec<T> + Codec<u8>>(cluster: &mut Cluster, value: &T) {
    cluster.call(Map::<u8, T, C>::new("map").set(1, value)).unwrap();
    cluster.call(Queue::<T, C>::new("queue").push(value)).unwrap();
    cluster.call(Record::<T, C>::new("record").create(value)).unwrap();
    cluster.call(RemoteMap::<u8, T, C>::new("remote").set(1, value)).unwrap();
    cluster.call(Lock::<T, C>::new("lock").acquire(value)).unwrap();
    cluster.call(Leases::<T, C>::new("leases").open(value, LONG)).unwrap();
    cluster.call(Jobs::<T, C>::new("jobs").push(value)).unwrap();

    let emitter = Emitter::<T, T, C>::new("emitter");
    cluster.call(emitter.subscribe("news", value)).unwrap();
    cluster.call(emitter.publish("news", value)).unwrap();
}

/// Returns what each kind has, or `None` for an error.
fn read<T: Value, C: RecordCodec + Codec<T> + Codec<u8>>(cluster: &mut Cluster) -> Vec<Option<T>> {
    let emitter = Emitter::<T, T, C>::new("emitter");
    let is_emitted = |event: &Event| matches!(event, Event::Emitted(_));
    let Some(Event::Emitted(emission)) = cluster.take_events(1).into_iter().find(is_emitted) else {
        panic!("the event is missing")
    };
    let fields = cluster.call(Record::<T, C>::new("record").read_instance());
    let mut all = vec![
        cluster.call(Map::<u8, T, C>::new("map").read(1)).ok().map(Option::unwrap),
        cluster.call(Queue::<T, C>::new("queue").read_front()).ok().map(Option::unwrap),
        fields.ok().and_then(|fields| fields.instance().ok()),
        cluster.call(RemoteMap::<u8, T, C>::new("remote").get(1)).ok().map(Option::unwrap),
        emitter.emitted(&emission).unwrap().ok().map(|emitted| emitted.payload),
    ];

    let node = cluster.node(1);
    all.extend([
        node.emitter(&emitter).subscriptions().next().unwrap().ok().map(|it| it.2),
        node.lock(&Lock::<T, C>::new("lock")).holder().ok().map(|it| it.unwrap().value),
        node.leases(&Leases::<T, C>::new("leases")).iter().next().unwrap().ok().map(|it| it.1),
        node.jobs(&Jobs::<T, C>::new("jobs")).iter().next().unwrap().value.ok(),
    ]);
    all
}

fn exchange<W: Value, R: Value, WC, RC>(written: &W) -> Vec<Option<R>>
where
    WC: RecordCodec + Codec<W> + Codec<u8>,
    RC: RecordCodec + Codec<R> + Codec<u8>,
{
    let mut cluster = cluster();
    write::<W, WC>(&mut cluster, written);
    let mut all = read::<R, RC>(&mut cluster);

    // The results of jobs. Their values are equal, so that only the results differ.
    let service = Service::<u8, W, WC>::new(Jobs::new("service"));
    let ticket = cluster.call(service.ask(1)).unwrap();
    let claim = cluster.call(service.jobs().claim(1, LONG)).unwrap();
    let receipt = cluster.node(1).jobs(service.jobs()).claimed(claim).next().unwrap().receipt;
    cluster.call(service.complete(receipt, written)).unwrap();
    let reader = Service::<u8, R, RC>::new(Jobs::new("service"));
    all.push(cluster.call(reader.read_result(ticket, Ticks::ZERO)).ok().map(|result| {
        let JobResult::Answered(result) = result else { panic!("{result:?}") };
        result
    }));
    all
}

/// With CBOR, each kind returns `expected`. With `Postcard`, only a record can, since it stores its fields by name.
#[track_caller]
fn check<W: Value, R: Value>(written: &W, expected: Option<&R>) {
    let in_cbor = [
        exchange::<W, R, DefaultCodec, DefaultCodec>(written),
        exchange::<W, R, DefaultCodec, Cbor>(written),
    ];
    for (kind, read) in in_cbor.iter().flat_map(|all| all.iter().enumerate()) {
        assert_eq!(read.as_ref(), expected, "kind {kind} in CBOR");
    }

    for (kind, read) in exchange::<W, R, Postcard, Postcard>(written).iter().enumerate() {
        assert_eq!(read.as_ref(), expected.filter(|_| kind == RECORD), "kind {kind} in postcard");
    }

    let mixed = [
        exchange::<W, R, Postcard, DefaultCodec>(written),
        exchange::<W, R, DefaultCodec, Postcard>(written),
    ];
    assert!(mixed.iter().flatten().all(Option::is_none), "{mixed:?}");
}

#[test]
fn a_changed_struct_gets_the_right_value_or_an_error() {
    // postcard would read 1 as `true`, and 2 as the signed 1.
    let original = &Original { phone: 1, age: 2 };

    check(original, Some(&Added { phone: 1, age: 2, gold: 0 }));
    check(&Added { phone: 1, age: 2, gold: 3 }, Some(original));
    check(original, Some(&Removed { phone: 1 }));
    check(&Removed { phone: 1 }, Some(&Original { phone: 1, age: 0 }));
    check(original, Some(&Reordered { age: 2, phone: 1 }));
    check(&Reordered { age: 2, phone: 1 }, Some(original));
    check(original, None::<&Retyped>);
    check(&Retyped { phone: true, age: 1 }, None::<&Original>);
}

/// Returns whether each kind with keys refuses another type of them.
fn refuses_keys<W: Value, R: Value, C>(written: &W, other: &R) -> [bool; 6]
where
    C: Codec<W> + Codec<R> + Codec<u8>,
{
    let mut cluster = cluster();
    cluster.call(Map::<W, u8, C>::new("map").set(written, 1)).unwrap();
    cluster.call(RemoteMap::<W, u8, C>::new("remote").set(written, 1)).unwrap();
    cluster.call(Schedule::<W, C>::new("later").after(written, LONG, Transaction::new())).unwrap();

    let (map, remote) = (Map::<R, u8, C>::new("map"), RemoteMap::<R, u8, C>::new("remote"));
    [
        cluster.node(1).map(&map).get(other).is_err(),
        cluster.call(map.read(other)).is_err(),
        cluster.call(map.set(other, 2)).is_err(),
        cluster.call(remote.get(other)).is_err(),
        cluster.call(remote.set(other, 2)).is_err(),
        cluster.call(Schedule::<R, C>::new("later").cancel(other)).is_err(),
    ]
}

#[test]
fn another_type_of_keys_is_an_error_and_not_a_missing_entry() {
    let (original, reordered) = (&Original { phone: 1, age: 2 }, &Reordered { age: 2, phone: 1 });
    let (number, text) = (&1_u64, &"1".to_owned());
    let refusals = [
        refuses_keys::<_, _, DefaultCodec>(original, reordered),
        refuses_keys::<_, _, DefaultCodec>(number, text),
        refuses_keys::<_, _, Cbor>(text, number),
        refuses_keys::<_, _, Postcard>(reordered, original),
        refuses_keys::<_, _, Postcard>(number, text),
    ];
    assert_eq!(refusals, [[true; 6]; 5]);
    assert_eq!(
        refuses_keys::<_, _, DefaultCodec>(&1_u32, number),
        [false; 6],
        "the bytes are equal"
    );
}

#[test]
fn the_enum_of_a_key_can_get_a_variant_but_cannot_rename_one() {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    enum Room {
        Lobby,
        Table(u8),
    }

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    enum Extended {
        Bar,
        Table(u64),
        Lobby,
    }

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    enum Renamed {
        Hall,
        Table(u8),
    }

    assert_eq!(refuses_keys::<_, _, DefaultCodec>(&Room::Lobby, &Extended::Bar), [false; 6]);
    assert_eq!(refuses_keys::<_, _, DefaultCodec>(&Extended::Bar, &Room::Lobby), [false; 6]);
    assert_eq!(refuses_keys::<_, _, DefaultCodec>(&Room::Lobby, &Renamed::Hall), [true; 6]);
}

#[test]
fn bytes_keep_their_size_and_read_a_former_list_of_numbers() {
    let list = DefaultCodec::encode(&vec![200_u8; 100]).unwrap();
    let bytes = Bytes::copy_from(&[200; 100]);
    assert_eq!((list.len(), DefaultCodec::encode(&bytes).unwrap().len()), (202, 102));
    assert_eq!(DefaultCodec::decode(&list), Ok(bytes));
}
