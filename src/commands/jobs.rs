//! Commands and changes of job queues.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use serde::{Deserialize, Serialize};

use super::origin::Pusher;
use crate::types::{Bytes, Identity, Index, Name};

/// An operation on a job queue.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum JobsCommand {
    Push {
        value: Bytes,
        options: JobOptions,
    },
    /// Assigns up to `limit` jobs to a process run for a number of ticks. If there is none and the
    /// claim `waits`, it gets the next ones. `owner` is `None` until a node executes the request,
    /// whose process it is.
    Claim {
        owner: Option<Identity>,
        limit: u64,
        ticks: u64,
        waits: bool,
    },
    /// Gives the jobs of a claim back, as if it had never been made.
    Release(JobClaim),
    Complete(JobReceipt),
    /// Ends an attempt that has failed. The next one may begin after `delay` ticks.
    Retry {
        receipt: JobReceipt,
        delay: u64,
        reason: String,
    },
    /// Lets an attempt end this number of ticks from now.
    Extend {
        receipt: JobReceipt,
        ticks: u64,
    },
    Remove(JobId),
    /// Gives a failed job all its attempts again.
    RetryFailed(JobId),
    /// The `Push` of a client, to which its gateway has added the pusher.
    PushAs {
        value: Bytes,
        options: Box<JobOptions>,
        pusher: Box<Pusher>,
    },
    /// Pushes a job whose result is kept. A gateway adds the pusher.
    Ask {
        value: Bytes,
        options: Box<JobOptions>,
        pusher: Option<Box<Pusher>>,
    },
    /// Completes a job with its result.
    Answer {
        receipt: JobReceipt,
        result: Bytes,
    },
    /// Like `Ask`, with the rules in `collections/jobs/service_jobs.rs`. No worker gets the job after `deadline` ticks.
    Request {
        value: Bytes,
        options: Box<JobOptions>,
        deadline: u64,
        pusher: Option<Box<Pusher>>,
    },
    /// Removes a request or its outcome, since its pusher no longer waits. A gateway adds the pusher.
    Forget {
        ticket: JobTicket,
        pusher: Option<Box<Pusher>>,
    },
    /// Returns a job that the worker cannot decode. The attempt does not count, and its process does not get the job again.
    Decline {
        receipt: JobReceipt,
        reason: String,
    },
}

/// What the handle determines for the jobs that it pushes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct JobOptions {
    pub(crate) delay: u64,
    pub(crate) priority: u8,
    pub(crate) max_attempts: u32,
    pub(crate) ordering_key: Option<Name>,
}

/// Identifies a job in its queue. Later jobs have greater ids, until the queue is dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct JobId(pub(crate) u64);

impl JobId {
    /// Returns its number. Only for `hamok-app`.
    #[doc(hidden)]
    pub fn number(self) -> u64 {
        self.0
    }
}

/// Identifies a job whose pusher awaits a result. Unlike a [`JobId`], it is never used again in a queue of this name.
///
/// Store it to read the result after a restart. It is no secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct JobTicket {
    pub(crate) job: JobId,
    pub(crate) asked_at: Index,
}

/// A request of a worker for jobs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct JobClaim(pub(crate) Index);

/// Identifies one attempt at a job. It is needed to end the attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct JobReceipt {
    pub(crate) claim: JobClaim,
    pub(crate) job: JobId,
}

/// The state of a job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum JobState {
    /// It waits for a worker.
    Ready,
    /// Its delay has not passed.
    Delayed,
    /// It waits for an earlier job with the same [ordering key](crate::Jobs::with_ordering_key), or for an earlier
    /// [request](crate::Service#requests) of its user.
    Blocked,
    /// A worker has it.
    Claimed(JobClaim),
    /// All attempts have failed, the last one for this reason.
    Failed(JobFailure),
}

/// The number of jobs in each [state](JobState). [`JobsView::counts`](crate::views::JobsView::counts) returns it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct JobCounts {
    /// The jobs that wait for a worker.
    pub ready: usize,
    /// The jobs whose delay has not passed.
    pub delayed: usize,
    /// The jobs that [wait for an earlier one](JobState::Blocked), even if they also have a delay.
    pub blocked: usize,
    /// The jobs that workers have.
    pub claimed: usize,
    /// The jobs without attempts left.
    pub failed: usize,
}

impl JobCounts {
    /// Returns the number of all jobs.
    #[must_use]
    pub fn total(&self) -> usize {
        self.ready + self.delayed + self.blocked + self.claimed + self.failed
    }

