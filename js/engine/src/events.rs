//! Converts events into outputs.

use std::collections::BTreeSet;

use hamok::ValueError;
use hamok::events::{
    Change, EmitterEvent, Event, JobsEvent, LeaseEvent, LockEvent, MapEvent, QueueEvent,
    RecordEvent, RemoteMapEvent, ScheduleEvent,
};
use hamok::operating::CollectionKind;

use crate::error::Error;
use crate::handles::{
    ANY_FIELD, Data, Emitter, Jobs, Leases, Lock, Map, Queue, Record, RemoteMap, Schedule,
};
use crate::list;
use crate::reads::role;
use crate::value::Value;

/// Selects the events that TypeScript needs.
#[derive(Default)]
pub(crate) struct Listeners {
    /// The collections that have listeners.
    pub(crate) watched: BTreeSet<String>,
    /// Is set during the replay, which streams in Rust skip, too. It has the collections that have changed.
    skipped: Option<BTreeSet<String>>,
}

impl Listeners {
    pub(crate) fn on_event(&mut self, event: &Event, mut send: impl FnMut(Value)) {
        match (event, &mut self.skipped) {
            (Event::ReplayStarted, skipped) => *skipped = Some(BTreeSet::new()),
            (Event::ReplayFinished, skipped) => {
                for name in skipped.take().unwrap_or_default().intersection(&self.watched) {
                    send(list!["event", name.as_str(), list!["restored"]]);
                }
            }
            (Event::Changed(change) | Event::Difference(change), Some(skipped)) => {
                skipped.insert(change.collection().to_owned());
            }
            (
                Event::Restored { collection, .. } | Event::Unreported { collection, .. },
                Some(skipped),
            ) => {
                skipped.insert(collection.clone());
            }
            _ => {
                if let Some(output) = output_of(event, &self.watched) {
                    send(output);
                }
            }
        }
    }
}

fn output_of(event: &Event, watched: &BTreeSet<String>) -> Option<Value> {
    let of_group = |event: Value| Some(list!["group", event]);
    let of_collection = |name: &str, event: Result<Value, Error>| {
        Some(list!["event", name, event.unwrap_or_else(|error| list!["error", error])])
    };
    match event {
        Event::Changed(change) | Event::Difference(change) => {
            let name = watched.get(change.collection())?;
            let event = event_of(change, name.clone())?;
            of_collection(name, event.map(|event| list!["changed", change.index(), event]))
        }
        Event::Unreported { collection, .. } => {
            of_collection(watched.get(collection)?, Ok(list!["missed"]))
        }
        Event::Restored { collection, .. } => {
            of_collection(watched.get(collection)?, Ok(list!["restored"]))
        }
        Event::Emitted(emission) => {
            let name = emission.emitter();
            let emitted = Emitter::named(name.to_owned()).ok()?.emitted(emission)?;
            of_collection(
                name,
                emitted.map(|it| list!["emitted", it.event, it.payload]).map_err(Error::from),
            )
        }
        Event::OwnershipLost(lost) => {
            let keys = lost.keys().iter().map(|key| Value::Bytes(key.to_vec()));
            of_collection(lost.collection(), Ok(list!["lost", Value::List(keys.collect())]))
        }
        Event::RemoteRefused { collection, reason, .. } => {
            of_collection(collection, Err(Error::fatal("StoreRefused", reason)))
        }
        Event::LeaderChanged { leader, .. } => of_group(list!["leader-changed", *leader]),
        Event::RoleChanged { role: new, .. } => of_group(list!["state-changed", role(*new)]),
        Event::MembersChanged { .. } | Event::SnapshotLoaded { .. } => of_group(list!["members"]),
        Event::GroupFounded { .. } | Event::GroupJoined { .. } => of_group(list!["joined"]),
        Event::Removed { .. } => of_group(list!["left"]),
        Event::PeerUnresponsive { peer } => of_group(list!["no-heartbeat-from", peer.id]),
        Event::JoinRefused { .. } => of_group(list!["error", Error::fatal("JoinRefused", event)]),
        Event::SnapshotRefused { .. } => {
            of_group(list!["error", Error::fatal("SnapshotRefused", event)])
        }
        Event::VersionUnsupported { .. } | Event::CommandUnreadable { .. } => {
            of_group(list!["error", Error::fatal("Halted", event)])
        }
        Event::StorageLost { .. } | Event::StorageOutdated { .. } => {
            Some(list!["fatal", Error::fatal("DataLost", event)])
        }
        _ => None,
    }
}

