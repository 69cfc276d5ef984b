//! What a client gets and keeps when it returns, also with other rights.

use hamok::clients::Rights;
use hamok::{Map, Queue};

use super::bench::{
    ACQUIRE, GatewayBench, LOCK, MANY, MAP, QUEUE, SYNC, TICK, TOO_MANY, follow, limited, trusted,
    value, within,
};
use crate::deployments::clients::protocol::field;
use crate::deployments::scripted::runner::tests;
use crate::setup::Rng;

tests! {
    seeds: 3;
    missed_changes,
    follows,
    leases,
    a_follower_of_events_resumes_while_the_calls_of_the_member_fill_its_session,
}

/// A client gets the missed changes if they are at most half of what may wait, and otherwise the contents.
fn missed_changes(rng: &mut Rng) {
    let mut bench = GatewayBench::new();
    bench.on_member(MAP.build_index());
    let reader = bench.connect(&trusted());
    bench.answer(reader, &follow("a"));
    let resume = format!("{} [[map 'a'] [map 'aa'] [queue '']] null", bench.applied());
    for _ in 0..rng.between(2, 6) {
        bench.store("aa", rng.between(100, 900));
        bench.store("b", 500);
    }
    bench.pass(TICK);
    let changes = bench.peers[reader].take("Change");
    let bytes = bench.peers[reader].change_bytes as u32;

    let peer = bench.resume(&limited("ada", |limits| limits.waiting_bytes = 2 * bytes), &resume);
    assert_eq!(bench.peers[peer].take("Change"), changes);
    assert_eq!(bench.peers[peer].take("Contents").len(), 0);
    bench.close(peer);

    let peer =
        bench.resume(&limited("ada", |limits| limits.waiting_bytes = 2 * bytes - 1), &resume);
    assert_eq!(bench.peers[peer].take("Change").len(), 0);
    assert_eq!(bench.peers[peer].take("Contents").len(), 3);
    assert_eq!(bench.gateway.status().reloads, 1);

    // After imports without events, the next update has the contents of each follow of those collections once.
    bench.stall(peer);
    bench.on_member(QUEUE.push(value(1)));
    for _ in 0..2 {
        let export = bench.node.map(&MAP).export().expect("it is a map");
        bench.on_member(MAP.import(&export, false).expect("it is of this map"));
    }
    bench.peers[peer].is_stalled = false;
    bench.confirm(peer);
    bench.pass(TICK);
    assert_eq!(bench.peers[peer].take("Contents").len(), 2);
    let peer = bench.resume(&trusted(), &resume);
    assert_eq!(bench.peers[peer].take("Contents").len(), 2);
    bench.finish();
}

/// A limited client keeps the follows that its rights and limits permit, and gets nothing of the others.
fn follows(rng: &mut Rng) {
    let mut bench = GatewayBench::new();
    bench.on_member(MAP.build_index());
    let before = bench.applied();
    let write_all = |bench: &mut GatewayBench| {
        for key in ["a1", "a2", "b"] {
            bench.store(key, bench.applied());
        }
        bench.on_member(QUEUE.push(value(1)));
    };
    write_all(&mut bench);

    // The right to the name of the queue is for another kind.
    let rights =
        Rights::user("ada").read(&Map::<u8, u8>::new("queue")).read(&Queue::<u8>::new("other"));
    let rights = within(rights.read(&MAP), "a").configure(|limits| limits.follows = 2);
    let forbidden = *rng.pick(&["[map '']", "[map 'b']", "[lock '']"]);
    let follows = format!("[{forbidden} [map 'a1'] [map 'a1'] [queue ''] [map 'a2']]");
    let peer = bench.resume(&rights, &format!("{before} {follows} null"));
    let ended = [&format!("[Unfollowed {forbidden}]"), "[Unfollowed [map 'a2']]"];
    assert_eq!(bench.peers[peer].take("Unfollowed"), ended);
    assert_eq!(bench.peers[peer].take("Contents").len(), 2);

    write_all(&mut bench);
    bench.answer(peer, SYNC);
    assert_eq!(bench.peers[peer].take("Change").len(), 2);

    let export = bench.node.queue(&QUEUE).export().expect("it is a queue");
    bench.on_member(QUEUE.import(&export, false).expect("it is of this queue"));
    bench.answer(peer, SYNC);
    assert_eq!(bench.peers[peer].take("Unfollowed"), ["[Unfollowed [queue '']]"]);
    assert_eq!(bench.peers[peer].take("Item").len(), 0);
    bench.finish();
}

