//! Tokens that are renewed, expire, are revoked, or belong to another user.

use hamok::{Collection, Failure, NotExecuted, Unknown};

use super::script::{CALL_TIME, FILES, NEWS, SECOND, TODOS, any_rights};
use super::stage::{Check, ClientStage};
use crate::deployments::clients::links::Direction;
use crate::deployments::scripted::runner::tests;
use crate::setup::Rng;

tests! {
    seeds: 3;
    unavailable_checks,
    renewals,
    late_renewal,
    revocation,
    other_user,
}

/// A check without a result is no refusal, however long that lasts.
fn unavailable_checks(rng: &mut Rng) {
    let mut stage = ClientStage::connected(any_rights("ada", rng), rng);
    let usual = stage.check;
    stage.check = *rng.pick(&[Check::Hangs, Check::IsUnavailable]);
    stage.reset();
    let call = stage.retry(TODOS.push(1));
    stage.pass(25 * SECOND);

    stage.check = usual;
    assert_eq!(stage.result(&call, stage.return_time() + CALL_TIME), Ok(()));
    stage.expect_reports(&["Disconnected", "Reconnected"]);
}

/// A renewal with equal rights disconnects nothing and loses no event, also during a transfer.
fn renewals(rng: &mut Rng) {
    let seconds = rng.between(20, 40) as u32;
    let mut stage = ClientStage::connected(any_rights("ada", rng).valid_for(seconds * SECOND), rng);
    stage.check = Check::Takes(SECOND * rng.magnitude(1, 490) as u32 / 100);
    let rights = stage.accounts[&stage.token].clone();
    stage.token = "t".repeat(*rng.pick(&[20, 8 << 10]));
    stage.accounts.insert(stage.token.clone(), rights);
    stage.lock();
    stage.member.call(NEWS.subscribe("news", ()));
    stage.call(NEWS.follow(), CALL_TIME);
    stage.call(FILES.follow(), CALL_TIME);
    let mut events = stage.node().emitted(&NEWS);

    stage.member.call(FILES.set(0, "x".repeat(*rng.pick(&[1, 200_000]))));
    let count = u64::from(3 * seconds);
    for number in 0..count {
        stage.member.call(NEWS.publish("news", number));
        stage.pass(SECOND);
    }

    let received = std::iter::from_fn(|| events.try_take()).flatten().map(|event| event.payload);
    assert_eq!(Vec::from_iter(received), Vec::from_iter(0..count));
    assert!((4..=8).contains(&stage.checks), "{} checks in three periods", stage.checks);
    stage.expect_reports(&[]);
}

/// Rights expire on time while their renewal is refused, has no result, or is not supported.
fn late_renewal(rng: &mut Rng) {
    let validity = rng.between(4, 20) as u32 * SECOND;
    let mut stage = ClientStage::connected(any_rights("ada", rng).valid_for(validity), rng);
    match rng.below(4) {
        0 => stage.check = Check::Hangs,
        1 => stage.check = Check::IsUnavailable,
        2 => stage.accounts.clear(),
        _ => {
            stage.is_released = true;
            stage.reset();
            stage.await_ready(stage.connection_time());
            stage.expect_reports(&["Disconnected", "Reconnected"]);
            stage.check = Check::Hangs;
        }
    }

    // The rights have begun before the client was ready.
    let end = stage.now + validity;
    stage.link().may_end = true;
    stage.call(TODOS.push(1), CALL_TIME);
    stage.pass(end - stage.line.latency - stage.now);
    stage.retry(TODOS.push(2));
    stage.pass(2 * SECOND);
    assert_eq!(stage.todos(), [1], "a call runs after the end of its rights");
    stage.reports.truncate(1);
    stage.expect_reports(&["Disconnected"]);
}

/// `disconnect_user` wins over a check that has begun before it, for a renewal and for a new connection.
fn revocation(rng: &mut Rng) {
    let mut stage = ClientStage::connected(any_rights("ada", rng).valid_for(20 * SECOND), rng);
    stage.call(TODOS.push(1), CALL_TIME);
    stage.check = Check::Takes(2 * SECOND);
    if rng.chance(500_000) {
        stage.reset();
    }
    stage.until(20 * SECOND, "the next check", &|stage| stage.checks == 2);
    stage.pass_up_to(1, rng);

    stage.accounts.clear();
    stage.disconnect_user("ada");
    let call = stage.retry(TODOS.push(2));
    assert!(stage.result(&call, 16 * SECOND + stage.return_time()).is_err());
    assert_eq!(stage.todos(), [1]);
    stage.expect_reports(&["Disconnected", "Refused(Unauthorized)"]);
}

/// No call of a user runs with the rights of the next one, wherever it waits.
fn other_user(rng: &mut Rng) {
    let mut stage = ClientStage::connected(any_rights("ada", rng).valid_for(30 * SECOND), rng);
    stage.call(TODOS.push(1), CALL_TIME);
    stage.token = "of bob".into();
    stage.accounts.insert(stage.token.clone(), any_rights("bob", rng));

    let mut sent = None;
    if rng.chance(500_000) {
        stage.silence(Direction::ToGateway);
        sent = Some(stage.retry(TODOS.push(2)));
    } else {
        // The renewal finds the other user.
        stage.link().may_end = true;
    }
    stage.await_disconnection(32 * SECOND);

    // Beyond 1,024 calls, they wait in the application layer.
    let read = stage.retry(FILES.read(0));
    let count = if rng.chance(200_000) { 1_100 } else { 3 };
    let unsent = Vec::from_iter((0..count).map(|_| stage.retry(TODOS.push(3))));
    stage.await_ready(stage.connection_time());

    let ended = Some(Failure::NotExecuted(NotExecuted::UserChanged));
    assert_eq!(stage.result(&read, SECOND).err(), ended);
    for call in &unsent {
        assert_eq!(stage.result(call, SECOND).err(), ended);
    }
    if let Some(sent) = sent {
        assert_eq!(stage.result(&sent, SECOND), Err(Failure::Unknown(Unknown::UserChanged)));
    }

    stage.call(TODOS.push(4), CALL_TIME);
    assert_eq!(stage.todos(), [1, 4]);
    stage.expect_reports(&["Disconnected", "UserChanged", "Reconnected"]);
}
