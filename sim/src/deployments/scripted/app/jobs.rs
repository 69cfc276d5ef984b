//! Workers, and the attempts at their jobs.

use std::time::Duration;

use hamok::NotExecuted::{Closed, Removed, TooLarge};
use hamok::embedding::{Input, JobClaim};
use hamok::events::JobsEvent;
use hamok::results::JobFailure;
use hamok::{Call, Collection, Jobs, Ticks};
use hamok_app::Job;

use super::bench::{
    AppBench, POLL, SECOND, TICK, alone, assert_between, duration, learner, ms, not_executed,
};
use super::worker::{JOBS, Rest, Worker};
use crate::deployments::scripted::runner::tests;
use crate::setup::Rng;

tests! {
    seeds: 8;
    failed_attempts,
    long_errors,
    extensions,
    a_lost_attempt,
    a_worker_stops_between_jobs,
    a_claim_follows_each_completion,
    a_stopping_worker_claims_nothing,
    a_late_stop_returns_the_next_job,
    workers_stop_together,
    a_job_waits_for_stopped_workers,
    a_blocked_worker,
    an_unconfirmed_process_begins_no_job,
    waiting_claims,
}

/// The group gets the reason of each failure, and a delay that doubles up to a minute.
fn failed_attempts(rng: &mut Rng) {
    let failures: [(Rest, &str); 4] = [
        (|| Err("no luck".into()), "no luck"),
        (|| panic!("a literal"), "panicked: a literal"),
        (|| std::panic::panic_any(String::from("a string")), "panicked: a string"),
        (|| std::panic::panic_any(7), "panicked: no message"),
    ];
    let mut bench = AppBench::new(alone(rng));
    let worker = Worker::busy(&mut bench);

    for (attempt, seconds) in (1..).zip([1, 2, 4, 8, 16, 32, 60, 60]) {
        let job = worker.job();
        assert_eq!(job.attempt, attempt);
        let (rest, reason) = if attempt == 1 { *rng.pick(&failures) } else { failures[0] };
        bench.is_holding = true;
        worker.finish(&mut bench, rest);
        assert!(!bench.node().has_job(job.receipt));

        let mut held = bench.expect(queue().retry(job.receipt, Ticks::new(20 * seconds), reason));
        // The test does not wait for the delay.
        held.request = crate::setup::request_of(JOBS.retry(job.receipt, Ticks::ZERO, reason));
        bench.pass(held);
        bench.pass_all();
    }

    worker.finish(&mut bench, || Ok(()));
    assert_eq!(bench.jobs(), 0);
    drop(worker);
    bench.assert_at_rest();
}

/// An error is halved until it fits into an entry.
fn long_errors(rng: &mut Rng) {
    let mut bench = AppBench::new(alone(rng));
    let worker = Worker::busy(&mut bench);
    let receipt = worker.job().receipt;
    bench.is_holding = true;
    worker.finish(&mut bench, || Err("ä".repeat(1_001)));

    let too_large = TooLarge { bytes: 2, limit: 1 };
    for length in [1_000, 500, 250, 125, 62, 31, 15, 7, 3, 1, 0] {
        let held = bench.expect(queue().retry(receipt, Ticks::new(20), &"ä".repeat(length)));
        bench.answer(&held, Some(hamok::embedding::Outcome::NotExecuted(too_large)));
    }
    assert_eq!(worker.future.output(), not_executed(too_large));
}

/// An attempt is extended after each quarter. Its job ends half an attempt after the last extension was sent.
fn extensions(rng: &mut Rng) {
    let mut bench = AppBench::new(alone(rng));
    let worker = Worker::busy(&mut bench);
    let job = worker.job();
    let mut granted = time_left(&bench, &job);
    let mut latency = Duration::ZERO;
    bench.is_holding = true;

    for _ in 0..rng.between(0, 2) {
        assert_eq!(latency + bench.wait_for_request(), granted / 4);
        let held = bench.expect(extension(&bench, &job));
        latency = ms(rng.between(0, 500));
        bench.run_for(latency);
        bench.answer(&held, None);

        let held = bench.expect(extension(&bench, &job));
        bench.pass(held);
        granted = bench.settings().attempt;
    }

    // A job that computes is not dropped, and has to ask.
    let computes = rng.chance(500_000);
    worker.future.set_blocked(computes);
    bench.run_for(granted / 2 - latency - ms(1));
    assert!(worker.is_busy() && bench.node().has_job(job.receipt));
    bench.run_for(ms(1));
    assert!(worker.is_busy() == computes && !bench.node().has_job(job.receipt));

    worker.future.set_blocked(false);
    bench.settle();
    bench.pass_all();
    bench.run_for(POLL);
    assert_ne!(worker.job().receipt, job.receipt);
    assert_eq!(worker.job().attempt, 1);
}

