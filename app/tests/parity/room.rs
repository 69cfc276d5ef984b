//! A user without room for results: it harms no other user, the wait is explained, and it is cheap.

use std::cell::RefCell;
use std::pin::{Pin, pin};
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{Either, join, join_all, select};
use hamok::clients::{AtMost, Rights};
use hamok::operating::{ProblemKind, set_state_limit};
use hamok::{Failure, Jobs, Map, NotExecuted, Service, Ticks, Transaction};
use hamok_app::{AppNode, Job, RequestError};

use crate::group::{Group, trusted};

/// A job is the size of its result.
const TEXTS: Service<usize, String> =
    Service::new(Jobs::new("texts").with_max_attempts(1)).with_concurrency(4);
const DONE: Map<u64, ()> = Map::new("done");

/// The budget of results is a fifth of the limit, so one user has room for three large ones.
const LIMIT: u64 = 1_000_000;
const LARGE: usize = 50_000;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Recipe {
    Plain,
    Once,
    /// All users share the key.
    Update,
}

/// The jobs whose function has begun.
#[derive(Default)]
struct Runs(RefCell<Vec<u64>>);

impl Runs {
    fn count(&self) -> usize {
        self.0.borrow().len()
    }

    async fn serve(&self, node: &AppNode, service: Service<usize, String>, recipe: Recipe) {
        let served = node.serve(&service, async |job: Job<usize>| {
            let number = job.receipt.job().number();
            self.0.borrow_mut().push(number);

            let text = "x".repeat(job.value);
            if recipe == Recipe::Once {
                let mut finish = Transaction::new();
                finish.require(TEXTS.jobs().is_valid(job.receipt));
                finish.add(DONE.set(number, ()));
                finish.add(TEXTS.complete(job.receipt, &text));
                assert!(node.retry(finish.commit()).await?.is_ok());
            }
            if recipe == Recipe::Update {
                let answer = text.clone();
                let update = node.update_with(&DONE, 0, move |done, also| {
                    *done = Some(());
                    also.require(TEXTS.jobs().is_valid(job.receipt));
                    also.add(TEXTS.complete(job.receipt, &answer));
                    Ok::<(), ()>(())
                });
                assert!(update.await?.is_ok());
            }
            Ok::<_, Failure>(text)
        });
        panic!("the worker has ended with {:?}", served.await);
    }
}

fn user(name: &str) -> Rights {
    Rights::user(name).push(TEXTS.jobs(), AtMost(1_000)).request(&TEXTS, AtMost(2))
}

fn with_small_budget() -> Group {
    let mut group = Group::new(0);
    group.on_member(set_state_limit(Some(LIMIT)));
    group
}

fn ask(group: &mut Group, node: &AppNode, count: usize, bytes: usize) {
    for _ in 0..count {
        group.call(node, TEXTS.ask(bytes));
    }
}

fn run_for(group: &mut Group, seconds: u64, mut future: Pin<&mut impl Future>) {
    for _ in 0..20 * seconds {
        assert!(future.as_mut().now_or_never().is_none(), "it has ended");
        group.pass(1);
    }
}

fn beside<R>(
    group: &mut Group,
    worker: Pin<&mut impl Future>,
    future: impl Future<Output = R>,
) -> R {
    match group.wait(select(pin!(future), worker)) {
        Either::Left((result, _)) => result,
        Either::Right(_) => panic!("the worker has ended"),
    }
}

fn problem_of(node: &AppNode) -> Option<ProblemKind> {
    node.status().problem.map(|problem| problem.kind())
}

fn jobs_left(group: &Group) -> usize {
    group.member.read(|node| node.jobs(TEXTS.jobs()).counts().total())
}

