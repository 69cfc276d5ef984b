//! After each call, each node must have emitted exactly the events that the page of its collection promises.
//! `queues.rs` checks that for the fifth collection.

use std::collections::BTreeMap;
use std::convert::Infallible;

use hamok::embedding::Request;
use hamok::events::{Change, EmitterEvent, MapEvent, RecordEvent, RemoteMapEvent};
use hamok::{Collection, Emitter, Field, Map, Record, RemoteMap, Ticks};
use serde::{Deserialize, Serialize};

use super::stage::Stage;
use crate::deployments::expectation::{Checked, require, same};
use crate::deployments::scripted::runner::tests;
use crate::setup::{Rng, request_of};

tests! {
    seeds: 8;
    nodes_emit_the_promised_events,
}

const MAP: Map<u8, u8> = Map::new("map");
const REMOTE: RemoteMap<u8, u8> = RemoteMap::new("remote");
const RECORD: Record<Settings> = Record::new("record");
/// Its entries are the subscriptions of one node, and their values the metadata.
const EMITTER: Emitter<(), u8> = Emitter::new("emitter");

/// The names of the fields and of the events, by their key.
const NAMES: [&str; 3] = ["a", "b", "c"];

#[derive(Serialize, Deserialize)]
struct Settings {
    a: u8,
    b: u8,
    c: u8,
}

/// A collection that has entries.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Kind {
    Map,
    RemoteMap,
    Record,
    Emitter,
}

#[derive(Clone, Copy, Debug)]
enum Action {
    Set { key: u8, value: u8 },
    Insert { key: u8, value: u8 },
    UpdateIf { key: u8, value: u8, expected: u8 },
    Delete { key: u8 },
    Clear,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Seen {
    Insert { key: u8, value: u8 },
    Update { key: u8, old: u8, new: u8 },
    Remove { key: u8, value: u8 },
    Clear,
    Dropped,
    Other,
}

fn nodes_emit_the_promised_events(rng: &mut Rng) -> Checked {
    let mut stage = Stage::new(rng.fork())?;
    for kind in [Kind::Map, Kind::RemoteMap, Kind::Record, Kind::Emitter] {
        check_entries(&mut stage, kind)?;
        stage.disturb()?;
    }
    check_window(&mut stage)
}

/// An entry in a window expires once, at a fixed time after its first update, however many updates follow.
fn check_window(stage: &mut Stage) -> Checked {
    let ticks = stage.rng.between(10, 20);
    let windows = vec![MAP.in_window(Ticks::new(ticks)); stage.rng.between(1, 4) as usize];
    for window in &windows {
        let count =
            |count: &mut Option<u8>| Ok::<_, Infallible>(count.replace(count.unwrap_or(0) + 1));
        let Ok(_) = stage.cluster.update(window, 0, count)?;
        stage.cluster.advance(Ticks::new(2));
    }

    let id = stage.any_member();
    stage.take_changes(id);
    stage.cluster.advance(Ticks::new(ticks + 2 - 2 * windows.len() as u64));
    let events = Vec::from_iter(stage.take_changes(id).iter().filter_map(|it| MAP.event(it)));
    let expired = MapEvent::Expired { key: 0, value: windows.len() as u8 };
    same("the events at the end of a window", events, vec![Ok(expired)])?;
    require(stage.call(windows[0].drop_if_empty())?, "an entry remains after its window")
}

fn check_entries(stage: &mut Stage, kind: Kind) -> Checked {
    let caller = stage.any_member();
    let mut entries = BTreeMap::new();
    for _ in 0..12 {
        let action = Action::draw(stage, kind);
        stage.cluster.request(caller, action.request(kind));
        let expected = action.apply(&mut entries, kind);
        expect_seen(stage, kind, &format!("{action:?}"), &expected)?;

        if kind == Kind::Emitter {
            let view = stage.any_node().emitter(&EMITTER);
            same(
                "the subscriptions",
                (view.len(), view.is_empty()),
                (entries.len(), entries.is_empty()),
            )?;
        }
    }

    let call = match kind {
        Kind::Map => MAP.drop_collection(),
        Kind::RemoteMap => REMOTE.drop_collection(),
        Kind::Record => RECORD.drop_collection(),
        Kind::Emitter => EMITTER.drop_collection(),
    };
    let existed = stage.call(call)?;
    require(existed || entries.is_empty(), format_args!("a {kind:?} with entries did not exist"))?;
    expect_seen(stage, kind, "a drop", if existed { &[Seen::Dropped] } else { &[] })
}

fn expect_seen(stage: &mut Stage, kind: Kind, cause: &str, expected: &[Seen]) -> Checked {
    for id in stage.members() {
        let mut found = Vec::new();
        for change in stage.take_changes(id) {
            found.push(Seen::of(&change, kind)?);
        }

        // `clear` ends the subscriptions in any order.
        found.sort();
        same(format_args!("the events of {cause} on a {kind:?}"), &found[..], expected)?;
    }
    Ok(())
}

impl Action {
    fn draw(stage: &mut Stage, kind: Kind) -> Self {
        let key = stage.small(3);
        let value = stage.small(2);
        match stage.rng.below(8) {
            2 | 3 if kind != Kind::Emitter => Self::Insert { key, value },
            0..=3 => Self::Set { key, value },
            4 | 5 => Self::UpdateIf { key, value, expected: stage.small(2) },
            6 => Self::Delete { key },
            _ => Self::Clear,
        }
    }

