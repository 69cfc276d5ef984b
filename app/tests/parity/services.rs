//! Results of jobs, for a member and for a client.

use std::pin::pin;
use std::time::Duration;

use futures_util::future::{Either, join_all, select};
use hamok::clients::{AtMost, Rights};
use hamok::{Collection, Denial, Failure, Jobs, NotExecuted, Service, Transaction};
use hamok_app::{AskError, Job};

use crate::group::Group;

const TEXTS: Service<usize, String> = Service::new(Jobs::new("texts").with_max_attempts(1));

fn user() -> Rights {
    Rights::user("ada").push(TEXTS.jobs(), AtMost(1_000))
}

/// Runs a future while the member answers each job with a text of that length.
fn with_worker<R>(group: &mut Group, future: impl Future<Output = R>) -> R {
    let member = group.member.clone();
    let worker = member.answer(&TEXTS, async |job: Job<usize>| {
        if job.value == 1 {
            let mut transaction = Transaction::new();
            transaction.add(TEXTS.complete(job.receipt, "in a transaction"));
            member.retry(transaction.commit()).await.unwrap().unwrap();
        }
        if job.value == 0 { Err("too short") } else { Ok("x".repeat(job.value)) }
    });

    match group.wait(select(pin!(future), pin!(worker))) {
        Either::Left((result, _)) => result,
        Either::Right((ended, _)) => panic!("the worker has ended with {ended:?}"),
    }
}

#[test]
fn each_end_of_a_job_reaches_its_pusher_without_polling() {
    let mut group = Group::new(0);
    for node in [group.connect(user()), group.member.clone()] {
        let asked = join_all([0, 1, 2, 2 << 20].map(|len| node.ask(&TEXTS, len)));
        let in_time = node.timeout(Duration::from_secs(1), asked);
        let mut results = with_worker(&mut group, in_time).unwrap();

        let too_large = results.pop().unwrap().unwrap_err().to_string();
        assert!(too_large.contains("cannot store the result"), "{too_large}");
        let failed = Err(AskError::Failed("too short".into()));
        assert_eq!(results, [failed, Ok("in a transaction".into()), Ok("xx".into())]);
    }
}

#[test]
fn a_client_gets_the_result_of_one_job_whenever_its_connection_ends() {
    for frames in 0..5 {
        let mut group = Group::new(0);
        let client = group.connect(user());
        let mut events = group.member.changes(TEXTS.jobs());

        group.clients[0].frames_left = Some(frames);
        assert_eq!(with_worker(&mut group, client.ask(&TEXTS, 3)), Ok("xxx".into()));
        assert_eq!(
            std::iter::from_fn(|| events.try_take()).count(),
            3,
            "pushed, claimed and completed"
        );
    }
}

#[test]
fn a_user_without_the_right_pushes_nothing() {
    let mut group = Group::new(0);
    let client = group.connect(Rights::user("bob"));

    let denied = Failure::NotExecuted(NotExecuted::Denied(Denial::NoRight));
    assert_eq!(group.wait(client.ask(&TEXTS, 3)), Err(AskError::Push(denied)));
}

#[test]
fn a_user_can_ask_beyond_its_rate() {
    let mut group = Group::new(0);
    let client = group.connect(user());

    let results = with_worker(&mut group, join_all((2..400).map(|len| client.ask(&TEXTS, len))));
    assert!(results.into_iter().map(|text| text.unwrap().len()).eq(2..400));
}

#[test]
fn the_wait_ends_when_the_queue_is_dropped() {
    let mut group = Group::new(0);
    for node in [group.connect(user()), group.member.clone()] {
        let mut asked = pin!(node.ask(&TEXTS, 3));
        assert_eq!(group.wait(node.timeout(Duration::from_secs(1), &mut asked)), None);

        group.on_member(TEXTS.jobs().drop_collection());
        assert_eq!(group.wait(asked), Err(AskError::Gone));
    }
}

/// It only compiles if a runtime can move these futures to another thread.
fn _spawned(node: hamok_app::AppNode) -> impl Send {
    Box::pin(async move {
        drop(node.ask(&TEXTS, 3).await);
        node.answer(&TEXTS, async |job| Ok::<_, String>(job.value.to_string())).await
    })
}
