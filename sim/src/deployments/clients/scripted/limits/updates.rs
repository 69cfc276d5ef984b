//! When a connection gets its updates, in which frames, and when it is too slow or too silent.

use std::time::Duration;

use hamok::clients::Goodbye;

use super::bench::{
    ACQUIRE, GatewayBench, LOCK, MAP, SECOND, SYNC, TICK, follow, limited, read, trusted, value,
};
use crate::deployments::scripted::runner::tests;
use crate::setup::Rng;

tests! {
    seeds: 3;
    batches,
    many_followers,
    slow_links,
    silence,
    slow_readers,
    slow_acknowledgements,
    waiting_bytes,
    total_waiting_bytes,
    frames,
    searches,
}

/// After a quiet time, 51 changes come at once, and then a batch every 0.2 ms. A reply or a grant never waits.
fn batches(rng: &mut Rng) {
    let mut bench = GatewayBench::new();
    let peer = bench.connect_with_session(&trusted());
    let holder = bench.on_member(LOCK.acquire(value(1)));
    bench.answer(peer, "[OpenOwnLease]");
    bench.answer(peer, ACQUIRE);
    bench.answer(peer, SYNC);
    assert_eq!(bench.peers[peer].take("Holdings").len(), 1, "equal holdings are not repeated");
    bench.on_member(LOCK.release(holder));
    assert_eq!(bench.peers[peer].take("Holdings").len(), 1, "a grant comes at once");

    bench.answer(peer, &follow(""));
    bench.pass(Duration::from_millis(rng.between(11, 30)));
    for bytes in 10..=60 {
        bench.store("key", bytes);
        assert_eq!(bench.peers[peer].take("Change").len(), 1);
    }

    bench.peers[peer].frames.clear();
    let count = rng.between(2, 9);
    for bytes in 0..count {
        bench.store("key", bytes);
    }
    bench.pass(Duration::from_micros(199));
    assert_eq!(bench.peers[peer].frames.len(), 0);
    bench.pass(Duration::from_micros(1));
    assert_eq!(bench.peers[peer].take("Change").len() as u64, count);

    bench.store("key", 100);
    bench.answer(peer, SYNC);
    bench.pass(SECOND);
    assert_eq!(bench.peers[peer].frames.len(), 2, "a reply takes the waiting changes along");
    bench.finish();
}

/// While an acknowledgement takes more than 100 ms, the changes for that connection come every 20 ms.
fn slow_links(rng: &mut Rng) {
    let mut bench = GatewayBench::new();
    bench.store("key", 3_000);
    let fast = bench.connect(&trusted());
    let slow = bench.open();
    bench.send(slow, "[Hello [1 2] token]");
    bench.authorize(slow, Some(trusted()));
    bench.send(slow, "[Resume 0 [] null]");
    for peer in [fast, slow] {
        bench.answer(peer, &follow(""));
    }

    let count = rng.between(2, 9) as usize;
    let changes_at_once = |bench: &mut GatewayBench| {
        for bytes in 0..count {
            bench.store("key", bytes as u64);
        }
        [fast, slow].map(|peer| bench.peers[peer].take("Change").len())
    };
    bench.pass(Duration::from_millis(100));
    assert_eq!(changes_at_once(&mut bench), [count, count]);

    bench.pass(Duration::from_millis(1));
    assert_eq!(changes_at_once(&mut bench), [count, 1]);
    bench.pass(Duration::from_millis(19));
    assert_eq!(bench.peers[slow].take("Change").len(), 0);
    bench.pass(Duration::from_millis(1));
    assert_eq!(bench.peers[slow].take("Change").len(), count - 1);

    bench.send(slow, "[Ack 2]");
    assert_eq!(changes_at_once(&mut bench), [count, count]);
    bench.finish();
}

/// Each follower beyond 50 delays the next batch by 0.2 ms, up to 20 ms.
fn many_followers(rng: &mut Rng) {
    let count = rng.between(51, 200);
    let mut bench = GatewayBench::new();
    let peers = Vec::from_iter((0..count).map(|_| bench.connect(&trusted())));
    for &peer in &peers {
        bench.answer(peer, &follow(""));
    }
    let expect_changes = |bench: &mut GatewayBench, changes: usize| {
        for &peer in &peers {
            assert_eq!(bench.peers[peer].take("Change").len(), changes);
        }
    };

    bench.pass(Duration::from_millis(10));
    for bytes in 1..=3 {
        bench.store("key", bytes);
    }
    expect_changes(&mut bench, 1);
    bench.pass(Duration::from_micros((200 * (count - 50)).min(20_000) - 1));
    expect_changes(&mut bench, 0);
    bench.pass(Duration::from_micros(1));
    expect_changes(&mut bench, 2);
    bench.finish();
}

