//! Streams of changes and of events.

use futures_util::{FutureExt, StreamExt};
use hamok::embedding::submit;
use hamok::events::{Event, MapEvent, RecordEvent};
use hamok::operating::{Index, take_snapshot};
use hamok::{Collection, Emitter, Map, Record};
use hamok_app::{Changes, Missed, Observe};
use serde::{Deserialize, Serialize};

use super::bench::{AppBench, NUMBERS, POLL, SECOND, alone, learner, ms};
use crate::deployments::scripted::runner::tests;
use crate::setup::Rng;

tests! {
    seeds: 8;
    all_ways_to_read,
    too_many_items,
    too_many_bytes,
    one_large_call,
    a_closed_collection,
    an_import_in_the_history,
    other_collections,
    the_history,
    a_snapshot,
    the_first_events,
    a_client_must_follow,
}

const NEWS: Emitter<u64, ()> = Emitter::new("news");

type Item = Result<MapEvent<u64, u64>, Missed>;

#[derive(Serialize, Deserialize)]
struct Score {
    points: u64,
}

/// Each stream returns its items in order, and ends after the last one when the node stops.
fn all_ways_to_read(rng: &mut Rng) {
    let mut bench = AppBench::new(alone(rng));
    bench.execute(NEWS.subscribe("a", ()));
    let node = bench.node();
    let mut changes = node.changes(&NUMBERS);
    let mut emitted = node.emitted(&NEWS);
    let mut events = node.events();
    let all_changes = bench.start(node.changes(&NUMBERS).collect::<Vec<_>>());
    let all_emitted = bench.start(node.emitted(&NEWS).collect::<Vec<_>>());
    let all_events = bench.start(node.events().collect::<Vec<_>>());

    bench.subject.events.clear();
    for key in 0..3 {
        insert(&mut bench, key);
        bench.execute(NEWS.publish("a", key));
        bench.execute(submit(vec![1]));
    }
    bench.subject.runner.stop();
    bench.settle();

    // The streams have ended, so the blocking calls return.
    assert_eq!(all_changes.output(), inserted(0..3));
    let read = [changes.try_take(), changes.blocking_next()];
    assert_eq!(Vec::from_iter(read.into_iter().flatten()), inserted(0..2));

    let all = all_emitted.output();
    assert!(all.iter().flatten().map(|event| event.payload).eq(0..3), "{all:?}");
    assert_eq!(emitted.try_take().as_ref(), Some(&all[0]));
    assert_eq!(emitted.blocking_next().as_ref(), Some(&all[1]));

    let all = all_events.output();
    assert_eq!(all, group_events(&bench));
    assert_eq!(events.try_take().as_ref(), Some(&all[0]));
    assert_eq!(events.blocking_next().as_ref(), Some(&all[1]));

    assert_eq!(node.changes(&NUMBERS).next().now_or_never(), Some(None));
}

/// A full stream discards its items, and reports their number. A reader can continue from the state.
fn too_many_items(rng: &mut Rng) {
    let mut settings = alone(rng);
    settings.stream_items = rng.below(5);
    let capacity = settings.stream_items.max(1) as u64;
    let mut bench = AppBench::new(settings);
    let [mut slow, mut catching_up] = [(); 2].map(|()| bench.node().changes(&NUMBERS));

    let lost = capacity * rng.between(0, 3);
    let count = lost + rng.between(1, capacity);
    for key in 0..count {
        insert(&mut bench, key);
    }
    if lost > 0 {
        assert_eq!(slow.try_take(), Some(Err(Missed::Lagged { items: lost })));
    }
    assert_eq!(drain(&mut slow), inserted(lost..count));

    assert_eq!(catching_up.catch_up(|node| node.map(&NUMBERS).len() as u64), count);
    assert_eq!(catching_up.index(), slow.index());
    insert(&mut bench, count);
    assert_eq!(drain(&mut catching_up), inserted(count..count + 1));
}

