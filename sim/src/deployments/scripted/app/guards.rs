//! Requests for locks, and their guards.

use std::rc::Rc;
use std::time::Duration;

use hamok::NotExecuted::{Closed, Denied, NoLeader, Removed};
use hamok::embedding::Outcome;
use hamok::operating::Index;
use hamok::results::Denial;
use hamok::{Failure, Lock, Refusal, Unknown, sync};
use hamok_app::Platform;

use super::bench::{
    AppBench, LOCK, NUMBERS, POLL, SECOND, alone, assert_between, duration, learner, ms,
    not_executed,
};
use crate::deployments::scripted::runner::tests;
use crate::setup::Rng;

tests! {
    seeds: 8;
    guards_take_turns,
    refused_requests,
    lost_requests,
    failed_releases,
    a_vanished_request_is_repeated,
    an_isolated_holder,
    a_removed_node_stops_waiting,
}

/// A release wakes the next request at once. A dropped request is withdrawn.
fn guards_take_turns(rng: &mut Rng) {
    let mut bench = AppBench::new(alone(rng));
    let try_lock = |bench: &mut AppBench| {
        let called = bench.spawn(async |node| node.try_lock(&LOCK, 1).await);
        called.output().expect("the group responds")
    };
    let mut guard = try_lock(&mut bench).expect("the lock is free");
    assert!(try_lock(&mut bench).is_none());

    let mut waiting = Vec::from_iter((0..4).map(|_| bench.lock()));
    waiting.remove(rng.below(4));
    for next in waiting {
        bench.run_for(ms(rng.magnitude(1, 4_000)));
        let fence = bench.node().read(|node| node.lock(&LOCK).fence(guard.request()));
        assert!(fence.is_some() && fence == guard.fence() && !next.has_ended());

        if rng.chance(500_000) {
            assert_eq!(bench.start(guard.release()).output(), Ok(()));
        } else {
            drop(guard);
            bench.settle();
        }
        guard = next.output().expect("the lock was released");
    }

    drop(guard);
    bench.assert_at_rest();
}

/// A request is repeated after a refusal that passes, and fails after any other.
fn refused_requests(rng: &mut Rng) {
    const NO_LOCK: Lock<u64> = Lock::new("numbers");
    let mut bench = AppBench::new(alone(rng));
    bench.execute(NUMBERS.set(1, 1));
    let wrong = bench.spawn(async |node| node.lock(&NO_LOCK, 1).await);
    assert!(matches!(wrong.output(), Err(Failure::Refused(Refusal::WrongKind { .. }))));

    bench.is_holding = true;
    let lock = bench.lock();
    for outcome in [process_ended(), Outcome::NotExecuted(Denied(Denial::TooFast))] {
        let held = bench.expect(LOCK.acquire(1));
        bench.answer(&held, Some(outcome));
        assert_eq!(bench.wait_for_request(), POLL);
    }

    bench.run_for(2 * bench.request_timeout());
    bench.pass_all();
    assert!(lock.output().is_ok());
    bench.assert_at_rest();
}

