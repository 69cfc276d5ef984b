//! The lifecycle of collections and nodes: creation, import and export, closing, joining, restarts
//! and snapshots.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use hamok::embedding::{
    Bootstrap, Incarnation, Input, Output, RequestId, Sequence, Stored, open_session, ready, stop,
    submit,
};
use hamok::events::{Change, Event, MapEvent, QueueEvent, RecordEvent};
use hamok::operating::{CollectionKind, Export, ImportError, Index};
use hamok::{
    Collection, Config, Failure, Field, Map, Node, NodeId, NotExecuted, Queue, Record, Ticks, sync,
};
use serde::{Deserialize, Serialize};

use super::group::{Group, config};
use crate::group::restarted;

const SCORES: Map<String, u32> = Map::new("scores");
const JOBS: Queue<u32> = Queue::new("jobs");
const PROFILE: Record<Profile> = Record::new("profile");
const AGE: Field<u32> = Field::new("age");

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Profile {
    name: String,
    age: u32,
}

fn plain() -> Group {
    Group::settled(3, |_| {})
}

fn profile() -> Profile {
    Profile { name: "Alice".into(), age: 7 }
}

fn entries(group: &Group, id: u64, map: &Map<String, u32>) -> Vec<(String, u32)> {
    group.map(id, map).iter().collect::<Result<_, _>>().expect("the entries decode")
}

fn fill(group: &mut Group) {
    let scores = [("b", 1), ("a", 0), ("", 9)].map(|(key, value)| (String::from(key), value));
    group.call(1, SCORES.set_all(scores)).unwrap();
    group.call(1, JOBS.push_all([3, 1, 3])).unwrap();
    group.call(1, JOBS.pop()).unwrap();
    group.call(1, PROFILE.insert_instance(&profile())).unwrap();
    group.sync();
}

#[test]
fn an_imported_copy_equals_the_exported_collection() {
    let group = &mut plain();
    fill(group);
    let transferred =
        |export: Export| Export::decode(&export.encode()).expect("an export can be decoded");
    let scores: Map<String, u32> = Map::new("scores again");
    let jobs: Queue<u32> = Queue::new("jobs again");
    let again: Record<Profile> = Record::new("profile again");
    group.call(1, scores.set("old", 1)).unwrap();
    group.sync();
    group.ids().into_iter().for_each(|id| drop(group.take_events(id)));
    let export = transferred(group.map(3, &SCORES).export().unwrap());
    assert_eq!(group.call(2, scores.import(&export, true).unwrap()), Ok(()));
    let export = transferred(group.node(3).queue(&JOBS).export().unwrap());
    assert_eq!(group.call(2, jobs.import(&export, true).unwrap()), Ok(()));
    let export = transferred(group.node(3).record(&PROFILE).export().unwrap());
    assert_eq!(group.call(2, again.import(&export, true).unwrap()), Ok(()));
    group.sync();
    for id in group.ids() {
        assert_eq!(
            entries(group, id, &scores),
            entries(group, id, &SCORES),
            "the entries and their order are equal"
        );
        assert_eq!(group.map(id, &scores).export(), group.map(id, &SCORES).export());
        assert_eq!(group.node(id).queue(&jobs).export(), group.node(id).queue(&JOBS).export());
        assert_eq!(group.node(id).record(&again).instance(), Ok(profile()));
        let changes = group.take_changes(id);
        let of = |name: &str| changes.iter().filter(|it| it.collection() == name).count();
        assert_eq!([of("scores again"), of("jobs again"), of("profile again")], [4, 3, 2]);
        let positions: BTreeSet<Index> = changes.iter().map(Change::index).collect();
        assert_eq!(positions.len(), 3, "each import is one command");
    }
    group
        .call(
            3,
            scores.import(&transferred(group.map(1, &SCORES).export().unwrap()), false).unwrap(),
        )
        .unwrap();
    group.sync();
    assert_eq!(group.take_changes(1), [], "an import without events reports none");
}

