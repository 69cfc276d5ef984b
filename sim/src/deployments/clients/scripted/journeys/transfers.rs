//! Transfers that take longer than every timeout.

use std::time::Duration;

use hamok::clients::Rights;
use hamok::results::JobState;
use hamok::{Collection, Map, Ticks};

use super::script::{CALL_TIME, FILES, SECOND, WORK, any_rights, limited};
use super::stage::{ClientStage, Promise, Server};
use crate::deployments::scripted::runner::tests;
use crate::setup::Rng;

tests! {
    seeds: 3;
    large_values,
    many_changes,
    too_many_changes,
    many_follows,
    large_job,
    isolated_server,
    late_job,
}

/// With its name and its key, it fills a log entry.
const LARGEST_VALUE: usize = (1 << 20) - 100;

/// Values of any size travel in calls, results, contents and changes. The client keeps its connection and its guard.
fn large_values(rng: &mut Rng) {
    let rights = any_rights("ada", rng).configure(|limits| limits.call_bytes = 1 << 20);
    let mut stage = ClientStage::connected(rights, rng);
    stage.lock();
    stage.pass_up_to(3, rng);

    let bytes =
        if rng.chance(150_000) { LARGEST_VALUE } else { rng.magnitude(4_000, 400_000) as usize };
    let value = "x".repeat(bytes);
    let time = transfer_time(&stage, bytes);
    let has_value = |stage: &ClientStage| stage.node().read(|view| view.map(&FILES).len()) == 1;
    match rng.below(5) {
        0 => {
            stage.call(FILES.set(0, value.clone()), time);
            assert!(stage.call(FILES.read(0), time) == Some(value), "the value has changed");
        }
        1 => {
            let parts = rng.magnitude(1, 200);
            for key in 0..parts {
                stage.member.call(FILES.set(key, "x".repeat(bytes / parts as usize)));
            }
            stage.call(FILES.follow(), time + 2 * SECOND);
        }
        2 => {
            // Both directions are full at once.
            stage.call(FILES.follow(), CALL_TIME);
            stage.member.call(FILES.set(1, value.clone()));
            stage.call(FILES.set(0, value), 2 * time);
        }
        3 => {
            // A small call waits behind a change.
            stage.call(FILES.follow(), CALL_TIME);
            stage.member.call(FILES.set(0, value));
            stage.pass_up_to(1, rng);
            stage.call(FILES.read(1), time);
            assert!(has_value(&stage), "a read overtakes a change");
        }
        _ => {
            // The change is in the first update of the next connection.
            stage.call(FILES.follow(), CALL_TIME);
            stage.promise = Promise::Lease;
            stage.reset();
            stage.member.call(FILES.set(0, value));
            stage.await_ready(stage.connection_time() + time);
            assert!(has_value(&stage), "the first update lacks a change");
        }
    }
    stage.pass(4 * SECOND);
}

/// Small changes fill a part of the line, or exceed it for a while. What waits stays below the limits.
fn many_changes(rng: &mut Rng) {
    let mut stage = ClientStage::connected(any_rights("ada", rng), rng);
    stage.lock();
    stage.call(FILES.follow(), CALL_TIME);

    let bytes = rng.magnitude(200, 6_000) as usize;
    let percent = *rng.pick(&[50, 90, 200, 400]);
    let count = 150;
    for key in 0..count {
        stage.member.call(FILES.set(key, "x".repeat(bytes)));
        stage.pass(stage.line.time_of(bytes) * 100 / percent);
    }

    let time = transfer_time(&stage, count as usize * (bytes + 200));
    let last = stage.retry(FILES.read(count - 1));
    assert!(stage.result(&last, time).is_ok_and(|value| value.is_some()));
}

/// A line that is slower than its changes may lose its connection. The client keeps its lease, and catches up.
fn too_many_changes(rng: &mut Rng) {
    let rights = limited("ada").configure(|limits| limits.waiting_bytes = 60_000);
    let mut stage = on_slowest_line(rights, rng);
    stage.lock();
    stage.call(FILES.follow(), CALL_TIME);
    stage.promise = Promise::Lease;
    stage.link().may_end = true;

    let mut bytes = 3_000;
    while stage.link().is_open {
        bytes += 1;
        stage.require(bytes < 3_100, format_args!("changes wait without a limit"));
        stage.member.call(FILES.set(0, "x".repeat(bytes)));
        stage.pass(Duration::from_millis(10));
    }

    stage.await_disconnection(CALL_TIME);
    stage.await_ready(stage.return_time());
    stage.expect_reports(&["Disconnected(TooSlow)", "Reconnected"]);
    let value = stage.node().read(|view| view.map(&FILES).get(0));
    assert!(value == Ok(Some("x".repeat(bytes))), "the client has not caught up");
}

