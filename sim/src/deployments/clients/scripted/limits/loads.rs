//! How many requests a gateway makes while its node does not reply, and in which order.

use hamok::clients::{Gateway, Goodbye};
use hamok::embedding::{Input, Request};

use super::bench::{BUSY, GatewayBench, POP, SECOND, SYNC, follow, limited, read, remove, trusted};
use crate::deployments::clients::protocol::field;
use crate::deployments::scripted::runner::tests;
use crate::setup::Rng;

tests! {
    seeds: 3;
    pending_calls,
    pending_bytes,
    waiting_calls,
    abandoned_calls,
    pings,
}

const PUBLISH: &str = "[Publish [emitter 'event' 'v' true]]";
const REMOTE_READ: &str = "[RemoteRead [remote [Len] false]]";

/// Limited and trusted clients have separate numbers of pending calls. Connections take turns.
fn pending_calls(rng: &mut Rng) {
    let mut bench = GatewayBench::new();
    let users = ["ada", "bob", "eve"].map(|user| bench.connect(&limited(user, |_| {})));
    let programs = [(); 2].map(|()| bench.connect(&trusted()));
    bench.withholds = true;

    let mut calls = bench.post_many(users[0], SYNC, 256);
    assert_eq!(bench.call(users[0], SYNC), BUSY);
    calls.extend(bench.post_many(users[1], SYNC, rng.between(100, 120)));
    calls.extend(bench.post_many(users[2], SYNC, 160));
    assert_eq!(bench.count_withheld(), 512);

    calls.extend(bench.post_many(programs[0], SYNC, 1_000));
    calls.extend(bench.post_many(programs[1], &read("key"), rng.between(33, 60)));
    assert_eq!(bench.count_withheld(), 512 + 1_024);

    bench.release();
    assert_eq!(bench.count_done(&calls), calls.len() as u64);
    assert_eq!(bench.gateway.status().calls, calls.len() as u64 + 1);

    bench.withholds = true;
    bench.post_many(programs[0], SYNC, 40);
    bench.post_many(programs[1], PUBLISH, 20);
    let parties =
        Vec::from_iter(withheld(&mut bench).iter().map(|request| request.demand().waits_for));
    assert_eq!(Vec::from_iter(parties.chunk_by(PartialEq::eq).map(<[_]>::len)), [16, 16, 16, 4, 8]);
    bench.finish();
}

/// The size of the pending calls has a limit, too. Calls that wait for others than the group do not queue up.
fn pending_bytes(rng: &mut Rng) {
    let mut bench = GatewayBench::new();
    let is_trusted = rng.chance(500_000);
    let user = limited("ada", |limits| limits.call_bytes = 1 << 20);
    let peer = bench.connect(&if is_trusted { trusted() } else { user });
    bench.withholds = true;

    let most = if is_trusted { 16 } else { 8 };
    let large = format!("[Publish [emitter 'event' 'x*{}' true]]", (512 << 10) - 12);
    bench.post_many(peer, &large, most);
    assert_eq!(bench.call(peer, PUBLISH), BUSY);
    bench.post(peer, REMOTE_READ);
    bench.post(peer, &read("key"));
    assert_eq!(bench.count_withheld(), most + 2);

    bench.release();
    bench.answer(peer, PUBLISH);
    bench.finish();
}

/// A connection ends if four times as many calls wait as a client may have pending.
fn waiting_calls(rng: &mut Rng) {
    let mut bench = GatewayBench::new();
    let peer = bench.connect(&trusted());
    let follows = rng.between(2, 100);
    bench.post_many(peer, &follow(""), follows);
    bench.post_many(peer, SYNC, 4_097 - follows);
    assert_eq!(bench.gateway.status().clients, 1);

    bench.post(peer, SYNC);
    bench.expect_goodbye(peer, Goodbye::Overloaded);
    bench.finish();
}

/// The gateway cancels the pops of a closed connection, and its calls that may wait for a long time.
fn abandoned_calls(rng: &mut Rng) {
    let mut bench = GatewayBench::new();
    let peers = [(); 2].map(|()| bench.connect_with_session(&trusted()));
    bench.withholds = true;
    for peer in peers {
        for method in [POP, PUBLISH, REMOTE_READ, SYNC, &remove("key")] {
            bench.post(peer, method);
        }
    }
    bench.pass(SECOND);
    assert_eq!(bench.count_withheld(), 10);

    let closed = rng.between(1, 2) as usize;
    for peer in &peers[..closed] {
        bench.close(*peer);
    }
    bench.pass(SECOND);
    assert_eq!(withheld(&mut bench).iter().filter_map(Request::cancelled).count(), 3 * closed);
    bench.finish();
}

/// Each lease has one renewal at a time, and 512 leases have one. All other pings share one read.
fn pings(rng: &mut Rng) {
    let mut bench = GatewayBench::new();
    let owner = bench.connect(&trusted());
    let lease = bench.answer(owner, "[OpenOwnLease]")[field::ANSWER_VALUE].number();
    let watchers = [(); 2].map(|()| bench.connect(&trusted()));
    let count = *rng.pick(&[3, 515]);
    let owners =
        Vec::from_iter((0..count).map(|_| bench.resume(&trusted(), &format!("0 [] {lease}"))));

    bench.withholds = true;
    for &peer in watchers.iter().chain(&owners) {
        bench.send(peer, "[Ping 1]");
    }
    for peer in [watchers[0], owners[0]] {
        bench.send(peer, "[Ping 2] [Ping 3]");
    }
    assert_eq!(bench.count_withheld(), 1 + count.min(512));

    bench.release();
    assert_eq!(bench.peers[watchers[0]].take("Pong"), ["[Pong 1 null]", "[Pong 3 null]"]);
    assert_eq!(bench.peers[watchers[1]].take("Pong"), ["[Pong 1 null]"]);
    let pongs = Vec::from_iter(owners.iter().flat_map(|peer| bench.peers[*peer].take("Pong")));
    assert_eq!(pongs.len() as u64, count + 1);
    assert_eq!(pongs[1], &*format!("[Pong 3 [{lease} 72000]]"));
    bench.finish();
}

fn withheld(bench: &mut GatewayBench) -> Vec<Request> {
    bench.settle();
    let mut requests = Vec::new();
    for input in &bench.withheld {
        if let Input::Request(id, request) = input {
            assert!(Gateway::owns(*id));
            requests.push(request.clone());
        }
    }
    requests
}