fn too_many_bytes(rng: &mut Rng) {
    const TEXTS: Map<u64, String> = Map::new("texts");
    let capacity = rng.between(1, 3);
    let mut settings = alone(rng);
    assert_eq!([settings.stream_bytes, settings.waiting_bytes], [64 << 20, 256 << 20]);
    settings.stream_bytes = capacity * 2_000 + 1_000;
    let mut bench = AppBench::new(settings);
    let mut changes = bench.node().changes(&TEXTS);

    for key in 0..=2 * capacity {
        bench.execute(TEXTS.set(key, "x".repeat(2_000)));
    }
    assert_eq!(changes.try_take(), Some(Err(Missed::Lagged { items: 2 * capacity })));
    assert_eq!(drain(&mut changes).len(), 1);
}

/// The changes of one call fit into an empty stream, even if nobody waits for them.
fn one_large_call(rng: &mut Rng) {
    let mut settings = alone(rng);
    settings.stream_items = rng.below(5);
    settings.stream_bytes = rng.magnitude(1, 10_000);
    let mut bench = AppBench::new(settings);
    let mut changes = bench.node().changes(&NUMBERS);

    bench.execute(NUMBERS.set_all((0..20).map(|key| (key, key))));
    assert_eq!(drain(&mut changes), inserted(0..20));
}

/// A stream reports a closed collection, even if it begins later or catches up. It ends after `stop`.
fn a_closed_collection(rng: &mut Rng) {
    let mut bench = AppBench::new(alone(rng));
    let mut early = bench.node().changes(&NUMBERS);
    bench.execute(NUMBERS.close());
    early.catch_up(|_| ());
    let mut streams = [early, bench.node().changes(&NUMBERS)];
    for stream in &mut streams {
        assert_eq!(drain(stream), [Err(Missed::Closed)]);
    }

    bench.execute(NUMBERS.reopen());
    for stream in &mut streams {
        assert_eq!(drain(stream), [Err(Missed::Restored)]);
    }
    assert_eq!(bench.node().changes(&NUMBERS).try_take(), None);

    bench.execute(hamok::embedding::stop());
    assert_eq!(streams[0].next().now_or_never(), Some(None));
}

/// The history cannot repeat a change that had no events.
fn an_import_in_the_history(rng: &mut Rng) {
    let mut bench = AppBench::new(alone(rng));
    bench.subject.runner.node().keep_history(1 << 20);
    let before = insert(&mut bench, 0);
    let export = bench.node().read(|view| view.map(&NUMBERS).export()).expect("it is small");

    insert(&mut bench, 1);
    bench.execute(NUMBERS.import(&export, false).expect("it is of this map"));
    assert_eq!(drain(&mut bench.node().changes_after(&NUMBERS, before)), [Err(Missed::Forgotten)]);
}

/// Changes of other collections and prefixes do not fill a stream. A change of another type is reported.
fn other_collections(rng: &mut Rng) {
    const PAIRS: Map<(u64, u64), u64> = Map::new("pairs");
    const MISTYPED: Map<u64, String> = Map::new("numbers");
    const SCORE: Record<Score> = Record::new("score");
    let mut settings = alone(rng);
    settings.stream_items = 1;
    let mut bench = AppBench::new(settings);
    let node = bench.node();
    let mut prefix = node.changes(&PAIRS.prefix(1).expect("it is a number"));
    let mut mistyped = node.changes(&MISTYPED);
    let mut record = node.changes(&SCORE);

    for first in 0..3 {
        bench.execute(PAIRS.set((first, 5), 6));
    }
    insert(&mut bench, 1);
    bench.execute(SCORE.set(&SCORE.field::<u64>("points"), 1));

    assert_eq!(drain(&mut prefix), [Ok(MapEvent::Insert { key: (1, 5), value: 6 })]);
    assert!(matches!(drain(&mut mistyped)[..], [Err(Missed::Undecodable(_))]));
    assert!(matches!(drain(&mut record)[..], [Ok(RecordEvent::Insert { .. })]));
}