/// A silent connection gets an empty update after each quarter of the TTL, and ends after the whole TTL.
fn silence(rng: &mut Rng) {
    let seconds = *rng.pick(&[3, 4, 8, 12, 15]);
    let mut bench = GatewayBench::with(|_, settings| settings.lease_time = seconds * SECOND);
    let peer = bench.connect(&trusted());
    bench.pass(2 * SECOND);
    bench.send(peer, "[Ping 1]");
    bench.peers[peer].frames.clear();

    bench.pass(seconds * SECOND);
    bench.expect_open(peer);
    assert_eq!(bench.peers[peer].frames.len() as u32, seconds / (seconds / 4 + 1));
    bench.pass(SECOND);
    bench.expect_goodbye(peer, Goodbye::TimedOut);
    bench.finish();
}

/// Within the TTL, a client must read a frame.
fn slow_readers(rng: &mut Rng) {
    let seconds = rng.between(3, 5) as u32;
    let mut bench = GatewayBench::with(|_, settings| settings.lease_time = seconds * SECOND);
    for key in 0..8 {
        bench.store(&key.to_string(), 64 << 10);
    }
    let peers = [trusted(), limited("ada", |_| {}), trusted()].map(|rights| bench.connect(&rights));
    let [slow, slow_user, stuck] = peers;
    for peer in peers {
        bench.peers[peer].is_stalled = true;
        bench.post(peer, &follow(""));
    }

    for second in 0..=seconds {
        for peer in peers {
            bench.send(peer, &format!("[Ping {second}]"));
            bench.expect_open(peer);
        }
        bench.confirm(slow);
        bench.confirm(slow_user);
        bench.pass(SECOND);
    }
    bench.expect_goodbye(stuck, Goodbye::TooSlow);
    bench.finish();
}

/// Within the TTL, a client must acknowledge a piece. After the TTL, a limited one must average 2,000 bytes a second.
fn slow_acknowledgements(rng: &mut Rng) {
    let ttl = rng.between(10, 15) as usize;
    let is_limited = rng.chance(600_000);
    let is_stuck = rng.chance(300_000);
    let mut bench = GatewayBench::with(|_, settings| settings.lease_time = ttl as u32 * SECOND);
    bench.store("key", 100_000);

    let peer = bench.open();
    bench.send(peer, "[Hello [1 2] token]");
    bench.authorize(peer, Some(if is_limited { limited("ada", |_| {}) } else { trusted() }));
    bench.send(peer, "[Resume 0 [] null]");
    bench.peers[peer].frames.clear();
    bench.post(peer, &follow(""));

    for second in 1..60 {
        bench.pass(SECOND);
        let bytes: usize = bench.peers[peer].frames.iter().map(|frame| frame.len()).sum();
        if (is_stuck && second > ttl) || (is_limited && second > ttl + bytes / 2_000) {
            bench.expect_goodbye(peer, Goodbye::TooSlow);
            break;
        }

        bench.expect_open(peer);
        if is_stuck || second % 2 == 1 {
            bench.send(peer, "");
        } else {
            bench.send(peer, &format!("[Ack {}]", second / 2));
        }
    }
    bench.close(peer);
    bench.finish();
}

/// A connection ends once more than its limit waits. The followers of a change share its memory.
fn waiting_bytes(rng: &mut Rng) {
    let limit = rng.between(3_000, 60_000);
    let mut bench = GatewayBench::with(|_, settings| settings.max_waiting_bytes = limit);
    let user = limited("ada", |limits| limits.waiting_bytes = limit as u32 - 1);
    let peers = [trusted(), trusted(), user].map(|rights| bench.connect(&rights));
    let [reader, program, user] = peers;
    for peer in peers {
        bench.answer(peer, &follow(""));
    }
    bench.stall(program);
    bench.stall(user);

    bench.store("a", 1_500);
    let first = bench.peers[reader].change_bytes;
    let shared = bench.gateway.status().waiting_bytes;
    assert!(
        (first * 2 / 3..first * 2 / 3 + 150).contains(&shared),
        "{shared} bytes wait for a change of {first}"
    );

    bench.store("b", limit - first - (first - 1_500));
    bench.pass(TICK);
    assert_eq!(bench.peers[reader].change_bytes, limit);
    bench.expect_goodbye(user, Goodbye::TooSlow);
    bench.expect_open(program);
    bench.send(program, "[Ping 2]");
    bench.expect_goodbye(program, Goodbye::TooSlow);
    bench.finish();
}