/// A job is interrupted when its extension fails.
fn a_lost_attempt(rng: &mut Rng) {
    let mut bench = AppBench::new(alone(rng));
    let worker = Worker::busy(&mut bench);
    let receipt = worker.job().receipt;
    let is_completed = rng.chance(500_000);
    if is_completed {
        bench.execute(JOBS.complete(receipt));
    }

    bench.is_holding = true;
    bench.wait_for_request();
    assert_eq!(bench.node().has_job(receipt), !is_completed);
    assert!(worker.is_busy());

    if is_completed {
        bench.pass_all();
    } else {
        bench.reject(Closed);
    }
    assert!(!worker.is_busy());
    drop(worker);
    bench.assert_at_rest();
}

fn a_worker_stops_between_jobs(rng: &mut Rng) {
    let mut bench = AppBench::new(alone(rng));
    let time = ms(rng.between(1, 2_000));
    let busy = Worker::stopping(&mut bench, Some(time));
    let idle = Worker::stopping(&mut bench, Some(time));
    bench.execute(JOBS.push(1));

    assert_eq!(bench.wait(&idle.future), time);
    bench.execute(JOBS.push(2));
    busy.finish(&mut bench, || Ok(()));

    assert_eq!([idle.future.output(), busy.future.output()], [Ok(()), Ok(())]);
    assert_eq!([bench.jobs(), bench.claims()], [1, 0]);
    bench.assert_at_rest();
}

/// The claim does not wait for the reply to the completion. The next job does.
fn a_claim_follows_each_completion(rng: &mut Rng) {
    let mut bench = AppBench::new(alone(rng));
    let worker = Worker::busy(&mut bench);
    let receipt = worker.job().receipt;
    bench.execute(JOBS.push(6));

    bench.is_holding = true;
    worker.finish(&mut bench, || Ok(()));
    let completion = bench.expect(queue().complete(receipt));
    let next = bench.expect(claim(&bench));
    bench.pass(next);
    bench.run_for(ms(rng.between(0, 500)));
    assert!(!worker.is_busy());

    bench.pass(completion);
    assert_eq!((worker.job().value, worker.job().attempt), (6, 1));
    drop(worker);
    bench.assert_at_rest();
}

fn a_stopping_worker_claims_nothing(rng: &mut Rng) {
    let mut bench = AppBench::new(alone(rng));
    let is_winding_down = rng.chance(500_000);
    let worker = Worker::stopping(&mut bench, (!is_winding_down).then_some(POLL));
    bench.execute(JOBS.push(1));
    bench.execute(JOBS.push(2));
    let _ending = is_winding_down.then(|| bench.spawn(async |node| node.wind_down(SECOND).await));
    bench.run_for(POLL);

    bench.subject.events.clear();
    worker.finish(&mut bench, || Ok(()));
    bench.run_for(POLL);
    let events = bench.job_events();
    assert!(matches!(events[..], [JobsEvent::Completed { .. }]), "{events:?}");
}

/// A worker that is stopped during a completion returns once its next job is back, or after two seconds.
fn a_late_stop_returns_the_next_job(rng: &mut Rng) {
    let mut bench = AppBench::new(alone(rng));
    let worker = Worker::stopping(&mut bench, Some(POLL));
    bench.execute(JOBS.push(1));
    bench.execute(JOBS.push(2));

    bench.is_holding = true;
    worker.finish(&mut bench, || Ok(()));
    let completion = bench.take();
    let next = bench.take();
    bench.run_for(POLL);
    bench.pass(completion);
    bench.pass(next);
    assert_eq!(bench.claims(), 1);

    if rng.chance(500_000) {
        assert_eq!(bench.wait(&worker.future), 2 * SECOND);
    }
    bench.pass_all();
    assert_eq!(worker.future.output(), Ok(()));

    let job = Worker::start(&mut bench).job();
    assert_eq!((job.value, job.attempt), (2, 1));
}