    pub(crate) fn of(&mut self, state: &JobState) -> &mut usize {
        match state {
            JobState::Ready => &mut self.ready,
            JobState::Delayed => &mut self.delayed,
            JobState::Blocked => &mut self.blocked,
            JobState::Claimed(_) => &mut self.claimed,
            JobState::Failed(_) => &mut self.failed,
        }
    }
}

/// The sums over the slots of a job queue.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct JobTotals {
    pub(crate) counts: JobCounts,
    /// How many of the jobs are requests.
    pub(crate) requests: u64,
    /// The size of the slots that keep results.
    pub(crate) result_bytes: u64,
    /// How many attempts have a result that waits for room.
    pub(crate) waiting_results: u64,
    /// How many of the ready jobs are set aside.
    pub(crate) set_aside: u64,
    /// The jobs that a process has declined.
    pub(crate) declined: u64,
    /// Those of them that wait for another process.
    pub(crate) undecodable: u64,
}

/// Why an attempt at a job has failed.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum JobFailure {
    /// The worker has reported this reason.
    Reported(String),
    /// The worker has not completed the job in time.
    TimedOut,
    /// The process of the worker has ended.
    ProcessEnded,
}

/// A change of a job queue.
#[derive(Clone, Debug, PartialEq, Hash)]
pub(crate) enum JobsChange {
    Pushed {
        job: JobId,
        value: Bytes,
    },
    Claimed {
        claim: JobClaim,
        owner: Identity,
        jobs: Vec<JobId>,
    },
    Completed {
        job: JobId,
    },
    Released {
        claim: JobClaim,
    },
    /// The attempt has failed, and there will be another one.
    Returned {
        job: JobId,
        failure: JobFailure,
    },
    /// The last attempt has failed.
    Failed {
        job: JobId,
        value: Bytes,
        failure: JobFailure,
    },
    Retried {
        job: JobId,
    },
    Removed {
        job: JobId,
    },
}

impl JobOptions {
    fn size(&self) -> u64 {
        self.ordering_key.as_ref().map_or(0, Name::len_u64)
    }
}

impl JobsCommand {
    pub(super) fn size(&self) -> u64 {
        match self {
            Self::Push { value, options } => value.len_u64() + options.size(),
            Self::PushAs { value, options, pusher }
            | Self::Ask { value, options, pusher: Some(pusher) }
            | Self::Request { value, options, pusher: Some(pusher), .. } => {
                value.len_u64() + options.size() + pusher.size()
            }
            Self::Ask { value, options, pusher: None }
            | Self::Request { value, options, pusher: None, .. } => {
                value.len_u64() + options.size()
            }
            Self::Forget { pusher, .. } => pusher.as_deref().map_or(0, Pusher::size),
            Self::Answer { result, .. } => result.len_u64(),
            Self::Retry { reason, .. } | Self::Decline { reason, .. } => reason.len() as u64,
            Self::Claim { .. }
            | Self::Release(_)
            | Self::Complete(_)
            | Self::Extend { .. }
            | Self::Remove(_)
            | Self::RetryFailed(_) => 0,
        }
    }
}

impl JobClaim {
    /// Returns the claim that the log entry with this index has made.
    #[must_use]
    pub fn at(index: Index) -> Self {
        Self(index)
    }

    /// Returns the index of the log entry that has made the claim.
    #[must_use]
    pub fn index(self) -> Index {
        self.0
    }
}

impl JobReceipt {
    /// Returns the claim that has got the job.
    #[must_use]
    pub fn claim(self) -> JobClaim {
        self.claim
    }

    /// Returns the job.
    #[must_use]
    pub fn job(self) -> JobId {
        self.job
    }
}

impl fmt::Display for JobId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "job {}", self.0)
    }
}

impl fmt::Display for JobFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Reported(reason) => f.write_str(reason),
            Self::TimedOut => f.write_str("not completed in time"),
            Self::ProcessEnded => f.write_str("the process of the worker has ended"),
        }
    }
}

/// The most jobs of one claim. It is part of the meaning of a command, so changing it requires a new
/// format version.
pub(crate) const MAX_CLAIMED: u64 = 256;

/// The limit in the claim of `work` and `serve`. Such a claim gets one job in every format version, so a worker
/// need not know the version. From version 7 on, it skips the jobs of users whose results wait for room.
pub(crate) const WORKER_LIMIT: u64 = 0;
