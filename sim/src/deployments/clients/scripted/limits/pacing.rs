//! What waits for the rates of a user, and how much memory slow readers can hold.

use hamok::clients::Goodbye;

use super::bench::{
    BUSY, GatewayBench, JOBS, MAP, QUEUE, SECOND, TICK, follow, limited, read, value,
};
use crate::deployments::clients::protocol::Item;
use crate::deployments::scripted::runner::tests;
use crate::setup::Rng;

tests! {
    seeds: 3;
    backlogs,
    written_bytes,
    full_backlogs,
    holdings,
    shares,
    overdue_results,
    overdue_contents,
}

/// Commands beyond the rate wait in order, up to their timeout. Pings do not wait.
fn backlogs(rng: &mut Rng) {
    let rate = *rng.pick(&[1, 3]);
    let mut bench = GatewayBench::new();
    let peer = bench.connect_with_session(&limited("ada", |limits| limits.rate = rate as u32));
    bench.pass(3 * SECOND);

    let push = |number| format!("[Command queue [Queue [Push ['{number}']]]]");
    let calls = Vec::from_iter((0..16).map(|number| bench.post(peer, &push(number))));
    bench.send(peer, "[Ping 1]");
    assert_eq!(bench.peers[peer].take("Pong").len(), 1);
    // The results count a little, too.
    bench.pass(TICK);
    for seconds in 2..=4 {
        assert_eq!(bench.count_done(&calls), seconds * rate);
        assert_eq!(bench.outcome(calls[15]), Item::Null);
        bench.pass(SECOND);
    }

    let done = 9 * rate / 2;
    assert_eq!(bench.outcome(calls[done as usize]), "[NotExecuted [TimedOut]]");
    assert_eq!(bench.outcome(calls[15]), BUSY);
    assert!(
        bench.node.queue(&QUEUE).iter().flatten().eq((0..done).map(|number| number.to_string()))
    );
    bench.finish();
}

/// Commands and events have 2 KiB for each call of the rate, with a burst of five seconds.
fn written_bytes(rng: &mut Rng) {
    let method = *rng.pick(&[
        "[Publish [emitter 'event' 'x*12000' false]]",
        "[Command queue [Queue [Push ['x*12000']]]]",
    ]);
    let mut bench = GatewayBench::new();
    let peer = bench.connect_with_session(&limited("ada", |limits| limits.rate = 10));

    let calls = bench.post_many(peer, method, 16);
    for seconds in 5..=7 {
        assert_eq!(bench.count_done(&calls), 1 + seconds * 20_480 / 12_000);
        bench.pass(SECOND);
    }
    bench.finish();
}

/// The backlogs of a user have limited memory.
fn full_backlogs(_: &mut Rng) {
    let mut bench = GatewayBench::new();
    let peer = bench.connect(&limited("ada", |limits| {
        limits.rate = 100;
        limits.connections = 1;
    }));

    let mut waiting = 0;
    for _ in 0..340 {
        let outcome = bench.call(peer, "[Publish [emitter 'event' 'x*16000' false]]");
        assert!(
            outcome == Item::Null || outcome == BUSY || outcome.name() == "Done",
            "{outcome:?}"
        );
        waiting += u64::from(outcome == Item::Null);
    }
    assert!((250..=262).contains(&waiting), "{waiting} calls wait in 4 MiB");
    bench.finish();
}

/// Holdings are only sent again if they have changed.
fn holdings(_: &mut Rng) {
    let mut bench = GatewayBench::new();
    let peer = bench.connect_with_session(&limited("ada", |_| {}));
    bench.answer(peer, "[OpenOwnLease]");
    bench.answer(peer, "[Command jobs [Jobs [Claim 1 100 true]]]");
    bench.peers[peer].take("Holdings");

    // The claim gets only the first job.
    for expected in [1, 0] {
        bench.on_member(JOBS.push(value(1)));
        bench.send(peer, "[Ping 1]");
        assert_eq!(bench.peers[peer].take("Holdings").len(), expected);
    }
    bench.finish();
}

/// A user above its share loses connections while memory is short. A slow reader within its share loses none.
fn shares(rng: &mut Rng) {
    let size = rng.between(40_000, 60_000);
    let mut bench = GatewayBench::with(|_, settings| settings.max_total_waiting_bytes = 13 * size);
    bench.store("key", size);

    let mut peers = Vec::new();
    for user in ["ada"].into_iter().chain(["bob"; 8]) {
        let rights = limited(user, |limits| limits.waiting_bytes = 2 * size as u32 + 200);
        let peer = bench.connect_with_session(&rights);
        bench.peers[peer].is_stalled = true;
        bench.answer(peer, "[Command map [Map [Insert [['key' 'v']]]]]");
        peers.push(peer);
    }

    bench.pass(SECOND);
    peers.retain(|&peer| !bench.peers[peer].is_open);
    assert!(peers.len() == 3 && !peers.contains(&0), "the connections {peers:?} have ended");
    for peer in peers {
        bench.expect_goodbye(peer, Goodbye::TooSlow);
    }
    bench.finish();
}

/// Slow readers of one user do not keep the large reads of others waiting for longer than a lease.
fn overdue_results(rng: &mut Rng) {
    let size = rng.between(70_000, 90_000);
    let mut bench = GatewayBench::with(|_, settings| {
        settings.max_total_waiting_bytes = 12 * size;
        settings.lease_time = 3 * SECOND;
    });
    bench.store("key", size);

    let rights = limited("bob", |limits| limits.waiting_bytes = 2 * size as u32 + 200);
    let slow = [(); 5].map(|()| bench.open());
    for peer in slow {
        bench.send(peer, "[Hello [1 2] token]");
        bench.authorize(peer, Some(rights.clone()));
        bench.send(peer, "[Resume 0 [] null]");
        bench.call(peer, &read("key"));
    }

    let other = bench.connect(&limited("ada", |_| {}));
    let waiting = bench.post(other, &read("key"));
    for second in 1..=4 {
        assert_eq!(bench.outcome(waiting), Item::Null);
        bench.send(other, "[Ping 1]");
        for peer in slow {
            bench.send(peer, &format!("[Ack {}]", 2 * second));
        }
        bench.pass(SECOND);
    }
    assert_eq!(bench.outcome(waiting).name(), "Done");
    bench.expect_goodbye(slow[0], Goodbye::TooSlow);
    bench.finish();
}

/// Contents that take longer than a lease are copied if they keep a large, outdated collection in memory.
fn overdue_contents(rng: &mut Rng) {
    let mut bench = GatewayBench::with(|_, settings| settings.lease_time = 3 * SECOND);
    bench.on_member(MAP.build_index());
    for key in 0..20 {
        bench.store(&format!("k{key}"), 40_000);
    }
    bench.store("other", 500_000);
    let peer = bench.connect(&limited("ada", |limits| limits.waiting_bytes = 1_000_000));
    bench.peers[peer].is_stalled = true;
    let call = bench.post(peer, &follow("k"));
    bench.settle();

    let is_outdated = rng.chance(800_000);
    if is_outdated {
        bench.store("k9", 1);
    }
    for second in 1..=10 {
        bench.send(peer, "[Ping 1]");
        bench.confirm(peer);
        bench.pass(SECOND);
        let has_copy = bench.gateway.status().waiting_bytes > 100_000;
        assert_eq!(has_copy, is_outdated && (4..9).contains(&second), "after {second} s");
    }

    assert_eq!(bench.outcome(call).name(), "Done");
    assert_eq!(bench.peers[peer].take("Item").len(), 20);
    bench.finish();
}
