//! What the handle in a right determines: quotas, options, expiry and types.

use hamok::clients::{AtMost, Rights};
use hamok::codecs::Postcard;
use hamok::results::Denial::{Full, NoIndex, NoRight, WrongType};
use hamok::{
    Cbor, Collection, Emitter, Failure, Jobs, Leases, Lock, Map, Queue, Refusal, Ticks, Transaction,
};

use super::bench::{GatewayBench, MANY, trusted};
use super::bench_client::BenchClient;
use crate::deployments::clients::attempts::Raw;
use crate::deployments::scripted::runner::tests;
use crate::setup::Rng;

tests! {
    seeds: 3;
    entries,
    overlaps,
    holdings,
    expiries,
    types,
    shapes,
}

const MAP: Map<(u8, u64), i64, Postcard> = Map::new("map");
const QUEUE: Queue<u64, Postcard> = Queue::new("queue");
const JOBS: Jobs<u64> = Jobs::new("jobs");
const LOCK: Lock<u64> = Lock::new("lock");
const TIME: Ticks = Ticks::new(5_000);

/// The stored and the new items of a call count together, separately for each right.
fn entries(rng: &mut Rng) {
    let limit = rng.between(3, 7);
    let full = Some(Full { limit });
    let has_prefix = rng.chance(500_000);
    let rights = Rights::user("ada").push(&QUEUE, AtMost(limit));
    let prefix = MAP.prefix(1).expect("it is a number");
    let mut client = BenchClient::new(if has_prefix {
        rights.write(&prefix, AtMost(limit)).add(&prefix, AtMost(limit))
    } else {
        rights.write(&MAP, AtMost(limit)).add(&MAP, AtMost(limit))
    });

    let mut bench = GatewayBench::new();
    if has_prefix {
        bench.on_member(MAP.set((2, 0), 0));
        client.expect(&mut bench, MAP.set((1, 0), 0), Some(NoIndex));
        bench.on_member(MAP.build_index());
    }
    client.expect(&mut bench, MAP.add((1, 0), 1), None);
    client.expect(&mut bench, QUEUE.push(0), None);

    for (keys, values, denial) in
        [(limit + 1, limit, full), (limit, limit + 1, full), (limit, limit, None)]
    {
        let mut transaction = Transaction::new();
        transaction.add(QUEUE.push(1));
        transaction.add(MAP.set_all((0..keys).map(|key| ((1, key), 1))));
        transaction.add(QUEUE.push_all(2..values));
        client.expect(&mut bench, transaction.commit(), denial);
    }
    client.expect(&mut bench, MAP.add((1, 99), 1), full);

    // Above the quota, a call may still add nothing.
    bench.on_member(MAP.set((1, 99), 0));
    bench.on_member(QUEUE.push(0));
    client.expect(&mut bench, MAP.set((1, 0), 5), None);
    let peer = bench.connect_with_session(&Rights::user("bob").push(&QUEUE, AtMost(limit)));
    bench.answer(peer, "[Command queue [Queue [Push []]]]");
    for method in [
        "[Command map [Map [Set []]]]",
        "[Command map [Map [Remove []]]]",
        "[Read [Map map [Get []]]]",
    ] {
        assert_eq!(bench.call(peer, method), "[NotExecuted [Denied [NoRight]]]");
    }
    bench.finish();
}