#[test]
fn the_results_of_one_user_wait_cheaply_and_each_function_runs_once() {
    let recipes = [Recipe::Plain, Recipe::Once, Recipe::Update];
    for (recipe, is_client) in recipes.into_iter().flat_map(|it| [(it, false), (it, true)]) {
        let mut group = with_small_budget();
        let [ada, bob] = ["ada", "bob"].map(|name| group.connect(user(name)));
        let node = if is_client { group.connect(trusted()) } else { group.member.clone() };
        ask(&mut group, &ada, 39, LARGE);
        let last = group.call(&ada, TEXTS.ask(LARGE));

        let runs = Runs::default();
        let mut worker = pin!(runs.serve(&node, TEXTS, recipe));
        let mut result = pin!(ada.result_of(&TEXTS, last));
        run_for(&mut group, 6, pin!(select(&mut worker, &mut result)));
        assert_eq!(jobs_left(&group), 37);
        assert!((5..=8).contains(&runs.count()), "{} runs", runs.count());
        assert_eq!([&node, &ada].map(problem_of), [Some(ProblemKind::ResultsFull); 2]);

        // That is longer than the time limit of a function.
        let before = group.member.status().load.log_bytes;
        run_for(&mut group, 40, worker.as_mut());
        let written = group.member.status().load.log_bytes - before;
        assert!(written < 10_000, "{written} bytes with {recipe:?}");

        assert_eq!(beside(&mut group, worker.as_mut(), bob.request(&TEXTS, 2)), Ok("xx".into()));
        assert_eq!(problem_of(&bob), None);

        group.on_member(set_state_limit(None));
        assert_eq!(beside(&mut group, worker.as_mut(), result).map(|text| text.len()), Ok(LARGE));
        run_for(&mut group, 1, worker);
        assert_eq!((runs.count(), jobs_left(&group)), (41, 0), "{recipe:?}");
        assert_eq!([&node, &ada].map(problem_of), [None, None]);
    }
}

#[test]
fn a_burst_of_requests_with_the_recipe_for_once_gets_all_results() {
    let mut group = with_small_budget();
    let node = group.member.clone();
    let runs = Runs::default();

    let worker = pin!(runs.serve(&node, TEXTS.with_concurrency(64), Recipe::Once));
    let results =
        beside(&mut group, worker, join_all((0..200).map(|_| node.request(&TEXTS, LARGE))));
    assert_eq!(results.iter().filter(|result| result.is_ok()).count(), 200);
    assert_eq!(runs.count(), 200);
}

#[test]
fn functions_never_overlap_with_a_concurrency_of_one() {
    let mut group = with_small_budget();
    let node = group.member.clone();
    ask(&mut group, &node, 9, LARGE);

    let runs = Runs::default();
    run_for(&mut group, 5, pin!(runs.serve(&node, TEXTS.with_concurrency(1), Recipe::Once)));
    assert_eq!((runs.count(), jobs_left(&group)), (4, 6));
}

#[test]
fn the_waiting_results_of_all_users_have_a_bound() {
    let mut group = Group::new(0);
    let node = group.member.clone();
    for number in 0..50 {
        let client = group.connect(user(&number.to_string()));
        ask(&mut group, &client, 2, 1_000_000);
    }
    group.on_member(set_state_limit(Some(0)));

    let runs = Runs::default();
    run_for(&mut group, 10, pin!(runs.serve(&node, TEXTS, Recipe::Plain)));
    assert!((68..=72).contains(&runs.count()), "{} runs", runs.count());
}

#[test]
fn after_ten_minutes_a_request_is_given_up_and_an_asked_job_is_not() {
    let mut group = Group::new(0);
    let node = group.member.clone();
    let asked = group.on_member(TEXTS.ask(3));
    group.on_member(TEXTS.request(4, Ticks::new(100)));
    group.on_member(set_state_limit(Some(0)));

    let runs = Runs::default();
    let mut worker = pin!(runs.serve(&node, TEXTS, Recipe::Plain));
    run_for(&mut group, 590, worker.as_mut());
    assert_eq!(jobs_left(&group), 2);
    run_for(&mut group, 20, worker.as_mut());
    assert_eq!(jobs_left(&group), 1);

    group.on_member(set_state_limit(None));
    assert_eq!(beside(&mut group, worker, node.result_of(&TEXTS, asked)), Ok("xxx".into()));
    assert_eq!(runs.count(), 2);
}

