//! Results of jobs, for a member and for a client.

use std::cell::{Cell, RefCell};
use std::future::pending;
use std::pin::pin;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{Either, join, join_all, select};
use hamok::clients::{AtMost, Rights};
use hamok::results::{Denial, RequestState};
use hamok::{Collection, Failure, Jobs, Map, NotExecuted, Service, Ticks, Transaction};
use hamok_app::{AppNode, AskError, Job, RequestError};

use crate::group::{Group, trusted};

const TEXTS: Service<usize, String> = Service::new(Jobs::new("texts").with_max_attempts(1));

fn user() -> Rights {
    Rights::user("ada").push(TEXTS.jobs(), AtMost(1_000))
}

/// Runs one job at a time, and completes it with its result.
async fn answer<E: ToString>(
    node: &AppNode,
    execute: impl AsyncFn(Job<usize>) -> Result<String, E>,
) -> Result<(), Failure> {
    let complete = async |job: Job<usize>| {
        let receipt = job.receipt;
        let result = execute(job).await.map_err(|error| error.to_string())?;
        let stored = node.retry(TEXTS.complete(receipt, result)).await;
        stored.map(drop).map_err(|failure| format!("cannot store the result: {failure}"))
    };
    node.work(TEXTS.jobs(), complete).await
}