#[test]
fn an_import_keeps_the_results_in_sessions() {
    let group = &mut plain();
    fill(group);
    let export = group.map(1, &SCORES).export().unwrap();
    let session = group.call(1, open_session()).unwrap();
    let remove = || {
        let call = SCORES.remove("b");
        call.in_session(session, Sequence::new(1), Sequence::new(1))
    };
    assert_eq!(group.call(1, remove()), Ok(Some(1)));
    group.call(2, SCORES.import(&export, true).unwrap()).unwrap();
    assert_eq!(group.call(3, remove()), Ok(Some(1)), "the first result is returned");
    assert_eq!(group.call(1, SCORES.read("b")), Ok(Some(1)), "the command is not executed again");
}

#[test]
fn an_export_of_another_kind_or_with_damage_is_refused() {
    let group = &mut plain();
    fill(group);
    let export = group.map(1, &SCORES).export().unwrap();
    let actual = CollectionKind::Map;
    assert_eq!(JOBS.import(&export, true).err(), Some(ImportError::WrongKind { actual }));
    assert_eq!(PROFILE.import(&export, true).err(), Some(ImportError::WrongKind { actual }));
    let mut bytes = export.encode();
    *bytes.last_mut().expect("an export is not empty") ^= 1;
    assert_eq!(Export::decode(&bytes), Err(ImportError::Damaged));
}

#[test]
fn one_of_several_concurrent_creates_takes_effect() {
    let group = &mut plain();
    let initial = |id: u64| [("node".to_owned(), u32::try_from(id).unwrap())];
    let pending: Vec<_> =
        group.ids().into_iter().map(|id| group.request(id, SCORES.create(initial(id)))).collect();
    let created: Vec<bool> = pending.into_iter().map(|it| group.result(it).unwrap()).collect();
    assert_eq!(created.iter().filter(|created| **created).count(), 1);
    let winner =
        created.iter().position(|created| *created).expect("one create takes effect") as u64 + 1;
    group.sync();
    for id in group.ids() {
        assert_eq!(entries(group, id, &SCORES), initial(winner));
        let events = group.take_changes(id);
        let expected = MapEvent::Insert { key: "node".into(), value: winner as u32 };
        assert!(events.iter().map(|it| SCORES.event(it).unwrap().unwrap()).eq([expected]));
    }
    // A later create does not restore deleted entries.
    group.call(2, SCORES.delete("node")).unwrap();
    assert_eq!(group.call(3, SCORES.create(initial(3))), Ok(false));
    assert_eq!(group.call(3, SCORES.read_len()), Ok(0));
    let jobs = (group.call(1, JOBS.create([1, 2])), group.call(2, JOBS.create([3])));
    assert_eq!(jobs, (Ok(true), Ok(false)));
    let nobody = Profile { name: "".into(), age: 0 };
    let profiles =
        (group.call(1, PROFILE.create(&profile())), group.call(2, PROFILE.create(&nobody)));
    assert_eq!(profiles, (Ok(true), Ok(false)));
    assert_eq!(group.call(3, PROFILE.read(&AGE)), Ok(Some(7)));
}