#[test]
fn refused_pushes_add_nothing_to_the_log_while_they_wait() {
    let mut group = with_small_budget();
    let member = group.member.clone();
    let runs = Runs::default();
    let worker = pin!(runs.serve(&member, TEXTS, Recipe::Plain));
    beside(&mut group, worker, member.ask(&TEXTS, 5 * LARGE)).unwrap();

    for node in [group.connect(user("ada")), member.clone()] {
        let mut asks = pin!(join_all((0..50).map(|_| node.ask(&TEXTS, 1))));
        run_for(&mut group, 3, asks.as_mut());
        assert_eq!(problem_of(&node), Some(ProblemKind::ResultsFull));

        let before = member.status().committed.get();
        run_for(&mut group, 10, asks);
        let entries = member.status().committed.get() - before;
        assert!(entries < 5, "{entries} entries");
    }
}

#[test]
fn a_result_waits_while_other_calls_fill_the_memory_for_calls() {
    for recipe in [Recipe::Plain, Recipe::Once] {
        let mut group = Group::with_settings(0, |settings| settings.waiting_bytes = 0);
        let node = group.member.clone();
        ask(&mut group, &node, 40, 900_000);

        let runs = Runs::default();
        run_for(&mut group, 5, pin!(runs.serve(&node, TEXTS.with_concurrency(64), recipe)));
        assert_eq!((runs.count(), jobs_left(&group)), (40, 0));
    }
}

#[test]
fn all_requests_of_a_refused_client_fail_together() {
    for rights in [user("ada"), trusted()] {
        let mut group = Group::new(0);
        let client = group.connect(rights);
        let patient = TEXTS.with_deadline(Duration::MAX);
        let mut requests = pin!(join_all((0..300).map(|_| client.request(&patient, 1))));
        run_for(&mut group, 30, requests.as_mut());

        group.clients[0].rights = None;
        group.offline(|_| ());
        let other_call = async {
            assert!(client.retry(hamok::sync()).await.is_err());
            client.uptime()
        };
        let (results, refused_at) = group.wait(join(requests, other_call));

        assert!(client.uptime() - refused_at < Duration::from_millis(200));
        let refused = Failure::NotExecuted(NotExecuted::ClientRefused);
        for result in results {
            let (Err(RequestError::Rejected(failure)) | Err(RequestError::Interrupted(failure))) =
                result
            else {
                panic!("{result:?}");
            };
            assert_eq!(failure, refused);
        }
    }
}

#[test]
fn a_request_adds_four_entries_to_the_log() {
    for recipe in [Recipe::Plain, Recipe::Once] {
        let mut group = Group::new(0);
        let member = group.member.clone();
        for node in [group.connect(trusted()), member.clone()] {
            let runs = Runs::default();
            let mut worker = pin!(runs.serve(&node, TEXTS, recipe));
            beside(&mut group, worker.as_mut(), node.request(&TEXTS, 1)).unwrap();
            run_for(&mut group, 1, worker.as_mut());

            let before = member.status();
            for _ in 0..50 {
                beside(&mut group, worker.as_mut(), node.request(&TEXTS, 1)).unwrap();
            }

            let after = member.status();
            let entries = after.committed.get() - before.committed.get();
            let ticks = after.time.get() - before.time.get();
            assert!(
                entries <= 200 + ticks.min(20),
                "{entries} entries in {ticks} ticks with {recipe:?}"
            );
        }
    }
}

#[test]
fn a_small_result_does_not_wait_behind_a_large_one() {
    let mut group = with_small_budget();
    let node = group.member.clone();
    let runs = Runs::default();
    beside(&mut group, pin!(runs.serve(&node, TEXTS, Recipe::Plain)), node.ask(&TEXTS, 1)).unwrap();
    group.pass(5);

    ask(&mut group, &node, 1, 190_000);
    ask(&mut group, &node, 1, 3);
    group.on_member(set_state_limit(Some(0)));
    let mut worker = pin!(runs.serve(&node, TEXTS, Recipe::Plain));
    run_for(&mut group, 2, worker.as_mut());

    // Almost the whole budget is free again. Only the large result has no room.
    group.on_member(set_state_limit(Some(LIMIT)));
    run_for(&mut group, 15, worker.as_mut());
    let result = beside(&mut group, worker, node.request(&TEXTS, 2));
    assert_eq!((result, jobs_left(&group)), (Ok("xx".into()), 1));
}

