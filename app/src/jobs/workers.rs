//! Workers that execute jobs.

use std::any::Any;
use std::fmt::Display;
use std::panic::AssertUnwindSafe;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::FutureExt;
use hamok::codecs::{Codec, NeedsCodec};
use hamok::embedding::JobClaim;
use hamok::results::{ClaimedJob, JobReceipt, Pusher};
use hamok::{Collection, Failure, Fence, JobId, Jobs, NotExecuted, Unknown, ValueError};

use super::storing::Registered;
use crate::holdings::holding::{End, Holding, Subject};
use crate::holdings::keeper::Held;
use crate::lifecycle::shutdown::RELEASE_TIME;
use crate::shared::Shared;
use crate::support::observation::{Activity, Observed, Progress};
use crate::support::watch::unless;

/// Programs filter their logs by it, so it does not follow the path of this file.
const LOG_TARGET: &str = "hamok_app::workers";

/// A job for a worker. See [`work`](crate::AppNode::work).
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
    /// Who has pushed the job.
    pub pusher: Pusher,
    /// Whether the pusher [awaits a result](crate::AppNode::ask).
    pub is_asked: bool,
}

const MAX_RETRY_DELAY: Duration = Duration::from_secs(60);
/// The most characters of an error that the group stores.
const MAX_REASON: usize = 1000;

/// Executes jobs until `stop` completes or the node stops.
///
/// `on_undecodable` gets each job whose value cannot be decoded, and returns the reason for the group. It fails if the handle
/// must name its codec, since no job of the queue could be decoded then.
pub(crate) async fn work<T, C: Codec<T>, F, E: Display>(
    shared: &Arc<Shared>,
    jobs: Jobs<T, C>,
    patience: Option<Duration>,
    stop: impl Future,
    mut execute: impl FnMut(Job<T>) -> F,
    on_undecodable: impl Fn(JobId, ValueError) -> String,
) -> Result<(), Failure>
where
    F: Future<Output = Result<(), E>>,
{
    let mut stop = pin!(stop);
    let worked = async {
        let mut next = NextJob { shared, queue: untyped(jobs.name()), patience, claim: None };
        let mut is_stopping = false;
        while !is_stopping {
            let observed = Observed::begin(|| Activity::Job(jobs.name().to_owned()));
            let Some(taken) = unless(&mut stop, next.take()).await else { break };
            let (held, receipt) = taken.inspect_err(|failure| observed.fail(failure))?;

            let attempted =
                attempt(&held, &jobs, receipt, &mut execute, &on_undecodable, &observed).await;
            let end = match attempted {
                Ok(end) => end,
                Err(error) => {
                    held.end(End::Release);
                    held.removed().await?;
                    return Err(Failure::NeedsCodec(error));
                }
            };
            observed.report(|| match &end {
                End::Complete => Progress::Attempted(Ok(())),
                End::Fail { reason, .. } | End::Decline { reason, .. } => {
                    Progress::Attempted(Err(reason.clone()))
                }
                End::Release => Progress::Lost,
            });

            // The rights of a limited client may permit no further claim until the last one has ended.
            let may_claim = end == End::Complete && !shared.host.may_be_limited();
            held.end(end);
            is_stopping = stop.as_mut().now_or_never().is_some();
            if may_claim && !is_stopping {
                next.claim_now();
            }
            held.removed().await.inspect_err(|failure| observed.fail(failure))?;
        }

        next.release().await;
        Ok(())
    };
    match worked.await {
        Err(Failure::NotExecuted(NotExecuted::Stopped) | Failure::Unknown(Unknown::Stopped)) => {
            Ok(())
        }
        result => result,
    }
}

/// The claim of a worker, until the worker begins its job.
struct NextJob<'a> {
    shared: &'a Arc<Shared>,
    queue: Jobs<()>,
    patience: Option<Duration>,
    claim: Option<Held>,
}

impl NextJob<'_> {
    /// Lets the claim share a commit with the completion of the last job. Does nothing if the node is stopping.
    fn claim_now(&mut self) {
        self.claim = self.request().now_or_never().and_then(Result::ok);
    }

    async fn request(&self) -> Result<Held, Failure> {
        let claim =
            self.queue.claim_for_worker(self.shared.settings.ticks(self.shared.attempt_time()));
        let subject = Subject::Jobs(self.queue.clone());
        let held = Held::request(self.shared, subject, claim, |claim| Some(claim.index())).await?;
        held.state.get().patience = self.patience;
        Ok(held)
    }

    /// Waits for a job. It replaces a claim that ends without one.
    async fn take(&mut self) -> Result<(Held, JobReceipt), Failure> {
        loop {
            let Some(held) = &self.claim else {
                self.claim = Some(self.request().await?);
                continue;
            };

            let changed = held.state.changed();
            if !held.touch() {
                held.removed().await?;
                if held.state.get().attempt.is_some() {
                    let until = self.shared.host.now().saturating_add(self.shared.settings.attempt);
                    self.shared.holdings.process.get().slow_until = until;
                }
                self.claim = None;
                continue;
            }

            let attempt = held.state.get().attempt;
            match attempt {
                Some((receipt, _)) if held.take() => {
                    return Ok((self.claim.take().expect("it has the job"), receipt));
                }
                Some(_) | None => changed.await,
            }
        }
    }

    /// Returns the job that the claim may have. If the process ended before that, the job would lose an attempt.
    async fn release(self) {
        let Some(held) = self.claim else { return };
        held.end(End::Release);

        let index = held.state.get().index;
        let is_waiting = index.is_some_and(|index| {
            self.shared.inspect(|node| node.jobs(&self.queue).is_waiting(JobClaim::at(index)))
        });
        if !is_waiting {
            self.shared.timeout(RELEASE_TIME, held.removed()).await;
        }
    }
}

