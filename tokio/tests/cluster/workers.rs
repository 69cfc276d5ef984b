//! Tasks, and workers whose jobs panic, that stop, and that are many.

use std::collections::BTreeSet;
use std::future::pending;
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread;

use futures_util::future::join_all;
use hamok_tokio::events::JobsEvent;
use hamok_tokio::hamok::embedding::open_session;
use hamok_tokio::hamok::results::{JobFailure, JobState};
use hamok_tokio::{Job, Jobs, Node};
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};

use crate::support::{SECOND, alone};

const JOBS: Jobs<u32> = Jobs::new("jobs").with_max_attempts(2);

#[tokio::test(start_paused = true)]
async fn a_panic_fails_the_attempt_and_the_worker_continues() {
    let node = alone(|it| it).await;
    for value in 0..3 {
        node.retry(JOBS.push(value)).await.expect("it runs");
    }
    let execute = |Job { value, .. }| {
        assert!(value != 0, "before the future");
        async move {
            assert!(value != 1, "in future {value}");
            Ok::<_, String>(())
        }
    };
    timeout(9 * SECOND, node.work(&JOBS, execute)).await.expect_err("it continues");
    let left: Vec<_> =
        node.read(|view| view.jobs(&JOBS).iter().map(|it| (it.state, it.attempts)).collect());
    let failed = |text: &str| (JobState::Failed(JobFailure::Reported(text.into())), 2);
    assert_eq!(left, [failed("panicked: before the future"), failed("panicked: in future 1")]);
}

#[tokio::test]
async fn a_task_runs_in_the_runtime_of_the_program_until_its_node_stops() {
    let node = alone(|it| it).await;
    let thread = node.spawn("thread", async |_| thread::current().id());
    assert_eq!(thread.await, Some(thread::current().id()));
    assert_eq!(node.spawn("panics", async |_| panic!("on purpose")).await, None::<()>);

    let before = node.uptime();
    node.sleep(SECOND / 100).await;
    assert!(node.uptime() >= before + SECOND / 100);
    let numbers = BTreeSet::from_iter((0..200).map(|_| node.random(3..6)));
    assert_eq!(numbers, [3, 4, 5].into());

    let endless = node.spawn("endless", async |_| pending::<()>().await);
    node.shutdown().await.expect("it stops");
    assert_eq!(endless.await, None);
}

#[test]
fn without_a_runtime_a_task_gets_its_own_thread() {
    let node = Node::builder("127.0.0.1:0").in_memory().blocking_start().expect("it starts");
    let task = node.spawn("pusher", async |node| {
        node.retry(JOBS.push(1)).await.expect("it runs");
        thread::current().name().map(str::to_owned)
    });
    assert_eq!(pollster::block_on(task).flatten().as_deref(), Some("pusher"));
}

#[tokio::test(start_paused = true)]
async fn a_worker_finishes_its_job_and_then_stops() {
    let node = alone(|it| it).await;
    for value in 0..2 {
        node.retry(JOBS.push(value)).await.expect("it runs");
    }
    let execute = async |_| {
        sleep(100 * SECOND).await;
        Ok::<_, String>(())
    };
    node.work_until(&JOBS, sleep(SECOND), execute).await.expect("it runs");
    let left: Vec<_> =
        node.read(|view| view.jobs(&JOBS).iter().map(|it| (it.value, it.attempts)).collect());
    assert_eq!(left, [(Ok(1), 0)]);
}

#[tokio::test(start_paused = true)]
async fn a_job_does_not_go_to_workers_that_stop_at_the_same_time() {
    let node = alone(|it| it).await;
    let mut changes = node.changes(&JOBS);
    node.retry(JOBS.push(1)).await.expect("it runs");
    let jobs = JOBS;
    let workers = (0..20).map(|_| node.work(&jobs, |_| pending::<Result<(), String>>()));
    timeout(SECOND, join_all(workers)).await.expect_err("they run");
    let mut claims = 0;
    while let Ok(event) = timeout(SECOND, changes.next()).await {
        claims += u32::from(matches!(event, Some(Ok(JobsEvent::Claimed { .. }))));
    }
    assert_eq!((claims, node.read(|view| view.jobs(&JOBS).own_claims().count())), (1, 0));
}

#[tokio::test(start_paused = true)]
async fn a_job_is_done_once_although_sessions_expire() {
    let node = alone(|it| it.configure(|config| config.sessions.max_sessions = 2)).await;
    node.retry(JOBS.push(1)).await.expect("it runs");
    node.call(open_session()).await.expect("it replaces the session for retries");
    let mut executions = 0;
    let execute = |_| {
        executions += 1;
        async { node.call(open_session()).await.map(drop) }
    };
    timeout(100 * SECOND, node.work(&JOBS, execute)).await.expect_err("it continues");
    assert_eq!((executions, node.read(|view| view.jobs(&JOBS).iter().count())), (1, 0));
}

static DECODED: AtomicU32 = AtomicU32::new(0);

#[derive(Serialize, Deserialize)]
#[serde(from = "u32")]
struct Counted(u32);

impl From<u32> for Counted {
    fn from(value: u32) -> Self {
        DECODED.fetch_add(u32::from(value == 77), Ordering::Relaxed);
        Self(value)
    }
}

#[tokio::test(start_paused = true)]
async fn only_one_of_many_workers_decodes_a_job() {
    let jobs: Jobs<Counted> = Jobs::new("counted");
    let node = alone(|it| it).await;
    let push = jobs.push(Counted(77));
    DECODED.store(0, Ordering::Relaxed);
    let workers = join_all((0..200).map(|_| node.work(&jobs, async |_| Ok::<_, String>(()))));
    let pushed = async {
        sleep(SECOND).await;
        node.retry(push).await.expect("it runs");
    };
    tokio::join!(timeout(9 * SECOND, workers), pushed).0.expect_err("they run");
    assert_eq!(DECODED.load(Ordering::Relaxed), 1);
}