#[test]
fn a_transaction_whose_ask_has_no_room_is_refused() {
    const NEXT: Service<usize, String> = Service::new(Jobs::new("next"));
    let mut group = with_small_budget();
    let node = group.member.clone();
    let ada = group.connect(user("ada"));
    ask(&mut group, &ada, 20, 20_000);

    let filler = Runs::default();
    beside(&mut group, pin!(filler.serve(&node, NEXT, Recipe::Plain)), node.ask(&NEXT, 170_000))
        .unwrap();

    let waiting = std::cell::Cell::new(0);
    let mut worker = pin!(node.serve(&TEXTS, async |job: Job<usize>| {
        let text = "x".repeat(job.value);
        let mut finish = Transaction::new();
        finish.require(TEXTS.jobs().is_valid(job.receipt));
        finish.add(NEXT.ask(1));
        finish.add(TEXTS.complete(job.receipt, &text));

        waiting.set(waiting.get() + 1);
        let result = node.retry(finish.commit()).await;
        waiting.set(waiting.get() - 1);
        result.map(|_| text)
    }));
    run_for(&mut group, 20, worker.as_mut());

    let failed = node.read(|node| node.jobs(TEXTS.jobs()).counts().failed);
    assert_eq!((waiting.get(), failed), (0, 20));
}

#[test]
fn serve_until_returns_although_a_result_never_gets_room() {
    let mut group = Group::new(0);
    let node = group.member.clone();
    ask(&mut group, &node, 1, 3);
    group.on_member(set_state_limit(Some(0)));

    let stop = node.timeout(Duration::from_secs(2), std::future::pending::<()>());
    let mut worker = pin!(node.serve_until(&TEXTS, stop, async |job: Job<usize>| {
        Ok::<_, Failure>("x".repeat(job.value))
    }));
    for _ in 0..20 * 700 {
        if worker.as_mut().now_or_never().is_some() {
            assert_eq!(jobs_left(&group), 1, "the job remains");
            return;
        }
        group.pass(1);
    }
    panic!("it still runs 700 s after its stop");
}

#[test]
fn a_transaction_with_its_own_timeout_does_not_wait_and_so_may_hold_a_lock() {
    const LEDGER: hamok::Lock<()> = hamok::Lock::new("ledger");
    let mut group = with_small_budget();
    let node = group.member.clone();
    let [ada, bob] = ["ada", "bob"].map(|name| group.connect(user(name)));
    ask(&mut group, &ada, 4, LARGE);

    let mut worker = pin!(node.serve(&TEXTS, async |job: Job<usize>| {
        let _guard = node.lock(&LEDGER, ()).await?;
        let text = "x".repeat(job.value);
        let mut finish = Transaction::new();
        finish.require(TEXTS.jobs().is_valid(job.receipt));
        finish.add(TEXTS.complete(job.receipt, &text));
        node.call(finish.commit().with_timeout(Ticks::new(100))).await.map(|_| text)
    }));
    run_for(&mut group, 3, worker.as_mut());
    assert_eq!(beside(&mut group, worker, bob.ask(&TEXTS, 2)), Ok("xx".into()));
}

#[test]
fn the_log_does_not_grow_with_the_number_of_waiting_results() {
    let [few, many] = [2, 20].map(|users| {
        let mut group = Group::new(0);
        let node = group.member.clone();
        for number in 0..users {
            let client = group.connect(user(&format!("user {number}")));
            ask(&mut group, &client, 2, 3);
        }
        group.on_member(set_state_limit(Some(0)));

        let runs = Runs::default();
        let mut worker = pin!(runs.serve(&node, TEXTS, Recipe::Plain));
        run_for(&mut group, 60, worker.as_mut());
        let before = node.status().committed.get();
        run_for(&mut group, 60, worker);
        node.status().committed.get() - before
    });
    assert!(many < few + 50, "{few} entries for 4 results, and {many} for 40");
}
