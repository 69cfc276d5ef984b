//! Timers, readiness, and what a runner reports to its program.

use std::future::pending;
use std::time::Duration;

use futures_util::FutureExt;
use hamok::NotExecuted::{Closed, NoLeader};
use hamok::embedding::{Bootstrap, Input};
use hamok::events::Event;
use hamok::operating::{MemberRole, Problem, ProblemKind};
use hamok::{Failure, RunningNode, Ticks};
use hamok_app::{Caller, Pending};

use super::bench::{
    AppBench, LEADER, NUMBERS, SECOND, TICK, alone, assert_between, learner, ms, not_executed,
};
use super::probe::Measured;
use crate::deployments::scripted::runner::tests;
use crate::setup::Rng;

tests! {
    seeds: 8;
    timers,
    obstacles_to_readiness,
    a_future_voter_is_not_ready,
    hooks,
    calls_in_a_game_loop,
    a_stopped_runner,
}

/// Timers end exactly on time, also after the node has stopped. A dropped one needs no step.
fn timers(rng: &mut Rng) {
    let mut bench = AppBench::new(alone(rng));
    if rng.chance(500_000) {
        bench.subject.runner.stop();
    }
    let time = Duration::from_micros(rng.magnitude(1, 1_000_000));

    let sleep = bench.spawn(async move |node| RunningNode::sleep(&node, 2 * time).await);
    let late = bench.spawn(async move |node| node.timeout(time, pending::<()>()).await);
    let in_time = bench.spawn(async move |node| node.timeout(3 * time, node.sleep(3 * time)).await);
    drop(bench.spawn(async |node| node.sleep(Duration::MAX).await));

    assert_eq!([bench.wait(&late), bench.wait(&sleep), bench.wait(&in_time)], [time; 3]);
    assert_eq!([late.output(), in_time.output()], [None, Some(())]);
    assert_eq!(bench.node().sleep(Duration::ZERO).now_or_never(), None);
    assert_eq!(bench.node().ticks(8 * TICK - ms(rng.between(1, 50))), Ticks::new(7));
    bench.settle();

    // A program that waits for a step only needs to be woken for a new earliest timer.
    let mut sleeps = Vec::new();
    for (time, wakes) in [(2 * SECOND, true), (3 * SECOND, false), (SECOND, true)] {
        let node = bench.node();
        sleeps.push(Pending::new(async move { node.sleep(time).await }));
        assert_eq!(bench.subject.wakeup.is_set(), wakes);
        bench.settle();
    }
    drop(sleeps);
    bench.assert_at_rest();
}

/// `ready` fails if waiting cannot help.
fn obstacles_to_readiness(rng: &mut Rng) {
    use ProblemKind::{
        MajorityLost, MessageTooLarge, Removed, SecondGroup, SlowNetwork, SnapshotTooLarge,
        Waiting, WrongGroup,
    };
    let has_leader = rng.chance(500_000);
    let mut bench =
        if has_leader { AppBench::new(alone(rng)) } else { AppBench::unstarted(learner(rng)) };
    bench.is_connected = false;
    bench.is_holding = true;

    for (kind, fails) in [
        (*rng.pick(&[Removed, SecondGroup, Waiting, SlowNetwork, MessageTooLarge]), false),
        (*rng.pick(&[MajorityLost, WrongGroup]), !has_leader),
        (SnapshotTooLarge, true),
    ] {
        let problem = Problem::new(kind, "staged");
        bench.probe.get().problem = Some(problem.clone());
        let ready = bench.spawn(async |node| node.ready().await);
        bench.run_for(ms(250));
        bench.reject(Closed);

        let expected =
            if fails { Err(Failure::Problem(problem.into())) } else { not_executed(Closed) };
        assert_eq!(ready.output(), expected);
    }
}

/// A promotion takes no time on a bench, so the status shows each of its configurations again.
fn a_future_voter_is_not_ready(rng: &mut Rng) {
    let mut settings = alone(rng);
    settings.config.bootstrap = Bootstrap::Join { contacts: vec![LEADER], voter: true };
    let mut bench = AppBench::new(settings);
    let peer = bench.node().status().identity.peer;

    let mut waits = 0;
    for event in bench.leader.as_ref().expect("the subject has joined").events.clone() {
        let Event::MembersChanged { configuration } = event else { continue };
        if configuration.member(peer).is_none_or(|member| member.role == MemberRole::Voter) {
            continue;
        }

        bench.probe.get().configuration = Some(configuration);
        let ready = bench.spawn(async |node| node.ready().await);
        bench.run_for(ms(rng.between(0, 50)));
        bench.probe.get().configuration = None;
        assert_between(bench.wait(&ready), ms(1), ms(20));
        waits += 1;
    }
    assert!(waits > 0);
}

/// The platform receives each call of the application, and each view before the step that outdates it.
fn hooks(rng: &mut Rng) {
    let mut bench = AppBench::new(alone(rng));
    let duration = ms(rng.between(1, 500));
    bench.is_holding = true;
    let _failing = bench.spawn(async |node| RunningNode::call(&node, NUMBERS.read(1)).await);
    let _retried = bench.spawn(async |node| RunningNode::retry(&node, NUMBERS.set(1, 2)).await);
    let of_host = bench.spawn(async |node| Caller::from(&node).call(NUMBERS.read(1)).await);
    let read =
        |bench: &AppBench| RunningNode::read(&bench.node(), |node| node.map(&NUMBERS).get(1));
    assert_eq!(read(&bench), Ok(None));

    bench.run_for(duration);
    bench.reject(NoLeader);
    bench.pass_all();

    let failures = [Some(Failure::NotExecuted(NoLeader)), None];
    assert_eq!(bench.probe.get().calls, failures.map(|failure| Measured { failure, duration }));
    assert_eq!(bench.probe.get().waits_for_readers, 1);
    assert_eq!(of_host.output(), Ok(Some(2)));
    assert_eq!(read(&bench), Ok(Some(2)));
    assert_eq!(bench.backend().caller().status().applied, bench.node().status().applied);
}

/// Calls run in the order of their creation, and each result is returned once.
fn calls_in_a_game_loop(rng: &mut Rng) {
    let mut bench = AppBench::new(alone(rng));
    let [mut first, mut second] = [1, 2].map(|value| {
        let node = bench.node();
        Pending::new(async move { node.call(NUMBERS.set(1, value)).await })
    });
    assert_eq!(second.try_take(), None);

    bench.settle();
    assert_eq!([second.try_take(), second.try_take()], [Some(Ok(Some(1))), None]);
    assert_eq!(first.try_take(), Some(Ok(None)));
    bench.assert_at_rest();
}

/// Its node gets neither ticks nor inputs, but can be read.
fn a_stopped_runner(rng: &mut Rng) {
    let mut bench = AppBench::new(alone(rng));
    let runner = &mut bench.subject.runner;
    let uptime = runner.node().uptime();
    runner.push(Input::Tick(Ticks::new(1)));
    assert!(runner.has_inputs());

    runner.stop();
    bench.probe.get().now += SECOND;
    runner.tick();
    assert!(!runner.has_inputs());

    runner.push(Input::Tick(Ticks::new(1)));
    runner.step(&mut Vec::new());
    assert_eq!(runner.next_step(), Duration::MAX);
    assert_eq!(runner.node().uptime(), uptime);
}