#[test]
fn closing_a_collection_affects_only_one_node() {
    let group = &mut plain();
    fill(group);
    let at = group.follower();
    let other = group.leader();
    group.ids().into_iter().for_each(|id| drop(group.take_events(id)));
    let pending = group.request(at, SCORES.read("a"));
    assert_eq!(group.call(at, SCORES.close()), Ok(()));
    let closed = Failure::NotExecuted(NotExecuted::Closed);
    assert!([Ok(Some(0)), Err(closed.clone())].contains(&group.result(pending)));
    assert_eq!(group.call(at, SCORES.clear()), Err(closed.clone()));
    assert_eq!(group.call(at, SCORES.read_len()), Err(closed.clone()));
    assert_eq!(group.call(at, SCORES.ready()), Err(closed.clone()));
    assert_eq!(group.call(at, SCORES.drop_collection()), Err(closed));
    assert_eq!(group.call(at, SCORES.close()), Ok(()), "closing twice has no effect");
    assert_eq!(group.call(other, SCORES.set("a", 5)), Ok(Some(0)));
    assert_eq!(group.call(at, JOBS.read_len()), Ok(2), "other collections are open");
    group.sync();
    let reported = group.take_events(at);
    let is_closed = Event::Closed { collection: "scores".into() };
    assert_eq!(reported.iter().filter(|event| **event == is_closed).count(), 1);
    assert!(!reported.iter().any(|event| matches!(event, Event::Changed(_))));
    assert_eq!(group.take_changes(other).len(), 1);
    assert_eq!(group.map(at, &SCORES).get("a"), Ok(Some(5)), "local reads still work");
    let state = |group: &Group, id| {
        group.node(id).collections().find(|it| it.name == "scores").map(|it| it.closed)
    };
    assert_eq!((state(group, at), state(group, other)), (Some(true), Some(false)));
    assert_eq!(group.call(at, SCORES.reopen()), Ok(()));
    assert_eq!(group.call(at, SCORES.set("a", 6)), Ok(Some(5)));
    assert_eq!(group.take_changes(at).len(), 1);
    assert_eq!(state(group, at), Some(false));
}

#[test]
fn dropping_a_collection_affects_all_nodes() {
    let group = &mut plain();
    fill(group);
    assert_eq!(group.call(2, SCORES.drop_collection()), Ok(true));
    assert_eq!(group.call(3, SCORES.drop_collection()), Ok(false));
    group.sync();
    for id in group.ids() {
        assert_eq!(group.node(id).collection_kind("scores"), None);
        let events = group.take_changes(id);
        assert_eq!(SCORES.event(events.last().unwrap()), Some(Ok(MapEvent::Dropped)));
    }
    assert_eq!(group.call(1, SCORES.set("a", 1)), Ok(None), "the map is new and empty");
}

#[test]
fn a_stopped_node_ends_its_requests_and_remains_a_member() {
    let group = &mut plain();
    fill(group);
    let at = group.follower();
    let pending = group.request(at, SCORES.read("a"));
    group.call(at, stop()).unwrap();
    let stopped = Failure::NotExecuted(NotExecuted::Stopped);
    assert!([Ok(Some(0)), Err(stopped.clone())].contains(&group.result(pending)));
    assert_eq!(group.call(at, SCORES.read_len()), Err(stopped.clone()));
    assert_eq!(group.call(at, sync()), Err(stopped.clone()));
    assert_eq!(group.call(at, ready()), Err(stopped));
    assert_eq!(group.call(at, stop()), Ok(()), "stopping twice has no effect");
    let reported = group.take_events(at);
    let ends: Vec<&Event> = reported
        .iter()
        .filter(|event| matches!(event, Event::Closed { .. } | Event::Stopped))
        .collect();
    let closed = |name: &str| Event::Closed { collection: name.into() };
    assert_eq!(ends, [&closed("jobs"), &closed("profile"), &closed("scores"), &Event::Stopped]);
    let other = group.leader();
    group.call(other, SCORES.set("a", 5)).unwrap();
    group.run_until(|group| group.map(at, &SCORES).get("a") == Ok(Some(5)));
}

#[test]
fn a_new_node_is_ready_after_it_has_joined_and_caught_up() {
    let group = &mut plain();
    fill(group);
    group.start(config(4, Bootstrap::Join { contacts: vec![NodeId::new(1)], voter: true }));
    let pending = group.request(4, ready());
    let usable = group.request(4, SCORES.ready());
    let unused: Map<u8, u8> = Map::new("unused");
    let unused_ready = group.request(4, unused.ready());
    assert_eq!(group.result(pending), Ok(()));
    assert!(group.node(4).status().configuration.members().any(|it| it.0.id == NodeId::new(4)));
    assert_eq!(group.result(usable), Ok(()));
    assert_eq!(group.result(unused_ready), Ok(()));
    assert_eq!(entries(group, 4, &SCORES), entries(group, 1, &SCORES));
    assert_eq!(group.call(4, SCORES.set("a", 5)), Ok(Some(0)));
}