/// Returns the name of the event and its arguments.
fn event_of(change: &Change, name: String) -> Option<Result<Value, Error>> {
    let event = match change.kind() {
        CollectionKind::Map => Map::named(name).ok()?.event(change)?.map(of_map),
        CollectionKind::Queue => Queue::named(name).ok()?.event(change)?.map(of_queue),
        CollectionKind::Record => of_record(Record::named(name).ok()?.event(change)?),
        CollectionKind::Emitter => Emitter::named(name).ok()?.event(change)?.map(of_emitter),
        CollectionKind::RemoteMap => RemoteMap::named(name).ok()?.event(change)?.map(of_remote_map),
        CollectionKind::Lock => Lock::named(name).ok()?.event(change)?.map(of_lock),
        CollectionKind::Jobs => Jobs::named(name).ok()?.event(change)?.map(of_jobs),
        CollectionKind::Leases => Leases::named(name).ok()?.event(change)?.map(of_leases),
        CollectionKind::Schedule => Schedule::named(name).ok()?.event(change)?.map(of_schedule),
        _ => return None,
    };
    event.map_err(Error::from).transpose()
}

fn of_map(event: MapEvent<Data, Data>) -> Option<Value> {
    Some(match event {
        MapEvent::Insert { key, value } => list!["insert", key, value],
        MapEvent::Update { key, old, new } => list!["update", key, old, new],
        MapEvent::Remove { key, value } => list!["remove", key, value],
        MapEvent::Expired { key, value } => list!["expire", key, value],
        MapEvent::Clear | MapEvent::Dropped => list!["clear"],
        _ => return None,
    })
}

fn of_remote_map(event: RemoteMapEvent<Data, Data>) -> Option<Value> {
    Some(match event {
        RemoteMapEvent::Insert { key, value } => list!["insert", key, value],
        RemoteMapEvent::Update { key, old, new } => list!["update", key, old, new],
        RemoteMapEvent::Remove { key, value } => list!["remove", key, value],
        RemoteMapEvent::Clear => list!["clear"],
        _ => return None,
    })
}

fn of_queue(event: QueueEvent<Data>) -> Option<Value> {
    Some(match event {
        QueueEvent::Add { value } => list!["add", value],
        QueueEvent::Remove { value } => list!["remove", value],
        QueueEvent::NotEmpty => list!["not-empty"],
        QueueEvent::Empty => list!["empty"],
        QueueEvent::Clear | QueueEvent::Dropped => list!["clear"],
        _ => return None,
    })
}

fn of_record(event: RecordEvent) -> Result<Option<Value>, ValueError> {
    let data = |value| ANY_FIELD.decode(&value);
    Ok(Some(match event {
        RecordEvent::Insert { field, value } => list!["insert", field, data(value)?],
        RecordEvent::Update { field, old, new } => list!["update", field, data(old)?, data(new)?],
        RecordEvent::Remove { field, value } => list!["remove", field, data(value)?],
        RecordEvent::Clear | RecordEvent::Dropped => list!["clear"],
        _ => return Ok(None),
    }))
}

fn of_emitter(event: EmitterEvent<Data>) -> Option<Value> {
    Some(match event {
        EmitterEvent::Subscribed { event, node, metadata } => {
            list!["subscribed", event, node, metadata]
        }
        EmitterEvent::Unsubscribed { event, node, metadata } => {
            list!["unsubscribed", event, node, metadata]
        }
        EmitterEvent::MetadataUpdated { event, node, new, old } => {
            list!["metadata-updated", event, node, new, old]
        }
        _ => return None,
    })
}

fn of_lock(event: LockEvent<Data>) -> Option<Value> {
    Some(match event {
        LockEvent::Acquired { owner, value, .. } => list!["acquired", owner.peer.id, value],
        LockEvent::Released { owner, value, .. } => list!["released", owner.peer.id, value],
        _ => return None,
    })
}

fn of_jobs(event: JobsEvent<Data>) -> Option<Value> {
    Some(match event {
        JobsEvent::Pushed { job, value } => list!["pushed", job, value],
        JobsEvent::Completed { job } => list!["completed", job],
        JobsEvent::Returned { job, failure } => list!["returned", job, failure],
        JobsEvent::Failed { job, value, failure } => list!["failed", job, value, failure],
        // These only end the waits for results.
        JobsEvent::Removed { job } => list!["gone", job],
        JobsEvent::Dropped => list!["gone"],
        _ => return None,
    })
}

fn of_leases(event: LeaseEvent<Data>) -> Option<Value> {
    Some(match event {
        LeaseEvent::Opened { lease, value } => list!["opened", lease, value],
        LeaseEvent::Ended { lease, value } => list!["ended", lease, value],
        _ => return None,
    })
}

fn of_schedule(event: ScheduleEvent<Data>) -> Option<Value> {
    Some(match event {
        ScheduleEvent::Executed { key } => list!["executed", key],
        ScheduleEvent::Failed { key, failure } => list!["failed", key, failure.to_string()],
        _ => return None,
    })
}
