//! Which calls are repeated, when, and with which failure they end.

use std::time::Duration;

use futures_util::FutureExt;
use hamok::NotExecuted::{
    Busy, Cancelled, Closed, DiskStalled, Halted, NoGroup, NoLeader, Removed, Stopped,
    StoreUnavailable, TimedOut,
};
use hamok::embedding::Outcome;
use hamok::{Call, Failure, NotExecuted, Ticks, Unknown};
use hamok_app::Pending;

use super::bench::{
    AppBench, Called, NUMBERS, POLL, SECOND, TICK, alone, assert_between, duration, learner, ms,
    not_executed,
};
use crate::deployments::scripted::runner::tests;
use crate::setup::Rng;

tests! {
    seeds: 8;
    rejections,
    rejections_after_a_removal,
    unknown_outcomes,
    back_off,
    a_busy_node,
    dropped_commands,
    commands_of_a_removed_node,
    a_stop_ends_all_calls,
}

const TEMPORARY: [NotExecuted; 6] =
    [NoGroup, NoLeader, TimedOut, Busy, DiskStalled, StoreUnavailable];
const FINAL: [NotExecuted; 5] = [Halted, Closed, Stopped, Removed, Cancelled];
const PAUSES: [u64; 7] = [25, 50, 100, 200, 400, 800, 800];

/// A read is repeated after a temporary failure. The node repeats commands itself.
fn rejections(rng: &mut Rng) {
    let mut bench = AppBench::new(alone(rng));
    bench.is_holding = true;

    for reason in TEMPORARY.into_iter().chain(FINAL) {
        let calls = [
            (bench.call(write()), false),
            (bench.retry(write()), false),
            (bench.call(read()), reason == Busy),
            (bench.retry(read()), TEMPORARY.contains(&reason)),
        ];
        for _ in &calls {
            bench.reject(reason);
        }

        bench.run_for(ms(PAUSES[0]));
        for (call, is_repeated) in calls {
            if is_repeated {
                bench.reject(Closed);
            }
            assert_eq!(call.output(), not_executed(if is_repeated { Closed } else { reason }));
        }
    }
    bench.assert_at_rest();
}

fn rejections_after_a_removal(rng: &mut Rng) {
    let mut bench = AppBench::new(learner(rng));
    bench.remove_subject();
    bench.is_holding = true;

    for (reason, reported) in
        [(NoLeader, Removed), (TimedOut, Removed), (DiskStalled, DiskStalled), (Closed, Closed)]
    {
        let call = bench.retry(read());
        bench.reject(Busy);
        bench.wait_for_request();
        bench.reject(reason);
        assert_eq!(call.output(), not_executed(reported));
    }
}

fn unknown_outcomes(rng: &mut Rng) {
    use Unknown::{ResultUnavailable, SessionExpired, TimedOut};
    let mut bench = AppBench::new(alone(rng));
    bench.is_holding = true;

    // The outcome, what a call and a retried command report, and whether a retried read is repeated.
    for (outcome, of_call, of_command, is_repeated) in [
        (None, TimedOut, ResultUnavailable, true),
        (Some(TimedOut), TimedOut, TimedOut, true),
        (Some(Unknown::Cancelled), TimedOut, TimedOut, false),
        (Some(SessionExpired), SessionExpired, SessionExpired, false),
    ] {
        let calls =
            [bench.call(write()), bench.call(read()), bench.retry(write()), bench.retry(read())];
        for _ in &calls {
            let held = bench.take();
            bench.answer(&held, outcome.map(Outcome::Unknown));
        }

        if is_repeated {
            // The first attempt may have run, so the call must not report that it was not executed.
            bench.wait_for_request();
            bench.reject(Closed);
        }
        for (call, expected) in calls.iter().zip([of_call, of_call, of_command, of_call]) {
            assert_eq!(call.output(), Err(Failure::Unknown(expected)));
        }
    }
    bench.assert_at_rest();
}

/// The pauses double. A dropped call is not repeated.
fn back_off(rng: &mut Rng) {
    let mut bench = AppBench::new(alone(rng));
    bench.is_holding = true;
    let call = bench.retry(read());

    for pause in PAUSES {
        bench.reject(*rng.pick(&TEMPORARY));
        assert_eq!(bench.wait_for_request(), ms(pause));
    }

    bench.reject(NoLeader);
    drop(call);
    bench.run_for(SECOND);
    assert!(bench.held.is_empty());
    bench.assert_at_rest();
}

