//! Names and kinds of collections, their events, and concurrent calls of several nodes.

use std::collections::BTreeSet;

use hamok::embedding::{Sequence, open_session, submit};
use hamok::events::{Change, Event, MapEvent, QueueEvent, RecordEvent};
use hamok::operating::CollectionKind;
use hamok::{Collection, Failure, Field, Map, NodeId, Queue, Record, Refusal, ViewError, sync};
use serde::{Deserialize, Serialize};

use super::group::Group;

const SCORES: Map<u32, u32> = Map::new("scores");
const JOBS: Queue<u32> = Queue::new("jobs");
const PROFILE: Record<Profile> = Record::new("profile");
const NAME: Field<String> = Field::new("name");
const AGE: Field<u32> = Field::new("age");

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Profile {
    name: String,
    age: u32,
}

fn plain() -> Group {
    Group::settled(3, |_| {})
}

#[test]
fn a_name_of_another_kind_is_refused_on_every_node() {
    let group = &mut plain();
    let as_queue: Queue<u32> = Queue::new("scores");
    let as_record: Record<Profile> = Record::new("scores");
    group.call(1, SCORES.set(1, 7)).unwrap();
    let actual = CollectionKind::Map;
    let refused = Failure::Refused(Refusal::WrongKind { actual });
    for id in group.ids() {
        assert_eq!(group.call(id, as_queue.push(1)), Err(refused.clone()));
        assert_eq!(group.call(id, as_queue.pop()), Err(refused.clone()));
        assert_eq!(group.call(id, as_queue.read_len()), Err(refused.clone()));
        assert_eq!(group.call(id, as_record.set(&AGE, 1)), Err(refused.clone()));
        assert_eq!(
            group.call(id, as_record.create(&Profile { name: "".into(), age: 0 })),
            Err(refused.clone())
        );
        assert_eq!(group.call(id, as_queue.ready()), Err(refused.clone()));
        assert_eq!(group.call(id, as_queue.drop_collection()), Err(refused.clone()));
        assert_eq!(group.node(id).queue(&as_queue).peek(), Err(ViewError::WrongKind { actual }));
        let export = group.node(id).queue(&as_queue).export();
        assert_eq!(export.err(), Some(ViewError::WrongKind { actual }));
        assert_eq!(
            group.node(id).record(&as_record).instance(),
            Err(ViewError::WrongKind { actual })
        );
    }
    assert_eq!(group.call(2, SCORES.read(1)), Ok(Some(7)), "the map is unchanged");
    assert_eq!(group.take_changes(3).len(), 1);
    assert_eq!(group.call(2, SCORES.drop_collection()), Ok(true));
    assert_eq!(group.call(3, as_queue.push(1)), Ok(()), "the name is available again");
}

#[test]
fn one_of_two_concurrent_kinds_gets_the_name() {
    let group = &mut plain();
    let as_queue: Queue<u32> = Queue::new("scores");
    let map = group.request(1, SCORES.set(1, 7));
    let queue = group.request(2, as_queue.push(7));
    let (map, queue) = (group.result(map), group.result(queue));
    group.sync();
    let kinds: BTreeSet<_> =
        group.ids().iter().map(|&id| group.node(id).collection_kind("scores")).collect();
    match kinds.into_iter().collect::<Vec<_>>()[..] {
        [Some(actual @ CollectionKind::Map)] => {
            assert_eq!(queue, Err(Failure::Refused(Refusal::WrongKind { actual })));
            assert_eq!(map, Ok(None));
        }
        [Some(actual @ CollectionKind::Queue)] => {
            assert_eq!(map, Err(Failure::Refused(Refusal::WrongKind { actual })));
            assert_eq!(queue, Ok(()));
        }
        ref kinds => panic!("{kinds:?}"),
    }
}

