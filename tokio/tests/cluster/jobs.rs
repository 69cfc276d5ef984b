//! Jobs that workers on several nodes execute.

use std::sync::Arc;

use hamok_tokio::hamok::results::JobFailure;
use hamok_tokio::{Jobs, Node};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;

use crate::support::{Places, wait_until, within};

const JOBS: Jobs<String> = Jobs::new("jobs").with_max_attempts(2);

/// Starts a worker that reports each job with its attempt. The value determines what it does then.
fn spawn_worker(node: &Node, begun: &mpsc::Sender<(String, u32)>) -> JoinHandle<()> {
    let (node, begun) = (node.clone(), Arc::new(begun.clone()));
    tokio::spawn(async move {
        let execute = |job: hamok_tokio::Job<String>| {
            let begun = Arc::clone(&begun);
            async move {
                begun.send((job.value.clone(), job.attempt)).await.expect("the test reads it");
                match &*job.value {
                    "slow" if job.attempt == 1 => std::future::pending().await,
                    "impossible" => Err("no such address"),
                    _ => Ok(()),
                }
            }
        };
        node.work(&JOBS, execute).await.expect("the node runs until it is stopped");
    })
}

#[tokio::test]
async fn jobs_are_executed_although_workers_end_and_attempts_fail() {
    let places = Places::new(3);
    let mut nodes = places.start(3).await;
    let (sender, mut begun) = mpsc::channel(100);
    let mut next = async || within("a job begins", begun.recv()).await.expect("there are workers");
    let push = async |node: &Node, value: &str| node.retry(JOBS.push(value)).await.expect("pushed");

    let worker = spawn_worker(&nodes[0], &sender);
    push(&nodes[2], "slow").await;
    assert_eq!(next().await, ("slow".to_owned(), 1));

    // A worker that is stopped gives its job back. The attempt does not count.
    worker.abort();
    let second = spawn_worker(&nodes[1], &sender);
    assert_eq!(next().await, ("slow".to_owned(), 1));

    // The process ends without a message. The attempt counts.
    let stopped = nodes.remove(1);
    stopped.shutdown().await.expect("it runs");
    within("the worker ends", second).await.expect("without a panic");
    let _third = spawn_worker(&nodes[1], &sender);
    assert_eq!(next().await, ("slow".to_owned(), 2));

    let impossible = push(&nodes[0], "impossible").await;
    assert_eq!(next().await, ("impossible".to_owned(), 1));
    push(&nodes[0], "next").await;
    assert_eq!(next().await, ("next".to_owned(), 1), "the other job is tried again later");
    assert_eq!(next().await, ("impossible".to_owned(), 2));
    let failed = || nodes[1].read(|view| view.jobs(&JOBS).failed().next());
    wait_until("no attempt is left", || failed().is_some()).await;
    let failed = failed().expect("it was there");
    let reason = JobFailure::Reported("no such address".to_owned());
    assert_eq!(
        (failed.id, failed.state),
        (impossible, hamok_tokio::hamok::results::JobState::Failed(reason))
    );
    wait_until("all others are done", || {
        nodes[1].read(|view| view.jobs(&JOBS).iter().count()) == 1
    })
    .await;
}

#[tokio::test]
async fn a_single_server_executes_its_jobs_once() {
    let places = Places::new(1);
    let nodes = places.start(1).await;
    let (sender, mut begun) = mpsc::channel(100);
    let _worker = spawn_worker(&nodes[0], &sender);
    for value in ["first", "second"] {
        nodes[0].retry(JOBS.push(value)).await.expect("pushed");
        let job = within("the job begins", begun.recv()).await.expect("there is a worker");
        assert_eq!(job, (value.to_owned(), 1));
    }
    wait_until("all are done", || nodes[0].read(|view| view.jobs(&JOBS).iter().count()) == 0).await;
    assert!(begun.try_recv().is_err(), "a job was executed twice");
}