#[test]
fn a_new_node_is_ready_after_a_snapshot_that_contains_it() {
    let group = &mut Group::settled(3, |config| {
        config.max_log_entries = 10;
        config.trailing_log_bytes = 0;
    });
    group.start(config(4, Bootstrap::Join { contacts: vec![NodeId::new(1)], voter: false }));
    let pending = group.request(4, ready());
    group.run_until(|group| group.node(1).status().configuration.peers().count() == 4);
    group.isolate(4);
    for value in 0..30 {
        group.call(1, SCORES.set("a", value)).unwrap();
    }
    assert!(group.node(1).status().snapshot.index > group.node(1).status().configuration_index);
    group.heal();
    assert_eq!(group.result(pending), Ok(()));
}

#[test]
fn requests_of_a_node_without_a_group_time_out() {
    let group = &mut Group::empty(0);
    group.start(config(4, Bootstrap::Join { contacts: vec![NodeId::new(1)], voter: true }));
    let pending = group.request(4, ready().with_timeout(Ticks::new(20)));
    let set = group.request(4, SCORES.set("a", 1).with_timeout(Ticks::new(5)));
    let no_group = Failure::NotExecuted(NotExecuted::NoGroup);
    assert_eq!(group.result(set), Err(no_group.clone()));
    assert_eq!(group.result(pending), Err(no_group));
}

#[test]
fn requests_of_an_isolated_node_end_as_not_executed() {
    let group = &mut plain();
    fill(group);
    let at = group.follower();
    group.isolate(at);
    group.run_until(|group| group.node(at).status().leader.is_none());
    let timeout = Ticks::new(20);
    let set = group.request(at, SCORES.set("a", 1).with_timeout(timeout));
    assert_eq!(group.result(set), Err(Failure::NotExecuted(NotExecuted::NoLeader)));
    let read = group.request(at, SCORES.read_len().with_timeout(timeout));
    assert_eq!(group.result(read), Err(Failure::NotExecuted(NotExecuted::NoLeader)));
    assert_eq!(group.map(at, &SCORES).len(), 3, "local reads still work");
}

/// Runs the only node of a group, with its disk, until the condition holds and no work is left.
/// Returns its events.
fn run_until(
    node: &mut Node,
    stored: &mut Stored,
    first: Input,
    holds: impl Fn(&Node) -> bool,
) -> Vec<Event> {
    let mut inputs = VecDeque::from([first]);
    let mut events = Vec::new();
    while !holds(node) || !inputs.is_empty() || node.idle_ticks() == Ticks::ZERO {
        let ticks = u64::from(node.idle_ticks() > Ticks::ZERO);
        let next = inputs.pop_front().unwrap_or(Input::Tick(Ticks::new(ticks)));
        for output in node.step(next) {
            match output {
                Output::Persist(write) => {
                    inputs.push_back(Input::Persisted(write.id()));
                    stored.apply(&write).expect("writes arrive in order");
                }
                Output::Event(event) => events.push(event),
                Output::Send(_) | Output::Reply(_) | Output::Remote(_) => {}
            }
        }
    }
    events
}

