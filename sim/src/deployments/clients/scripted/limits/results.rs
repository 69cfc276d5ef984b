//! The room for the results of reads, removals and pops.

use hamok::clients::Rights;

use super::bench::{BUSY, GatewayBench, POP, QUEUE, SECOND, limited, read, remove, trusted, value};
use crate::deployments::clients::protocol::{Item, field};
use crate::deployments::scripted::runner::tests;
use crate::setup::Rng;

tests! {
    seeds: 3;
    limits,
    pools,
    reservations,
    budget_of_reads,
}

const UNAVAILABLE: &str = "[Unknown [ResultUnavailable]]";
const POP_IN_TRANSACTION: &str = "[Transaction [[] [[queue [Queue [Pop 1]]]]]]";
/// What a result counts beside a value.
const OF_VALUE: u64 = 32;

/// One result has half of what may wait. Results below 1 KiB always fit.
fn limits(rng: &mut Rng) {
    let limit = rng.between(4_000, 15_000) * rng.pick(&[1, 7]);
    let (mut bench, rights) = with_limit(limit, rng.chance(500_000));
    let peer = bench.connect_with_session(&rights);
    for (key, bytes) in [("a", limit), ("b", limit), ("c", limit + 1), ("d", 1_024), ("e", 1_023)] {
        bench.store_counting(key, bytes);
    }

    let calls = ["a", "e", "d"].map(|key| bench.post(peer, &read(key)));
    assert_eq!(bench.excess(peer, &read("c"), limit), limit + 1);
    assert_eq!(bench.count_done(&calls[..2]), 2);
    assert_eq!(bench.outcome(calls[2]), BUSY);
    let calls = bench.post_many(peer, &read("d"), 3);
    assert_eq!(bench.count_done(&calls), 3);

    assert_eq!(bench.call(peer, &remove("c")), UNAVAILABLE);
    let calls = ["a", "b", "e", "d"].map(|key| bench.post(peer, &remove(key)));
    assert_eq!(bench.count_done(&calls[..3]), 3);
    assert_eq!(bench.outcome(calls[3]), UNAVAILABLE);

    // A transaction that pops returns its old values beyond the limit.
    bench.store("a", 2 * limit);
    bench.on_member(QUEUE.push_all([1, limit - OF_VALUE, limit - OF_VALUE + 1].map(value)));
    let both = bench
        .answer(peer, "[Transaction [[] [[map [Map [Remove ['a']]]] [queue [Queue [Pop 1]]]]]]");
    assert_eq!(both, &*format!("[Results [[Entries [['a' 'x*{}']]] [Values ['x']]]]", 2 * limit));

    bench.answer(peer, POP);
    assert_eq!(bench.excess(peer, POP, limit), limit + 1);
    assert_eq!(bench.node.queue(&QUEUE).len(), 1);
    bench.finish();
}

/// Large reads and pops wait while the unwritten results of their tier exceed 3/8 of the total.
fn pools(rng: &mut Rng) {
    let size = rng.between(33_000, 60_000);
    let mut bench = GatewayBench::with(|_, settings| settings.max_total_waiting_bytes = 8 * size);
    bench.store_counting("a", size);
    bench.store_counting("b", 32 << 10);
    bench.on_member(QUEUE.push(value(size)));
    let stalled = [(); 4].map(|()| bench.connect(&trusted()));
    for peer in stalled {
        bench.peers[peer].is_stalled = true;
        bench.answer(peer, &read("a"));
    }

    let user = bench.connect(&limited("ada", |_| {}));
    bench.answer(user, &read("a"));
    let peer = bench.connect_with_session(&trusted());
    bench.answer(peer, &read("b"));

    let session = bench.peers[peer].session;
    let late = bench.post_fields(peer, &format!("[{session} 1 1] 20 [] {POP}"));
    bench.peers[peer].last_sequence = 1;
    bench.pass(SECOND);
    bench.answer(peer, "[Read [Lease leases [1 1]]]");
    assert_eq!(bench.outcome(late), Item::Null);
    bench.pass(SECOND);
    assert_eq!(bench.outcome(late), "[NotExecuted [TimedOut]]");

    let method = if rng.chance(500_000) { POP } else { &read("a") };
    let waiting = bench.post_many(peer, method, 2);
    assert_eq!(bench.count_done(&waiting), 0);
    if rng.chance(500_000) {
        bench.confirm(stalled[0])
    } else {
        bench.close(stalled[0])
    }
    assert_eq!(bench.count_done(&waiting), 2);
    bench.finish();
}