#[test]
fn a_collection_exists_on_nodes_that_have_not_used_it() {
    let group = &mut plain();
    assert_eq!(group.node(3).collection_kind("scores"), None);
    group.call(1, SCORES.set_all([(2, 0), (1, 1)])).unwrap();
    group.call(3, sync()).unwrap();
    assert_eq!(group.node(3).collection_kind("scores"), Some(CollectionKind::Map));
    let late: Map<u32, u32> = Map::named("scores".into()).unwrap();
    assert!(group.map(3, &late).iter().map(Result::unwrap).eq([(2, 0), (1, 1)]));
    let listed: Vec<_> =
        group.node(3).collections().map(|it| (it.name, it.kind, it.len, it.closed)).collect();
    assert_eq!(listed, [("scores", CollectionKind::Map, 2, false)]);
    assert_eq!((late.name(), late.kind()), ("scores", CollectionKind::Map));
}

#[test]
fn all_nodes_report_the_same_events_once_and_in_order() {
    let group = &mut plain();
    let mut pending = Vec::new();
    for round in 0..20 {
        for id in group.ids() {
            let key = round % 4;
            pending.push(group.request(id, SCORES.set(key, round)));
            pending.push(group.request(id, SCORES.remove(key + 1)));
        }
        for id in group.ids() {
            let push = group.request(id, JOBS.push_all([round, round]));
            let pop = group.request(id, JOBS.pop_many(3));
            let set = group.request(id, PROFILE.set(&AGE, round));
            group.result(push).unwrap();
            group.result(pop).unwrap();
            group.result(set).unwrap();
        }
    }
    for pending in pending {
        group.result(pending).unwrap();
    }
    let last = [group.call(1, SCORES.clear()).map(drop), group.call(2, JOBS.clear()).map(drop)];
    assert_eq!(last, [Ok(()), Ok(())]);
    group.call(3, PROFILE.drop_collection()).unwrap();
    group.sync();
    let reported: Vec<Vec<Change>> = group.ids().iter().map(|&id| group.take_changes(id)).collect();
    assert_eq!(reported[0], reported[1]);
    assert_eq!(reported[0], reported[2]);
    assert!(reported[0].is_sorted_by_key(Change::index));
    check_events(&reported[0]);
}

/// Applies the events to a plain map and a plain queue, and checks that each one fits.
fn check_events(reported: &[Change]) {
    let mut scores = std::collections::BTreeMap::new();
    let mut jobs = std::collections::VecDeque::new();
    let mut counted = 0;
    for change in reported {
        match SCORES.event(change).transpose().unwrap() {
            Some(MapEvent::Insert { key, value }) => assert_eq!(scores.insert(key, value), None),
            Some(MapEvent::Update { key, old, new }) => {
                assert_eq!(scores.insert(key, new), Some(old));
            }
            Some(MapEvent::Remove { key, value }) => assert_eq!(scores.remove(&key), Some(value)),
            Some(MapEvent::Clear) => scores.clear(),
            None => {}
            Some(other) => panic!("{other:?}"),
        }
        match JOBS.event(change).transpose().unwrap() {
            Some(QueueEvent::Add { value }) => {
                jobs.push_back(value);
                counted += 1;
            }
            Some(QueueEvent::Remove { value }) => assert_eq!(jobs.pop_front(), Some(value)),
            Some(QueueEvent::NotEmpty) => assert!(!jobs.is_empty()),
            Some(QueueEvent::Empty) => assert!(jobs.is_empty()),
            Some(QueueEvent::Clear) => jobs.clear(),
            None => {}
            Some(other) => panic!("{other:?}"),
        }
    }
    assert_eq!(counted, 2 * 3 * 20, "each value is added once");
    assert!(scores.is_empty() && jobs.is_empty());
    let of_profile = reported.iter().filter_map(|change| PROFILE.event(change)).collect::<Vec<_>>();
    assert_eq!(of_profile.last(), Some(&RecordEvent::Dropped));
    assert_eq!(of_profile.len(), 3 * 20 + 1);
}

#[test]
fn each_queue_value_is_returned_by_one_pop() {
    let group = &mut plain();
    group.call(1, JOBS.push_all(0..90)).unwrap();
    let ids = group.ids();
    let pending: Vec<_> =
        (0..120).map(|at| group.request(ids[at % ids.len()], JOBS.pop())).collect();
    let popped: Vec<_> =
        pending.into_iter().map(|pending| group.result(pending).unwrap()).collect();
    let given: Vec<u32> = popped.iter().copied().flatten().collect();
    assert_eq!(given.len(), 90);
    assert_eq!(given.into_iter().collect::<BTreeSet<_>>().len(), 90, "no value is returned twice");
}