#[test]
fn a_restored_node_loads_its_snapshot_and_repeats_later_events() {
    let mut config = Config::latest(NodeId::new(1), Incarnation::new(1), Bootstrap::Found);
    config.max_log_entries = 12;
    config.trailing_log_bytes = 0;
    let mut node = Node::new(config.clone()).unwrap();
    let mut stored = Stored::new();
    let set = |value: u32| {
        let (request, _) = SCORES.set("a", value).into_parts().expect("the request encodes");
        Input::Request(RequestId::new(u64::from(value)), request)
    };
    let holds = |value| move |node: &Node| node.map(&SCORES).get("a") == Ok(Some(value));
    let reported: Vec<Event> = (1..=25)
        .flat_map(|value| run_until(&mut node, &mut stored, set(value), holds(value)))
        .collect();
    let changes = |reported: &[Event]| -> Vec<Change> {
        let change = |event: &Event| {
            if let Event::Changed(change) = event { Some(change.clone()) } else { None }
        };
        reported.iter().filter_map(change).collect()
    };
    let snapshot = node.status().snapshot.index;
    assert_eq!(changes(&reported).len(), 25);

    let mut node = Node::restore(restarted(config), stored.clone()).unwrap();
    // Before its first write is confirmed, the node cannot commit any entries.
    let mut first = node.step(Input::Tick(Ticks::ZERO));
    while node.idle_ticks() == Ticks::ZERO {
        first.extend(node.step(Input::Tick(Ticks::ZERO)));
    }
    let is_restored = Event::Restored { index: snapshot, collection: "scores".into() };
    assert_eq!(first.iter().filter(|it| **it == Output::Event(is_restored.clone())).count(), 1);
    assert_eq!((node.status().applied, node.status().ready), (snapshot, false));
    assert!(node.map(&SCORES).get("a").unwrap().unwrap() < 25);
    let Output::Persist(write) = &first[0] else { panic!("{first:?}") };
    stored.apply(write).unwrap();
    let confirmed = Input::Persisted(write.id());
    let again = run_until(&mut node, &mut stored, confirmed, |node| node.status().ready);
    assert_eq!(node.map(&SCORES).get("a"), Ok(Some(25)));
    let after = changes(&reported).into_iter().filter(|change| change.index() > snapshot);
    assert!(changes(&again).into_iter().eq(after), "the same events are reported again");
}

#[test]
fn messages_covered_by_a_snapshot_are_not_repeated() {
    let mut config = Config::latest(NodeId::new(1), Incarnation::new(1), Bootstrap::Found);
    config.max_log_entries = 12;
    config.trailing_log_bytes = 0;
    let mut node = Node::new(config.clone()).unwrap();
    let mut stored = Stored::new();
    let messages = |reported: Vec<Event>| -> Vec<Index> {
        let index =
            |event| if let Event::Message { index, .. } = event { Some(index) } else { None };
        reported.into_iter().filter_map(index).collect()
    };
    let reported: Vec<Event> = (1..=25)
        .flat_map(|number| {
            let applied = node.status().applied;
            let request = Input::Request(
                RequestId::new(number),
                submit(b"one".to_vec()).into_parts().expect("the request encodes").0,
            );
            run_until(&mut node, &mut stored, request, |node| {
                node.status().ready && node.status().applied > applied
            })
        })
        .collect();
    let reported = messages(reported);
    assert_eq!(reported.len(), 25);
    let snapshot = node.status().snapshot.index;
    assert!(reported[0] < snapshot && snapshot < reported[24], "{reported:?}, {snapshot}");

    let mut node = Node::restore(restarted(config), stored.clone()).unwrap();
    let first = node.step(Input::Tick(Ticks::ZERO));
    let Output::Persist(write) = &first[0] else { panic!("{first:?}") };
    stored.apply(write).unwrap();
    let confirmed = Input::Persisted(write.id());
    let again = run_until(&mut node, &mut stored, confirmed, |node| node.status().ready);
    let after: Vec<Index> = reported.into_iter().filter(|index| *index > snapshot).collect();
    assert_eq!(messages(again), after);
}

/// Lets one node miss so many entries that it needs a snapshot. Returns the group and the events of
/// this node.
fn install_snapshot(report: bool) -> (Group, Vec<Event>) {
    let mut group = Group::settled(3, |config| {
        config.max_log_entries = 10;
        config.trailing_log_bytes = 0;
        config.report_differences = report;
    });
    let gone: Map<String, u32> = Map::new("gone");
    fill(&mut group);
    group.call(1, gone.set_all([("x", 1), ("y", 2)])).unwrap();
    group.sync();
    let behind = group.follower();
    let others: Vec<u64> = group.ids().into_iter().filter(|id| *id != behind).collect();
    group.take_events(behind);
    group.isolate(behind);
    let at = others[0];
    for round in 0..30 {
        group.call(at, SCORES.set("a", 100 + round)).unwrap();
    }
    group.call(at, SCORES.remove("b")).unwrap();
    group.call(at, SCORES.set("new", 0)).unwrap();
    group.call(at, JOBS.pop()).unwrap();
    group.call(at, JOBS.push(8)).unwrap();
    group.call(at, PROFILE.set(&AGE, 8)).unwrap();
    group.call(at, gone.drop_collection()).unwrap();
    let late: Map<String, u32> = Map::new("late");
    group.call(at, late.set("z", 1)).unwrap();
    for _ in 0..30 {
        group.call(at, JOBS.clear()).unwrap();
        group.call(at, JOBS.push(9)).unwrap();
    }
    group.heal();
    group.sync();
    let reported = group.take_events(behind);
    for id in others {
        assert_eq!(entries(&group, behind, &SCORES), entries(&group, id, &SCORES));
    }
    (group, reported)
}

