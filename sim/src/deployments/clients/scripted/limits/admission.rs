//! Who gets a connection, on which terms, and for how long.

use hamok::clients::{GatewayInput, Goodbye};
use hamok::embedding::Bootstrap;
use hamok::results::Denial;
use hamok::{NodeId, Ticks};

use super::bench::{GatewayBench, MAP, POP, SECOND, SYNC, TICK, limited, read, trusted};
use crate::deployments::clients::protocol::{Item, field};
use crate::deployments::scripted::runner::tests;
use crate::setup::Rng;

tests! {
    seeds: 3;
    most_clients,
    most_anonymous,
    greetings,
    terms,
    ends_of_rights,
    reused_numbers,
    unavailable_members,
    busy_member,
}

/// An eighth of the connections is for trusted clients. The oldest anonymous connection makes room.
fn most_clients(rng: &mut Rng) {
    let most = rng.between(16, 30) as usize;
    let mut bench = GatewayBench::with(|_, settings| settings.max_clients = most);
    for user in 0..most - most / 8 {
        bench.connect(&limited(&user.to_string(), |_| {}));
    }
    let late = bench.admit(&limited("late", |_| {}));
    bench.expect_goodbye(late, Goodbye::Denied(Denial::TooMany));

    let idle = bench.open();
    for _ in 1..most / 8 {
        bench.connect(&trusted());
    }
    bench.expect_open(idle);
    bench.connect(&trusted());
    bench.expect_goodbye(idle, Goodbye::Overloaded);
    let surplus = bench.open();
    bench.expect_goodbye(surplus, Goodbye::Overloaded);

    bench.close(0);
    bench.connect(&limited("late", |_| {}));
    bench.finish();
}

/// The program checks 64 tokens at a time, and 4,096 connections can wait.
fn most_anonymous(rng: &mut Rng) {
    let mut bench = GatewayBench::new();
    for _ in 0..67 {
        bench.greet();
    }
    assert_eq!(bench.checks, Vec::from_iter(0..64));

    bench.pass(SECOND * rng.between(0, 2) as u32);
    bench.close(64);
    bench.authorize(0, Some(trusted()));
    assert_eq!(bench.checks[62..], [63, 65]);

    for _ in 65..4_096 {
        bench.open();
    }
    bench.expect_open(1);
    bench.open();
    bench.expect_goodbye(1, Goodbye::Overloaded);
    bench.finish();
}

/// A greeting has an order, a size and a time.
fn greetings(rng: &mut Rng) {
    let mut bench = GatewayBench::new();
    for (messages, reason) in [
        ("[Hello [2 3] token]", Goodbye::Incompatible),
        ("[Ping 1]", Goodbye::Malformed),
        ("[Resume 0 [] null]", Goodbye::Malformed),
        ("[Hello [1] token] [Hello [1] token]", Goodbye::Malformed),
        ("[Piece 'x' false]", Goodbye::Malformed),
        ("[Hello [1 2] token] [Piece 'x' false]", Goodbye::Malformed),
        ("[Hello [1 2] token] [Renew token]", Goodbye::Malformed),
        ("[Other]", Goodbye::Malformed),
    ] {
        let peer = bench.open();
        bench.send(peer, messages);
        bench.expect_goodbye(peer, reason);
    }

    let refused = bench.greet();
    bench.authorize(refused, None);
    bench.expect_goodbye(refused, Goodbye::Unauthorized);
    let long = bench.open();
    bench.send_padded(long, "Hello [1] token", 12_289);
    bench.expect_goodbye(long, Goodbye::Malformed);

    let welcomed = bench.admit(&trusted());
    let slow = bench.open();
    bench.accept(GatewayInput::Authenticated(slow as u64, Some(trusted())));
    let silent = bench.open();
    let delay = rng.between(0, 4) as u32;
    bench.pass(delay * SECOND);
    bench.send_padded(slow, "Hello [2 1] token", 12_288);

    // Frames extend neither the time until the check, nor that of the check.
    for second in delay..=delay + 6 {
        for (peer, limit, reason) in
            [(silent, 5, Goodbye::TimedOut), (slow, delay + 5, Goodbye::Unavailable)]
        {
            if second <= limit {
                bench.send(peer, "");
                bench.expect_open(peer);
            } else if second == limit + 1 {
                bench.expect_goodbye(peer, reason);
            }
        }
        bench.pass(SECOND);
    }

    bench.send_padded(welcomed, "Resume 0 [] null", 13_000);
    bench.answer(welcomed, SYNC);
    bench.finish();
}