/// A further right, at any position, denies nothing that the others permit.
fn overlaps(rng: &mut Rng) {
    let mut keys = Vec::new();
    for _ in 0..rng.between(1, 4) {
        keys.push((rng.below(2) as u8, rng.between(0, 3)));
    }

    let mut bench = GatewayBench::new();
    bench.on_member(MAP.build_index());
    bench.on_member(MAP.set((0, 9), 0));
    let mut quotas = Vec::new();
    let mut was_permitted = false;
    for _ in 0..12 {
        let at_most = AtMost(rng.between(0, if was_permitted { 1 } else { 5 }));
        quotas.insert(rng.below(quotas.len() + 1), (rng.below(3) as u8, at_most));
        let mut rights = Rights::user("ada");
        for &(prefix, at_most) in &quotas {
            rights = match prefix {
                2 => rights.write(&MAP, at_most),
                _ => rights.write(&MAP.prefix(prefix).expect("it is a number"), at_most),
            };
        }

        let result = BenchClient::new(rights)
            .call(&mut bench, MAP.set_all(keys.iter().map(|key| (*key, 1))));
        assert!(result.is_ok() || !was_permitted, "{quotas:?} deny {keys:?}: {result:?}");
        was_permitted = result.is_ok();
        bench.on_member(MAP.delete_all(keys.clone()));
    }
    bench.finish();
}

/// Each connection has its quota of requests and claims, with the options of the right, and ends only its own.
fn holdings(rng: &mut Rng) {
    let limit = rng.between(2, 4);
    let rights = Rights::user("ada")
        .lock(&LOCK.with_permits(2), AtMost(limit))
        .work(&JOBS, AtMost(limit))
        .push(&JOBS.with_priority(9), AtMost(limit + 1));
    let mut bench = GatewayBench::new();
    let mut client = BenchClient::new(rights.clone());
    let mut other = BenchClient::new(rights.clone());

    bench.on_member(JOBS.push(0));
    let mut claims = Vec::new();
    for _ in 0..limit {
        client.expect(&mut bench, JOBS.push(1), None);
        client.expect(&mut bench, LOCK.with_permits(9).acquire(1), None);
    }
    client.expect(&mut bench, JOBS.push(1), Some(Full { limit: limit + 1 }));
    for _ in 0..limit {
        claims.push(client.call(&mut bench, JOBS.claim(99, TIME)).expect("it has room"));
    }
    client.expect(&mut bench, LOCK.acquire(1), Some(Full { limit }));
    client.expect(&mut bench, JOBS.claim(1, TIME), Some(Full { limit }));
    other.expect(&mut bench, LOCK.acquire(1), None);

    assert_eq!(bench.node.lock(&LOCK).holders().count(), 2);
    let jobs = Vec::from_iter(bench.node.jobs(&JOBS).claimed(claims[0]));
    assert!(jobs.len() as u64 == limit && jobs.iter().all(|job| job.value == Ok(1)), "{jobs:?}");
    other.expect(&mut bench, JOBS.complete(jobs[0].receipt), Some(NoRight));
    assert_eq!(client.call(&mut bench, JOBS.complete(jobs[0].receipt)), Ok(true));

    // A claim that the member has not applied yet may be that of anybody.
    let peer = bench.connect_with_session(&rights);
    let release = |claim: u64| format!("[Command jobs [Jobs [Release {claim}]]]");
    bench.answer(peer, &release(bench.applied()));
    assert_eq!(bench.call(peer, &release(bench.applied() + 1)), "[NotExecuted [Denied [NoRight]]]");
    bench.finish();
}

/// Entries must end no later than those of the handle in the right.
fn expiries(rng: &mut Rng) {
    let mut bench = GatewayBench::new();
    let lease = bench.on_member(Leases::<u8>::new("leases").open(0, TIME));
    let ticks = rng.between(10, 1_000);
    let [short, long] = [ticks, ticks + 1].map(|ticks| MAP.expires_after(Ticks::new(ticks)));
    let handles = [MAP, short, long, MAP.owned(), MAP.owned_by(lease)];
    // By the handle in the right, the handles that the client may use.
    let permitted: [&[usize]; 5] = [&[0, 1, 2, 3], &[1], &[1, 2], &[3], &[4]];

    for (own, right) in handles.iter().enumerate() {
        let mut client = BenchClient::new(Rights::user("ada").write(right, MANY).add(right, MANY));
        for (used, handle) in handles.iter().enumerate() {
            let denial = (!permitted[own].contains(&used)).then_some(NoRight);
            client.expect(&mut bench, handle.set((0, 0), 1), denial);
            client.expect(&mut bench, handle.add((0, 0), 1), (used != own).then_some(NoRight));
        }
    }
    bench.finish();
}

