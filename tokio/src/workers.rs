//! Workers that execute jobs.

use std::convert::Infallible;
use std::fmt::Display;
use std::time::Duration;

use hamok::{
    ClaimedJob, Codec, Collection, Failure, Fence, JobClaim, JobReceipt, Jobs, JobsEvent,
    NotExecuted, Unknown,
};
use tokio::runtime::Handle;
use tokio::time::{Instant, sleep_until, timeout, timeout_at};

use crate::calls::completed;
use crate::changes::Changes;
use crate::node::Node;

/// A job for a worker. See [`Node::work`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Job<T> {
    /// Identifies the attempt. With it, a [transaction](hamok::Transaction) can complete the job
    /// together with other changes.
    pub receipt: JobReceipt,
    /// The value that was pushed.
    pub value: T,
    /// The number of this attempt. 1 is the first one.
    pub attempt: u32,
    /// Protects a resource from earlier attempts that still run. Send it with each access to a
    /// resource that can [check](Fence::check) it, and keeps the last fence of each job.
    pub fence: Fence,
}

/// A claim for one job, which is released if it is dropped before [`end`](Claim::end).
struct Claim {
    node: Node,
    jobs: Jobs<()>,
    id: Option<JobClaim>,
    runtime: Handle,
}

/// The time for an attempt. The worker extends it while it executes the job.
const ATTEMPT: Duration = Duration::from_secs(30);
/// The longest time between two checks whether there is a job. Usually, an event comes first.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
const MAX_RETRY_DELAY: Duration = Duration::from_secs(60);
/// The most characters of an error that the group stores.
const MAX_REASON: usize = 1000;

/// Executes jobs until the node stops. See [`Node::work`].
pub(crate) async fn work<T, C: Codec<T>, F, E: Display>(
    node: &Node,
    jobs: Jobs<T, C>,
    execute: impl FnMut(Job<T>) -> F,
) -> Result<(), Failure>
where
    F: Future<Output = Result<(), E>>,
{
    match work_until_failure(node, &jobs, execute).await {
        Err(Failure::NotExecuted(NotExecuted::Stopped) | Failure::Unknown(Unknown::Stopped)) => {
            Ok(())
        }
        Err(failure) => Err(failure),
    }
}

async fn work_until_failure<T, C: Codec<T>, F, E: Display>(
    node: &Node,
    jobs: &Jobs<T, C>,
    mut execute: impl FnMut(Job<T>) -> F,
) -> Result<Infallible, Failure>
where
    F: Future<Output = Result<(), E>>,
{
    loop {
        let (claim, job) = next_job(node, jobs).await?;
        let ClaimedJob { receipt, attempt, fence, time_left, value, .. } = job;
        let executed = match value {
            Ok(value) => {
                let job = Job { receipt, value, attempt, fence };
                tokio::select! {
                    executed = execute(job) => executed.map_err(|error| error.to_string()),
                    () = attempt_lost(node, jobs, receipt, node.duration(time_left)) => {
                        tracing::warn!("{} takes too long, another worker may have it", receipt.job());
                        continue;
                    }
                }
            }
            Err(error) => Err(error.to_string()),
        };
        let end = match executed {
            Ok(()) => jobs.complete(receipt),
            Err(reason) => {
                tracing::debug!("{} failed in attempt {attempt}: {reason}", receipt.job());
                let delay = Duration::from_secs(1 << (attempt - 1).min(6)).min(MAX_RETRY_DELAY);
                let reason: String = reason.chars().take(MAX_REASON).collect();
                jobs.retry(receipt, node.ticks(delay), &reason)
            }
        };
        match node.retry(end).await {
            // If the attempt had ended before, another worker has the job.
            Ok(_) => claim.end(),
            // The attempt has ended, or its time will pass.
            Err(Failure::Unknown(Unknown::SessionExpired)) => {}
            Err(failure) => return Err(failure),
        }
    }
}

/// Waits for a job.
async fn next_job<T, C: Codec<T>>(
    node: &Node,
    jobs: &Jobs<T, C>,
) -> Result<(Claim, ClaimedJob<T>), Failure> {
    let mut changes = node.changes(jobs);
    loop {
        let claim = Claim::request(node, jobs.name()).await?;
        let Some(id) = claim.id else { continue };
        // Without its job, the claim no longer exists: this process did not respond for too long. If
        // the node was removed, the next claim fails.
        loop {
            let found = node.read(|view| {
                let view = view.jobs(jobs);
                view.claimed(id).next().ok_or_else(|| view.is_waiting(id))
            });
            match found {
                Ok(job) => return Ok((claim, job)),
                Err(true) if !node.is_removed() => {}
                Err(_) => break,
            }
            // Without a result in time, it checks the claim again.
            timeout(CHECK_INTERVAL, served(&mut changes, id)).await.unwrap_or(Ok(()))?;
        }
    }
}

/// Waits until a claim has got a job, or the node has missed changes.
async fn served<T, C: Codec<T>>(
    changes: &mut Changes<Jobs<T, C>>,
    id: JobClaim,
) -> Result<(), Failure> {
    loop {
        match changes.next().await {
            Some(Ok(JobsEvent::Claimed { claim, .. })) if claim == id => return Ok(()),
            Some(Ok(_)) => {}
            Some(Err(_)) => return Ok(()),
            None => return Err(Failure::NotExecuted(NotExecuted::Stopped)),
        }
    }
}

/// Extends an attempt, and waits until another worker may have the job. `time_left` is the time until the
/// end of the attempt.
async fn attempt_lost<T, C>(
    node: &Node,
    jobs: &Jobs<T, C>,
    receipt: JobReceipt,
    time_left: Duration,
) {
    let extend = jobs.extend(receipt, node.ticks(ATTEMPT));
    // The clocks of the group may be faster than this one.
    let mut valid_until = Instant::now() + time_left / 2;
    let extended = async {
        loop {
            sleep_until(valid_until - time_left.min(ATTEMPT) / 4).await;
            let sent = Instant::now();
            match timeout_at(valid_until, node.retry(extend.clone())).await {
                Ok(Ok(true)) => valid_until = sent + ATTEMPT / 2,
                Ok(Ok(false) | Err(_)) | Err(_) => return,
            }
        }
    };
    tokio::select! {
        () = extended => {}
        () = node.ownership_lost() => {}
    }
}

impl Claim {
    async fn request(node: &Node, name: &str) -> Result<Self, Failure> {
        let jobs = Jobs::named(name.to_owned()).expect("the name has the right length");
        let node = node.clone();
        completed(async move {
            let id = node.retry(jobs.claim(1, node.ticks(ATTEMPT))).await?;
            Ok(Self { node, jobs, id: Some(id), runtime: Handle::current() })
        })
        .await
    }

    /// Keeps the claim from being released. Its job has ended.
    fn end(mut self) {
        self.id = None;
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        // A job that lets workers panic must not get an unlimited number of attempts.
        if let Some(id) = self.id.filter(|_| !std::thread::panicking()) {
            let (node, release) = (self.node.clone(), self.jobs.release(id));
            self.runtime.spawn(async move { node.retry(release).await });
        }
    }
}
