//! How a process gives up what it holds.

use std::time::Duration;

use hamok::NotExecuted::Stopped;
use hamok::embedding::{end_process, remove_owned_entries};
use hamok::events::Event;
use hamok::results::JobFailure;
use hamok::{Collection, Emitter, Failure, Map, Unknown, sync};
use hamok_app::{Backend, WoundDown};

use super::bench::{
    AppBench, LOCK, NUMBERS, POLL, SECOND, alone, assert_between, learner, ms, not_executed,
};
use super::executor::Spawned;
use super::worker::{JOBS, Worker};
use crate::deployments::scripted::runner::tests;
use crate::setup::Rng;

tests! {
    seeds: 8;
    guards_of_other_tasks,
    guards_of_the_caller,
    guards_of_unknown_tasks,
    running_jobs,
    requests_without_a_guard,
    a_late_end_removes_no_new_lock,
    the_last_handle,
    a_client_closes_its_session,
    a_stop_ends_guards_and_workers,
    stuck_holders,
    signs_of_life,
    an_application_that_continues_learns_what_was_given_up,
    subscriptions_end_before_a_stop,
}

const ONLINE: Map<u64, ()> = Map::new("online").owned();
/// How long a node that ends waits for its group.
const RELEASE_TIME: Duration = ms(2_000);

/// A shutdown waits for them until its patience ends. New requests wait for the end of the shutdown.
fn guards_of_other_tasks(rng: &mut Rng) {
    let mut bench = online(rng);
    let guard = bench.guard();
    bench.switch_task();
    let waiting = bench.lock();
    let patience = ms(rng.between(700, 2_000));
    let shutdown = wind_down(&mut bench, patience);

    bench.switch_task();
    assert_eq!(guard.fence(), None);
    assert_eq!(bench.node().read(|node| node.lock(&LOCK).fence(guard.request())), None);
    // The shutdown waits for this task, so this task must not wait for the shutdown.
    assert_eq!(bench.lock().output().map(drop), not_executed(Stopped));

    bench.run_for(patience - ms(1));
    assert!(!shutdown.has_ended() && is_online(&bench));
    if rng.chance(500_000) {
        assert_eq!(bench.wait(&shutdown), ms(1));
    }
    assert_eq!(bench.lock_requests(), 1);
    drop(guard);
    bench.settle();

    let first = shutdown.output();
    for wound_down in [first, wind_down(&mut bench, patience).output()] {
        assert!(!is_online(&bench) && bench.lock_requests() == 0);
        drop(wound_down);
        bench.settle();
    }
    assert!(waiting.output().is_ok());
    bench.assert_at_rest();
}

/// They are released after half a second, unless a job of the same task may use them.
fn guards_of_the_caller(rng: &mut Rng) {
    let mut bench = online(rng);
    let _guard = bench.guard();
    let worker = rng.chance(400_000).then(|| Worker::busy(&mut bench));
    let patience = ms(rng.between(300, 1_500));

    let shutdown = wind_down(&mut bench, patience);
    let expected = if worker.is_some() { patience } else { patience.min(ms(500)) };
    assert_eq!(bench.wait(&shutdown), expected);
    assert_eq!(bench.lock_requests(), usize::from(worker.is_some()));
    assert!(!is_online(&bench) && worker.is_none_or(|worker| worker.is_busy()));
}

/// If the platform does not distinguish tasks, any guard may belong to another one.
fn guards_of_unknown_tasks(rng: &mut Rng) {
    let mut bench = AppBench::new(learner(rng));
    let node = bench.leader_node();
    let shutdown = bench.start(async move {
        let _guard = node.lock(&LOCK, 1).await;
        drop(node.wind_down(SECOND).await);
        node.read(|node| node.lock(&LOCK).own_requests().count())
    });

    assert_eq!(bench.wait(&shutdown), SECOND);
    assert_eq!(shutdown.output(), 1);
}

/// A shutdown waits for them. An error does not count, and no further job begins.
fn running_jobs(rng: &mut Rng) {
    let mut bench = online(rng);
    let [succeeding, failing] = [Worker::busy(&mut bench), Worker::busy(&mut bench)];
    let idle = Worker::start(&mut bench);
    if rng.chance(500_000) {
        bench.switch_task();
    }
    let shutdown = wind_down(&mut bench, 10 * SECOND);

    bench.run_for(ms(rng.between(600, 2_000)));
    assert!(bench.node().has_job(failing.job().receipt));
    succeeding.finish(&mut bench, || Ok(()));
    assert!(!shutdown.has_ended());
    failing.finish(&mut bench, || Err("no lock".into()));

    assert_eq!(bench.wait(&shutdown), ms(20));
    assert_eq!([bench.jobs(), bench.claims()], [1, 0]);
    assert!(!is_online(&bench) && bench.job_failures().is_empty());

    drop([succeeding, failing]);
    drop(shutdown);
    bench.settle();
    assert_eq!(idle.job().attempt, 1);
}

