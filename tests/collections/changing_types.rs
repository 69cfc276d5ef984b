//! Two versions of a program that share collections.

use hamok::codecs::Postcard;
use hamok::events::{Change, Event, MapEvent};
use hamok::operating::{Export, GroupVersion, ImportError, JoinRefusal};
use hamok::{
    Cbor, Cluster, Collection, Config, Emitter, Failure, Jobs, Map, Queue, Refusal, Schedule,
    Ticks, Transaction, ValueError, ViewError,
};
use serde::{Deserialize, Serialize};

use crate::undecodable::mismatch;

/// The types and collections of the first version.
mod old {
    use super::*;

    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    pub(super) struct Player {
        pub(super) name: String,
        pub(super) level: u32,
        #[serde(default)]
        pub(super) rank: Option<u8>,
    }

    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    pub(super) enum Order {
        Move { x: i64 },
        Stop,
    }

    pub(super) const PLAYERS: Map<String, Player, Cbor> = Map::new("players");
    pub(super) const ORDERS: Queue<Order, Cbor> = Queue::new("orders");
    pub(super) const TASKS: Jobs<Player, Cbor> = Jobs::new("tasks");
}

/// The next version: fields are removed, reordered and added, and there is another order.
mod new {
    use super::*;

    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    pub(super) struct Player {
        pub(super) level: u64,
        #[serde(default)]
        pub(super) gold: u64,
        pub(super) name: String,
    }

    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    pub(super) enum Order {
        Attack,
        Stop,
        Move {
            x: i64,
            #[serde(default)]
            y: i64,
        },
    }

    pub(super) const PLAYERS: Map<String, Player, Cbor> = Map::new("players");
    pub(super) const ORDERS: Queue<Order, Cbor> = Queue::new("orders");
    pub(super) const TASKS: Jobs<Player, Cbor> = Jobs::new("tasks");
}

fn old_player(name: &str) -> old::Player {
    old::Player { name: name.into(), level: 7, rank: None }
}

fn new_player(name: &str, gold: u64) -> new::Player {
    new::Player { level: 7, gold, name: name.into() }
}

/// Returns the changes that a node has reported since the last call.
fn changes(cluster: &mut Cluster, node: u64) -> Vec<Change> {
    let change = |event| if let Event::Changed(change) = event { Some(change) } else { None };
    cluster.take_events(node).into_iter().filter_map(change).collect()
}

#[test]
fn versions_share_maps_during_an_upgrade_and_after_a_rollback() -> Result<(), Failure> {
    let mut cluster = Cluster::new(3).expect("a valid configuration");
    cluster.call_on(1, old::PLAYERS.set("alice", old_player("alice")))?;

    // Server 3 is upgraded.
    assert_eq!(cluster.call_on(3, new::PLAYERS.read("alice"))?, Some(new_player("alice", 0)));
    cluster.call_on(3, new::PLAYERS.set("bob", new_player("bob", 50)))?;
    let replaced = cluster.call_on(3, new::PLAYERS.set("alice", new_player("alice", 1)))?;
    assert_eq!(replaced, Some(new_player("alice", 0)));
    let last = changes(&mut cluster, 2).pop().and_then(|change| old::PLAYERS.event(&change));
    let (key, old, new) = ("alice".to_owned(), old_player("alice"), old_player("alice"));
    assert_eq!(last, Some(Ok(MapEvent::Update { key, old, new })));

    // Calls that expect a value also find it in the form of the other version.
    cluster.call_on(1, old::PLAYERS.set("carol", old_player("carol")))?;
    let (carol, richer) = (new_player("carol", 0), new_player("carol", 9));
    assert!(!cluster.call_on(3, new::PLAYERS.update_if("carol", &carol, &richer))?);
    assert!(!cluster.call_on(3, new::PLAYERS.remove_if("carol", &richer))?);
    assert!(cluster.call_on(3, new::PLAYERS.update_if("carol", &richer, &carol))?);
    assert!(cluster.call_on(1, old::PLAYERS.remove_if("carol", old_player("carol")))?);

    // All servers return to the old version.
    for node in 1..=3 {
        let entries: Result<Vec<_>, _> = cluster.node(node).map(&old::PLAYERS).iter().collect();
        let expected = ["alice", "bob"].map(|name| (name.to_owned(), old_player(name)));
        assert_eq!(entries, Ok(expected.to_vec()));
    }
    Ok(())
}

