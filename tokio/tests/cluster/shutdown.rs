//! Tests how a node that stops ends its jobs, locks and owned entries.

use hamok_tokio::hamok::results::JobState;
use hamok_tokio::hamok::sync;
use hamok_tokio::{Job, Jobs, Leases, Lock, Map, Node};
use tokio::sync::mpsc;
use tokio::time::{Duration, Instant, sleep};

use crate::support::{Places, SECOND, alone, leader_of, within};

const ONLINE: Map<u64, ()> = Map::new("online").owned();
const PLAYERS: Leases<u64> = Leases::new("players");
const MATCH: Lock<()> = Lock::new("match");
const JOBS: Jobs<u32> = Jobs::new("jobs");

#[tokio::test]
async fn locks_and_owned_entries_are_gone_after_shutdown_and_leave_but_leases_remain() {
    for leaves in [false, true] {
        let places = Places::new(3);
        let nodes = places.start(3).await;
        let leader = leader_of(&nodes).await;
        let (node, other) = (&nodes[leader], &nodes[(leader + 1) % 3]);
        let guard = within("it is free", node.lock(&MATCH, ())).await.expect("it runs");
        node.retry(ONLINE.set(1, ())).await.expect("it runs");
        node.retry(PLAYERS.open(1, node.ticks(60 * SECOND))).await.expect("it runs");
        assert!(if leaves { node.leave().await.is_ok() } else { node.shutdown().await.is_ok() });
        assert_eq!(guard.fence(), None);
        other.retry(sync()).await.expect("it runs");
        other.read(|view| {
            assert_eq!(view.lock(&MATCH).holder(), Ok(None));
            assert_eq!((view.map(&ONLINE).len(), view.leases(&PLAYERS).iter().count()), (0, 1));
        });
    }
}

/// Pushes two jobs that take this many seconds, and shuts down during the first. One of 2 seconds fails.
async fn shut_down_during_job(node: &Node, seconds: u32) -> (Duration, Vec<(JobState, u32)>) {
    let (worker, (begins, mut begun)) = (node.clone(), mpsc::unbounded_channel());
    let worker = tokio::spawn(async move {
        let execute = async |job: Job<u32>| {
            begins.send(()).expect("the test runs");
            sleep(job.value * SECOND).await;
            if job.value == 2 { Err("interrupted") } else { Ok(()) }
        };
        worker.work(&JOBS, execute).await
    });
    for _ in 0..2 {
        node.retry(JOBS.push(seconds)).await.expect("it runs");
    }
    begun.recv().await;
    let start = Instant::now();
    node.shutdown().await.expect("it runs");
    assert_eq!(worker.await.expect("no panic"), Ok(()));
    assert_eq!(begun.recv().await, None, "no further job has begun");
    let jobs =
        node.read(|view| view.jobs(&JOBS).iter().map(|it| (it.state, it.attempts)).collect());
    (start.elapsed(), jobs)
}

#[tokio::test(start_paused = true)]
async fn a_running_job_is_completed() {
    let (time, jobs) = shut_down_during_job(&alone(|it| it).await, 3).await;
    assert_eq!((time.as_secs(), jobs), (3, vec![(JobState::Ready, 0)]));
}

#[tokio::test(start_paused = true)]
async fn a_job_that_ends_with_an_error_keeps_its_attempt() {
    let (_, jobs) = shut_down_during_job(&alone(|it| it).await, 2).await;
    assert_eq!(jobs, [(JobState::Ready, 0), (JobState::Ready, 0)]);
}

#[tokio::test(start_paused = true)]
async fn a_job_that_still_runs_is_left_to_its_timeout() {
    let node = alone(|it| it.shutdown_timeout(40 * SECOND)).await;
    node.retry(ONLINE.set_all((0..1000).map(|key| (key, ())))).await.expect("it runs");
    let (time, jobs) = shut_down_during_job(&node, 100).await;
    assert!(matches!(jobs[..], [(JobState::Claimed(_), 1), (JobState::Ready, 0)]), "{jobs:?}");
    assert_eq!((time.as_secs(), node.read(|view| view.map(&ONLINE).len())), (40, 0));
}

#[tokio::test(start_paused = true)]
async fn the_lock_of_another_task_is_only_released_once_its_guard_is_dropped() {
    for (cleanup, is_released) in [(2, true), (100, false)] {
        let node = alone(|it| it).await;
        let guard = node.lock(&MATCH, ()).await.expect("it is free");
        tokio::spawn(async move {
            guard.lost().await;
            sleep(cleanup * SECOND).await;
        });
        sleep(SECOND).await;
        let start = Instant::now();
        node.shutdown().await.expect("it runs");
        assert_eq!(start.elapsed().as_secs(), u64::from(cleanup.min(5)));
        assert_eq!(node.read(|view| view.lock(&MATCH).holder()) == Ok(None), is_released);
    }
}

#[tokio::test(start_paused = true)]
async fn the_last_voter_keeps_its_locks_when_it_tries_to_leave() {
    let node = alone(|it| it).await;
    let guard = node.lock(&MATCH, ()).await.expect("it is free");
    node.leave().await.expect_err("the group needs it");
    assert!(guard.fence().is_some());
}

#[tokio::test(start_paused = true)]
async fn a_task_that_waits_for_a_lock_fails_only_when_the_shutdown_is_complete() {
    let node = alone(|it| it).await;
    node.call(MATCH.acquire(())).await.expect("it is free");
    let (standby, start) = (node.clone(), Instant::now());
    let standby = tokio::spawn(async move {
        (standby.lock(&MATCH, ()).await.is_err(), start.elapsed().as_secs())
    });
    shut_down_during_job(&node, 3).await;
    assert_eq!(standby.await.expect("no panic"), (true, 3));
    assert_eq!(node.read(|view| view.lock(&MATCH).own_requests().count()), 1, "it has no guard");
}

#[tokio::test(start_paused = true)]
async fn a_process_that_is_being_ended_waits_for_a_lock_instead_of_failing() {
    let node = alone(|it| it).await;
    node.call(ONLINE.set_all((0..20_000).map(|key| (key, ())))).await.expect("it runs");
    node.retry(hamok::embedding::end_process()).await.expect("it runs");
    assert!(node.read(|view| view.map(&ONLINE).len()) > 10_000);
    node.lock(&MATCH, ()).await.expect("the removal ends");
}