/// A call is repeated as long as a tick of its timeout remains after the pause.
fn a_busy_node(rng: &mut Rng) {
    let mut bench = AppBench::new(alone(rng));
    bench.is_holding = true;

    for ticks in 1..10 {
        let timeout = Ticks::new(ticks);
        let call = bench.call(read().with_timeout(timeout));
        let mut passed = Duration::ZERO;
        for pause in PAUSES {
            bench.reject(Busy);
            if passed + ms(pause) >= duration(timeout) {
                break;
            }
            passed += bench.wait_for_request();
        }
        assert_eq!(call.output(), not_executed(Busy));
    }
}

/// A retried command is cancelled at the first end of a timeout at which its caller is gone.
fn dropped_commands(rng: &mut Rng) {
    let mut bench = AppBench::new(alone(rng));
    bench.is_holding = true;
    let ticks = Ticks::new(rng.between(10, 50));
    let interval = duration(ticks).min(bench.request_timeout());

    // The node ends these by itself.
    drop([bench.call(write()), bench.retry(read())]);
    bench.held.clear();

    let gap = TICK * rng.between(1, 3) as u32;
    let first = bench.retry(write().with_timeout(ticks));
    bench.run_for(gap);
    let second = bench.retry(write().with_timeout(ticks));
    let sent = [bench.take(), bench.take()];

    bench.run_for(interval * rng.between(0, 2) as u32 + 4 * TICK - gap);
    drop([first, second]);
    for (held, after) in sent.iter().zip([interval - 4 * TICK, gap.max(POLL)]) {
        assert_eq!(bench.wait_for_request(), after);
        assert_eq!(bench.take().request.cancelled(), Some(held.id));
        bench.answer(held, Some(Outcome::NotExecuted(Cancelled)));
    }
    bench.assert_at_rest();
}

/// A retry ends after a timeout. A request for a lock fails, too, but continues in case the node returns.
fn commands_of_a_removed_node(rng: &mut Rng) {
    let mut bench = AppBench::new(learner(rng));
    bench.remove_subject();
    bench.is_holding = true;

    for (reason, reported) in [(Cancelled, Removed), (Closed, Closed)] {
        let call = bench.retry(write());
        let held = bench.take();
        assert_eq!(bench.wait_for_request(), bench.request_timeout());
        assert_eq!(bench.take().request.cancelled(), Some(held.id));

        bench.answer(&held, Some(Outcome::NotExecuted(reason)));
        assert_eq!(call.output(), not_executed(reported));
    }

    let lock = bench.lock();
    assert_between(bench.wait(&lock), bench.request_timeout(), bench.request_timeout() + POLL);
    assert_eq!(lock.output().map(drop), not_executed(Removed));
    assert_eq!(bench.held.len(), 1);
}

/// Only a call that may have reached the node has an unknown outcome.
fn a_stop_ends_all_calls(rng: &mut Rng) {
    let mut settings = alone(rng);
    settings.config.max_pending_requests = 4;
    let mut bench = AppBench::new(settings);
    bench.is_holding = true;

    let [paused, lost, unsent, sent, waiting]: [Called<_>; 5] =
        std::array::from_fn(|_| bench.retry(read()));
    bench.reject(Busy);
    let held = bench.take();
    bench.answer(&held, None);
    let held = bench.take();
    let node = bench.node();
    let mut submitted = Pending::new(async move { node.call(write()).await });

    bench.subject.runner.backend_mut().on_not_sent(held.id);
    bench.subject.runner.stop();
    bench.settle();

    assert_eq!(submitted.try_take(), Some(not_executed(Stopped)));
    for call in [paused, unsent, waiting, bench.call(write())] {
        assert_eq!(call.output(), not_executed(Stopped));
    }
    for call in [lost, sent] {
        assert_eq!(call.output(), Err(Failure::Unknown(Unknown::Stopped)));
    }
    // A loop around a failing call must let other tasks run.
    assert_eq!(bench.node().call(write()).now_or_never(), None);
}

fn read() -> Call<Option<u64>> {
    NUMBERS.read(1)
}

fn write() -> Call<Option<u64>> {
    NUMBERS.set(1, 1)
}