/// They may be in use, so a shutdown only removes the owned entries.
fn requests_without_a_guard(rng: &mut Rng) {
    let mut bench = online(rng);
    if rng.chance(500_000) {
        bench.execute(LOCK.acquire(1));
    } else {
        bench.execute(JOBS.claim(1, bench.node().ticks(SECOND)));
    }

    bench.is_holding = true;
    let shutdown = wind_down(&mut bench, SECOND);
    let held = bench.expect(remove_owned_entries());
    bench.answer(&held, None);
    bench.pass_all();

    assert!(shutdown.has_ended() && !is_online(&bench));
    assert_eq!(bench.lock_requests() + bench.claims(), 1);
}

fn a_late_end_removes_no_new_lock(rng: &mut Rng) {
    let mut bench = online(rng);
    bench.is_holding = true;
    let shutdown = wind_down(&mut bench, SECOND);
    let held = bench.expect(end_process());
    assert_eq!(bench.wait(&shutdown), RELEASE_TIME);
    drop(shutdown);

    let lock = bench.lock();
    bench.answer(&held, None);
    let held = bench.expect(end_process());
    assert!(bench.held.is_empty());

    bench.pass(held);
    bench.pass_all();
    assert_between(bench.wait(&lock), Duration::ZERO, POLL);
    assert!(lock.output().is_ok() && !is_online(&bench));
    bench.settle();

    // A process that owns nothing does not need the group.
    bench.is_holding = true;
    drop(wind_down(&mut bench, SECOND).output());
    bench.assert_at_rest();
}

/// A guard keeps its node running, and so does its release for a limited time.
fn the_last_handle(rng: &mut Rng) {
    let mut bench = AppBench::new(alone(rng));
    let guard = bench.guard();
    let _caller = bench.backend().caller();
    bench.subject.node = None;
    bench.run_for(RELEASE_TIME + POLL);

    bench.is_holding = true;
    drop(guard);
    bench.run_for(RELEASE_TIME - ms(1));
    assert!(!bench.backend().is_unused());

    if rng.chance(500_000) {
        bench.pass_all();
        assert!(bench.backend().is_unused() && bench.lock_requests() == 0);
    } else {
        assert_eq!(bench.run_until(&|bench| bench.backend().is_unused()), ms(1));
    }
}

/// It does so in a shutdown, and when its last handle is dropped.
fn a_client_closes_its_session(rng: &mut Rng) {
    let mut bench = AppBench::new(alone(rng));
    let kept_bytes = |bench: &AppBench| bench.node().status().load.client_result_bytes;
    let client = bench.attach_client();
    bench.execute(NUMBERS.set(1, 1));
    bench.execute_on(client.clone(), NUMBERS.set(1, 2));
    assert!(kept_bytes(&bench) > 0);

    let time = if rng.chance(500_000) {
        let node = client.clone();
        let shutdown = bench.start(async move { node.wind_down(SECOND).await });
        bench.wait(&shutdown)
    } else {
        drop(client);
        bench.run_until(&|bench| {
            let backend = bench.client.as_ref().and_then(|client| client.runner.backend());
            backend.is_some_and(Backend::is_unused)
        })
    };
    assert_between(time, Duration::ZERO, POLL);
    assert_eq!(kept_bytes(&bench), 0);
}

fn a_stop_ends_guards_and_workers(rng: &mut Rng) {
    let mut bench = AppBench::new(alone(rng));
    let guard = bench.guard();
    let waiting = bench.lock();
    let workers = [Worker::busy(&mut bench), Worker::start(&mut bench)];
    let sign_of_life = bench.backend().sign_of_life();
    assert!(sign_of_life());

    if rng.chance(500_000) {
        bench.subject.runner.stop();
    } else {
        // This drops the runner.
        bench.subject.runner = AppBench::unstarted(alone(rng)).subject.runner;
        bench.subject.runner.stop();
    }
    bench.settle();

    let stopped = Err(Failure::Unknown(Unknown::Stopped));
    assert!(!sign_of_life() && guard.fence().is_none());
    assert_eq!(waiting.output().map(drop), stopped);
    assert_eq!(bench.lock().output().map(drop), not_executed(Stopped));
    for worker in workers.into_iter().chain([Worker::start(&mut bench)]) {
        assert_eq!(worker.future.output(), Ok(()));
    }
    assert_eq!(guard.blocking_release(), stopped);
}