#[test]
fn a_node_that_installs_a_snapshot_reports_the_restored_collections() {
    let (_, reported) = install_snapshot(false);
    let restored = |reported: &[Event]| -> Vec<String> {
        let collection = |event: &Event| {
            if let Event::Restored { collection, .. } = event {
                Some(collection.clone())
            } else {
                None
            }
        };
        reported.iter().filter_map(collection).collect()
    };
    // The node may install several snapshots.
    let is_loaded = |event: &Event| matches!(event, Event::SnapshotLoaded { .. });
    let [before, first, later @ ..] = &reported.split(is_loaded).collect::<Vec<_>>()[..] else {
        panic!("no snapshot: {reported:?}");
    };
    assert_eq!(restored(before), [""; 0]);
    assert_eq!(
        restored(first),
        ["gone", "jobs", "late", "profile", "scores"],
        "each collection is reported once"
    );
    for later in later {
        assert_eq!(restored(later), ["jobs", "late", "profile", "scores"]);
    }
    assert!(!reported.iter().any(|event| matches!(event, Event::Difference(_))));
}

#[test]
fn a_node_that_installs_a_snapshot_can_report_the_differences() {
    let (group, reported) = install_snapshot(true);
    let mut scores: BTreeMap<String, u32> =
        [("b", 1), ("a", 0), ("", 9)].map(|(key, value)| (key.into(), value)).into();
    let mut age = 7;
    let mut jobs = vec![1, 3];
    let mut gone = false;
    let changes: Vec<&Change> = reported
        .iter()
        .filter_map(|event| {
            if let Event::Difference(change) | Event::Changed(change) = event {
                Some(change)
            } else {
                None
            }
        })
        .collect();
    assert!(reported.iter().filter(|event| matches!(event, Event::Difference(_))).count() > 4);
    for change in changes {
        match SCORES.event(change).transpose().unwrap() {
            Some(MapEvent::Insert { key, value }) => assert_eq!(scores.insert(key, value), None),
            Some(MapEvent::Update { key, old, new }) => {
                assert_eq!(scores.insert(key, new), Some(old));
            }
            Some(MapEvent::Remove { key, value }) => assert_eq!(scores.remove(&key), Some(value)),
            None => {}
            Some(other) => panic!("{other:?}"),
        }
        match JOBS.event(change).transpose().unwrap() {
            Some(QueueEvent::Add { value }) => jobs.push(value),
            Some(QueueEvent::Remove { value }) => assert_eq!(jobs.remove(0), value),
            Some(QueueEvent::Clear) => jobs.clear(),
            Some(QueueEvent::NotEmpty | QueueEvent::Empty) | None => {}
            Some(other) => panic!("{other:?}"),
        }
        if let Some(RecordEvent::Update { field, old, new }) = PROFILE.event(change) {
            assert_eq!((&*field, AGE.decode(&old)), ("age", Ok(age)));
            age = AGE.decode(&new).unwrap();
        }
        gone |= change.collection() == "gone" && change.to_string().ends_with("dropped");
    }
    assert_eq!(scores, entries(&group, 1, &SCORES).into_iter().collect());
    assert_eq!((age, jobs, gone), (8, vec![9], true));
}