#[test]
fn versions_share_queues_and_jobs() -> Result<(), Failure> {
    let mut cluster = Cluster::new(3).expect("a valid configuration");
    cluster.call_on(1, old::ORDERS.push(old::Order::Move { x: 5 }))?;
    cluster.call_on(2, new::ORDERS.push_all([new::Order::Stop, new::Order::Attack]))?;
    assert_eq!(cluster.call_on(2, new::ORDERS.pop())?, Some(new::Order::Move { x: 5, y: 0 }));
    assert_eq!(cluster.call_on(1, old::ORDERS.pop())?, Some(old::Order::Stop));
    let unknown = cluster.call_on(1, old::ORDERS.read_front());
    let reason = r#"unknown variant, expected one of ["Move", "Stop"]"#;
    assert_eq!(unknown, Err(Failure::Value(mismatch("orders", None, reason))));

    cluster.call_on(2, new::TASKS.push(new_player("bob", 50)))?;
    let claim = cluster.call_on(1, old::TASKS.claim(1, Ticks::new(50)))?;
    let job = cluster.node(1).jobs(&old::TASKS).claimed(claim).next().expect("there is a job");
    assert_eq!(job.value, Ok(old_player("bob")));
    Ok(())
}

/// With the default codec, this and `Swapped` have the same encodings.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Unit {
    hp: u64,
    gold: u64,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Swapped {
    gold: u64,
    hp: u64,
}

const UNITS: Map<u8, Unit, Postcard> = Map::new("units");
const SWAPPED: Map<u8, Swapped, Postcard> = Map::new("units");

fn refused<R>() -> Result<R, Failure> {
    Err(Failure::Refused(Refusal::OtherShape))
}

#[test]
fn a_map_rejects_other_types() -> Result<(), Box<dyn std::error::Error>> {
    let mut cluster = Cluster::new(3)?;
    let (unit, swapped) = (Unit { hp: 1, gold: 2 }, Swapped { gold: 2, hp: 1 });
    cluster.call_on(1, UNITS.set(1, &unit))?;
    for node in 1..=3 {
        assert_eq!(cluster.call_on(node, SWAPPED.set(2, &swapped)), refused());
        assert_eq!(cluster.call_on(node, SWAPPED.remove(1)), refused());
        assert_eq!(cluster.call_on(node, SWAPPED.read(1)), refused());
        assert_eq!(cluster.call_on(node, SWAPPED.create([(1, &swapped)])), refused());
        assert_eq!(cluster.call_on(node, SWAPPED.read_len())?, 1);
        assert_eq!(cluster.call_on(node, UNITS.read(1))?, Some(unit.clone()));
    }

    let other = ViewError::Value(ValueError::OtherShape {
        stored: hamok::codecs::Shape::new("u8 => {hp: u64, gold: u64}"),
        expected: hamok::codecs::Shape::new("u8 => {gold: u64, hp: u64}"),
    });
    let view = cluster.node(2).map(&SWAPPED);
    assert_eq!(view.get(1), Err(other.clone()));
    assert_eq!(view.iter().next().map(|entry| entry.map_err(ViewError::Value)), Some(Err(other)));
    let (export, stored) = (view.export()?.encode(), view.len());
    assert_eq!(
        (SWAPPED.import(&Export::decode(&export)?, true).err(), stored),
        (Some(ImportError::OtherShape), 1)
    );
    let changes = changes(&mut cluster, 3);
    assert_eq!(changes.len(), 1);
    assert!(matches!(SWAPPED.event(&changes[0]), Some(Err(ValueError::OtherShape { .. }))));
    assert!(matches!(UNITS.event(&changes[0]), Some(Ok(MapEvent::Insert { .. }))));

    // The shape is part of snapshots.
    let fourth = cluster.add()?;
    assert_eq!(cluster.call_on(fourth, SWAPPED.set(2, &swapped)), refused());

    // A new map of this name can contain other types.
    cluster.call(UNITS.drop_collection())?;
    cluster.call(SWAPPED.set(2, &swapped))?;
    assert_eq!(cluster.call(UNITS.set(1, &unit)), refused());
    Ok(())
}