/// If too much waits for all clients, the one that is furthest behind ends. A limited one counts sixteen times.
fn total_waiting_bytes(rng: &mut Rng) {
    let percent = rng.between(300, 2_000);
    let mut bench =
        GatewayBench::with(|_, settings| settings.max_total_waiting_bytes = 100 * percent);
    bench.on_member(MAP.build_index());
    let program = bench.connect(&trusted());
    let user = bench.connect(&limited("ada", |_| {}));
    for (peer, prefix) in [(program, "a"), (user, "b")] {
        bench.answer(peer, &follow(prefix));
        bench.stall(peer);
    }

    let of_user = *rng.pick(&[5, 7]);
    bench.store("b", of_user * percent);
    let overhead = bench.gateway.status().waiting_bytes - of_user * percent;
    bench.store("a", (100 - of_user) * percent - 2 * overhead - 2);
    assert_eq!(bench.gateway.status().clients, 2);
    bench.send(program, "[Ping 2]");
    bench.expect_goodbye(if of_user == 7 { user } else { program }, Goodbye::TooSlow);
    bench.finish();
}

/// Contents, changes and replies come in frames of about 64 KiB. A step sends about 1 MiB.
fn frames(rng: &mut Rng) {
    let size = rng.between(1_500, 3_000);
    let mut bench = GatewayBench::new();
    let peer = bench.connect(&trusted());
    let expect_frames = |bench: &mut GatewayBench| {
        bench.pass(TICK);
        let frames = std::mem::take(&mut bench.peers[peer].frames);
        let sizes = Vec::from_iter(frames.iter().map(|frame| frame.len()));
        let (last, full) = sizes.split_last().expect("it has got frames");
        assert!(
            *last < 70_000
                && full.len() > 1
                && full.iter().all(|bytes| (64_000..70_000).contains(bytes)),
            "frames have {sizes:?} bytes"
        );
    };

    bench.answer(peer, &follow(""));
    bench.peers[peer].frames.clear();
    bench.on_member(MAP.set_all((0..100).map(|key| (format!("k{key}"), value(size)))));
    expect_frames(&mut bench);
    bench.post(peer, &follow("k"));
    expect_frames(&mut bench);
    bench.post_many(peer, &read("k0"), 100);
    expect_frames(&mut bench);
    assert_eq!(bench.peers[peer].take("Item").len(), 100);

    // A large change has a frame to itself, which its followers share.
    bench.on_member(MAP.set_all([("a".to_owned(), value(1)), ("b".to_owned(), value(70_000))]));
    assert_eq!(bench.peers[peer].frames.len(), 3);

    let crowd = [(); 20].map(|()| bench.connect(&trusted()));
    for peer in crowd {
        bench.peers[peer].is_stalled = true;
        bench.post(peer, &follow("k"));
    }
    bench.steps.clear();
    bench.settle();
    assert_eq!(Vec::from_iter(bench.steps.iter().map(|step| step.frames)), [16, 4]);
    bench.finish();
}

/// Without an index, the search for a prefix takes several steps. With an index, it takes one.
fn searches(rng: &mut Rng) {
    let mut bench = GatewayBench::new();
    let has_index = rng.chance(500_000);
    if has_index {
        bench.on_member(MAP.build_index());
    }
    for part in 0..5 {
        bench.on_member(MAP.set_all((0..900).map(|key| (format!("{part}-{key}"), value(0)))));
    }
    bench.store("z2", 1);
    bench.store("z1", 1);

    let peer = bench.connect(&trusted());
    bench.peers[peer].frames.clear();
    bench.answer(peer, &follow("z"));
    assert_eq!(bench.peers[peer].take("Item").len(), 2);
    assert_eq!(bench.peers[peer].frames.len(), if has_index { 1 } else { 2 });
    bench.finish();
}
