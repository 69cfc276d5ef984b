//! Checks that the events of an operation on a map or a queue lead from the contents before it to those after it.

use std::collections::VecDeque;

use hamok::events::{Change, Event, MapEvent, QueueEvent};
use hamok::{Map, Queue};
use hamok_sim::collections::Kind;

use crate::models::Model;

/// # Panics
/// If an event is missing, needless or wrong.
pub fn check(kind: Kind, name: &'static str, before: Model, events: &[Event], after: &Model) {
    let mut changes = Vec::new();
    for event in events {
        match event {
            Event::Changed(change) => changes.push(change),
            // It replaces the events of its entries.
            Event::SnapshotLoaded { .. } => return,
            _ => {}
        }
    }

    let reported = match (kind, before) {
        (Kind::Map, Model::Entries(entries)) => Model::Entries(change_map(name, entries, &changes)),
        (Kind::Queue, Model::Queue(values)) => Model::Queue(change_queue(name, values, &changes)),
        _ => return,
    };
    assert_eq!(reported, *after, "after {changes:#?}");
}

fn change_map(
    name: &'static str,
    mut entries: Vec<(String, String)>,
    changes: &[&Change],
) -> Vec<(String, String)> {
    let map = Map::<String, String>::new(name);
    for event in changes.iter().filter_map(|change| map.event(change)) {
        match event.expect("it contains text") {
            MapEvent::Insert { key, value } => entries.push((key, value)),
            MapEvent::Update { key, old, new } => {
                let entry =
                    entries.iter_mut().find(|entry| entry.0 == key).expect("the key exists");
                assert_eq!(std::mem::replace(&mut entry.1, new), old);
            }
            MapEvent::Remove { key, value } => {
                let position =
                    entries.iter().position(|entry| entry.0 == key).expect("the key exists");
                assert_eq!(entries.remove(position).1, value);
            }
            MapEvent::Clear => entries.clear(),
            other => panic!("no operation causes {other:?}"),
        }
    }
    entries
}

fn change_queue(
    name: &'static str,
    mut values: VecDeque<String>,
    changes: &[&Change],
) -> VecDeque<String> {
    let queue = Queue::<String>::new(name);
    let mut is_reported_as_empty = values.is_empty();
    for event in changes.iter().filter_map(|change| queue.event(change)) {
        match event.expect("it contains text") {
            QueueEvent::Add { value } => values.push_back(value),
            QueueEvent::Remove { value } => assert_eq!(values.pop_front(), Some(value)),
            QueueEvent::Clear => values.clear(),
            event @ (QueueEvent::Empty | QueueEvent::NotEmpty) => {
                assert_eq!(
                    is_reported_as_empty,
                    event == QueueEvent::NotEmpty,
                    "{event:?} is repeated"
                );
                is_reported_as_empty = !is_reported_as_empty;
            }
            other => panic!("no operation causes {other:?}"),
        }
    }

    assert_eq!(is_reported_as_empty, values.is_empty(), "`Empty` or `NotEmpty` is missing");
    values
}