#[test]
fn queues_jobs_and_transactions_reject_other_types() -> Result<(), Box<dyn std::error::Error>> {
    const NUMBERS: Queue<u64, Postcard> = Queue::new("queue");
    const TEXTS: Queue<String, Postcard> = Queue::new("queue");
    const NUMBER_JOBS: Jobs<u64, Postcard> = Jobs::new("jobs");
    const TEXT_JOBS: Jobs<String, Postcard> = Jobs::new("jobs");
    const LATER: Schedule<u8> = Schedule::new("later");
    let mut cluster = Cluster::new(3)?;
    cluster.call(NUMBERS.push(5))?;
    assert_eq!(cluster.call(TEXTS.push("text")), refused());
    assert_eq!(cluster.call(TEXTS.pop()), refused());
    assert!(matches!(cluster.node(1).queue(&TEXTS).peek(), Err(ViewError::Value(_))));
    cluster.call(NUMBER_JOBS.push(5))?;
    assert_eq!(cluster.call(TEXT_JOBS.push("text")), refused());

    // One part with another type rejects the whole transaction.
    let mixed = || {
        let mut transaction = Transaction::new();
        transaction.add(NUMBERS.push(6));
        transaction.add(UNITS.set(1, Unit { hp: 1, gold: 2 }));
        transaction.add(SWAPPED.set(2, Swapped { hp: 1, gold: 2 }));
        transaction
    };
    assert_eq!(cluster.call(mixed().commit()).map(|_| ()), refused());
    assert_eq!(cluster.call(LATER.after(1, Ticks::new(5), mixed())), refused());
    assert_eq!(cluster.node(1).collection_kind("units"), None);
    assert_eq!(cluster.call(NUMBERS.pop_many(9))?, [5]);
    Ok(())
}

#[test]
fn a_scheduled_transaction_compares_types_when_it_is_executed()
-> Result<(), Box<dyn std::error::Error>> {
    const LATER: Schedule<u8> = Schedule::new("later");
    let mut cluster = Cluster::new(3)?;
    let mut transaction = Transaction::new();
    transaction.add(SWAPPED.set(1, Swapped { hp: 1, gold: 2 }));
    cluster.call(LATER.after(1, Ticks::new(20), transaction))?;
    cluster.call(UNITS.set(1, Unit { hp: 3, gold: 4 }))?;
    cluster.advance(Ticks::new(30));
    assert!(cluster.node(1).schedule(&LATER).is_empty());
    assert_eq!(cluster.node(1).map(&UNITS).get(1)?, Some(Unit { hp: 3, gold: 4 }));
    Ok(())
}

/// Restarts a node with a version of the program that supports this schema version.
fn upgrade(cluster: &mut Cluster, node: u64, version: u32) {
    let configure = |config: &mut Config| config.schema_version = version;
    cluster.restart_with_config(node, configure).expect("every version is valid");
}

#[test]
fn the_schema_version_rises_when_all_servers_support_it() -> Result<(), Box<dyn std::error::Error>>
{
    let mut cluster = Cluster::new(3)?;
    let versions = |cluster: &mut Cluster| {
        cluster.advance(Ticks::new(20));
        [1, 2, 3].map(|node| cluster.node(node).schema_version())
    };
    upgrade(&mut cluster, 1, 2);
    upgrade(&mut cluster, 2, 2);
    assert_eq!(versions(&mut cluster), [0; 3]);

    // The upgrade is cancelled, and begins again.
    upgrade(&mut cluster, 1, 0);
    upgrade(&mut cluster, 3, 1);
    assert_eq!(versions(&mut cluster), [0; 3]);
    upgrade(&mut cluster, 1, 2);
    assert_eq!(versions(&mut cluster), [1; 3]);
    upgrade(&mut cluster, 3, 2);
    assert_eq!(versions(&mut cluster), [2; 3]);

    // An older version can neither continue, nor receive events, nor join.
    const NEWS: Emitter<String> = Emitter::new("news");
    cluster.call_on(2, NEWS.subscribe("today", ()))?;
    upgrade(&mut cluster, 2, 1);
    assert!(cluster.node(2).status().halted);
    let stopped = |event: &Event| {
        matches!(event, Event::VersionUnsupported { version: GroupVersion::Schema(2), .. })
    };
    assert!(cluster.take_events(2).iter().any(stopped));
    assert!(cluster.call_on(1, NEWS.publish("today", "news"))?.received.is_empty());
    let fourth = cluster.add_with_config(|config| config.schema_version = 1)?;
    let refused = |event: &Event| {
        let reason = JoinRefusal::Version(GroupVersion::Schema(2));
        matches!(event, Event::JoinRefused { reason: given, .. } if *given == reason)
    };
    assert!(cluster.take_events(fourth).iter().any(refused));

    // The other servers continue, and the server catches up when it has the right version again.
    cluster.call_on(1, UNITS.set(1, Unit { hp: 1, gold: 2 }))?;
    upgrade(&mut cluster, 2, 3);
    assert_eq!(cluster.node(2).map(&UNITS).get(1)?, Some(Unit { hp: 1, gold: 2 }));
    assert_eq!(cluster.node(2).schema_version(), 2);
    Ok(())
}