#[test]
fn a_pop_retried_on_another_node_returns_the_same_value() {
    let group = &mut plain();
    group.call(1, JOBS.push_all(0..5)).unwrap();
    let session = group.call(1, open_session()).unwrap();
    let pop = |number| JOBS.pop().in_session(session, Sequence::new(number), Sequence::new(number));
    let (leader, follower) = (group.leader(), group.follower());
    assert_eq!(group.call(leader, pop(1)), Ok(Some(0)));
    group.isolate(leader);
    group.run_until(|group| {
        let status = group.node(follower).status();
        status.ready && status.leader != Some(NodeId::new(leader))
    });
    assert_eq!(group.call(follower, pop(1)), Ok(Some(0)), "under another leader");
    assert_eq!(group.call(follower, pop(2)), Ok(Some(1)));
    group.heal();
    group.sync();
    assert_eq!(group.call(leader, pop(2)), Ok(Some(1)));
    assert_eq!(group.call(leader, JOBS.read_len()), Ok(3));
}

#[test]
fn two_nodes_set_different_fields_without_conflict() {
    let group = &mut plain();
    let name = group.request(2, PROFILE.set(&NAME, "Alice"));
    let age = group.request(3, PROFILE.set(&AGE, 7));
    assert_eq!((group.result(name), group.result(age)), (Ok(None), Ok(None)));
    group.sync();
    let both = Profile { name: "Alice".into(), age: 7 };
    for id in group.ids() {
        assert_eq!(group.node(id).record(&PROFILE).instance(), Ok(both.clone()));
    }
    assert_eq!(group.call(1, PROFILE.read_instance()).unwrap().instance(), Ok(both));
}

#[test]
fn an_update_by_a_predicate_is_conditional_on_the_version_read() {
    let group = &mut plain();
    group.call(1, SCORES.set(1, 5)).unwrap();
    group.sync();
    let update = |group: &Group| {
        let call = SCORES.update_if_by(group.map(2, &SCORES), 1, 6, |held| *held < 6).unwrap();
        call.expect("the predicate holds")
    };
    let (first, second) = (update(group), update(group));
    assert_eq!(group.call(2, first), Ok(true));
    assert_eq!(group.call(2, second), Ok(false), "the value has changed");
    group.sync();
    assert!(SCORES.update_if_by(group.map(2, &SCORES), 1, 7, |held| *held < 6).unwrap().is_none());
}

#[test]
fn a_failed_condition_is_reported_without_a_delay() {
    let group = &mut plain();
    group.call(1, SCORES.set(1, 5)).unwrap();
    let pending = [
        group.request(group.leader(), SCORES.remove_if(1, 4)),
        group.request(group.leader(), SCORES.update_if(1, 6, 4)),
    ];
    group.process_until(|group| pending.iter().all(|pending| group.is_answered(pending)));
    assert!(pending.iter().all(|pending| group.is_answered(pending)), "no time has passed");
    assert!(pending.map(|pending| group.result(pending)).iter().all(|answer| *answer == Ok(false)));
}

#[test]
fn submitted_messages_reach_all_nodes_in_log_order() {
    let group = &mut plain();
    let payloads: Vec<Vec<u8>> = (0..9).map(|at| vec![at]).chain([vec![]]).collect();
    let pending: Vec<_> = (1..=3)
        .cycle()
        .zip(&payloads)
        .map(|(id, payload)| group.request(id, submit(payload.clone())))
        .collect();
    let mut expected: Vec<_> = pending
        .into_iter()
        .zip(payloads)
        .map(|(pending, payload)| (group.result(pending).unwrap(), payload))
        .collect();
    expected.sort();
    group.sync();
    for id in group.ids() {
        let messages = group.take_events(id).into_iter().filter_map(|event| {
            if let Event::Message { index, payload } = event {
                Some((index, payload.to_vec()))
            } else {
                None
            }
        });
        assert_eq!(messages.collect::<Vec<_>>(), expected);
    }
}