/// A stream begins after any index in the history or in the future, and reports an older one.
fn the_history(rng: &mut Rng) {
    let mut bench = AppBench::new(alone(rng));
    let node = bench.node();
    let forgotten = insert(&mut bench, 10);
    insert(&mut bench, 11);
    bench.subject.runner.node().keep_history(1 << 20);
    let indexes = [0, 1, 2].map(|key| insert(&mut bench, key));

    let known = rng.below(3);
    let mut resumed = node.changes_after(&NUMBERS, indexes[known]);
    let mut ahead = node.changes_after(&NUMBERS, indexes[2].next());
    let mut too_old = node.changes_after(&NUMBERS, forgotten);
    let mut caught_up = node.changes_after(&NUMBERS, *rng.pick(&[forgotten, indexes[0]]));
    caught_up.catch_up(|_| ());
    assert_eq!(resumed.index(), indexes[known]);

    insert(&mut bench, 3);
    let last = insert(&mut bench, 4);
    assert_eq!(too_old.try_take(), Some(Err(Missed::Forgotten)));
    for (stream, first) in
        [(&mut resumed, known as u64 + 1), (&mut ahead, 4), (&mut too_old, 3), (&mut caught_up, 3)]
    {
        assert_eq!(drain(stream), inserted(first..5));
        assert_eq!(stream.index(), last);
    }
}

/// A snapshot replaces the changes that wait.
fn a_snapshot(rng: &mut Rng) {
    let mut bench = AppBench::new(learner(rng));
    let mut changes = bench.node().changes(&NUMBERS);
    insert(&mut bench, 0);

    bench.is_connected = false;
    bench.execute_on(bench.leader_node(), NUMBERS.set(1, 1));
    bench.run_for(2 * SECOND);
    bench.execute_on(bench.leader_node(), take_snapshot());
    bench.is_connected = true;
    bench.run_until(&|bench| bench.node().read(|node| node.map(&NUMBERS).len() == 2));

    insert(&mut bench, 2);
    assert_eq!(changes.try_take(), Some(Err(Missed::Restored)));
    assert_eq!(drain(&mut changes), inserted(2..3));
}

/// The events since the start are kept for a moment, or until the first call.
fn the_first_events(rng: &mut Rng) {
    for (time, has_call, are_kept) in
        [(ms(99), false, true), (ms(100), false, false), (ms(1), true, false)]
    {
        let mut bench = AppBench::unstarted(alone(rng));
        let sleep = bench.spawn(async move |node| node.sleep(time).await);
        bench.wait(&sleep);
        if has_call {
            insert(&mut bench, 1);
        }

        let first = group_events(&bench).remove(0);
        assert_eq!(bench.node().events().try_take(), are_kept.then_some(first));
    }
}

/// A stream reports once that its collection is not followed, unless the client has begun to follow it.
fn a_client_must_follow(rng: &mut Rng) {
    let mut bench = AppBench::new(alone(rng));
    let client = bench.attach_client();
    let [mut early, mut late] = [(); 2].map(|()| client.changes(&NUMBERS));
    early.catch_up(|_| ());
    assert_eq!(drain(&mut early), [Err(Missed::NotFollowed)]);

    bench.execute_on(client.clone(), NUMBERS.follow());
    insert(&mut bench, 1);
    bench.run_for(POLL);

    let items = drain(&mut early);
    assert!(items.ends_with(&inserted(1..2)), "{items:?}");
    assert_eq!(drain(&mut late), items);
}

/// Returns the index of the change.
#[track_caller]
fn insert(bench: &mut AppBench, key: u64) -> Index {
    bench.execute(NUMBERS.set(key, key));
    bench.node().status().applied
}

fn inserted(keys: std::ops::Range<u64>) -> Vec<Item> {
    keys.map(|key| Ok(MapEvent::Insert { key, value: key })).collect()
}

fn drain<C: Observe>(changes: &mut Changes<C>) -> Vec<Result<C::Event, Missed>> {
    std::iter::from_fn(|| changes.try_take()).take(100).collect()
}

fn group_events(bench: &AppBench) -> Vec<Result<Event, Missed>> {
    let has_own_stream = |event: &Event| matches!(event, Event::Changed(_) | Event::Emitted(_));
    bench.subject.events.iter().filter(|event| !has_own_stream(event)).cloned().map(Ok).collect()
}
