//! Servers that are slow to admit, frozen, stopped or replaced.

use std::time::Duration;

use hamok::Collection;
use hamok::clients::GatewayInput;

use super::script::{CALL_TIME, FILES, SECOND, TODOS, any_rights, limited};
use super::stage::{BALANCER, Check, ClientStage, Promise, SERVERS, Server};
use crate::deployments::scripted::runner::tests;
use crate::setup::Rng;

tests! {
    seeds: 3;
    slow_checks,
    frozen_server,
    long_outage,
    backlog,
    replaced_servers,
}

/// A token of up to 8 KiB, whose check takes up to its limit, needs one attempt.
fn slow_checks(rng: &mut Rng) {
    let rights = any_rights("ada", rng);
    let mut stage = ClientStage::new(&SERVERS[..=rng.below(3)], rights.clone(), rng);
    stage.token = "t".repeat(*rng.pick(&[20, 900, 8 << 10]));
    stage.accounts.insert(stage.token.clone(), rights);

    stage.check = Check::Takes(Duration::from_millis(*rng.pick(&[2_500, 4_000, 4_990])));
    let time = 5 * SECOND + stage.connection_time() + stage.line.time_of(stage.token.len());
    stage.await_ready(time);

    stage.lock();
    stage.promise = Promise::Lease;
    stage.pass_up_to(3, rng);
    stage.reset();
    stage.await_ready(time);
    stage.pass(10 * SECOND);
}

/// One address leads to a frozen server again and again. The client keeps its lease.
fn frozen_server(rng: &mut Rng) {
    let mut stage = ClientStage::new(&[BALANCER], any_rights("ada", rng), rng);
    stage.routes.push_back(1);
    stage.await_ready(stage.connection_time());
    stage.lock();
    stage.pass_up_to(6, rng);

    // Fewer attempts fit into the TTL on a long line, or if the silence looks like a slow check of the token.
    let state = *rng.pick(&[Server::Frozen, Server::Frozen, Server::Mute]);
    let is_near = stage.line.latency <= Duration::from_millis(25);
    let misses = match state {
        Server::Frozen if is_near => 6,
        Server::Mute if is_near => 2,
        Server::Frozen | Server::Mute | Server::Running | Server::Stopped => 1,
    };
    stage.routes.resize(misses, 1);
    stage.promise = Promise::Lease;
    stage.set_server(1, state);
    stage.pass(25 * SECOND);
    stage.await_ready(Duration::ZERO);
}

/// After any outage, a client with something to do or to lose returns within seconds. An idle one backs off.
fn long_outage(rng: &mut Rng) {
    let mut stage = ClientStage::connected(any_rights("ada", rng), rng);
    stage.is_released = rng.chance(200_000);
    stage.promise = Promise::Nothing;
    let need = *rng.pick(&[Need::Lock, Need::Follow, Need::EarlyCall, Need::LateCall]);
    match need {
        Need::Lock => stage.lock(),
        Need::Follow => stage.call(FILES.follow(), CALL_TIME),
        Need::EarlyCall | Need::LateCall => {}
    }

    stage.set_servers(*rng.pick(&[Server::Stopped, Server::Frozen]));
    let mut call = (need == Need::EarlyCall).then(|| stage.retry(TODOS.push(1)));
    stage.pass(40 * SECOND);
    stage.attempts.clear();
    stage.pass(60 * SECOND);
    let attempts = stage.attempts.len();
    let most = if need == Need::LateCall { 20 } else { 200 };
    stage.require(attempts <= most, format_args!("{need:?} has {attempts} attempts in a minute"));

    stage.set_servers(Server::Running);
    if need == Need::LateCall {
        call = Some(stage.retry(TODOS.push(1)));
    }
    stage.until(stage.return_time(), &format!("a return for {need:?}"), &ClientStage::is_ready);
    if let Some(call) = call {
        assert_eq!(stage.result(&call, CALL_TIME), Ok(()));
        assert_eq!(stage.todos(), [1]);
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Need {
    Lock,
    Follow,
    EarlyCall,
    LateCall,
}

/// The calls of a user who was offline exceed the burst of its rate. All run in order, and delay no ping.
fn backlog(rng: &mut Rng) {
    let rate = *rng.pick(&[5, 10, 100]);
    let mut stage =
        ClientStage::connected(limited("ada").configure(|limits| limits.rate = rate), rng);
    stage.lock();
    stage.promise = Promise::Lease;
    stage.reset();

    let count = 2 * rate + rng.between(50, 150) as u32;
    let calls = Vec::from_iter((0..u64::from(count)).map(|todo| stage.retry(TODOS.push(todo))));
    stage.await_ready(stage.connection_time());

    // A limited client has 16 commands under way.
    let per_call = SECOND / rate + stage.line.latency / 8 + stage.line.time_of(200);
    let end = stage.now + CALL_TIME + count * per_call;
    for call in &calls {
        assert_eq!(stage.result(call, end - stage.now), Ok(()));
    }
    assert_eq!(stage.todos(), Vec::from_iter(0..u64::from(count)));
}

/// Each server is replaced by one at a new address. The client follows them, and forgets the former addresses.
fn replaced_servers(rng: &mut Rng) {
    let mut stage = ClientStage::new(&SERVERS[..1], any_rights("ada", rng), rng);
    let advertise = |stage: &mut ClientStage, old: usize| {
        let addresses = vec![SERVERS[old].into(), SERVERS[old + 1].into()];
        stage.member.accept(stage.now, GatewayInput::Advertise(addresses));
    };
    advertise(&mut stage, 0);
    stage.await_ready(stage.connection_time());
    stage.lock();
    stage.promise = Promise::Lease;

    for old in 0..SERVERS.len() - 1 {
        advertise(&mut stage, old);
        stage.pass(2 * SECOND);
        stage.pass_up_to(3, rng);
        stage.set_server(old, Server::Stopped);
        stage.await_disconnection(CALL_TIME);
        stage.await_ready(stage.return_time());

        let mut expected = vec![SERVERS[0], SERVERS[old], SERVERS[old + 1]];
        expected.dedup();
        assert_eq!(stage.client.addresses, expected);
    }
}