/// A limited connection has one lease. Only its user keeps and renews it, while the rights cover what it owns.
fn leases(rng: &mut Rng) {
    let mut bench = GatewayBench::new();
    let mut last = bench.connect_with_session(&limited("ada", |_| {}));
    let opening = bench.post(last, "[OpenOwnLease]");
    bench.post(last, SYNC);
    assert_eq!(bench.call(last, "[OpenOwnLease]"), TOO_MANY);
    assert_eq!(bench.call(last, "[OpenOwnLease]"), TOO_MANY);
    let lease = bench.outcome(opening)[field::DONE_INDEX].number();
    bench.answer(last, ACQUIRE);
    bench.answer(last, "[Command map [ExpiringMap [WithOwner null] [Set [['key' 'v']]]]]");

    let with_lock = || Rights::user("ada").lock(&LOCK, MANY);
    for (rights, keeps) in [
        (limited("bob", |_| {}), false),
        (Rights::user("ada").write(&MAP, MANY), false),
        (with_lock().read(&MAP), false),
        (within(with_lock().write(&MAP, MANY), "x"), false),
        (within(with_lock().write(&MAP, MANY), "k"), true),
        (trusted(), true),
    ] {
        let peer = bench.admit(&rights);
        bench.send(peer, &format!("[Resume 0 [] {lease}] [Ping 1]"));
        let expected = keeps.then_some(lease);
        assert_eq!(bench.peers[peer].lease, expected, "{rights:?}");
        assert_eq!(
            bench.peers[peer].take("Pong")[0][field::PONG_RENEWED][field::RENEWED_LEASE].optional(),
            expected,
            "{rights:?}"
        );
        assert_eq!(bench.peers[peer].take("Holdings").len(), if keeps { 2 } else { 0 });

        bench.close(if keeps { std::mem::replace(&mut last, peer) } else { peer });
        assert_eq!(bench.gateway.status().leases, 1);
    }

    let reader = bench.connect(&Rights::user("eve").read(&MAP).push(&QUEUE, MANY));
    assert_eq!(bench.call(reader, "[OpenOwnLease]"), "[NotExecuted [Denied [NoRight]]]");

    let peer = bench.connect_with_session(&limited("bob", |_| {}));
    for _ in 0..rng.between(2, 3) {
        bench.answer(peer, "[OpenOwnLease]");
        assert_eq!(bench.gateway.status().leases, 2);
        bench.answer(peer, "[Process [End]]");
        assert_eq!(bench.peers[peer].lease, None);
    }
    bench.finish();
}

/// A client waits only two seconds for its first update. So the relay cannot try again with each sweep.
fn a_follower_of_events_resumes_while_the_calls_of_the_member_fill_its_session(_: &mut Rng) {
    let mut bench = GatewayBench::with(|config, _| {
        config.max_pending_requests = 1;
        config.sessions.window = 1;
    });
    bench.on_member(hamok::Emitter::<()>::new("news").subscribe("any", ()));
    let peer = bench.admit(&trusted());

    bench.withholds = true;
    bench.send(peer, "[Resume 0 [[news '']] null]");
    bench.release_behind(hamok::sync());
    assert_eq!(bench.count_withheld(), 1, "the relay subscribes");
    assert_eq!(bench.node.status().counters.refused_busy, 0);

    bench.release_behind(QUEUE.push(value(1)));
    assert_eq!(bench.node.status().counters.refused_busy, 1, "the session is full");

    bench.release();
    bench.tick();
    assert_eq!(bench.peers[peer].take("End").len(), 1, "the first update needs no sweep");
}