/// The terms state the limits that apply.
fn terms(rng: &mut Rng) {
    let lease_seconds = *rng.pick(&[1, 15, 80_000, 100_000]);
    let timeout = rng.between(30, 90);
    let window = *rng.pick(&[4, 100]);
    let mut bench = GatewayBench::with(|config, settings| {
        settings.lease_time = lease_seconds * SECOND;
        config.request_timeout = Ticks::new(timeout);
        config.sessions.window = window;
        config.max_pending_requests = window;
    });

    let lease = u64::from(20 * lease_seconds).clamp(50, 20 * 86_400);
    for (rights, limits) in [
        (trusted(), [window, 1 << 20, 16 << 20]),
        (limited("ada", |_| {}), [window.min(16), 16 << 10, 16 << 10]),
    ] {
        let peer = bench.connect(&rights);
        let welcome = bench.peers[peer].take("Welcome");
        let terms =
            Vec::from_iter(welcome[0][field::WELCOME_TERMS].items().iter().map(Item::number));
        assert_eq!(terms[2..5], [TICK.as_nanos() as u64, timeout, lease]);
        assert_eq!(terms[5..], limits);
    }
    bench.finish();
}

/// Rights end at their time, or with a revocation. That also concerns the tokens that are being checked.
fn ends_of_rights(rng: &mut Rng) {
    let mut bench = GatewayBench::new();
    let ada = limited("ada", |_| {});
    let bob = limited("bob", |_| {});
    let validity = rng.between(1, 9) as u32 * SECOND + 2 * TICK;
    let active = bench.connect(&ada.clone().valid_for(validity));
    let idle = bench.connect(&trusted().valid_for(validity));
    bench.pass(validity - TICK);
    bench.answer(active, SYNC);
    bench.expect_open(idle);
    bench.pass(TICK);
    assert_eq!(bench.call(active, SYNC), Item::Null);
    bench.expect_goodbye(active, Goodbye::Expired);
    bench.pass(SECOND);
    bench.expect_goodbye(idle, Goodbye::Expired);

    let revoked = bench.connect(&ada);
    bench.connect(&bob);
    let of_ada = bench.greet();
    let of_bob = bench.greet();
    bench.accept(GatewayInput::Disconnect("ada".into()));
    bench.expect_goodbye(revoked, Goodbye::Expired);

    bench.pass(rng.between(1, 4) as u32 * SECOND);
    bench.accept(GatewayInput::Disconnect("eve".into()));
    bench.authorize(of_bob, Some(bob));
    bench.authorize(of_ada, Some(ada.clone()));
    bench.expect_goodbye(of_ada, Goodbye::Expired);
    bench.connect(&ada);
    bench.finish();
}

/// A connection with the number of a former one gets neither its replies nor its rights.
fn reused_numbers(rng: &mut Rng) {
    let mut bench = GatewayBench::new();
    let former = bench.connect_with_session(&trusted());
    bench.withholds = true;
    bench.post(former, &read("secret"));
    bench.post(former, POP);
    bench.send(former, "[Ping 1]");
    if rng.chance(500_000) {
        bench.close(former);
    }

    bench.peers.clear();
    let second = bench.greet();
    bench.release();
    assert_eq!(bench.gateway.status().waiting_bytes, 0, "replies wait for another client");

    bench.peers.clear();
    let third = bench.greet();
    bench.authorize(second, Some(trusted()));
    bench.expect_goodbye(third, Goodbye::Unavailable);

    bench.peers.clear();
    bench.connect(&trusted());
    bench.finish();
}

/// A member without a group, or one that has stopped, sends its clients to another member.
fn unavailable_members(_: &mut Rng) {
    let peers = [1, 2, 3].map(NodeId::new).into();
    let mut bench =
        GatewayBench::with(|config, _| config.bootstrap = Bootstrap::Discover { peers });
    let early = bench.admit(&trusted());
    bench.expect_goodbye(early, Goodbye::Unavailable);
    bench.finish();

    let mut bench = GatewayBench::new();
    let calling = bench.connect(&trusted());
    let pinging = bench.connect(&trusted());
    bench.on_member(hamok::embedding::stop());
    bench.post(calling, SYNC);
    bench.send(pinging, "[Ping 1]");
    bench.expect_goodbye(calling, Goodbye::Unavailable);
    bench.expect_goodbye(pinging, Goodbye::Unavailable);
    bench.finish();
}

/// A member whose own commands exceed its limit of pending requests still serves its clients.
fn busy_member(rng: &mut Rng) {
    let limit = rng.between(2, 8);
    let mut bench = GatewayBench::with(|config, _| config.max_pending_requests = limit);
    let client = bench.connect(&trusted());

    let (write, _) = MAP.set("key".to_owned(), "value".to_owned()).into_parts().unwrap();
    let mut writes = vec![write.clone().while_busy(); limit as usize + 2];
    writes.push(write);
    bench.post_on_member(writes);
    let read = bench.post(client, SYNC);
    bench.send(client, "[Ping 1]");

    bench.expect_open(client);
    assert_eq!(bench.peers[client].take("Pong").len(), 1);
    assert_eq!(bench.outcome(read).name(), "Done");
    assert_eq!(bench.node.status().counters.refused_busy, 1, "the member's last write has no room");
    bench.finish();
}