/// After an unknown outcome, exactly those requests are removed that no call has returned.
fn lost_requests(rng: &mut Rng) {
    let mut bench = AppBench::new(alone(rng));
    let earlier = bench.execute(LOCK.acquire(2));

    bench.is_holding = true;
    let lock = bench.lock();
    let lost = bench.take();
    bench.pass_without_reply(&lost);
    let other_lock = bench.lock();
    let without_guard = bench.retry(LOCK.acquire(3));
    for _ in 0..2 {
        let held = bench.take();
        bench.pass(held);
    }
    let _pending = [4, 5].map(|value| bench.retry(LOCK.acquire(value)));
    let mut pending = [bench.take(), bench.take()];
    pending.rotate_left(rng.below(2));

    let unknown = *rng.pick(&[None, Some(Unknown::SessionExpired)]);
    bench.answer(&lost, unknown.map(Outcome::Unknown));
    bench.reject(NoLeader);
    bench.wait_for_request();
    let held = bench.expect(sync());
    bench.pass(held);

    // A pending call may still return any of the requests. A call that begins now cannot.
    let _later = bench.retry(LOCK.acquire(6));
    let later = bench.take();
    for held in pending {
        assert!(bench.held.is_empty());
        bench.answer(&held, Some(Outcome::NotExecuted(Closed)));
    }
    let release = bench.take();
    bench.pass(release);
    assert_eq!(bench.lock_requests(), 3);
    let again = bench.expect(LOCK.acquire(1));
    bench.pass(again);
    bench.answer(&later, Some(Outcome::NotExecuted(Closed)));
    bench.pass_all();

    assert!(bench.execute(LOCK.release(earlier)));
    assert!(other_lock.output().is_ok());
    assert!(bench.execute(LOCK.release(without_guard.output().expect("it was passed"))));
    assert!(lock.output().is_ok());
    bench.assert_at_rest();
}

/// A release is repeated until the request is gone, even after it has reported a failure.
fn failed_releases(rng: &mut Rng) {
    let mut bench = AppBench::new(alone(rng));
    let guard = bench.guard();
    bench.is_holding = true;
    let release = bench.start(guard.release());

    let held = bench.take();
    bench.answer(&held, None);
    assert!(!release.has_ended());

    bench.reject(Closed);
    assert_eq!(release.output(), not_executed(Closed));
    assert_eq!(bench.wait_for_request(), SECOND);

    let held = bench.take();
    bench.pass_without_reply(&held);
    bench.answer(&held, rng.chance(500_000).then(process_ended));
    assert!(bench.held.is_empty());
    bench.assert_at_rest();
}

fn a_vanished_request_is_repeated(rng: &mut Rng) {
    let mut bench = AppBench::new(alone(rng));
    let guard = bench.guard();
    let waiting = bench.lock();
    let requests = bench.node().read(|node| Vec::from_iter(node.lock(&LOCK).own_requests()));

    bench.execute(LOCK.release(requests[1]));
    bench.run_for(POLL);
    assert_eq!(bench.lock_requests(), 2);

    bench.execute(LOCK.release(requests[0]));
    assert_eq!(guard.fence(), None);
    assert!(waiting.output().is_ok());
    drop(guard);
    bench.assert_at_rest();
}

/// Guards and views lose their fence when the confirmation ends, also if the node makes no step.
fn an_isolated_holder(rng: &mut Rng) {
    let mut bench = AppBench::new(learner(rng));
    let lock = bench.lock();
    bench.wait(&lock);
    let guard = Rc::new(lock.output().expect("the lock is free"));
    let watched = Rc::clone(&guard);
    let lost = bench.start(async move { watched.lost().await });

    bench.execute(sync());
    bench.is_connected = false;
    let left = duration(bench.subject.runner.node().locks_confirmed_for());
    let end = bench.probe.now() + left;
    let node = bench.node();
    let fences = || [guard.fence(), node.read(|node| node.lock(&LOCK).fence(guard.request()))];

    bench.run_for(left - ms(1));
    assert!(!fences().contains(&None) && !lost.has_ended());

    bench.probe.get().now = end;
    assert_eq!(fences(), [None, None]);
    assert_eq!(bench.wait(&lost), Duration::ZERO);
}

fn a_removed_node_stops_waiting(rng: &mut Rng) {
    let mut bench = AppBench::new(learner(rng));
    bench.execute_on(bench.leader_node(), LOCK.acquire(2));
    let waiting = bench.lock();

    bench.remove_subject();
    assert_between(bench.wait(&waiting), Duration::ZERO, bench.request_timeout() + POLL);
    assert_eq!(waiting.output().map(drop), not_executed(Removed));
}

fn process_ended() -> Outcome {
    Outcome::Refused { index: Index::new(1), reason: Refusal::ProcessEnded }
}
