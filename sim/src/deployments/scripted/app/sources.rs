//! The streams of all collections, and calls whose changes are known. `every_change.rs` compares them.

use hamok::codecs::{Codec, Postcard};
use hamok::events::{
    EmitterEvent, JobsEvent, LeaseEvent, LockEvent, MapEvent, QueueEvent, RecordEvent,
    RemoteMapEvent, ScheduleEvent,
};
use hamok::{
    Ascending, Call, Collection, Emitter, Failure, Jobs, Leases, Lock, Map, Queue, Record,
    RemoteMap, Schedule, Ticks, Transaction, Unknown,
};
use hamok_app::AppNode;
use serde::{Deserialize, Serialize};

use super::bench::{NUMBERS, POLL};
use super::every_change::{Change, Source, check, items};
use super::writer::{Caused, Value, Writer};
use crate::deployments::scripted::runner::tests;
use crate::setup::Rng;

tests! {
    seeds: 8;
    map,
    prefix,
    range,
    remote_map,
    queue,
    record,
    lock,
    jobs,
    leases,
    schedule,
    subscriptions,
    published_events,
}

#[derive(Serialize, Deserialize)]
struct Profile {
    value: Value,
}

type Key = (u64, Ascending<u64>);

const MAP: Map<Key, Value, Postcard> = Map::new("map");
const EMITTER: Emitter<Value, Value> = Emitter::new("emitter");

fn map(rng: &mut Rng) {
    let open = |node: &AppNode| items(node.changes(&MAP), number_in_map);
    check(rng, &Source::in_bulk(MAP, open, |writer, values| change_map(writer, values, |_| true)));
}

fn prefix(rng: &mut Rng) {
    let open = |node: &AppNode| {
        items(node.changes(&MAP.prefix(0).expect("it is a number")), number_in_map)
    };
    let change: Change = |writer, values| change_map(writer, values, |number| number % 8 != 7);
    check(rng, &Source::in_bulk(MAP, open, change));
}

fn range(rng: &mut Rng) {
    let open = |node: &AppNode| {
        items(node.changes_in(&MAP.prefix_range(0, 2..)).expect("they are numbers"), number_in_map)
    };
    let change: Change =
        |writer, values| change_map(writer, values, |number| number % 8 != 7 && number >= 2);
    check(rng, &Source::in_bulk(MAP, open, change));
}

fn number_in_map(event: MapEvent<Key, Value>) -> Option<u64> {
    let (MapEvent::Insert { value, .. } | MapEvent::Remove { value, .. }) = event else {
        return None;
    };
    Some(value.number)
}

/// Inserts entries, and removes them with one call. The map may vanish with them.
fn change_map(writer: &mut Writer<'_>, values: &[Value], is_read: fn(u64) -> bool) -> Caused {
    let key = |value: &Value| (u64::from(value.number % 8 == 7), Ascending(value.number));
    let empty = writer.bench.leader_node().read(|view| view.map(&MAP).export());
    for part in writer.parts(values) {
        writer.execute(MAP.set_all(part.iter().map(|value| (key(value), value))));
    }

    let lacks_events = writer.rng.chance(200_000);
    if lacks_events {
        writer.execute(MAP.import(&empty.expect("it is small"), false).expect("it is of this map"));
    } else {
        for part in values.chunks(writer.most_keys()) {
            writer.execute(MAP.delete_all(part.iter().map(key)));
        }
        writer.execute(MAP.drop_if_empty());
    }

    let mut caused = Caused { lacks_events, ..Caused::twice(values) };
    caused.changes.retain(|number| is_read(*number));
    caused
}

fn remote_map(rng: &mut Rng) {
    const MAP: RemoteMap<u64, Value, Postcard> = RemoteMap::new("remote");
    let open = |node: &AppNode| {
        items(node.changes(&MAP), |event| {
            let (RemoteMapEvent::Insert { key, .. } | RemoteMapEvent::Remove { key, .. }) = event
            else {
                return None;
            };
            Some(key)
        })
    };
    let change: Change = |writer, values| {
        let values = &values[..values.len().min(writer.most_keys())];
        for part in writer.parts(values) {
            writer.execute(MAP.set_all(part.iter().map(|value| (value.number, value))));
        }

        let failure = writer.call(MAP.delete_all(values.iter().map(|value| value.number))).err();
        assert!(matches!(failure, None | Some(Failure::Unknown(Unknown::ResultUnavailable))));
        Caused { lacks_events: failure.is_some(), ..Caused::twice(values) }
    };
    check(rng, &Source::in_bulk(MAP, open, change));
}