/// A guard and a job that are not used are given up, while the rest of the application continues.
fn stuck_holders(rng: &mut Rng) {
    let limit = ms(8 * rng.between(50, 150));
    let mut bench = watched(rng, limit);
    let stuck = Worker::busy(&mut bench);
    let healthy = Worker::busy(&mut bench);
    let guard = bench.guard();
    for _ in 0..2 {
        bench.run_for(limit - ms(rng.between(0, 100)));
        assert!(guard.fence().is_some());
    }

    stuck.future.set_blocked(true);
    let time = bench.run_until(&|bench| bench.lock_requests() == 0);
    assert_between(time, limit + ms(1), limit + limit / 8);

    let reason = format!("the application did not respond for {limit:?}");
    assert_eq!(bench.job_failures(), [JobFailure::Reported(reason)]);
    assert!(guard.fence().is_none() && healthy.is_busy() && is_online(&bench));
}

/// Owned entries remain as long as the application does anything. The calls of its host do not count.
fn signs_of_life(rng: &mut Rng) {
    let limit = ms(8 * rng.between(50, 150));
    let mut bench = watched(rng, limit);
    let signs: [fn(&mut AppBench); 4] = [
        |bench| bench.node().keep_alive(),
        |bench| bench.node().read(|_| ()),
        |bench| bench.execute(sync()),
        |bench| assert!(bench.backend().sign_of_life()()),
    ];
    for sign in signs {
        bench.run_for(limit - ms(rng.between(0, 100)));
        sign(&mut bench);
    }

    bench.run_for(limit);
    let caller = bench.backend().caller();
    let read = bench.start(async move { caller.call(ONLINE.read(1)).await });
    assert_eq!(read.output(), Ok(Some(())));
    assert_between(bench.run_until(&|bench| !is_online(bench)), ms(1), limit / 8);

    bench.run_for(POLL);
    assert!(bench.guard().fence().is_some());
}

fn an_application_that_continues_learns_what_was_given_up(rng: &mut Rng) {
    let mut bench = watched(rng, 4 * SECOND);
    let mut events = bench.node().events();
    let mut lost_keys = move || {
        let lost = std::iter::from_fn(|| events.try_take()).filter_map(|event| match event {
            Ok(Event::OwnershipLost(lost)) => ONLINE.lost(&lost),
            _ => None,
        });
        Vec::from_iter(lost)
    };

    bench.run_until(&|bench| !is_online(bench));
    assert_eq!(lost_keys(), [Ok(vec![1])]);

    bench.execute(ONLINE.set(2, ()));
    let shutdown = wind_down(&mut bench, SECOND);
    bench.run_for(SECOND);
    assert!(!is_online(&bench));
    assert_eq!(lost_keys(), []);
    drop(shutdown.output());
    assert_eq!(lost_keys(), [Ok(vec![2])]);
}

/// That includes those of a closed emitter. A node that only tries to leave keeps them.
fn subscriptions_end_before_a_stop(rng: &mut Rng) {
    const CALLS: Emitter<()> = Emitter::new("calls");
    let mut bench = online(rng);
    let is_subscribed = |bench: &AppBench| bench.node().read(|it| !it.emitter(&CALLS).is_empty());
    bench.execute(CALLS.subscribe("ada", ()));

    let leaving = bench.spawn(async |node| node.wind_down_to_leave(SECOND).await);
    bench.run_for(SECOND);
    drop(leaving.output());
    assert!(is_subscribed(&bench));

    bench.execute(CALLS.close());
    let _shutdown = wind_down(&mut bench, SECOND);
    bench.run_for(SECOND);
    assert!(!is_subscribed(&bench));
}

/// Returns a bench whose process owns an entry.
fn online(rng: &mut Rng) -> AppBench {
    let mut bench = AppBench::new(alone(rng));
    bench.execute(ONLINE.set(1, ()));
    bench
}

/// Like [`online`], with a limit for a stuck application.
fn watched(rng: &mut Rng, limit: Duration) -> AppBench {
    let mut settings = alone(rng);
    settings.stuck_after = Some(limit);

    let mut bench = AppBench::new(settings);
    bench.execute(ONLINE.set(1, ()));
    bench
}

fn is_online(bench: &AppBench) -> bool {
    bench.backend().caller().inspect(|node| !node.map(&ONLINE).is_empty())
}

fn wind_down(bench: &mut AppBench, patience: Duration) -> Spawned<WoundDown> {
    bench.spawn(async move |node| node.wind_down(patience).await)
}
