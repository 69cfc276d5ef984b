//! The rates of a user: what counts, how much, and for how long.

use hamok::clients::Goodbye;
use hamok::results::Denial;

use super::bench::{BUSY, GatewayBench, MAP, SECOND, follow, limited, read, remove, value};
use crate::deployments::scripted::runner::tests;
use crate::setup::Rng;

tests! {
    seeds: 3;
    calls,
    items,
    bytes,
    debts,
    openings,
    messages,
}

const TOO_FAST: &str = "[NotExecuted [Denied [TooFast]]]";
/// The size of results and contents that counts like one call.
const UNIT: u64 = 64 << 10;

/// A burst has twice the rate. The allowance then grows with the time, and outlasts connections.
fn calls(rng: &mut Rng) {
    let rate = *rng.pick(&[5, 10, 25]);
    let rights = limited("ada", |limits| limits.rate = rate as u32);
    let mut bench = GatewayBench::new();
    let peer = bench.connect_with_session(&rights);
    bench.pass(5 * SECOND);
    assert_eq!(use_allowance(&mut bench, peer, rate), 2 * rate);

    let grown = rng.between(1, rate);
    bench.pass(SECOND * grown as u32 / rate as u32);
    assert_eq!(use_allowance(&mut bench, peer, rate), grown);
    let other = bench.connect(&limited("bob", |limits| limits.rate = rate as u32));
    assert_eq!(use_allowance(&mut bench, other, rate), 2 * rate);

    bench.close(peer);
    bench.pass(SECOND);
    let next = bench.connect(&rights);
    assert_eq!(use_allowance(&mut bench, next, rate), rate);
    bench.peers[next].session = bench.peers[peer].session;
    bench.answer(next, "[CloseOwnSession]");
    bench.finish();
}

/// Each key, value and condition of a call counts.
fn items(rng: &mut Rng) {
    let rate = *rng.pick(&[5, 10]);
    let mut bench = GatewayBench::new();
    let peer = bench.connect_with_session(&limited("ada", |limits| limits.rate = rate as u32));

    for (method, further) in [
        ("[Read [Map map [Get [KEYS]]]]", 0),
        ("[Read [Record record [Get [KEYS]]]]", 0),
        ("[RemoteRead [remote [Get [KEYS]] false]]", 0),
        ("[Command queue [Queue [Push [KEYS]]]]", 0),
        (
            "[Transaction [[[map [Map] [Lacks 'k']]] [[map [Map [Delete [KEYS]]]] [queue [Queue [Push ['v']]]]]]]",
            2,
        ),
    ] {
        let with = |count: u64| method.replace("KEYS", &"'k' ".repeat((count - further) as usize));
        let count = if rng.chance(500_000) { 2 * rate } else { rng.between(3, 2 * rate) };
        bench.pass(3 * SECOND);
        let too_many = format!("[NotExecuted [TooManyItems {} {}]]", 2 * rate + 1, 2 * rate);
        assert_eq!(bench.call(peer, &with(2 * rate + 1)), &*too_many, "{method}");

        bench.post(peer, &with(count));
        assert_eq!(use_allowance(&mut bench, peer, rate), 2 * rate - count, "{method}");
    }

    bench.pass(3 * SECOND);
    bench.post(peer, "[Command jobs [Jobs [Claim 100 100 false]]]");
    assert_eq!(use_allowance(&mut bench, peer, rate), 2 * rate - 1);
    bench.finish();
}

/// Results, contents and missed changes count by their size.
fn bytes(rng: &mut Rng) {
    let rate = 10;
    let rights = limited("ada", |limits| limits.rate = rate as u32);
    let units = rng.between(2, 3);
    let mut bench = GatewayBench::new();
    bench.on_member(MAP.build_index());
    let before = bench.applied();
    bench.store("key", units * UNIT - UNIT / 2);

    let resumed = bench.resume(&rights, &format!("{before} [[map '']] null"));
    assert_eq!(use_allowance(&mut bench, resumed, rate), 2 * rate - units);
    bench.close(resumed);
    bench.pass(SECOND);

    let expect_units = |bench: &mut GatewayBench, method: String| {
        let peer = bench.connect_with_session(&rights);
        bench.pass(3 * SECOND);
        bench.answer(peer, &method);
        assert_eq!(use_allowance(bench, peer, rate), 2 * rate - 1 - units, "{method}");
        bench.close(peer);
        bench.pass(SECOND);
    };
    for method in [read("key"), follow(""), follow("k"), remove("key")] {
        expect_units(&mut bench, method);
    }

    // An entry of contents counts at least 290 bytes.
    let entries = (units - 1) * UNIT / 290;
    bench.on_member(MAP.set_all((0..entries).map(|key| (format!("k{key}"), value(0)))));
    expect_units(&mut bench, follow(if rng.chance(500_000) { "k" } else { "" }));
    bench.finish();
}