    /// Changes the model, and returns the events.
    fn apply(self, entries: &mut BTreeMap<u8, u8>, kind: Kind) -> Vec<Seen> {
        let write = |entries: &mut BTreeMap<u8, u8>, key, value| match entries.insert(key, value) {
            Some(old) => vec![Seen::Update { key, old, new: value }],
            None => vec![Seen::Insert { key, value }],
        };

        match self {
            Self::Set { key, value } => write(entries, key, value),
            Self::Insert { key, value } if !entries.contains_key(&key) => {
                write(entries, key, value)
            }
            Self::UpdateIf { key, value, expected } if entries.get(&key) == Some(&expected) => {
                write(entries, key, value)
            }
            Self::Delete { key } => {
                Vec::from_iter(entries.remove(&key).map(|value| Seen::Remove { key, value }))
            }
            Self::Clear if kind == Kind::Emitter => {
                let ended = std::mem::take(entries).into_iter();
                ended.map(|(key, value)| Seen::Remove { key, value }).collect()
            }
            Self::Clear if !entries.is_empty() => {
                entries.clear();
                vec![Seen::Clear]
            }
            Self::Insert { .. } | Self::UpdateIf { .. } | Self::Clear => Vec::new(),
        }
    }

    fn request(self, kind: Kind) -> Request {
        let name = |key: u8| NAMES[usize::from(key)];
        let field = |key| Field::<u8>::new(name(key));

        match (self, kind) {
            (Self::Set { key, value }, Kind::Map) => request_of(MAP.set(key, value)),
            (Self::Set { key, value }, Kind::RemoteMap) => request_of(REMOTE.set(key, value)),
            (Self::Set { key, value }, Kind::Record) => request_of(RECORD.set(&field(key), value)),
            (Self::Set { key, value }, Kind::Emitter) => {
                request_of(EMITTER.subscribe(name(key), value))
            }

            (Self::Insert { key, value }, Kind::Map) => request_of(MAP.insert(key, value)),
            (Self::Insert { key, value }, Kind::RemoteMap) => request_of(REMOTE.insert(key, value)),
            (Self::Insert { key, value }, Kind::Record) => {
                request_of(RECORD.insert(&field(key), value))
            }
            (Self::Insert { .. }, Kind::Emitter) => unreachable!("an emitter has no such call"),

            (Self::UpdateIf { key, value, expected }, _) => request_of(match kind {
                Kind::Map => MAP.update_if(key, value, expected),
                Kind::RemoteMap => REMOTE.update_if(key, value, expected),
                Kind::Record => RECORD.update_if(&field(key), value, expected),
                Kind::Emitter => EMITTER.update_metadata(name(key), value, expected),
            }),
            (Self::Delete { key }, _) => request_of(match kind {
                Kind::Map => MAP.delete(key),
                Kind::RemoteMap => REMOTE.delete(key),
                Kind::Record => RECORD.delete(&field(key)),
                Kind::Emitter => EMITTER.unsubscribe(name(key)),
            }),
            (Self::Clear, _) => request_of(match kind {
                Kind::Map => MAP.clear(),
                Kind::RemoteMap => REMOTE.clear(),
                Kind::Record => RECORD.clear(),
                Kind::Emitter => EMITTER.clear(),
            }),
        }
    }
}

#[expect(clippy::wildcard_enum_match_arm, reason = "no call here causes another event")]
impl Seen {
    fn of(change: &Change, kind: Kind) -> Checked<Self> {
        let seen = match kind {
            Kind::Map => MAP.event(change).transpose()?.map(Self::of_map),
            Kind::RemoteMap => REMOTE.event(change).transpose()?.map(Self::of_remote_map),
            Kind::Record => RECORD.event(change).map(Self::of_record).transpose()?,
            Kind::Emitter => EMITTER.event(change).transpose()?.map(Self::of_emitter),
        };
        Ok(seen.unwrap_or(Self::Other))
    }