/// The follows of a client make its `Resume` take seconds.
fn many_follows(rng: &mut Rng) {
    let mut stage = ClientStage::connected(Rights::trusted("ada"), rng);
    // The model expects a `Resume` within one step.
    stage.client.model = None;
    stage.lock();

    let count = rng.between(5, 150) as usize;
    let time = transfer_time(&stage, 1_000 * count);
    let mut follows = Vec::new();
    for number in 0..count {
        let map = Map::<u8, u8>::named(format!("{number:0200}")).expect("it is short enough");
        follows.push(stage.retry(map.follow()));
    }
    for follow in &follows {
        assert_eq!(stage.result(follow, time), Ok(()));
    }

    stage.promise = Promise::Lease;
    stage.reset();
    stage.await_ready(stage.connection_time() + time);
    stage.pass(10 * SECOND);
}

/// A worker completes a large job in its only attempt.
fn large_job(rng: &mut Rng) {
    let mut stage = ClientStage::connected(any_rights("ada", rng), rng);
    stage.spawn(async |node| node.work(&WORK, async |_| Ok::<(), String>(())).await);
    stage.pass(CALL_TIME);

    let bytes = rng.magnitude(20_000, 400_000) as usize;
    stage.member.call(WORK.with_max_attempts(1).push("x".repeat(bytes)));
    stage.pass(transfer_time(&stage, bytes));
    let state = stage.member.node.jobs(&WORK).iter().next().map(|job| job.state);
    stage.require(state.is_none(), format_args!("a job of {bytes} bytes is {state:?}"));
}

/// A server loses its group during a transfer. Its pieces still arrive, but extend no guard.
fn isolated_server(rng: &mut Rng) {
    let mut stage = on_slowest_line(Rights::trusted("ada"), rng);
    stage.lock();
    stage.member.call(FILES.set(0, "x".repeat(300_000)));
    if rng.chance(500_000) {
        stage.retry(FILES.follow());
    } else {
        stage.retry(FILES.set(1, "x".repeat(300_000)));
    }
    stage.pass(SECOND);
    stage.pass_up_to(6, rng);

    stage.promise = Promise::Nothing;
    stage.member.is_isolated = true;
    // The client must try another server while that can still save its lease.
    stage.await_disconnection(10 * SECOND);
    stage.set_servers(Server::Stopped);
    stage.until(20 * SECOND, "the end of the lease", &|stage| !stage.is_locked());
}

/// A job expires while it travels, behind the pongs that renew the lease. The client must not show it as usable.
fn late_job(rng: &mut Rng) {
    let mut stage = on_slowest_line(Rights::trusted("ada"), rng);
    stage.lock();
    stage.call(FILES.follow(), CALL_TIME);
    let claim = stage.call(WORK.claim(1, Ticks::new(rng.between(20, 100))), CALL_TIME);

    stage.member.call(WORK.push("x".repeat(rng.between(70_000, 100_000) as usize)));
    stage.pass(SECOND / 2);
    // This change delays the update that takes the job away.
    stage.member.call(FILES.set(0, "x".repeat(rng.between(30_000, 80_000) as usize)));

    for _ in 0..300 {
        stage.pass(SECOND / 10);
        let is_shown = stage.node().read(|view| view.jobs(&WORK).attempt(claim).is_some());
        if is_shown {
            let state = stage.member.node.jobs(&WORK).iter().next().map(|job| job.state);
            let is_claimed = state == Some(JobState::Claimed(claim));
            stage.require(is_claimed, format_args!("the client shows a job that is {state:?}"));
        }
    }
}

fn on_slowest_line(rights: Rights, rng: &mut Rng) -> ClientStage {
    let mut stage = ClientStage::connected(rights, rng);
    stage.line.bytes_per_second = Some(8_000);
    stage.link().line = stage.line;
    stage
}

/// A transfer uses at least two thirds of its line, after the round trips in which its window grows.
fn transfer_time(stage: &ClientStage, bytes: usize) -> Duration {
    CALL_TIME + 30 * stage.line.latency + stage.line.time_of(bytes) * 3 / 2
}
