//! Local reads must agree with a model of what the calls have stored.

use std::collections::BTreeMap;

use hamok::events::MapEvent;
use hamok::operating::{CollectionKind, GroupId};
use hamok::{
    Ascending, Cbor, Collection, Descending, EncodeError, Failure, Fence, FenceCheck, Leases, Lock,
    Map, Queue, Record, RemoteMap, Schedule, Ticks, Transaction, ViewError,
};

use super::stage::Stage;
use crate::deployments::expectation::{Checked, require, same};
use crate::deployments::scripted::runner::tests;
use crate::deployments::scripted::samples::Shipment;
use crate::setup::Rng;

tests! {
    seeds: 8;
    views_show_what_was_stored,
}

/// The rankings of several rooms, each with the highest score first.
const SCORES: Map<ScoreKey, u8, Cbor> = Map::new("scores");
const HEIGHTS: Map<Ascending<f64>, ()> = Map::new("heights");
const GUESTS: Leases<u8> = Leases::new("guests");
const TIMERS: Schedule<u8> = Schedule::new("timers");
const DOOR: Lock<()> = Lock::new("door");
const ARCHIVE: RemoteMap<u8, u8> = RemoteMap::new("archive");

type ScoreKey = (u8, Descending<i16>);

fn views_show_what_was_stored(rng: &mut Rng) -> Checked {
    let mut stage = Stage::new(rng.fork())?;
    let scores = fill_scores(&mut stage)?;
    stage.disturb()?;
    check_range(&mut stage, &scores)?;
    check_prefix(&mut stage, &scores)?;
    check_floats(&mut stage)?;
    check_other_kinds(&mut stage)?;
    check_kept_view(&mut stage)?;

    stage.disturb()?;
    check_leases_and_timers(&mut stage)?;
    check_fences(&mut stage)?;
    check_pages(&mut stage)?;
    check_status(&mut stage)
}

fn draw_key(stage: &mut Stage) -> ScoreKey {
    (stage.small(2), Descending(100 * (i16::from(stage.small(9)) - 4)))
}

fn fill_scores(stage: &mut Stage) -> Checked<BTreeMap<ScoreKey, u8>> {
    stage.call(SCORES.build_index())?;
    let mut scores = BTreeMap::new();
    for value in 0..stage.small(20) {
        let key = draw_key(stage);
        stage.call(SCORES.set(key, value))?;
        scores.insert(key, value);
    }
    Ok(scores)
}

fn check_range(stage: &mut Stage, scores: &BTreeMap<ScoreKey, u8>) -> Checked {
    let (room, Descending(least)) = draw_key(stage);
    let skipped = stage.rng.below(3);
    let is_inside = |(key, _): &(ScoreKey, u8)| key.0 == room && key.1.0 >= least;
    let expected = Vec::from_iter(scores.clone().into_iter().filter(is_inside));

    let wanted = [draw_key(stage), draw_key(stage)];
    let map = stage.any_node().map(&SCORES);
    let stored = wanted.iter().filter_map(|key| Some((*key, *scores.get(key)?)));
    same("`get_all`", map.get_all(wanted)?, stored.collect())?;

    let range = map.range(&SCORES.prefix_range(room, least..))?;
    same("the length of a range", range.len(), expected.len())?;
    same("whether a range is empty", range.is_empty(), expected.is_empty())?;
    same("a range", &range.iter().collect::<Result<Vec<_>, _>>()?, &expected)?;

    let mut found = range.iter();
    let mut model = expected.into_iter();
    same("a later entry", found.nth(skipped).transpose()?, model.nth(skipped))?;
    same("the last entry", found.next_back().transpose()?, model.next_back())?;
    same("an earlier entry", found.nth_back(skipped).transpose()?, model.nth_back(skipped))
}

/// A handle with a prefix receives events only for keys with that prefix, and cannot change the whole map.
fn check_prefix(stage: &mut Stage, scores: &BTreeMap<ScoreKey, u8>) -> Checked {
    let room = stage.small(2);
    let prefix = SCORES.prefix(room)?;
    let whole_map = Err(Failure::Encode(EncodeError::NeedsWholeMap));
    same("`close` of a prefix", &stage.call(prefix.close()), &whole_map)?;
    same("`reopen` of a prefix", &stage.call(prefix.reopen()), &whole_map)?;
    same("a drop of a prefix", &stage.call(prefix.drop_collection()).map(drop), &whole_map)?;
    same("a drop of a prefix", &stage.call(prefix.drop_if_empty()).map(drop), &whole_map)?;

    let mut expected = Vec::new();
    for (&key, &value) in scores {
        stage.call(SCORES.delete(key))?;
        expected.extend((key.0 == room).then_some(MapEvent::Remove { key, value }));
    }

    let id = stage.any_member();
    let changes = stage.take_changes(id);
    let events: Result<Vec<_>, _> = changes.iter().filter_map(|it| prefix.event(it)).collect();
    let filter = prefix.change_filter();
    same(
        "the changes of a prefix",
        changes.iter().filter(|it| filter(it)).count(),
        expected.len(),
    )?;
    same("the events of a prefix", events?, expected)
}

fn check_floats(stage: &mut Stage) -> Checked {
    let mut heights = Vec::from_iter((0..6).map(|_| (f64::from(stage.small(200)) - 99.5) / 8.0));
    stage.call(HEIGHTS.build_index())?;
    stage.call(HEIGHTS.set_all(heights.iter().map(|height| (Ascending(*height), ()))))?;
    heights.sort_by(f64::total_cmp);
    heights.dedup();

    let mut found = Vec::new();
    for entry in stage.any_node().map(&HEIGHTS).range(&HEIGHTS.range(..))?.iter() {
        let (Ascending(height), ()) = entry?;
        found.push(height);
    }
    same("the order of floats", found, heights)?;

    let unordered = stage.any_node().map(&HEIGHTS).get(Ascending(f64::NAN));
    same("a key without an order", unordered, Err(ViewError::Encode(EncodeError::Unencodable)))
}

