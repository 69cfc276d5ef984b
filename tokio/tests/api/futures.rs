//! The futures of a node in tasks and in `select!`.

use std::error::Error;
use std::future::pending;
use std::time::Duration;

use hamok_tokio::{Failure, Jobs, Lock, Queue, Service, Transaction};
use tokio::sync::mpsc;
use tokio::time::sleep;

use crate::start_in_a_task;

const MAILS: Jobs<String> = Jobs::new("mails");
const CHORES: Queue<String> = Queue::new("chores");
const REPORT: Lock<String> = Lock::new("report");

#[tokio::test]
async fn a_worker_with_a_constant_handle_runs_in_select_within_a_task() {
    let node = start_in_a_task().await;
    node.retry(MAILS.push("ada")).await.expect("the job is added");
    let task = tokio::spawn(async move {
        let (sender, mut executed) = mpsc::channel(1);
        tokio::select! {
            ended = node.work(&MAILS, |job| sender.send(job.value)) => panic!("{ended:?}"),
            ended = node.work(&MAILS, async |job| {
                Ok::<_, Box<dyn Error + Send + Sync>>(sender.send(job.value).await?)
            }) => panic!("{ended:?}"),
            value = executed.recv() => value,
        }
    });
    assert_eq!(task.await.expect("the workers continue").as_deref(), Some("ada"));
}

#[tokio::test]
async fn the_request_of_a_guard_is_a_condition_until_it_is_released() -> Result<(), Box<dyn Error>>
{
    let node = start_in_a_task().await;
    let guard = tokio::select! {
        guard = node.lock(&REPORT, "server 1") => guard?,
        () = sleep(Duration::from_secs(30)) => panic!("the lock is free"),
    };
    let request = guard.request();
    let send_report = || {
        let mut transaction = Transaction::new();
        transaction.require(REPORT.is_held_by(request));
        transaction.add(MAILS.push("report"));
        transaction.commit()
    };
    assert!(node.retry(send_report()).await?.is_ok());
    guard.release().await?;
    assert!(node.retry(send_report()).await?.is_err());
    Ok(())
}

#[tokio::test]
async fn no_future_borrows_its_handle() -> Result<(), Box<dyn Error>> {
    const SQUARES: Service<u64, u64> = Service::new(Jobs::new("squares"));
    let node = start_in_a_task().await;
    let ticket = node.retry(SQUARES.ask(3)).await?;

    // A closure cannot return a future that borrows a constant.
    let work = || node.work(&MAILS, async |_| Ok::<_, String>(()));
    let consume = || node.consume(&CHORES, async |_| Ok::<_, Failure>(()));
    let work_until = || node.work_until(&MAILS, pending::<()>(), async |_| Ok::<_, String>(()));
    let serve = || node.serve(&SQUARES, async |job| Ok::<_, String>(job.value * job.value));
    let serve_until = || node.serve_until(&SQUARES, async {}, async |_| Ok::<_, String>(0));
    let lock = || node.lock(&REPORT, "server 1");
    let try_lock = || node.try_lock(&REPORT, "server 1");
    let ask = || node.ask(&SQUARES, 4);
    let result_of = || node.result_of(&SQUARES, ticket);

    let _guard = lock().await?;
    assert!(try_lock().await?.is_none());
    serve_until().await?;
    tokio::select! {
        ended = async { tokio::try_join!(work(), work_until(), serve(), consume()) } => panic!("{ended:?}"),
        squares = async { tokio::try_join!(result_of(), ask()) } => assert_eq!(squares?, (9, 16)),
    }
    Ok(())
}
