//! Waits for the values of a queue, and pops during a shutdown.

use hamok::NotExecuted::{Closed, Removed, Stopped, TimedOut};
use hamok::{Collection, Failure, Queue, Unknown};

use super::bench::{
    AppBench, Called, NUMBERS, POLL, SECOND, alone, assert_between, learner, ms, not_executed,
};
use crate::deployments::scripted::runner::tests;
use crate::setup::Rng;

tests! {
    seeds: 8;
    each_value_is_received_once,
    a_lost_result_fails_one_wait,
    a_shutdown_waits_while_the_group_responds,
    a_shutdown_gives_up_on_a_silent_group,
    waits_that_cannot_succeed,
}

const CHORES: Queue<u64> = Queue::new("chores");

/// Waits begin and are dropped at any moment, while another process takes values, too.
fn each_value_is_received_once(rng: &mut Rng) {
    let mut bench = AppBench::new(learner(rng));
    let leader = bench.leader_node();
    bench.is_holding = true;
    let mut waits: Vec<Called<u64>> = Vec::new();
    let mut received = Vec::new();
    let mut pushed = 0;
    let mut pops = 0;

    for _ in 0..300 {
        match rng.below(8) {
            0 | 1 => {
                bench.execute_on(leader.clone(), CHORES.push(pushed));
                pushed += 1;
            }
            2 => received.extend(bench.execute_on(leader.clone(), CHORES.pop())),
            3 | 4 if !waits.is_empty() => {
                let wait = waits.remove(rng.below(waits.len()));
                received.extend(wait.has_ended().then(|| wait.output().expect("nothing fails")));
            }
            5 | 6 if !bench.held.is_empty() => {
                let held = bench.expect(CHORES.pop());
                bench.pass(held);
                pops += 1;
            }
            _ => {
                let wait = next_value(&mut bench);
                wait.set_blocked(rng.chance(300_000));
                waits.push(wait);
            }
        }
    }
    assert!(0 < pops && pops <= pushed, "{pops} pops for {pushed} values");

    for wait in waits.into_iter().filter(Called::has_ended) {
        received.push(wait.output().expect("nothing fails"));
    }
    bench.pass_all();
    while (received.len() as u64) < pushed {
        let wait = next_value(&mut bench);
        bench.wait(&wait);
        received.push(wait.output().expect("nothing fails"));
    }

    received.sort_unstable();
    assert_eq!(received, Vec::from_iter(0..pushed));
    bench.assert_at_rest();
}

/// That also holds if the wait that has caused the pop was dropped.
fn a_lost_result_fails_one_wait(rng: &mut Rng) {
    let mut bench = filled(rng);
    if rng.chance(500_000) {
        drop(next_value(&mut bench));
    }
    let [first, second] = [next_value(&mut bench), next_value(&mut bench)];
    let held = bench.take();
    bench.pass_without_reply(&held);
    bench.answer(&held, None);
    bench.pass_all();

    assert_eq!(first.output(), Err(Failure::Unknown(Unknown::ResultUnavailable)));
    assert_eq!(second.output(), Ok(2));
    bench.assert_at_rest();
}

/// The calls before a pop count as responses. The value of a dropped wait outlasts the node.
fn a_shutdown_waits_while_the_group_responds(rng: &mut Rng) {
    let mut bench = filled(rng);
    let _write = bench.retry(NUMBERS.set(1, 1));
    let pop = bench.retry(CHORES.pop());
    drop(next_value(&mut bench));
    let shutdown = bench.spawn(async |node| node.wind_down(3 * SECOND).await);
    let later = [bench.retry(CHORES.pop()), bench.call(CHORES.pop())];

    for _ in 0..3 {
        bench.run_for(ms(rng.between(2_000, 2_999)));
        assert!(!shutdown.has_ended());
        let held = bench.take();
        bench.pass(held);
    }
    assert!(shutdown.has_ended() && bench.held.is_empty());
    bench.subject.runner.stop();
    bench.settle();

    assert_eq!(pop.output(), Ok(Some(1)));
    assert_eq!(later.map(|call| call.output()), [not_executed(Stopped), not_executed(TimedOut)]);
    assert_eq!(next_value(&mut bench).output(), Ok(2));
    assert_eq!(next_value(&mut bench).output(), not_executed(Stopped));
}

/// Only a wait with a pop has an unknown outcome.
fn a_shutdown_gives_up_on_a_silent_group(rng: &mut Rng) {
    let mut bench = filled(rng);
    let [first, second] = [next_value(&mut bench), next_value(&mut bench)];
    let patience = ms(rng.between(0, 4_000));
    let shutdown = bench.spawn(async move |node| node.wind_down(patience).await);
    assert_eq!(bench.wait(&shutdown), patience.max(2 * SECOND));

    bench.subject.runner.stop();
    bench.settle();
    assert_eq!(first.output(), Err(Failure::Unknown(Unknown::Stopped)));
    assert_eq!(second.output(), not_executed(Stopped));
}

fn waits_that_cannot_succeed(rng: &mut Rng) {
    let mut bench = AppBench::new(learner(rng));
    let wait = next_value(&mut bench);
    bench.remove_subject();
    assert_between(bench.wait(&wait), ms(0), bench.request_timeout() + POLL);
    assert_eq!(wait.output(), not_executed(Removed));

    let mut bench = AppBench::new(alone(rng));
    let wait = next_value(&mut bench);
    bench.execute(CHORES.close());
    assert_eq!(wait.output(), not_executed(Closed));

    // The shutdown waits for this task, so its pop must not wait for the shutdown.
    let _guard = bench.guard();
    let _shutdown = bench.spawn(async |node| node.wind_down(SECOND).await);
    assert_eq!(bench.retry(CHORES.pop()).output(), not_executed(Stopped));
}

/// Returns a bench that holds its requests, and whose queue has three values.
fn filled(rng: &mut Rng) -> AppBench {
    let mut bench = AppBench::new(alone(rng));
    bench.execute(CHORES.push_all([1, 2, 3]));
    bench.is_holding = true;
    bench
}

fn next_value(bench: &mut AppBench) -> Called<u64> {
    bench.spawn(async |node| node.next_value(&CHORES).await)
}