/// A pop reserves twice its expected size, and at least a sixteenth of the limit.
fn reservations(rng: &mut Rng) {
    let least = 4 * rng.between(50, 1_000);
    let is_trusted = rng.chance(500_000);
    let (mut bench, rights) = with_limit(16 * least, is_trusted);
    let peer = bench.connect_with_session(&rights);
    assert_eq!(concurrent_pops(&mut bench, peer, POP), 16);
    assert_eq!(
        concurrent_pops(&mut bench, peer, POP_IN_TRANSACTION),
        if is_trusted { 16 } else { 1 }
    );

    // Each second halves the estimate.
    bench.on_member(QUEUE.push(value(2 * least - OF_VALUE)));
    for expected in [4, 8, 16] {
        assert_eq!(concurrent_pops(&mut bench, peer, POP), expected);
        bench.pass(SECOND);
    }

    // A pop that the group skips for its size doubles the estimate.
    bench.withholds = true;
    let skipped = bench.post(peer, POP);
    bench.settle();
    bench.on_member(QUEUE.push(value(least)));
    bench.release();
    assert_eq!(bench.outcome(skipped), "[Unknown [TimedOut]]");
    assert_eq!(bench.on_member(QUEUE.clear()), 1);
    assert_eq!(concurrent_pops(&mut bench, peer, POP), 8);

    if is_trusted {
        bench.peers[peer].session =
            bench.answer(peer, "[OpenSession]")[field::ANSWER_VALUE].number();
        assert_eq!(concurrent_pops(&mut bench, peer, POP), 1);
    }
    bench.finish();
}

/// A step begins no read after 4 MiB. Each entry counts 256 further bytes, and the keys of the query count, too.
fn budget_of_reads(rng: &mut Rng) {
    let mut bench = GatewayBench::new();
    let size = *rng.pick(&[10, 2_000]);
    let mut keys = String::new();
    for key in 0..50 {
        bench.store(&format!("{key:0100}"), size);
        keys += &format!("'{key:0100}' ");
    }
    let peer = bench.connect(&trusted());
    bench.stall(peer);

    let per_step = (4 << 20) / (50 * (size + 480));
    let count = per_step * 5 / 4;
    bench.post_many(peer, &format!("[Read [Map map [Get [{keys}]]]]"), count);
    bench.settle();

    let first = bench.steps.iter().find(|step| step.waiting_bytes > 0).expect("results wait");
    let answered = count * first.waiting_bytes / bench.gateway.status().waiting_bytes;
    assert!(
        answered.abs_diff(per_step) <= per_step / 10,
        "a step answers {answered} reads, not {per_step}"
    );
    bench.finish();
}

/// Returns a bench and the rights with which one result has this limit.
fn with_limit(limit: u64, is_trusted: bool) -> (GatewayBench, Rights) {
    if is_trusted {
        (GatewayBench::with(|_, settings| settings.max_waiting_bytes = 2 * limit), trusted())
    } else {
        (GatewayBench::new(), limited("ada", |limits| limits.waiting_bytes = 2 * limit as u32))
    }
}

/// Makes sixteen pops, and returns how many of them reach the node together.
#[track_caller]
fn concurrent_pops(bench: &mut GatewayBench, peer: usize, method: &str) -> u64 {
    bench.withholds = true;
    let pops = bench.post_many(peer, method, 16);
    let count = bench.count_withheld();
    bench.release();
    assert_eq!(bench.count_done(&pops), 16);
    count
}