/// Another thread may keep a view, which does not change while the node continues.
fn check_kept_view(stage: &mut Stage) -> Checked {
    let view = stage.any_node().view();
    let of_thread = view.clone();
    let before = view.map(&HEIGHTS).len();
    stage.call(HEIGHTS.clear())?;

    same("the entries of a kept view", of_thread.map(&HEIGHTS).len(), before)?;
    require(view.is_shared(), "a view that a thread keeps is not shared")?;
    drop(of_thread);
    require(!view.is_shared(), "a view that nobody else keeps is shared")
}

/// A handle of another kind reads an error, and never data.
fn check_other_kinds(stage: &mut Stage) -> Checked {
    stage.call(Queue::<u8>::new("line").push(0))?;
    let node = stage.any_node();
    let of_map = Some(ViewError::WrongKind { actual: CollectionKind::Map });
    let of_queue = Some(ViewError::WrongKind { actual: CollectionKind::Queue });

    let map = node.map(&Map::<u8, u8>::new("line"));
    same("a queue as a map", &map.get(0).err(), &of_queue)?;
    same("a queue as a map", &map.export().err(), &of_queue)?;
    let queue = node.queue(&Queue::<u8>::new("heights"));
    same("a map as a queue", &queue.peek().err(), &of_map)?;
    same("a map as a queue", &queue.export().err(), &of_map)?;
    let record = node.record(&Record::<Shipment>::new("heights"));
    same("a map as a record", &record.instance().err(), &of_map)?;
    same("a map as a record", &record.export().err(), &of_map)?;
    same("a map as a lock", &node.lock(&Lock::<()>::new("heights")).holder().err(), &of_map)?;
    require(map.is_empty() && queue.is_empty() && record.is_empty(), "another kind has data")
}

fn check_leases_and_timers(stage: &mut Stage) -> Checked {
    let guest = stage.small(9);
    let lease = stage.call(GUESTS.open(guest, Ticks::new(1_000)))?;
    stage.call(TIMERS.when_lease_ends(guest, lease, Transaction::new()))?;

    for is_open in [true, false] {
        let node = stage.any_node();
        same("the value of a lease", node.leases(&GUESTS).get(lease)?, is_open.then_some(guest))?;
        let timers = node.schedule(&TIMERS);
        same("whether a timer waits", timers.contains_key(guest)?, is_open)?;
        same("the timers", (timers.len(), timers.is_empty()), (usize::from(is_open), !is_open))?;

        stage.call(GUESTS.end(lease))?;
        stage.cluster.advance(Ticks::new(3));
    }
    Ok(())
}

/// A resource accepts the next holder, and then no earlier one, and none of another group.
fn check_fences(stage: &mut Stage) -> Checked {
    let mut fences = Vec::new();
    for _ in 0..2 {
        let id = stage.any_member();
        let request = stage.cluster.call_on(id, DOOR.acquire(()))?;
        stage.cluster.advance(Ticks::new(2));
        fences.push(stage.cluster.node(id).lock(&DOOR).fence(request).ok_or("no fence")?);
        stage.cluster.call_on(id, DOOR.release(request))?;
    }

    let foreign = Fence::new(GroupId::new(7), fences[1].index(), fences[1].position());
    same("a later fence", fences[1].check(fences[0]), FenceCheck::Accept)?;
    same("an earlier fence", fences[0].check(fences[1]), FenceCheck::Stale)?;
    same("the fence of another group", foreign.check(fences[0]), FenceCheck::OtherGroup)
}

/// A web service passes each cursor through JSON.
fn check_pages(stage: &mut Stage) -> Checked {
    let entries = Vec::from_iter((0..stage.small(9)).map(|key| (key, key)));
    let before = stage.any_node().remote_map(&ARCHIVE).executed();
    stage.call(ARCHIVE.set(0, 0))?;
    stage.call(ARCHIVE.clear())?;
    stage.call(ARCHIVE.set_all(entries.clone()))?;
    require(stage.any_node().remote_map(&ARCHIVE).executed() > before, "nothing is executed")?;

    let limit = stage.rng.between(1, 4);
    let mut found = Vec::new();
    let mut cursor = None;
    for _ in 0..=entries.len() {
        let keys = stage.call(ARCHIVE.keys(cursor.as_ref(), limit))?.items;
        let page = stage.call(ARCHIVE.entries(cursor.as_ref(), limit))?;
        same("the keys of a page", keys, page.items.iter().map(|(key, _)| *key).collect())?;

        found.extend(page.items);
        cursor = serde_json::from_str(&serde_json::to_string(&page.next)?)?;
        if cursor.is_none() {
            break;
        }
    }
    found.sort_unstable();
    same("the pages of a remote map", found, entries)
}

/// Monitoring reads the status as JSON.
fn check_status(stage: &mut Stage) -> Checked {
    let status = stage.any_node().status();
    let json = serde_json::to_value(&status)?;
    same("the applied index", json["applied"].as_u64(), Some(status.applied.get()))?;

    let drops = json["counters"]["drops"].as_object().ok_or("no drops")?;
    let sum = drops.values().filter_map(serde_json::Value::as_u64).sum();
    same("the dropped messages", status.counters.drops.total(), sum)
}
