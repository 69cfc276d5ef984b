//! The sizes of calls, frames and contents, and the numbers of follows and commands.

use hamok::Ticks;
use hamok::clients::Goodbye;
use hamok::embedding::Input;

use super::bench::{
    BUSY, GatewayBench, JOBS, LOCK, MAP, POP, QUEUE, TOO_MANY, follow, limited, remove, trusted,
    value,
};
use crate::deployments::clients::protocol::field;
use crate::deployments::scripted::runner::tests;
use crate::setup::Rng;

tests! {
    seeds: 3;
    calls,
    frames,
    follows,
    contents,
    windows,
    invalid_calls,
}

/// The names, keys and values of a call count, and a few bytes for each.
fn calls(rng: &mut Rng) {
    let limit = rng.between(200, 500);
    let mut bench = GatewayBench::new();
    bench.on_member(MAP.build_index());
    let peer =
        bench.connect_with_session(&limited("ada", |limits| limits.call_bytes = limit as u32));

    for (method, overheads) in [
        ("[Command queue [Queue [Push [DATA]]]]", 5..80),
        ("[Transaction [[] [[queue [Queue [Push [DATA]]]]]]]", 5..120),
        ("[Read [Map map [Get [DATA]]]]", 3..80),
        ("[RemoteRead [remote [Get [DATA]] false]]", 6..80),
        ("[Publish [emitter 'event' DATA false]]", 12..13),
        ("[Follow [map DATA] [Map] true]", 0..1),
    ] {
        let with = |bytes: u64| method.replace("DATA", &format!("'x*{bytes}'"));
        let overhead = bench.excess(peer, &with(2 * limit), limit) - 2 * limit;
        assert!(overheads.contains(&overhead), "{method} counts {overhead} further bytes");
        bench.excess(peer, &with(limit - overhead + 1), limit);
        bench.answer(peer, &with(limit - overhead));
    }
    assert_eq!(bench.gateway.status().denied, 12);
    bench.finish();
}

/// A frame has room for the largest calls, and for all follows.
fn frames(rng: &mut Rng) {
    let call_bytes = rng.between(100, 16_000);
    let follows = *rng.pick(&[3, 150]);
    let rights = limited("ada", |limits| {
        limits.call_bytes = call_bytes as u32;
        limits.follows = follows as u32;
    });
    let limit = (65_536 + 4 * call_bytes).max(1_024 * follows);
    assert_eq!(rights.max_frame_bytes() as u64, limit);
    assert_eq!(trusted().max_frame_bytes(), 64 << 20);
    assert!(limited("bob", |limits| limits.call_bytes = u32::MAX).max_frame_bytes() < 64 << 20);

    let mut bench = GatewayBench::new();
    let peer = bench.connect(&rights);
    bench.send_padded(peer, "Ping 1", limit);
    bench.expect_open(peer);
    bench.send_padded(peer, "Ping 2", limit + 1);
    bench.expect_goodbye(peer, Goodbye::Malformed);
    bench.finish();
}

/// A connection has a limited number of follows, with short prefixes.
fn follows(rng: &mut Rng) {
    let most = rng.between(1, 5);
    let mut bench = GatewayBench::new();
    let peer = bench.connect(&limited("ada", |limits| limits.follows = most as u32));
    bench.store("key", 1);
    assert_eq!(bench.call(peer, &follow("k")), "[NotExecuted [Denied [NoIndex]]]");
    bench.on_member(MAP.build_index());
    assert_eq!(bench.call(peer, &follow("x*513")), TOO_MANY);

    for shorter in 0..most {
        assert_eq!(bench.answer(peer, &follow(&format!("x*{}", 512 - shorter))), "[Flag true]");
    }
    assert_eq!(bench.answer(peer, &follow("x*512")), "[Flag false]");
    assert_eq!(bench.call(peer, &follow("k")), TOO_MANY);
    assert_eq!(bench.answer(peer, "[Follow [map 'x*512'] [Map] false]"), "[Flag true]");
    assert_eq!(bench.answer(peer, "[Follow [map 'x*512'] [Map] false]"), "[Flag false]");
    bench.answer(peer, &follow("k"));

    // Only the keys of a map have prefixes.
    let peer = bench.connect(&trusted());
    assert_eq!(
        bench.call(peer, "[Follow [map ''] [Queue] true]")[field::DONE_ANSWER],
        "[WrongKind [Map]]"
    );
    bench.on_member(LOCK.acquire(value(1)));
    bench.answer(peer, "[Follow [lock 'x'] [Lock] true]");
    assert_eq!(bench.peers[peer].take("Item").len(), 0);
    bench.finish();
}

