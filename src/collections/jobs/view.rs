//! Local reads of a job queue.

use alloc::vec::Vec;
use core::fmt;
use core::marker::PhantomData;

use super::slots::{self, Job, Key, read};
use crate::collections::call::Types;
use crate::collections::codec::{Codec, DefaultCodec, ValueError};
use crate::collections::local_process::LocalProcess;
use crate::collections::shapes::{check_data, types_of_value};
use crate::commands::{CollectionKind, JobClaim, JobCounts, JobId, JobReceipt, JobState, Pusher};
use crate::tables::CollectionRef;
use crate::types::{Fence, Lifetime, SortedSet, Ticks};

/// Local reads of a job queue: what one node has applied. It may lag behind the group.
///
/// A queue that does not exist, or whose name belongs to a collection of another kind, reads as empty.
/// The costs are for a queue of *n* jobs.
pub struct JobsView<'a, T, C = DefaultCodec> {
    jobs: Option<CollectionRef<'a>>,
    time: u64,
    process: LocalProcess,
    types: Types<T, T, C>,
}

/// A job that a worker has claimed.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ClaimedJob<T> {
    /// Ends the attempt; see [`Jobs::complete`](crate::Jobs::complete).
    pub receipt: JobReceipt,
    /// Protects a resource from earlier attempts.
    pub fence: Fence,
    /// The number of this attempt. 1 is the first one.
    pub attempt: u32,
    /// The time that the worker has left, as far as this node has applied it.
    pub time_left: Ticks,
    /// The value, or why it cannot be decoded.
    pub value: Result<T, ValueError>,
    /// Who has pushed it.
    pub pusher: Pusher,
    /// Whether the pusher [awaits a result](crate::Service).
    pub is_asked: bool,
}

/// A job and its progress.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct JobStatus<T> {
    /// Identifies the job.
    pub id: JobId,
    /// Its state.
    pub state: JobState,
    /// How many attempts have begun.
    pub attempts: u32,
    /// The value, or why it cannot be decoded.
    pub value: Result<T, ValueError>,
}

impl<'a, T, C> JobsView<'a, T, C> {
    pub(crate) fn new(found: Option<CollectionRef<'a>>, time: u64, process: LocalProcess) -> Self {
        let jobs = found.filter(|found| found.kind() == CollectionKind::Jobs);
        Self { jobs, time, process, types: PhantomData }
    }

    /// Returns the number of jobs in each state. O(1).
    #[must_use]
    pub fn counts(&self) -> JobCounts {
        self.jobs.map(|jobs| jobs.job_totals().counts).unwrap_or_default()
    }

    /// Returns the claims of this process that wait or have jobs, from the oldest to the latest. O(n).
    ///
    /// If the outcome of a [`claim`](crate::Jobs::claim) is unknown, release those that the process does
    /// not use.
    pub fn own_claims(&self) -> impl Iterator<Item = JobClaim> + use<'a, T, C> {
        let owner = Lifetime::Owned(self.process.identity.into());
        let all = self.jobs.into_iter().flat_map(CollectionRef::entries_with_lifetimes);
        let own = all.filter(move |(_, lifetime)| *lifetime == owner);
        let claims = own.filter_map(|(entry, _)| {
            let key = Key::decode(entry.key())?;
            if let Key::Waiting(claim) | Key::Claim(claim) = key { Some(claim) } else { None }
        });

        // A member and a client store them in different orders.
        claims.map(JobClaim::index).collect::<SortedSet<_>>().into_iter().map(JobClaim)
    }

    /// Returns the first attempt of a claim that has not ended, and its remaining time. Decodes no value.
    /// O(log n).
    #[must_use]
    pub fn attempt(&self, claim: JobClaim) -> Option<(JobReceipt, Ticks)> {
        let job = *read::<Vec<JobId>>(self.jobs?, &Key::Claim(claim))?.first()?;
        let deadline = self.jobs?.lifetime(&Key::Job(job).encode())?.deadline()?;
        Some((JobReceipt { claim, job }, Ticks::new(deadline.saturating_sub(self.time))))
    }

    /// Returns whether a claim waits for jobs. O(log n).
    #[must_use]
    pub fn is_waiting(&self, claim: JobClaim) -> bool {
        let key = Key::Waiting(claim).encode();
        self.jobs.is_some_and(|jobs| jobs.entry(&key).is_some())
    }
}

impl<'a, T, C: Codec<T>> JobsView<'a, T, C> {
    /// Returns the jobs of a claim whose attempts have not ended. O(log n) for each.
    pub fn claimed(&self, claim: JobClaim) -> impl Iterator<Item = ClaimedJob<T>> + use<'a, T, C> {
        let (jobs, time) = (self.jobs, self.time);
        let ids: Option<Vec<JobId>> = jobs.and_then(|jobs| read(jobs, &Key::Claim(claim)));
        let fence = self.process.group.map(|group| Fence::new(group, claim.0, 0));
        ids.into_iter().flatten().filter_map(move |id| {
            let key = Key::Job(id);
            let job: Job = read(jobs?, &key)?;
            let deadline = jobs?.lifetime(&key.encode())?.deadline()?;
            Some(ClaimedJob {
                receipt: JobReceipt { claim, job: id },
                fence: fence?,
                attempt: job.attempts,
                time_left: Ticks::new(deadline.saturating_sub(time)),
                value: value::<T, C>(jobs?, id, &job),
                pusher: job.pusher(),
                is_asked: job.is_asked(),
            })
        })
    }

    /// Returns a job. O(log n).
    #[must_use]
    pub fn get(&self, id: JobId) -> Option<JobStatus<T>> {
        let jobs = self.jobs?;
        read(jobs, &Key::Job(id)).map(|job| status::<T, C>(jobs, id, job))
    }

    /// Iterates over all jobs, from the oldest to the latest. O(n).
    pub fn iter(&self) -> impl Iterator<Item = JobStatus<T>> + use<'a, T, C> {
        self.jobs
            .into_iter()
            .flat_map(|jobs| slots::jobs(jobs).map(move |(id, job)| status::<T, C>(jobs, id, job)))
    }

    /// Iterates over the jobs that have failed, from the oldest to the latest. O(log n) for each.
    pub fn failed(&self) -> impl Iterator<Item = JobStatus<T>> + use<'a, T, C> {
        let view = *self;
        self.jobs.into_iter().flat_map(slots::failed).filter_map(move |id| view.get(id))
    }
}

fn status<T, C: Codec<T>>(jobs: CollectionRef<'_>, id: JobId, job: Job) -> JobStatus<T> {
    let value = value::<T, C>(jobs, id, &job);
    JobStatus { id, state: job.state, attempts: job.attempts, value }
}

fn value<T, C: Codec<T>>(jobs: CollectionRef<'_>, id: JobId, job: &Job) -> Result<T, ValueError> {
    check_data(jobs.name(), jobs.shape(), types_of_value::<T, C>())?;
    C::decode(&job.value).map_err(|error| error.at_key(&id).in_collection(jobs.name()))
}

impl<T, C> Clone for JobsView<'_, T, C> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T, C> Copy for JobsView<'_, T, C> {}

impl<T, C> fmt::Debug for JobsView<'_, T, C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.jobs.into_iter().flat_map(slots::jobs)).finish()
    }
}