/// Why a worker has not completed its job.
enum Unfinished {
    Failed(String),
    Undecodable(ValueError),
}

/// Executes a job. Its future is dropped before this returns.
async fn attempt<T, C: Codec<T>, F, E: Display>(
    held: &Held,
    jobs: &Jobs<T, C>,
    receipt: JobReceipt,
    execute: &mut impl FnMut(Job<T>) -> F,
    on_undecodable: &impl Fn(JobId, ValueError) -> String,
    observed: &Observed,
) -> Result<End, NeedsCodec>
where
    F: Future<Output = Result<(), E>>,
{
    let mut number = 1;
    let job = async {
        let claimed = held.shared.view().jobs(jobs).claimed(receipt.claim()).next();
        let ClaimedJob { attempt, fence, value, pusher, is_asked, .. } = claimed?;
        number = attempt;
        observed.report(|| Progress::Attempt(receipt.job(), attempt));
        Some(match value {
            Ok(value) => {
                let _registered = is_asked.then(|| {
                    Registered::new(&held.shared, untyped(jobs.name()), receipt, pusher.clone())
                });
                let job = Job { receipt, value, attempt, fence, pusher, is_asked };
                execute(job).await.map_err(|it| Unfinished::Failed(it.to_string()))
            }
            Err(error) => Err(Unfinished::Undecodable(error)),
        })
    };
    let executed = {
        let job = pin!(unless(lost(held), job));
        AssertUnwindSafe(observed.run(job)).catch_unwind().await
    };
    let delay = Duration::from_secs(1 << (number - 1).min(6)).min(MAX_RETRY_DELAY);
    let shortened = |reason: String| reason.chars().take(MAX_REASON).collect();

    let reason = match executed.map(Option::flatten) {
        Ok(Some(Ok(()))) => return Ok(End::Complete),
        // The shutdown may be the cause, since it takes the locks of the job.
        Ok(Some(Err(_))) if held.shared.holdings.process.get().closing > 0 => {
            return Ok(End::Release);
        }
        Ok(Some(Err(Unfinished::Undecodable(ValueError::NeedsCodec(error))))) => return Err(error),
        Ok(Some(Err(Unfinished::Undecodable(error)))) => {
            let reason = shortened(on_undecodable(receipt.job(), error));
            return Ok(End::Decline { reason, delay });
        }
        Ok(Some(Err(Unfinished::Failed(reason)))) => reason,
        Ok(None) => {
            tracing::warn!(target: LOG_TARGET, "{} is interrupted, since another worker may get it", receipt.job());
            return Ok(End::Release);
        }
        Err(panic) => format!("panicked: {}", text_of(&*panic)),
    };
    tracing::debug!(target: LOG_TARGET, "{} failed in attempt {number}: {reason}", receipt.job());
    Ok(End::Fail { reason: shortened(reason), delay })
}

/// Returns a function that logs the first job which a worker cannot decode, and gives the reason to the group.
pub(crate) fn log_undecodable() -> impl Fn(JobId, ValueError) -> String {
    let has_warned = AtomicBool::new(false);
    move |id, error| {
        if has_warned.swap(true, Ordering::Relaxed) {
            tracing::debug!(target: LOG_TARGET, "{id} is left to other workers: {error}");
        } else {
            tracing::warn!(target: LOG_TARGET, "{id} is left to other workers, like any further such job: {error}");
        }
        error.to_string()
    }
}

/// Waits until another worker may have the job.
async fn lost(held: &Held) {
    loop {
        let changed = held.state.changed();
        let left = time_left(&held.shared, held);
        if !held.touch() || left.is_zero() {
            return;
        }
        held.shared.timeout(left, changed).await;
    }
}

/// Returns whether a worker of this process has this attempt, and no other worker can have its job.
pub(crate) fn has_job(shared: &Shared, receipt: JobReceipt) -> bool {
    let index = receipt.claim().index();
    let Some(holding) = shared.holdings.process.get().by_index.get(&index).cloned() else {
        return false;
    };
    let is_revoked = holding.state.get().is_revoked;
    !is_revoked
        && !time_left(shared, &holding).is_zero()
        && shared.inspect(|node| holding.subject.contains(node, index))
}

fn time_left(shared: &Shared, holding: &Holding) -> Duration {
    let valid_until = holding.state.get().attempt.map_or(Duration::ZERO, |(_, until)| until);
    valid_until.saturating_sub(shared.host.now()).min(shared.host.confirmed_for())
}

/// Returns another handle of a queue, for calls that contain no value.
pub(crate) fn untyped(queue: &str) -> Jobs<()> {
    Jobs::named(queue.to_owned()).expect("the name is that of a handle")
}

pub(crate) fn text_of(panic: &dyn Any) -> &str {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    text.or(panic.downcast_ref::<&str>().copied()).unwrap_or("no message")
}