    fn of_map(event: MapEvent<u8, u8>) -> Self {
        match event {
            MapEvent::Insert { key, value } => Self::Insert { key, value },
            MapEvent::Update { key, old, new } => Self::Update { key, old, new },
            MapEvent::Remove { key, value } => Self::Remove { key, value },
            MapEvent::Clear => Self::Clear,
            MapEvent::Dropped => Self::Dropped,
            _ => Self::Other,
        }
    }

    fn of_remote_map(event: RemoteMapEvent<u8, u8>) -> Self {
        match event {
            RemoteMapEvent::Insert { key, value } => Self::Insert { key, value },
            RemoteMapEvent::Update { key, old, new } => Self::Update { key, old, new },
            RemoteMapEvent::Remove { key, value } => Self::Remove { key, value },
            RemoteMapEvent::Clear => Self::Clear,
            RemoteMapEvent::Dropped => Self::Dropped,
            _ => Self::Other,
        }
    }

    fn of_record(event: RecordEvent) -> Checked<Self> {
        let decode = |bytes| Field::<u8>::new("any").decode(&bytes);
        Ok(match event {
            RecordEvent::Insert { field, value } => {
                Self::Insert { key: key_of(&field), value: decode(value)? }
            }
            RecordEvent::Update { field, old, new } => {
                Self::Update { key: key_of(&field), old: decode(old)?, new: decode(new)? }
            }
            RecordEvent::Remove { field, value } => {
                Self::Remove { key: key_of(&field), value: decode(value)? }
            }
            RecordEvent::Clear => Self::Clear,
            RecordEvent::Dropped => Self::Dropped,
            _ => Self::Other,
        })
    }

    fn of_emitter(event: EmitterEvent<u8>) -> Self {
        match event {
            EmitterEvent::Subscribed { event, metadata, .. } => {
                Self::Insert { key: key_of(&event), value: metadata }
            }
            EmitterEvent::MetadataUpdated { event, old, new, .. } => {
                Self::Update { key: key_of(&event), old, new }
            }
            EmitterEvent::Unsubscribed { event, metadata, .. } => {
                Self::Remove { key: key_of(&event), value: metadata }
            }
            EmitterEvent::Dropped => Self::Dropped,
            _ => Self::Other,
        }
    }
}

fn key_of(name: &str) -> u8 {
    NAMES.iter().position(|known| *known == name).map_or(u8::MAX, |key| key as u8)
}
