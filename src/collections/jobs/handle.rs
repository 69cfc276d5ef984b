//! The handle and the events of a replicated job queue.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::collections::call::{Call, Decode, Types};
use crate::collections::codec::{Codec, DefaultCodec, EncodeError, ValueError};
use crate::collections::collection::{Collection, Handle};
use crate::collections::encode_as::{EncodeAs, encode};
use crate::collections::handle_basics::handle_basics;
use crate::collections::results::{count, flag, index};
use crate::collections::shapes::{check_data, types_of_value};
use crate::commands::{
    AnswerData, Change, ChangeKind, CollectionCommand, CollectionKind, JobClaim, JobFailure, JobId,
    JobOptions, JobReceipt, JobsChange, JobsCommand, WORKER_LIMIT,
};
use crate::types::{Identity, Name, NameTooLong, Ticks};

/// A queue of jobs for workers in any process of the group.
///
/// A worker claims jobs for a limited time. A job that it does not complete returns to its place in
/// the queue: when the worker reports a failure, when the time has passed, or when the process has
/// ended. So each job is executed **at least once**. Once its [attempts](Jobs::with_max_attempts) are
/// used up, it remains in the queue as failed.
///
/// - [`claim`](Jobs::claim) requests jobs, and returns at once. Once it has them,
///   [`JobsView::claimed`](crate::views::JobsView::claimed) returns them, and the group emits
///   [`JobsEvent::Claimed`].
/// - [`complete`](Jobs::complete) removes a job. It has no effect if the attempt has ended, because
///   another worker may already have the job.
///
/// If several workers stop at once, the leader takes back their jobs together. Otherwise a job could pass from one
/// stopped worker to the next, and lose an attempt each time. So the leader first checks that the other workers still
/// respond. That takes one heartbeat interval, or up to three election timeouts if another worker is silent.
///
/// Two workers can execute a job at the same time, if the first one is slow and does not notice that
/// its time has passed. A resource that must not be used by both can check the
/// [fence](crate::results::ClaimedJob::fence) of the job: later attempts have later fences.
///
/// ```
/// use hamok::{Cluster, Jobs, Ticks};
///
/// const MAILS: Jobs<String> = Jobs::new("mails");
///
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let mut cluster = Cluster::new(3)?;
/// cluster.call(MAILS.push("welcome"))?;
///
/// // Worker 1 gets the job, and ends.
/// let claim = cluster.call_on(1, MAILS.claim(1, Ticks::new(500)))?;
/// assert_eq!(cluster.node(1).jobs(&MAILS).claimed(claim).count(), 1);
/// cluster.crash(1);
///
/// // Worker 2 waits, and gets it later.
/// let claim = cluster.call_on(2, MAILS.claim(1, Ticks::new(500)))?;
/// assert_eq!(cluster.node(2).jobs(&MAILS).claimed(claim).count(), 0);
/// cluster.advance(Ticks::new(200));
/// let job = cluster.node(2).jobs(&MAILS).claimed(claim).next().expect("the job has returned");
/// assert_eq!((job.value?.as_str(), job.attempt), ("welcome", 2));
/// assert!(cluster.call_on(2, MAILS.complete(job.receipt))?);
/// # Ok(())
/// # }
/// ```
pub struct Jobs<T, C = DefaultCodec> {
    handle: Handle,
    pub(crate) options: JobOptions,
    types: Types<T, T, C>,
}

/// A change of a job queue.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum JobsEvent<T> {
    /// A job was added.
    Pushed {
        /// The job.
        job: JobId,
        /// Its value.
        value: T,
    },
    /// A claim has got jobs.
    Claimed {
        /// The claim.
        claim: JobClaim,
        /// The process run of the worker.
        owner: Identity,
        /// The jobs.
        jobs: Vec<JobId>,
    },
    /// A worker has completed a job, which is removed.
    Completed {
        /// The job.
        job: JobId,
    },
    /// An attempt has failed. Others are left.
    Returned {
        /// The job.
        job: JobId,
        /// Why it has failed. The reason of a worker is empty if the job was [asked](crate::Service::ask).
        failure: JobFailure,
    },
    /// The last attempt has failed. The job remains in the queue until it is [removed](Jobs::remove)
    /// or [tried again](Jobs::retry_failed).
    Failed {
        /// The job.
        job: JobId,
        /// Its value.
        value: T,
        /// Why it has failed, as for [`Returned`](JobsEvent::Returned).
        failure: JobFailure,
    },
    /// A claim was [released](Jobs::release), with its jobs.
    Released {
        /// The claim.
        claim: JobClaim,
    },
    /// A job that had failed has all its attempts again.
    Retried {
        /// The job.
        job: JobId,
    },
    /// A job was removed before it was completed.
    Removed {
        /// The job.
        job: JobId,
    },
    /// The queue was dropped, with its jobs.
    Dropped,
}