/// Keys and values must decode with the types in the right.
fn types(_: &mut Rng) {
    let mut bench = GatewayBench::new();
    let rights = Rights::user("ada")
        .write(&Map::<u64, u64, Cbor>::new("map"), MANY)
        .push(&Queue::<u64, Cbor>::new("queue"), MANY)
        .push(&Jobs::<u64, Cbor>::new("jobs"), MANY)
        .lock(&Lock::<u64, Cbor>::new("lock"), MANY)
        .publish(&Emitter::<u64, (), Cbor>::new("emitter"))
        .push(&Queue::<serde_json::Value, Cbor>::new("any"), MANY);
    let mut client = BenchClient::new(rights);
    let map = Map::<Vec<u8>, Vec<u8>, Raw>::new("map");

    // A number, and a text.
    for (bytes, denial) in [(vec![7], None), (vec![0x60], Some(WrongType))] {
        client.expect(&mut bench, map.set(vec![1], &bytes), denial);
        client.expect(&mut bench, map.set(&bytes, vec![1]), denial);
        client.expect(&mut bench, Queue::<Vec<u8>, Raw>::new("queue").push(&bytes), denial);
        client.expect(&mut bench, Jobs::<Vec<u8>, Raw>::new("jobs").push(&bytes), denial);
        client.expect(&mut bench, Lock::<Vec<u8>, Raw>::new("lock").acquire(&bytes), denial);
        client.expect(
            &mut bench,
            Emitter::<Vec<u8>, Vec<u8>, Raw>::new("emitter").notify("event", &bytes),
            denial,
        );
    }

    // A key in a longer form, and nested arrays.
    client.expect(&mut bench, map.set(vec![24, 1], vec![1]), Some(WrongType));
    for (depth, denial) in [(20, None), (100, Some(WrongType))] {
        let nested = [vec![0x81; depth], vec![0]].concat();
        client.expect(&mut bench, Queue::<Vec<u8>, Raw>::new("any").push(nested), denial);
    }
    bench.finish();
}

/// The first write gives a collection the shape in the right. Calls that state another shape fail.
fn shapes(_: &mut Rng) {
    let mut bench = GatewayBench::new();
    let mut client = BenchClient::new(Rights::user("ada").write(&MAP, MANY).push(&QUEUE, MANY));
    let mut program = BenchClient::new(trusted());
    let other_map = Map::<(u8, u64), bool, Postcard>::new("map");
    let other_queue = Queue::<bool, Postcard>::new("queue");

    client.expect(&mut bench, other_queue.push(true), Some(WrongType));
    client.expect(&mut bench, Queue::<Vec<u8>, Raw>::new("queue").push(vec![1]), None);
    client.expect(
        &mut bench,
        Map::<Vec<u8>, Vec<u8>, Raw>::new("map").set(vec![1, 1], vec![1]),
        None,
    );
    client.expect(&mut bench, other_map.delete((1, 1)), Some(WrongType));
    client.expect(&mut bench, MAP.read((1, 1)), None);
    program.expect(&mut bench, MAP.set((1, 2), 1), None);

    let mut transaction = Transaction::new();
    transaction.add(MAP.delete((1, 2)));
    transaction.add(other_queue.push(true));
    for failure in [
        client.call(&mut bench, other_map.read((1, 1))).err(),
        program.call(&mut bench, other_map.read((1, 1))).err(),
        program.call(&mut bench, other_map.set((1, 1), true)).err(),
        program.call(&mut bench, other_queue.push(true)).err(),
        program.call(&mut bench, transaction.commit()).err(),
    ] {
        assert_eq!(failure, Some(Failure::Refused(Refusal::OtherShape)));
    }

    program.expect(&mut bench, MAP.follow(), None);
    let found = program.view(&bench).map(&other_map).get((1, 1));
    assert_eq!(found, bench.node.map(&other_map).get((1, 1)));
    bench.finish();
}