/// A user whose results exceed ten seconds of its rate gets no large result, no connection, and no repeated result.
fn debts(rng: &mut Rng) {
    let rights = limited("ada", |limits| limits.rate = 1);
    let mut bench = GatewayBench::new();
    bench.store("key", 13 * UNIT + UNIT / 2);
    let peer = bench.connect_with_session(&rights);
    let welcomed = bench.admit(&rights);
    bench.pass(3 * SECOND);
    let command = format!("[{} 1 1] null [] {}", bench.peers[peer].session, remove("none"));
    let outcome = bench.call_fields(peer, &command);
    bench.pass(3 * SECOND);

    bench.post(peer, &read("key"));
    if rng.chance(500_000) {
        assert_eq!(bench.call(peer, &read("key")), TOO_FAST);
    } else {
        bench.answer(peer, &read("none"));
    }

    bench.pass(5 * SECOND);
    assert_eq!(bench.call_fields(peer, &command), BUSY);
    bench.send(welcomed, "[Resume 0 [] null]");
    bench.expect_goodbye(welcomed, Goodbye::Denied(Denial::TooFast));
    let refused = bench.admit(&rights);
    bench.expect_goodbye(refused, Goodbye::Denied(Denial::TooFast));
    bench.pass(SECOND);
    assert_eq!(bench.call_fields(peer, &command), outcome);
    bench.connect(&rights);

    // The contents of two follows exceed twenty seconds, so the third follow ends.
    bench.pass(10 * SECOND);
    bench.on_member(MAP.build_index());
    let resumed = bench.resume(&rights, "0 [[map 'k'] [map 'ke'] [map 'key']] null");
    assert_eq!(bench.peers[resumed].take("Unfollowed"), ["[Unfollowed [map 'key']]"]);
    bench.finish();
}

/// Connections, sessions and leases share a burst of three times the limit of connections.
fn openings(rng: &mut Rng) {
    let most = rng.between(2, 5);
    let rights = limited("ada", |limits| limits.connections = most as u32);
    let mut bench = GatewayBench::new();
    let peers = Vec::from_iter((0..most).map(|_| bench.connect(&rights)));
    let surplus = bench.admit(&rights);
    bench.expect_goodbye(surplus, Goodbye::Denied(Denial::TooMany));

    bench.answer(peers[0], "[OpenOwnLease]");
    let sessions = bench.post_many(peers[0], "[OpenOwnSession]", 3 * most);
    assert_eq!(bench.count_done(&sessions), 2 * most - 1);
    for peer in peers {
        bench.close(peer);
    }
    let early = bench.admit(&rights);
    bench.expect_goodbye(early, Goodbye::Denied(Denial::TooFast));

    bench.pass(SECOND);
    let peer = bench.connect(&rights);
    assert_eq!(bench.call(peer, "[OpenOwnSession]"), TOO_FAST);
    bench.finish();
}

/// A frame counts as one message and one more for each KiB, and a ping as twenty.
fn messages(rng: &mut Rng) {
    let rate = *rng.pick(&[1, 2, 5]);
    let rights = limited("ada", |limits| limits.rate = rate as u32);
    let mut bench = GatewayBench::new();
    let mut use_up = |bench: &mut GatewayBench, peer: usize, messages: u64| {
        let kibibytes = rng.between(2, 9);
        bench.send_padded(peer, "Ping 1", (kibibytes << 10) + rng.between(0, 1_023));
        for _ in 21 + kibibytes..messages {
            bench.send(peer, "");
        }
        bench.expect_open(peer);
        bench.send(peer, "");
        bench.expect_goodbye(peer, Goodbye::Denied(Denial::TooFast));
    };

    let first = bench.connect(&rights);
    bench.pass(3 * SECOND);
    use_up(&mut bench, first, 80 * rate);
    bench.pass(SECOND);
    let second = bench.connect(&rights);
    use_up(&mut bench, second, 40 * rate - 2);
    bench.finish();
}

/// Makes more calls than a burst has, and returns how many succeed. They have no result that would count.
#[track_caller]
fn use_allowance(bench: &mut GatewayBench, peer: usize, rate: u64) -> u64 {
    let unfollow = "[Follow [other ''] [Map] false]";
    let calls = bench.post_many(peer, unfollow, 2 * rate);
    assert_eq!(bench.call(peer, unfollow), TOO_FAST);
    bench.count_done(&calls)
}