/// Runs a future while the member answers each job with a text of that length.
fn with_worker<R>(group: &mut Group, future: impl Future<Output = R>) -> R {
    let member = group.member.clone();
    let worker = answer(&member, async |job: Job<usize>| {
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

#[test]
fn each_end_of_a_request_reaches_its_caller_after_one_run() {
    const SLOW: Service<usize, String> =
        Service::new(Jobs::new("slow")).with_time_limit(Duration::from_secs(2));

    let mut group = Group::new(0);
    let member = group.member.clone();
    for node in [group.connect(Rights::user("ada").request(&SLOW, AtMost(2))), member.clone()] {
        let runs = Cell::new(0);
        let worker = member.serve(&SLOW, async |request: Job<usize>| {
            runs.set(runs.get() + 1);
            match request.value {
                0 => pending().await,
                1 => Err("private"),
                2 => panic!("private"),
                len => Ok("x".repeat(len)),
            }
        });

        let requests = join_all([0, 1, 2, 3, 2 << 20].map(|len| node.request(&SLOW, len)));
        let Either::Left((results, _)) = group.wait(select(pin!(requests), pin!(worker))) else {
            panic!("the worker has ended");
        };
        let failed = || Err(RequestError::Failed);
        let unknown = Err(RequestError::Unknown);
        assert_eq!(results, [unknown, failed(), failed(), Ok("xxx".into()), failed()]);
        assert_eq!(runs.get(), 5);

        group.pass(10);
        assert_eq!(member.status().load.job_result_bytes, 0);
    }
}

#[test]
fn a_request_without_a_worker_ends_at_its_deadline_or_with_its_caller() {
    let mut group = Group::new(0);
    let member = group.member.clone();
    let jobs = || member.read(|node| node.jobs(TEXTS.jobs()).counts().total());

    for node in [group.connect(trusted()), member.clone()] {
        for deadline in [Duration::ZERO, Duration::from_secs(1)] {
            let outcome = group.wait(node.request(&TEXTS.with_deadline(deadline), 3));
            assert_eq!(outcome, Err(RequestError::Expired), "{deadline:?}");
        }

        let mut patient = Box::pin(node.request(&TEXTS.with_deadline(Duration::MAX), 3));
        assert_eq!(group.wait(node.timeout(Duration::from_secs(1), &mut patient)), None);
        assert_eq!(jobs(), 1);
        drop(patient);
        group.pass(5);
        assert_eq!(jobs(), 0);
    }

    let asker = group.connect(user());
    let denied = Failure::NotExecuted(NotExecuted::Denied(Denial::NoRight));
    assert_eq!(group.wait(asker.request(&TEXTS, 3)), Err(RequestError::Rejected(denied)));
}

#[test]
fn a_request_whose_caller_gives_up_during_its_push_is_removed() {
    let mut group = Group::new(0);
    let member = group.member.clone();

    for node in [group.connect(trusted()), member.clone()] {
        let mut changes = member.changes(TEXTS.jobs());
        let request = node.request(&TEXTS.with_deadline(Duration::MAX), 3);
        assert_eq!(request.now_or_never(), None);
        group.pass(5);

        assert!(changes.next().now_or_never().is_some(), "the push has arrived");
        assert_eq!(member.read(|node| node.jobs(TEXTS.jobs()).counts().total()), 0);
    }
}

#[test]
fn a_request_that_was_given_up_during_an_outage_is_never_pushed() {
    let mut group = Group::new(0);
    let client = group.connect(trusted());
    let service = TEXTS.with_deadline(Duration::MAX);
    // This opens the session.
    group.call(&client, Map::<u8, u8>::new("other").set(1, 1));
    let mut changes = group.member.changes(TEXTS.jobs());

    group.offline(|group| {
        // Some of them wait for a place in the client.
        let requests = join_all((0..1_100).map(|_| client.request(&service, 3)));
        assert!(group.wait(client.timeout(Duration::from_millis(200), requests)).is_none());
        assert_eq!(client.request(&service, 3).now_or_never(), None);
        group.pass(5);
    });
    group.call(&client, Map::<u8, u8>::new("other").set(1, 2));
    group.pass(5);
    assert!(changes.next().now_or_never().is_none());
}

#[test]
fn a_request_that_cannot_be_decoded_fails_like_an_error_of_the_function() {
    const BYTES: Service<u8, String> = Service::new(Jobs::new("flags").with_max_attempts(1));
    const FLAGS: Service<bool, String> = Service::new(Jobs::new("flags"));

    let mut group = Group::new(0);
    let member = group.member.clone();
    let mut worker = pin!(member.serve(&FLAGS, async |_| Ok::<_, String>("it has run".into())));

    let asked = pin!(member.request(&BYTES, 7));
    let Either::Left((outcome, _)) = group.wait(select(asked, &mut worker)) else {
        panic!("it has ended")
    };
    assert_eq!(outcome, Err(RequestError::Failed));
}

#[test]
fn a_write_does_not_wait_for_more_asks_than_a_client_has_pending_calls() {
    const VISITS: Map<u8, u8> = Map::new("visits");

    let mut group = Group::new(0);
    let client = group.connect(trusted());
    let asks = (0..1_100).map(|length| client.ask(&TEXTS, length));
    let mut asks = pin!(join_all(asks));
    assert!(group.wait(client.timeout(Duration::from_millis(300), &mut asks)).is_none());
    assert_eq!(group.member.read(|node| node.jobs(TEXTS.jobs()).counts().total()), 1_100);

    let write = pin!(client.timeout(Duration::from_millis(100), client.retry(VISITS.set(1, 1))));
    assert!(matches!(group.wait(select(write, asks)), Either::Left((Some(Ok(None)), _))));
}

#[test]
fn a_request_does_not_wait_for_the_backlog_of_another_user() {
    const LATECOMER: usize = 999;

    let mut group = Group::new(0);
    let member = group.member.clone();
    let client = group.connect(trusted());
    for number in 0..40 {
        group.on_member(TEXTS.request(number, Ticks::new(1_000)));
    }
    group.call(&client, TEXTS.request(LATECOMER, Ticks::new(1_000)));

    let order = RefCell::new(Vec::new());
    let worker = member.serve(&TEXTS.with_concurrency(1), async |job: Job<usize>| {
        order.borrow_mut().push(job.value);
        Ok::<_, String>(String::new())
    });
    assert_eq!(group.wait(member.timeout(Duration::from_secs(1), worker)), None);

    let order = order.into_inner();
    assert_eq!(order.len(), 41);
    assert_eq!(order[8], LATECOMER, "{order:?}");
}

#[test]
fn a_result_is_stored_although_the_session_of_its_worker_has_expired() {
    const VISITS: Map<u8, u8> = Map::new("visits");

    let mut group = Group::with_config(0, |config| config.sessions.lifetime_entries = 20);
    let member = group.member.clone();
    let client = group.connect(trusted());
    let runs = Cell::new(0);
    let mut worker = pin!(client.serve(&TEXTS, async |_| {
        runs.set(runs.get() + 1);
        client.sleep(Duration::from_millis(500)).await;
        Ok::<_, String>("done".into())
    }));
    let ticket = group.on_member(TEXTS.request(1, Ticks::new(1_000)));
    assert_eq!(group.wait(member.timeout(Duration::from_millis(200), &mut worker)), None);

    // The result is sent, and lost.
    group.clients[0].is_mute = true;
    assert_eq!(group.wait(member.timeout(Duration::from_millis(500), &mut worker)), None);
    group.clients[0].is_mute = false;
    group.offline(|group| {
        for visits in 0..50 {
            group.on_member(VISITS.set(1, visits));
        }
        // An old session is dropped when another one opens.
        let other = group.connect(trusted());
        group.call(&other, VISITS.set(2, 0));
    });

    assert_eq!(group.wait(member.timeout(Duration::from_secs(3), &mut worker)), None);
    let state = group.on_member(TEXTS.read_request(ticket, Ticks::ZERO));
    assert_eq!(state, RequestState::Answered("done".into()));
    assert_eq!(runs.get(), 1);
}

#[test]
fn without_room_only_the_storing_is_repeated_and_new_asks_wait() {
    const FILES: Map<u8, String> = Map::new("files");

    let mut group = Group::new(0);
    let member = group.member.clone();
    let tickets = [(); 2].map(|()| group.on_member(TEXTS.ask(9_000)));
    group.on_member(hamok::operating::set_state_limit(Some(10_000)));
    group.on_member(FILES.set(0, "x".repeat(20_000)));

    let runs = Cell::new(0);
    let mut worker = pin!(answer(&member, async |job: Job<usize>| {
        runs.set(runs.get() + 1);
        Ok::<_, String>("x".repeat(job.value))
    }));
    assert_eq!(group.wait(member.timeout(Duration::from_secs(10), &mut worker)), None);
    assert_eq!(runs.get(), 2);

    group.on_member(FILES.clear());
    let mut asked = pin!(member.ask(&TEXTS, 3));
    assert_eq!(group.wait(member.timeout(Duration::from_secs(1), &mut asked)), None);

    group.on_member(hamok::operating::set_state_limit(None));
    let all = join_all(tickets.map(|ticket| member.result_of(&TEXTS, ticket)));
    let Either::Left((results, _)) = group.wait(select(pin!(join(all, asked)), worker)) else {
        panic!("the worker has ended");
    };
    assert_eq!(results, (vec![Ok("x".repeat(9_000)); 2], Ok("xxx".into())));
    assert_eq!(runs.get(), 3);
}

/// It only compiles if a runtime can move these futures to another thread.
fn _spawned(node: hamok_app::AppNode) -> impl Send {
    Box::pin(async move {
        drop(node.ask(&TEXTS, 3).await);
        drop(node.request(&TEXTS, 3).await);
        node.serve(&TEXTS, async |job| Ok::<_, String>(job.value.to_string())).await
    })
}

/// Runs a future for a number of ticks, and polls it in each.
fn run_for(group: &mut Group, ticks: u64, mut future: impl Future + Unpin) {
    for _ in 0..ticks {
        assert!((&mut future).now_or_never().is_none());
        group.pass(1);
    }
}

#[test]
fn a_server_that_is_not_polled_delays_a_request_by_one_second() {
    for is_client in [false, true] {
        let mut group = Group::new(0);
        let other = group.connect(trusted());
        let node = if is_client { group.connect(trusted()) } else { group.member.clone() };
        let runs = Cell::new(0);
        let execute = async |job: Job<usize>| {
            runs.set(runs.get() + 1);
            Ok::<_, String>(format!("attempt {}", job.attempt))
        };

        let mut frozen = pin!(node.serve(&TEXTS, execute));
        group.wait(select(join_all((0..8).map(|_| other.request(&TEXTS, 0))), &mut frozen));
        run_for(&mut group, 5, &mut frozen);
        assert!(node.read(|view| view.jobs(TEXTS.jobs()).own_claims().count()) > 1);

        let answer = |group: &mut Group, server| {
            let request = other.timeout(Duration::from_millis(1_200), other.request(&TEXTS, 0));
            let Either::Left((result, _)) = group.wait(select(pin!(request), server)) else {
                panic!("the server has ended");
            };
            assert_eq!(result, Some(Ok("attempt 1".into())));
        };
        answer(&mut group, other.serve(&TEXTS, execute).boxed_local());
        answer(&mut group, frozen.boxed_local());
        assert_eq!(runs.get(), 10);
    }
}

#[test]
fn workers_that_are_not_polled_delay_a_job_only_once() {
    let mut group = Group::new(0);
    let member = group.member.clone();
    let client = group.connect(trusted());
    let mut frozen = join_all((0..4).map(|_| answer(&client, async |_| Err("frozen"))));
    run_for(&mut group, 5, &mut frozen);

    let asked = member.timeout(Duration::from_secs(8), member.ask(&TEXTS, 2));
    assert_eq!(with_worker(&mut group, asked), Some(Ok("xx".into())));
}

#[test]
fn the_only_server_answers_if_it_is_polled_every_five_seconds() {
    let mut group = Group::new(0);
    let node = group.member.clone();
    let mut server = pin!(node.serve(&TEXTS, async |_| Ok::<_, String>("late".to_owned())));
    let mut request = pin!(node.request(&TEXTS, 0));

    for _ in 0..2 {
        assert_eq!(server.as_mut().now_or_never(), None);
        run_for(&mut group, 100, &mut request);
    }
    assert_eq!(server.as_mut().now_or_never(), None);
    assert_eq!(group.wait(request), Ok("late".into()));
}