/// The contents of a follow must fit into what may wait for its connection.
fn contents(rng: &mut Rng) {
    let count = rng.between(3, 9);
    let each = rng.between(300, 900);
    let mut bench = GatewayBench::new();
    bench.on_member(MAP.build_index());
    for key in 0..count {
        bench.store_counting(&format!("k{key}"), each);
        bench.on_member(QUEUE.push(value(each - 32)));
        bench.on_member(JOBS.push(value(each)));
    }
    let with = |bytes: u64| limited("ada", |limits| limits.waiting_bytes = bytes as u32);

    // A prefix is only measured up to the limit, and a job queue has no contents.
    let small = bench.connect(&with(each));
    assert_eq!(bench.excess(small, &follow("k"), each), 2 * each);
    bench.answer(small, "[Follow [jobs ''] [Jobs] true]");

    let [of_map, of_queue] = ["map", "queue"].map(|name| {
        let status = bench.node.collections().find(|collection| collection.name == name);
        status.expect("it exists").bytes + 32 * count
    });
    for (method, bytes) in [
        (&*follow("k"), count * each),
        (&follow(""), of_map),
        ("[Follow [queue ''] [Queue] true]", of_queue),
    ] {
        let peer = bench.connect(&with(bytes - 1));
        assert_eq!(bench.excess(peer, method, bytes - 1), bytes, "{method}");

        let peer = bench.connect(&with(bytes));
        bench.answer(peer, method);
        assert_eq!(bench.peers[peer].take("Item").len() as u64, count);
    }
    bench.finish();
}

/// The command of a limited client reaches the node if it is within the window, and follows no denied command.
fn windows(rng: &mut Rng) {
    let mut bench = GatewayBench::new();
    let peer = bench.connect(&limited("ada", |_| {}));
    let [one, other] =
        [(); 2].map(|()| bench.answer(peer, "[OpenOwnSession]")[field::ANSWER_VALUE].number());
    let permitted = &*remove("key");
    let forbidden = "[Command map [Map [Clear]]]";
    let denied = "[NotExecuted [Denied [NoRight]]]";

    bench.withholds = true;
    let base = rng.magnitude(1, 30);
    for (session, sequence, answered_below, method, outcome) in [
        (one, 16, 0, permitted, TOO_MANY),
        (one, 17, 2, permitted, BUSY),
        (one, 15, 0, permitted, "null"),
        (one, 17, 2, permitted, "null"),
        (one, 1, 0, forbidden, denied),
        (one, 0, 0, permitted, "null"),
        (one, 2, 0, permitted, BUSY),
        (one, 1, 0, permitted, "null"),
        (one, 3, 0, permitted, BUSY),
        (one, 4, 4, permitted, "null"),
        (one, 5, 4, forbidden, denied),
        (other, 6, 4, permitted, "null"),
        (other + 1, 0, 0, permitted, "[Unknown [SessionExpired]]"),
    ] {
        let fields =
            format!("[{session} {} {}] 9999 [] {method}", base + sequence, base + answered_below);
        assert_eq!(bench.call_fields(peer, &fields), outcome, "{fields}");
    }

    let Input::Request(_, request) = &bench.withheld[0] else {
        unreachable!("it only makes requests")
    };
    assert_eq!(request.demand().timeout, Some(Ticks::new(50)), "a user cannot extend the timeout");
}

/// Even a trusted client cannot make a long transaction, or a command without a session.
fn invalid_calls(_: &mut Rng) {
    let mut bench = GatewayBench::new();
    let peer = bench.connect_with_session(&trusted());
    let with = |count| format!("[Transaction [[{}] []]]", "[map [Map] [Lacks 'k']] ".repeat(count));
    bench.answer(peer, &with(1_024));
    assert_eq!(bench.call(peer, &with(1_025)), "[NotExecuted [TooManyItems 1025 1024]]");

    for method in [POP, "[Other]"] {
        assert_eq!(
            bench.call_fields(peer, &format!("null null [] {method}")),
            "[NotExecuted [NotForClients]]"
        );
    }
    assert_eq!(bench.gateway.status().calls, 5);
    bench.finish();
}