handle_basics!(Jobs<T, C>, "job queue", options: DEFAULT_OPTIONS);

impl<T, C> Jobs<T, C> {
    /// Returns a handle that pushes jobs which workers get after `delay`.
    #[must_use]
    pub const fn with_delay(mut self, delay: Ticks) -> Self {
        self.options.delay = delay.get();
        self
    }

    /// Returns a handle that pushes jobs with this priority. Workers get those with the highest
    /// priority first, and the oldest among them. The default is 0.
    #[must_use]
    pub const fn with_priority(mut self, priority: u8) -> Self {
        self.options.priority = priority;
        self
    }

    /// Returns a handle that pushes jobs which are tried at most this many times. The default is 5.
    ///
    /// # Panics
    /// If the number is 0. For a constant, this is a compile-time error.
    #[must_use]
    pub const fn with_max_attempts(mut self, attempts: u32) -> Self {
        assert!(attempts > 0, "a job has at least one attempt");
        self.options.max_attempts = attempts;
        self
    }

    /// Returns a handle that pushes jobs which are executed one after the other, in the order in which
    /// they were pushed: a worker gets one only when all earlier ones with the same key are completed,
    /// failed or removed. A delay or another attempt of a job also delays the later ones.
    ///
    /// # Errors
    /// If the key is longer than 255 bytes.
    pub fn with_ordering_key(mut self, key: &str) -> Result<Self, NameTooLong> {
        self.options.ordering_key = Some(Name::new(key)?);
        Ok(self)
    }

    /// Requests one job like [`claim`](Jobs::claim), but none of a user whose results wait for room. Only for `hamok-app`.
    #[doc(hidden)]
    pub fn claim_for_worker(&self, time: Ticks) -> Call<JobClaim> {
        let command =
            JobsCommand::Claim { owner: None, limit: WORKER_LIMIT, ticks: time.get(), waits: true };
        self.command(Ok(command), |answer| index(answer).map(JobClaim))
    }

    /// Gives all jobs of a claim back, as if the claim had never been made: their attempts do not
    /// count. Also ends a claim that waits. Returns whether the claim waited or had jobs.
    ///
    /// Use it if the worker does not begin. Emits [`JobsEvent::Released`] if it had jobs. O(n log m) for *n* jobs in a queue of *m*.
    pub fn release(&self, claim: JobClaim) -> Call<bool> {
        self.command(Ok(JobsCommand::Release(claim)), flag)
    }

    /// Removes a job that is done. Returns false if the attempt had ended before: then the job is left
    /// to another attempt.
    ///
    /// Emits [`JobsEvent::Completed`]. O(log n).
    pub fn complete(&self, receipt: JobReceipt) -> Call<bool> {
        self.command(Ok(JobsCommand::Complete(receipt)), flag)
    }

    /// Ends an attempt that has failed. The next one can begin after `delay`. Returns false if the
    /// attempt had ended before.
    ///
    /// Emits [`JobsEvent::Returned`] or, after the last attempt, [`JobsEvent::Failed`]. O(log n).
    pub fn retry(&self, receipt: JobReceipt, delay: Ticks, reason: &str) -> Call<bool> {
        let (delay, reason) = (delay.get(), reason.into());
        self.command(Ok(JobsCommand::Retry { receipt, delay, reason }), flag)
    }

    /// Returns a job whose value this process cannot decode. Returns whether the attempt was valid.
    ///
    /// The attempt does not count. The job stays ready, and goes to each other process once, until one completes it or fails.
    /// Meanwhile it keeps the turn of its [ordering key](Jobs::with_ordering_key), and members report
    /// [`ProblemKind::UndecodableJobs`](crate::operating::ProblemKind::UndecodableJobs). Workers make this call themselves.
    ///
    /// A [request](crate::Service#requests) does not wait. It fails with `reason` unless another process has a waiting claim.
    ///
    /// Emits [`JobsEvent::Returned`] with `reason`. It needs format version 9, and cannot be part of a transaction.
    pub fn decline(&self, receipt: JobReceipt, reason: &str) -> Call<bool> {
        self.command(Ok(JobsCommand::Decline { receipt, reason: reason.into() }), flag)
    }

    /// Gives a worker `time` from now on to complete a job. Returns false if the attempt had ended
    /// before.
    ///
    /// Emits no event. O(log n).
    pub fn extend(&self, receipt: JobReceipt, time: Ticks) -> Call<bool> {
        self.command(Ok(JobsCommand::Extend { receipt, ticks: time.get() }), flag)
    }

    /// Removes a job, whatever its state. A worker that has it can no longer complete it. Returns
    /// whether the job existed.
    ///
    /// Emits [`JobsEvent::Removed`]. O(log n).
    pub fn remove(&self, job: JobId) -> Call<bool> {
        self.command(Ok(JobsCommand::Remove(job)), flag)
    }

