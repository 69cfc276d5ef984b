//! Calls that wait for their turn.

use std::collections::VecDeque;

use hamok::NotExecuted::{Busy, Closed, TimedOut};
use hamok::embedding::{Reply, Request};
use hamok::operating::take_snapshot;
use hamok::{Emitter, RemoteMap, Ticks};

use super::bench::{
    AppBench, Called, LOCK, NUMBERS, POLL, TICK, alone, assert_between, duration, not_executed,
};
use crate::deployments::scripted::runner::tests;
use crate::setup::{Rng, request_of};

tests! {
    seeds: 8;
    limits,
    urgent_calls,
    waiting_calls_time_out,
    calls_end_behind_a_long_backlog,
    the_node_gets_the_time_that_is_left,
}

const FAR: RemoteMap<u64, u64> = RemoteMap::new("far");
const NEWS: Emitter<u64, ()> = Emitter::new("news");
/// What a waiting call counts besides its keys and values.
const OVERHEAD: u64 = 128;

/// The node gets the calls that fit, in order. Further calls wait, or fail if too many bytes wait.
fn limits(rng: &mut Rng) {
    let mut others = vec![
        request_of(NUMBERS.set(1, 1)),
        request_of(FAR.set(1, 1)),
        request_of(NEWS.publish("a", 1)),
        request_of(take_snapshot()),
    ];
    // The node has the queue of events.
    let party = rng.below(2);
    let request = others.remove(party);
    let size = request.demand().bytes;

    // Each limit of bytes is reached exactly, or missed by one byte.
    let most_calls = rng.between(1, 5);
    let most_bytes = rng.between(1, 4) * size - rng.between(0, 1);
    let sent = (most_bytes / size).clamp(1, most_calls);
    let spare = most_bytes.saturating_sub(sent * size);
    let room = (rng.between(1, 4) * (size + OVERHEAD) - rng.between(0, 1)).max(spare);
    let waiting = (room / (size + OVERHEAD)).max(1);

    let mut settings = alone(rng);
    settings.waiting_bytes = room - spare;
    settings.config.max_pending_requests = most_calls;
    settings.config.max_pending_bytes = most_bytes;
    let mut bench = AppBench::new(settings);
    bench.is_holding = true;

    let mut calls = VecDeque::from_iter((0..sent + waiting).map(|_| submit(&mut bench, &request)));
    assert_eq!(submit(&mut bench, &request).output(), not_executed(Busy));

    // Calls for other parties do not wait.
    let first = std::mem::take(&mut bench.held);
    for other in &others {
        let call = submit(&mut bench, other);
        bench.reject(Closed);
        assert_eq!(call.output(), not_executed(Closed));
    }
    bench.held = first;

    while let Some(call) = calls.pop_front() {
        assert_eq!(bench.held.len() as u64, sent.min(calls.len() as u64 + 1));
        bench.reject(Closed);
        assert_eq!(call.output(), not_executed(Closed));
    }
    bench.assert_at_rest();
}

/// The calls for locks precede the others, keep their own order, and ignore the limit.
fn urgent_calls(rng: &mut Rng) {
    let mut bench = one_at_a_time(rng, 0);
    let _sent = bench.retry(NUMBERS.set(1, 1));
    let _waiting = bench.retry(NUMBERS.set(2, 2));
    let _locks =
        [1, 2, 3].map(|value| bench.spawn(async move |node| node.lock(&LOCK, value).await));

    bench.reject(Closed);
    for value in [1, 2, 3] {
        let held = bench.expect(LOCK.acquire(value));
        bench.pass(held);
    }
    bench.expect(NUMBERS.set(2, 2));
}

/// Only the default timeout begins again when an earlier call succeeds. A dropped call is never sent.
fn waiting_calls_time_out(rng: &mut Rng) {
    let mut bench = one_at_a_time(rng, u64::MAX);
    let timeout = bench.request_timeout();
    let short = Ticks::new(rng.between(12, 18));
    let _first = [1, 2].map(|key| bench.retry(NUMBERS.set(key, 1)));
    let limited = bench.call(NUMBERS.set(3, 1).with_timeout(short));
    let default = bench.call(NUMBERS.set(4, 1));
    drop(bench.retry(NUMBERS.set(5, 1)));
    let last = bench.retry(NUMBERS.set(6, 1));

    let mut passed = TICK * rng.between(4, 10) as u32;
    bench.run_for(passed);
    let mut deadline = timeout;
    if rng.chance(500_000) {
        let held = bench.take();
        bench.pass(held);
        deadline += passed;
    } else {
        bench.reject(Closed);
    }

    for (call, deadline) in [(limited, duration(short)), (default, deadline)] {
        passed += bench.wait(&call);
        assert_between(passed, deadline, deadline + POLL);
        assert_eq!(call.output(), not_executed(TimedOut));
    }

    bench.pass_all();
    assert_eq!(last.output(), Ok(None));
    for key in [3, 4, 5] {
        assert_eq!(bench.execute(NUMBERS.read(key)), None);
    }
    bench.assert_at_rest();
}

/// A check visits only a few of the calls, but it misses no timeout, and no dropped call is sent.
fn calls_end_behind_a_long_backlog(rng: &mut Rng) {
    let mut bench = one_at_a_time(rng, u64::MAX);
    let _backlog = Vec::from_iter((0..200).map(|_| bench.retry(NUMBERS.set(1, 1))));
    let dropped = bench.retry(NUMBERS.set(2, 1));
    let default = bench.call(NUMBERS.set(2, 1));
    let limited = bench.call(NUMBERS.set(2, 1).with_timeout(Ticks::new(10)));

    assert_eq!(bench.wait(&limited), 10 * TICK);
    assert_eq!(bench.wait(&default), bench.request_timeout() - 10 * TICK);

    drop(dropped);
    bench.pass_all();
    assert_eq!(bench.execute(NUMBERS.read(2)), None);
}

fn the_node_gets_the_time_that_is_left(rng: &mut Rng) {
    let mut bench = one_at_a_time(rng, u64::MAX);
    let waited = rng.between(1, 9);
    let _first = bench.retry(NUMBERS.set(1, 1));
    let _second = bench.call(NUMBERS.set(2, 1).with_timeout(Ticks::new(10)));

    bench.run_for(duration(Ticks::new(waited)));
    bench.reject(Closed);

    let demand = bench.take().request.demand();
    assert_eq!(demand.timeout, Some(Ticks::new(10 - waited)));
    assert!(demand.waits_while_busy);
}

fn one_at_a_time(rng: &mut Rng, waiting_bytes: u64) -> AppBench {
    let mut settings = alone(rng);
    settings.config.max_pending_bytes = 1;
    settings.waiting_bytes = waiting_bytes;

    let mut bench = AppBench::new(settings);
    bench.is_holding = true;
    bench
}

fn submit(bench: &mut AppBench, request: &Request) -> Called<Reply> {
    let request = request.clone();
    bench.spawn(async |node| node.call_raw(request).await)
}