fn queue(rng: &mut Rng) {
    const QUEUE: Queue<Value, Postcard> = Queue::new("queue");
    let open = |node: &AppNode| {
        items(node.changes(&QUEUE), |event| {
            let (QueueEvent::Add { value } | QueueEvent::Remove { value }) = event else {
                return None;
            };
            Some(value.number)
        })
    };
    let change: Change = |writer, values| {
        for part in writer.parts(values) {
            writer.execute(QUEUE.push_all(part));
        }
        while !writer.execute(QUEUE.pop_many(values.len() as u64)).is_empty() {}
        Caused::twice(values)
    };
    check(rng, &Source::in_bulk(QUEUE, open, change));
}

fn record(rng: &mut Rng) {
    const RECORD: Record<Profile, Postcard> = Record::new("record");
    let open = |node: &AppNode| {
        items(node.changes(&RECORD), |event| {
            let (RecordEvent::Insert { value, .. } | RecordEvent::Update { new: value, .. }) =
                event
            else {
                return None;
            };
            Some(<Postcard as Codec<Value>>::decode(&value).expect("it is a value").number)
        })
    };
    let change: Change = |writer, values| {
        for value in values {
            writer.execute(RECORD.set(&RECORD.field::<Value>("value"), value));
        }
        Caused::of(values.iter().map(|value| value.number))
    };
    check(rng, &Source::new(RECORD, open, change));
}

fn lock(rng: &mut Rng) {
    const LOCK: Lock<Value> = Lock::new("lock");
    let open = |node: &AppNode| {
        items(node.changes(&LOCK), |event| {
            let (LockEvent::Acquired { value, .. } | LockEvent::Released { value, .. }) = event
            else {
                return None;
            };
            Some(value.number)
        })
    };
    let change: Change = |writer, values| {
        let request = writer.execute(LOCK.acquire(&values[0]));
        writer.execute(LOCK.release(request));
        Caused::twice(&values[..1])
    };
    check(rng, &Source::new(LOCK, open, change));
}

fn jobs(rng: &mut Rng) {
    const JOBS: Jobs<Value> = Jobs::new("jobs");
    let open = |node: &AppNode| {
        items(node.changes(&JOBS), |event| {
            let (JobsEvent::Pushed { job, .. } | JobsEvent::Removed { job }) = event else {
                return None;
            };
            Some(job.number())
        })
    };
    let change: Change = |writer, values| {
        let job = writer.execute(JOBS.push(&values[0]));
        writer.execute(JOBS.remove(job));
        Caused::of([job.number(); 2])
    };
    check(rng, &Source::new(JOBS, open, change));
}

fn leases(rng: &mut Rng) {
    const LEASES: Leases<Value> = Leases::new("leases");
    let open = |node: &AppNode| {
        items(node.changes(&LEASES), |event| {
            let (LeaseEvent::Opened { value, .. } | LeaseEvent::Ended { value, .. }) = event else {
                return None;
            };
            Some(value.number)
        })
    };
    let change: Change = |writer, values| {
        let lease = writer.execute(LEASES.open(&values[0], Ticks::new(1_000)));
        writer.execute(LEASES.end(lease));
        Caused::twice(&values[..1])
    };
    check(rng, &Source::new(LEASES, open, change));
}

fn schedule(rng: &mut Rng) {
    const SCHEDULE: Schedule<u64> = Schedule::new("schedule");
    let open = |node: &AppNode| {
        items(node.changes(&SCHEDULE), |event| {
            if let ScheduleEvent::Executed { key } = event { Some(key) } else { None }
        })
    };
    let change: Change = |writer, values| {
        let key = values[0].number;
        let mut transaction = Transaction::new();
        transaction.add(NUMBERS.set(key, key));
        writer.execute(SCHEDULE.after(key, Ticks::new(1), transaction));
        writer.bench.run_for(5 * POLL);
        Caused::of([key])
    };
    check(rng, &Source::new(SCHEDULE, open, change));
}

fn subscriptions(rng: &mut Rng) {
    let open = |node: &AppNode| {
        items(node.changes(&EMITTER), |event| {
            let (EmitterEvent::Subscribed { metadata, .. }
            | EmitterEvent::Unsubscribed { metadata, .. }) = event
            else {
                return None;
            };
            Some(metadata.number)
        })
    };
    let change: Change = |writer, values| {
        writer.execute(EMITTER.subscribe("event", &values[0]));
        writer.execute(EMITTER.clear());
        Caused::twice(&values[..1])
    };
    check(rng, &Source::new(EMITTER, open, change));
}

fn published_events(rng: &mut Rng) {
    let open = |node: &AppNode| items(node.emitted(&EMITTER), |event| Some(event.payload.number));
    let change: Change = |writer, values| {
        for value in values {
            writer.execute(EMITTER.publish("event", value));
        }
        Caused::of(values.iter().map(|value| value.number))
    };
    check(rng, &Source { subscription: Some(subscription), ..Source::new(EMITTER, open, change) });
}

/// Returns the call after which a member gets the published events.
fn subscription() -> Call<bool> {
    EMITTER.subscribe("event", Value { number: 0, text: String::new() })
}
