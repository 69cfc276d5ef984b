//! Each conduct reaches its situation and passes, and each rule rejects what it must.

use std::sync::Arc;

use hamok::operating::{Problem, ProblemKind};

use super::group::Cost;
use super::scene::Worker;
use super::*;
use crate::deployments::process::Clock;
use crate::setup::{Draws, Stream};

fn plan(conduct: Conduct, user: User) -> Plan {
    Plan {
        conduct,
        user,
        tasks: if user == User::Limited { 80 } else { 40 },
        quota: 100,
        max_pending_requests: 16,
        state_limit: 256 << 10,
        result_bytes: 8_000,
        worker: Worker::Serves,
        serves_on_client: false,
        has_small_buffers: false,
        round: Duration::from_millis(25),
    }
}

fn pass(plan: Plan) -> Rest {
    let (rest, violations) = play(plan);
    assert_eq!(violations, []);
    rest
}

fn violated(conduct: Conduct, act: impl FnOnce(&Scene)) -> Vec<&'static str> {
    let scene = Scene::new(plan(conduct, User::Trusted), Clock::new(&Arc::default(), 1_000));
    act(&scene);
    scene.violations.take().iter().map(|violation| violation.invariant.code).collect()
}

#[test]
fn no_conduct_of_a_user_harms_the_others() {
    for (number, conduct) in Conduct::ALL.into_iter().enumerate() {
        let is_trusted = number % 2 == 1 && conduct != Conduct::Hangs;
        pass(plan(conduct, if is_trusted { User::Trusted } else { User::Limited }));
    }
}

#[test]
fn unread_results_block_their_user_with_each_kind_of_worker() {
    for worker in [Worker::Serves, Worker::CompletesInTransaction] {
        let rest = pass(Plan { worker, tasks: 200, ..plan(Conduct::NeverReadsAsks, User::Member) });
        assert_eq!(rest.waiting_calls, 1, "{worker:?}");
    }
}

#[test]
fn many_waiters_of_a_member_are_cheap() {
    for conduct in [Conduct::AwaitsAsks, Conduct::AwaitsLocks, Conduct::AwaitsJobs] {
        let rest = pass(Plan { tasks: 200, ..plan(conduct, User::Member) });
        assert_eq!(rest.waiting_calls, 200, "{conduct:?}");
    }
}

#[test]
fn small_buffers_fail_no_request() {
    pass(Plan { has_small_buffers: true, ..plan(Conduct::FloodsRequests, User::Member) });
}

#[test]
fn a_function_must_not_begin_twice() {
    let twice = |scene: &Scene| {
        scene.begin("payment", 1);
        scene.begin("payment", 1);
    };
    assert_eq!(violated(Conduct::NeverReadsAsks, twice), ["FU"]);
}

#[test]
fn a_blocked_call_needs_its_cause_and_an_ordinary_wait_has_none() {
    for (conduct, problem) in [
        (Conduct::NeverReadsAsks, None),
        (Conduct::NeverReadsAsks, Some("there is no leader")),
        (Conduct::IsRefused, Some("the token is refused")),
        (Conduct::AwaitsRequests, None),
        (Conduct::AwaitsLocks, Some("the lock is held")),
    ] {
        let problem = problem.map(|text| Problem::new(ProblemKind::Waiting, text));
        let rest = Rest { waiting_calls: 1, problem, ..Rest::default() };
        assert_eq!(violated(conduct, |scene| rest.judge(scene)), ["FE"], "{conduct:?}");
    }
}

#[test]
fn waiters_must_not_poll_or_write_and_results_must_not_pile_up() {
    let new_group = || Group::new(plan(Conduct::AwaitsLocks, User::Member));
    let verdict = |cost, waiting_results| {
        let rest = Rest { cost, waiting_results, ..Rest::default() };
        violated(Conduct::AwaitsLocks, |scene| rest.judge(scene))
    };
    let time = Duration::from_secs(10);
    assert!(verdict(new_group().measure(time), 0).is_empty());

    let mut polling = new_group();
    for _ in 0..1_000 {
        polling.spawn(Process::HOST, async |node| {
            loop {
                node.sleep(Duration::from_secs(1)).await;
            }
        });
    }
    assert_eq!(verdict(polling.measure(time), 0), ["FC"]);

    let mut writing = new_group();
    writing.spawn(Process::HOST, async |node| {
        let results = hamok::Queue::<String>::new("results");
        node.retry(results.push("x".repeat(8_000))).await.unwrap();
    });
    assert_eq!(verdict(writing.measure(time), 1), ["FC"]);

    assert_eq!(verdict(Cost::default(), 200), ["FC"]);
}

#[test]
fn the_end_of_a_flood_on_a_slow_link_does_not_count_as_waiting() {
    let (rest, violations) = play(Plan {
        conduct: Conduct::FloodsRequests,
        user: User::Trusted,
        tasks: 200,
        quota: 4,
        max_pending_requests: 1_024,
        state_limit: 256 << 10,
        result_bytes: 8_000,
        worker: Worker::CompletesInTransaction,
        serves_on_client: true,
        has_small_buffers: false,
        round: Duration::from_millis(25),
    });

    assert!(violations.is_empty(), "{violations:?}");
    assert!(rest.late_results >= 7 && rest.waiting_results == 0, "{rest:?}");
}

#[test]
fn later_results_do_not_overtake_one_that_waits_for_a_small_buffer() {
    let flood = Plan {
        tasks: 1_100,
        max_pending_requests: 1_024,
        state_limit: 4 << 20,
        worker: Worker::CompletesInTransaction,
        has_small_buffers: true,
        ..plan(Conduct::FloodsRequests, User::Trusted)
    };
    assert!(tasks::CONCURRENCY * flood.result_bytes > 10 * (48 << 10), "the buffers overflow");
    pass(flood);
}

#[test]
fn consumers_book_values_during_their_stop_and_lose_none() {
    for user in [User::Limited, User::Trusted, User::Member] {
        let mut booked_late = 0;
        for seed in 0..12 {
            let mut rng = Draws::new(seed, &[]).rng(Stream::DiskLatency, 0, 0);
            let (late, violations) = restarts::play(plan(Conduct::Fails, user), &mut rng);
            assert_eq!(violations, []);
            booked_late += late;
        }
        assert!(booked_late > 12, "{user:?}: {booked_late}");
    }
}

#[test]
fn each_call_continues_beside_a_store_that_is_down() {
    use outage::Act::{Counts, Fails, GivesUp, Pauses, Reads, Reconnects, UsesOtherStore, Waits};

    let others = [
        Waits,
        GivesUp,
        Counts(3),
        Counts(2_100),
        Reads,
        Fails,
        UsesOtherStore,
        Reconnects,
        Pauses(6),
    ];
    for user in [User::Trusted, User::Member] {
        for (first, second) in others.into_iter().flat_map(|it| others.map(|other| (it, other))) {
            let acts = [Waits, first, second, Pauses(1), Counts(3), Pauses(6)];
            assert_eq!(outage::play(plan(Conduct::Fails, user), &acts, first == second), []);
        }
    }
}
