//! The application gets one typed report for each loss, and none without a loss.

use hamok::clients::Rights;
use hamok::results::Denial;
use hamok::{Collection, Failure, NotExecuted, Unknown};
use hamok_app::Missed;

use super::member::Member;
use super::script::{CALL_TIME, FILES, NEWS, SECOND, TODOS, WORK, any_rights, limited};
use super::stage::{ClientStage, Promise, SEAT, Server};
use crate::deployments::clients::links::Direction;
use crate::deployments::scripted::runner::tests;
use crate::setup::Rng;

tests! {
    seeds: 3;
    connection,
    lease,
    rights,
    refusals,
}

/// A lost connection is reported once. So is the return, since published events may have been missed.
fn connection(rng: &mut Rng) {
    let mut stage = ClientStage::connected(any_rights("ada", rng), rng);
    stage.call(NEWS.follow(), CALL_TIME);
    let mut events = stage.node().emitted(&NEWS).with_reconnects();

    for _ in 0..2 {
        stage.is_released = rng.chance(300_000);
        stage.set_servers(*rng.pick(&[Server::Stopped, Server::Frozen]));
        stage.await_disconnection(8 * SECOND);
        stage.expect_reports(&["Disconnected"]);

        stage.pass_up_to(15, rng);
        stage.set_servers(Server::Running);
        stage.await_ready(stage.return_time());
        stage.expect_reports(&["Reconnected"]);
        assert_eq!(events.try_take().and_then(Result::err), Some(Missed::Reconnected));
    }
}

/// A lost lease is reported. One that the application has ended is not.
fn lease(rng: &mut Rng) {
    let mut stage = ClientStage::connected(any_rights("ada", rng), rng);
    stage.is_released = rng.chance(300_000);
    stage.lock();
    stage.promise = Promise::Nothing;
    stage.set_servers(*rng.pick(&[Server::Stopped, Server::Frozen]));
    stage.until(20 * SECOND, "the end of the lease", &|stage| !stage.is_locked());

    stage.set_servers(Server::Running);
    stage.await_ready(stage.return_time());
    stage.expect_reports(&["Disconnected", "LeaseLost", "Reconnected"]);

    stage.guard = None;
    stage.lock();
    stage.guard = None;
    // The model cannot see that an application that winds down hides its locks.
    stage.client.model = None;
    let ending = stage.spawn(async |node| Ok(node.wind_down(CALL_TIME).await));
    assert!(stage.result(&ending, 2 * CALL_TIME).is_ok());
    stage.pass(SECOND);
    stage.expect_reports(&[]);
}

/// With fewer rights, a follow ends and a call is denied. Both reports name their collection.
fn rights(rng: &mut Rng) {
    let mut stage = ClientStage::connected(limited("ada").valid_for(20 * SECOND), rng);
    stage.call(FILES.follow(), CALL_TIME);
    stage.call(NEWS.follow(), CALL_TIME);
    stage.call(NEWS.unfollow(), CALL_TIME);
    let mut changes = stage.node().changes(&FILES);

    stage.accounts.insert(stage.token.clone(), Rights::user("ada").read(&NEWS));
    stage.link().may_end = true;
    if rng.chance(500_000) {
        stage.disconnect_user("ada");
    }
    stage.await_disconnection(22 * SECOND);
    stage.await_ready(stage.connection_time());
    stage.expect_reports(&["Disconnected", "Reconnected", "FollowEnded { collection: \"files\""]);
    let last = std::iter::from_fn(|| changes.try_take()).last();
    assert_eq!(last, Some(Err(Missed::FollowEnded)), "the last item of the stream");

    let call = stage.retry(FILES.read(0));
    let denied = Failure::NotExecuted(NotExecuted::Denied(Denial::NoRight));
    assert_eq!(stage.result(&call, CALL_TIME), Err(denied));
    stage.expect_reports(&["Denied { collection: Some(\"files\")"]);
}

/// After 10 s of refusals, all waiting work gets an error. The client keeps trying.
fn refusals(rng: &mut Rng) {
    let mut stage = ClientStage::connected(any_rights("ada", rng), rng);
    stage.is_released = rng.chance(300_000);
    stage.member.call(SEAT.acquire(()));
    stage.call(FILES.follow(), CALL_TIME);
    let mut changes = stage.node().changes(&FILES);
    let worker = stage.spawn(async |node| node.work(&WORK, async |_| Ok::<(), String>(())).await);
    let locker = stage.spawn(async |node| node.lock(&SEAT, ()).await.map(drop));
    stage.pass(CALL_TIME);

    stage.silence(Direction::ToClient);
    let sent = stage.retry(TODOS.push(1));
    stage.await_disconnection(8 * SECOND);
    let unsent = stage.retry(TODOS.push(2));

    let token = stage.token.clone();
    let reason = *rng.pick(&["WrongGroup", "Unauthorized", "TokenTooLong"]);
    match reason {
        "WrongGroup" => stage.member = Member::new(2, stage.now),
        "Unauthorized" => stage.token = "replaced".into(),
        _ => stage.token = "t".repeat(12_001),
    }
    stage.pass(10 * SECOND);
    assert_eq!(*unsent.borrow(), None, "a call ends before 10 s of refusals");

    let result = stage.result(&unsent, stage.return_time());
    assert_eq!(result, Err(Failure::NotExecuted(NotExecuted::ClientRefused)));
    assert_eq!(stage.result(&sent, SECOND), Err(Failure::Unknown(Unknown::ClientRefused)));
    assert!(stage.result(&worker, SECOND).is_err());
    assert!(stage.result(&locker, SECOND).is_err());
    assert!(matches!(changes.try_take(), Some(Err(Missed::Refused(_)))), "a stream keeps waiting");

    let later = stage.retry(TODOS.push(3));
    assert_eq!(stage.result(&later, stage.return_time()), result);
    stage.reports.dedup();
    stage.expect_reports(&["Disconnected", &format!("Refused({reason})")]);

    if reason != "WrongGroup" {
        stage.token = token;
        stage.await_ready(stage.return_time());
        stage.call(TODOS.push(4), CALL_TIME);
        assert_eq!(stage.todos(), [1, 4]);
    }
}