    /// Gives a job that has failed all its attempts again. Returns false if it has not failed.
    ///
    /// Emits [`JobsEvent::Retried`]. O(log n).
    pub fn retry_failed(&self, job: JobId) -> Call<bool> {
        self.command(Ok(JobsCommand::RetryFailed(job)), flag)
    }

    pub(super) fn command<R>(
        &self,
        command: Result<JobsCommand, EncodeError>,
        decode: Decode<R>,
    ) -> Call<R> {
        self.handle.call(command.map(CollectionCommand::Jobs), decode)
    }
}

impl<T, C: Codec<T>> Jobs<T, C> {
    /// Adds a job at the end. The handle determines its [delay](Jobs::with_delay), its
    /// [priority](Jobs::with_priority) and more.
    ///
    /// Emits [`JobsEvent::Pushed`]. O(log n).
    pub fn push(&self, value: impl EncodeAs<T, C>) -> Call<JobId> {
        let options = self.options.clone();
        let command = encode::<T, C>(value).map(|value| JobsCommand::Push { value, options });
        let call = self.command(command, |answer| count(answer).map(JobId));
        call.with_types(types_of_value::<T, C>())
    }

    /// Requests up to `limit` jobs, at least one and at most 256, for a worker in the process that executes this call.
    /// The worker has `time` to complete each of them.
    ///
    /// If there are none, the claim waits until it gets at least one. Earlier claims come first. A handle with another codec than
    /// the queue fails, so it uses up no attempt.
    ///
    /// Emits [`JobsEvent::Claimed`] when it has jobs. O(n log m) for *n* jobs in a queue of *m*.
    pub fn claim(&self, limit: usize, time: Ticks) -> Call<JobClaim> {
        let command = request(limit, time, true);
        let call = self.command(Ok(command), |answer| index(answer).map(JobClaim));
        call.with_types(types_of_value::<T, C>())
    }

    /// Requests jobs like [`claim`](Jobs::claim), but returns `None` if there are none.
    pub fn try_claim(&self, limit: usize, time: Ticks) -> Call<Option<JobClaim>> {
        let command = request(limit, time, false);
        let call = self.command(Ok(command), |answer| {
            let is_none = answer.0 == AnswerData::Nothing;
            if is_none { Ok(None) } else { index(answer).map(|claim| Some(JobClaim(claim))) }
        });
        call.with_types(types_of_value::<T, C>())
    }

    /// Decodes a change. Returns `None` if it belongs to another collection.
    ///
    /// # Errors
    /// If the value cannot be decoded.
    pub fn event(&self, change: &Change) -> Option<Result<JobsEvent<T>, ValueError>> {
        let kind = change.kind_in(self.name())?;
        if let ChangeKind::Jobs(what) = kind {
            // A queue that only has claims of workers has recorded no codec yet.
            let has_value = matches!(what, JobsChange::Pushed { .. } | JobsChange::Failed { .. });
            let checked = match has_value {
                true => check_data(self.name(), change.shape.as_ref(), types_of_value::<T, C>()),
                false => Ok(()),
            };
            let decoded = checked.and_then(|()| event::<T, C>(what));
            return Some(decoded.map_err(|error| error.in_collection(self.name())));
        }
        kind.drops(CollectionKind::Jobs).then_some(Ok(JobsEvent::Dropped))
    }
}

fn request(limit: usize, time: Ticks, waits: bool) -> JobsCommand {
    JobsCommand::Claim { owner: None, limit: limit.max(1) as u64, ticks: time.get(), waits }
}

fn event<T, C: Codec<T>>(change: &JobsChange) -> Result<JobsEvent<T>, ValueError> {
    Ok(match change {
        JobsChange::Pushed { job, value } => {
            let value = C::decode(value).map_err(|error| error.at_key(job))?;
            JobsEvent::Pushed { job: *job, value }
        }
        JobsChange::Claimed { claim, owner, jobs } => {
            JobsEvent::Claimed { claim: *claim, owner: *owner, jobs: jobs.clone() }
        }
        JobsChange::Completed { job } => JobsEvent::Completed { job: *job },
        JobsChange::Returned { job, failure } => {
            JobsEvent::Returned { job: *job, failure: failure.clone() }
        }
        JobsChange::Failed { job, value, failure } => {
            let value = C::decode(value).map_err(|error| error.at_key(job))?;
            JobsEvent::Failed { job: *job, value, failure: failure.clone() }
        }
        JobsChange::Released { claim } => JobsEvent::Released { claim: *claim },
        JobsChange::Retried { job } => JobsEvent::Retried { job: *job },
        JobsChange::Removed { job } => JobsEvent::Removed { job: *job },
    })
}

const DEFAULT_OPTIONS: JobOptions =
    JobOptions { delay: 0, priority: 0, max_attempts: 5, ordering_key: None };
