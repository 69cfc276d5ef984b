//! The library in ordinary Rust programs: with `?`, and with serde.

use std::collections::BTreeMap;
use std::fmt::Debug;

use cbor4ii::core::utils::SliceReader;
use hamok::events::{Event, MapEvent};
use hamok::results::{Cursor, Page};
use hamok::{Cluster, Failure, Map, NodeId, Queue, ViewError};
use serde::de::{DeserializeOwned, IgnoredAny};
use serde::{Deserialize, Serialize};

const SCORES: Map<String, u64> = Map::new("scores");

/// Serializes a value with its names, and reads it as another type.
fn convert<T: DeserializeOwned>(value: &impl Serialize) -> Result<T, String> {
    let bytes = cbor4ii::serde::to_vec(Vec::new(), value).unwrap();
    let mut reader = cbor4ii::serde::Deserializer::new(SliceReader::new(&bytes));
    T::deserialize(&mut reader).map_err(|error| format!("{error:?}"))
}

#[test]
fn a_local_read_and_a_call_share_the_question_mark() {
    fn double(cluster: &mut Cluster) -> Result<Option<u64>, Failure> {
        let score = cluster.node(1).map(&SCORES).get("ada")?;
        cluster.call(SCORES.set("ada", 2 * score.unwrap_or(1)))
    }

    let cluster = &mut Cluster::new(1).unwrap();
    assert_eq!((double(cluster), double(cluster)), (Ok(None), Ok(Some(2))));

    let cluster = &mut Cluster::new(1).unwrap();
    cluster.call(Queue::<u64>::new("scores").push(1)).unwrap();
    let Err(Failure::View(error)) = double(cluster) else { panic!("it is a queue") };
    assert!(matches!(*error, ViewError::WrongKind { .. }));
}

#[test]
fn a_cursor_is_text() {
    let cursor: Cursor = convert(&"00aF10").unwrap();
    assert_eq!(convert(&cursor), Ok(String::from("00af10")));
    assert_survives(Page { items: vec![1], next: Some(cursor) });

    for other in ["0", "0g", "+1", "é"] {
        assert!(convert::<Cursor>(&other).is_err(), "{other}");
    }
}

#[test]
fn the_status_and_the_events_are_serialized_with_their_names() {
    #[derive(Deserialize)]
    struct Status {
        role: String,
        leader: Option<NodeId>,
        problem: Option<BTreeMap<String, String>>,
    }
    #[derive(Deserialize)]
    struct Changed {
        collection: String,
    }

    let mut cluster = Cluster::new(2).unwrap();
    cluster.call(SCORES.set("ada", 7)).unwrap();
    let leader = cluster.node(1).status().leader.unwrap();
    let status: Status = convert(&cluster.node(leader.get()).status()).unwrap();
    assert_eq!((status.role.as_str(), status.leader), ("Leader", Some(leader)));

    let mut changes = Vec::new();
    for event in cluster.take_events(1) {
        convert::<IgnoredAny>(&event).unwrap();
        if let Event::Changed(change) = &event {
            assert_eq!(convert::<Changed>(change).unwrap().collection, "scores");
            changes.push(SCORES.event(change).unwrap().unwrap());
        }
    }
    assert_eq!(changes, [MapEvent::Insert { key: "ada".into(), value: 7 }]);
    assert_survives(changes);

    cluster.crash(2);
    cluster.advance(hamok::Ticks::new(100));
    let status: Status = convert(&cluster.node(1).status()).unwrap();
    assert_eq!(status.problem.unwrap()["kind"], "waiting");
}

fn assert_survives<T: Serialize + DeserializeOwned + PartialEq + Debug>(value: T) {
    assert_eq!(convert(&value), Ok(value));
}
