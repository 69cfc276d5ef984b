//! The futures of a node in tasks and in `select!`.

use std::error::Error;
use std::time::Duration;

use hamok_tokio::{Jobs, Lock, Transaction};
use tokio::sync::mpsc;
use tokio::time::sleep;

use crate::start_in_a_task;

const MAILS: Jobs<String> = Jobs::new("mails");
const REPORT: Lock<String> = Lock::new("report");

#[tokio::test]
async fn a_worker_with_a_constant_handle_runs_in_select_within_a_task() {
    let node = start_in_a_task().await;
    node.retry(MAILS.push("ada")).await.expect("the job is added");
    let task = tokio::spawn(async move {
        let (sender, mut executed) = mpsc::channel(1);
        tokio::select! {
            ended = node.work(&MAILS, |job| sender.send(job.value)) => panic!("{ended:?}"),
            // Programs name the type of the error in this way.
            ended = node.work::<_, _, _, Box<dyn Error + Send + Sync>>(&MAILS, async |job| {
                Ok(sender.send(job.value).await?)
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