/// The jobs of dropped workers do not pass to a worker that is dropped a moment later.
fn workers_stop_together(rng: &mut Rng) {
    let mut bench = AppBench::new(alone(rng));
    let busy = [Worker::busy(&mut bench), Worker::busy(&mut bench)];
    let idle = Worker::start(&mut bench);
    bench.subject.events.clear();

    drop(busy);
    bench.run_for(ms(rng.between(0, 19)));
    drop(idle);
    bench.run_for(ms(20));

    let events = bench.job_events();
    assert!(events.iter().all(|event| matches!(event, JobsEvent::Released { .. })), "{events:?}");
    assert_eq!([bench.jobs(), bench.claims()], [2, 0]);
    bench.assert_at_rest();
}

/// A job only returns once the claims of stopped workers are gone. It waits for nothing else.
fn a_job_waits_for_stopped_workers(rng: &mut Rng) {
    let mut bench = AppBench::new(alone(rng));
    let succeeding = Worker::busy(&mut bench);
    let failing = Worker::busy(&mut bench);
    let stopped = Worker::start(&mut bench);
    let _running = Worker::start(&mut bench);
    let guard = bench.guard();

    bench.is_holding = true;
    drop(guard);
    bench.take();
    drop(stopped);
    let release = bench.take();

    let receipt = succeeding.job().receipt;
    succeeding.finish(&mut bench, || Ok(()));
    bench.expect(queue().complete(receipt));
    bench.expect(claim(&bench));
    failing.finish(&mut bench, || Err("no luck".into()));
    assert!(bench.held.is_empty());

    bench.pass(release);
    bench.pass_all();
    assert_eq!(bench.job_failures(), [JobFailure::Reported("no luck".into())]);
}

/// A job that its worker does not begin passes to the next one, and the attempt does not count.
fn a_blocked_worker(rng: &mut Rng) {
    let mut bench = AppBench::new(alone(rng));
    let blocked = Worker::start(&mut bench);
    let other = Worker::start(&mut bench);
    blocked.future.set_blocked(true);
    bench.execute(JOBS.push(1));

    let quarter = bench.settings().attempt / 4;
    assert_between(bench.run_until(&|_| other.is_busy()), quarter - TICK, quarter + POLL);
    assert_eq!(other.job().attempt, 1);

    blocked.future.set_blocked(false);
    bench.execute(JOBS.push(2));
    assert_eq!(blocked.job().value, 2);
}

/// The worker keeps its claim, and begins once the leader has confirmed the process again.
fn an_unconfirmed_process_begins_no_job(rng: &mut Rng) {
    let mut bench = AppBench::new(learner(rng));
    let worker = Worker::start(&mut bench);
    bench.subject.runner.push(Input::Resumed);
    bench.execute(JOBS.push(1));
    assert!(!worker.is_busy());
    bench.subject.events.clear();

    bench.run_until(&|bench| bench.subject.runner.node().locks_confirmed_for() > Ticks::ZERO);
    assert_between(bench.run_until(&|_| worker.is_busy()), Duration::ZERO, POLL);
    assert_eq!(bench.job_events(), []);
}

/// A worker keeps its waiting claim, replaces it if it vanishes, and fails if its node is removed.
fn waiting_claims(rng: &mut Rng) {
    let mut bench = AppBench::new(learner(rng));
    let worker = Worker::start(&mut bench);
    let claim = bench.node().read(|node| node.jobs(&JOBS).own_claims().next());

    bench.run_for(SECOND + POLL);
    assert!(bench.execute(JOBS.release(claim.expect("the worker waits"))));
    bench.run_for(SECOND);
    assert_eq!(bench.claims(), 1);

    bench.remove_subject();
    assert_between(bench.wait(&worker.future), Duration::ZERO, SECOND + bench.request_timeout());
    assert_eq!(worker.future.output(), not_executed(Removed));
}

/// The handle with which the application layer makes its own calls.
fn queue() -> Jobs<()> {
    Jobs::named(JOBS.name().to_owned()).expect("the name is short")
}

fn claim(bench: &AppBench) -> Call<JobClaim> {
    queue().claim_for_worker(bench.node().ticks(bench.settings().attempt))
}

fn extension(bench: &AppBench, job: &Job<u64>) -> Call<bool> {
    queue().extend(job.receipt, bench.node().ticks(bench.settings().attempt))
}

fn time_left(bench: &AppBench, job: &Job<u64>) -> Duration {
    let attempt = bench.subject.runner.node().jobs(&JOBS).attempt(job.receipt.claim());
    let (_, left) = attempt.expect("the job runs");
    duration(left)
}
