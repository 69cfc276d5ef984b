//! The handle of a job queue whose jobs have results.

use alloc::boxed::Box;
use alloc::string::String;
use core::fmt;
use core::marker::PhantomData;

use super::handle::Jobs;
use super::results::PENDING;
use crate::collections::call::{Call, Failure};
use crate::collections::codec::{Codec, Postcard, types_of_queue};
use crate::collections::collection::sealed::Sealed;
use crate::collections::encode_as::{EncodeAs, encode};
use crate::collections::results::flag;
use crate::commands::{Answer, AnswerData, JobReceipt, JobTicket, JobsCommand, Query, ResultQuery};
use crate::interface::RequestKind;
use crate::types::Ticks;

/// A queue of jobs of the type `T`, whose pushers await results of the type `R`.
///
/// On servers and clients, `ask` and `answer` of the node make these calls for you. The
/// [manual](crate::manual::jobs#ask-for-a-result) shows them. The commands need
/// [format version 5](crate::NotExecuted::GroupTooOld).
///
/// - **Storage.** One command completes the job and stores its result. If a transaction of the job contains
///   [`complete`](Service::complete), the worker's own completion does nothing. Only members and trusted clients store
///   results. The group does not compare the type of results.
/// - **Time.** A result is kept for 12,000 ticks. Reading does not remove it.
/// - **Size.** Each queue keeps 4 MiB of results for a limited user, 64 MiB for a trusted one, and 64 MiB for all members.
///   A result counts 1 KiB more than its size. A new result removes the oldest ones of its user.
/// - **A full state.** Results are still stored while the state is up to a tenth above [its limit](crate::set_state_limit).
/// - **Privacy.** A limited client reads only the results and reasons of the jobs that its user has asked. The events of an
///   asked job have its value, but an empty reason.
/// - **Cost.** An answered job costs two commits after its push. A client awaits 256 results on its server, and polls for
///   further ones.
///
/// ```
/// use hamok::{Cluster, JobResult, Jobs, Service, Ticks};
///
/// const LENGTHS: Service<String, usize> = Service::new(Jobs::new("lengths"));
///
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let mut cluster = Cluster::new(3)?;
/// let ticket = cluster.call(LENGTHS.ask("hamok"))?;
///
/// let claim = cluster.call_on(2, LENGTHS.jobs().claim(1, Ticks::new(500)))?;
/// let job = cluster.node(2).jobs(LENGTHS.jobs()).claimed(claim).next().expect("a job was ready");
/// cluster.call_on(2, LENGTHS.complete(job.receipt, job.value?.len()))?;
///
/// assert_eq!(cluster.call(LENGTHS.read_result(ticket, Ticks::ZERO))?, JobResult::Answered(5));
/// # Ok(())
/// # }
/// ```
pub struct Service<T, R, C = Postcard> {
    jobs: Jobs<T, C>,
    result: PhantomData<fn() -> R>,
}

/// What has become of an [asked](Service::ask) job.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum JobResult<R> {
    /// It waits for a worker, or a worker has it.
    Pending,
    /// A worker has completed it with this result.
    Answered(R),
    /// A worker has completed it without a result.
    Unanswered,
    /// All attempts have failed, the last one for this reason.
    Failed(String),
    /// The job was removed, its result is no longer kept, or it belongs to another user.
    Gone,
}

impl<T, R, C> Service<T, R, C> {
    /// Returns a handle of this queue. Its jobs get the options of `jobs`.
    #[must_use]
    pub const fn new(jobs: Jobs<T, C>) -> Self {
        Self { jobs, result: PhantomData }
    }

    /// Returns the queue, for claims, views and rights.
    #[must_use]
    pub const fn jobs(&self) -> &Jobs<T, C> {
        &self.jobs
    }
}

impl<T, R, C: Codec<T> + Codec<R>> Service<T, R, C> {
    /// Adds a job like [`Jobs::push`], and lets the group keep its result. O(log n).
    pub fn ask(&self, value: impl EncodeAs<T, C>) -> Call<JobTicket> {
        let options = Box::new(self.jobs.options.clone());
        let command =
            encode::<T, C>(value).map(|value| JobsCommand::Ask { value, options, pusher: None });
        self.jobs.command(command, ticket).with_types(types_of_queue::<T, C>())
    }

    /// Completes a job like [`Jobs::complete`], and stores its result in the same command. O(log n).
    ///
    /// It stores nothing if the attempt had ended before, or if the job was only pushed.
    pub fn complete(&self, receipt: JobReceipt, result: impl EncodeAs<R, C>) -> Call<bool> {
        let command = encode::<R, C>(result).map(|result| JobsCommand::Answer { receipt, result });
        self.jobs.command(command, flag)
    }

    /// Reads the result of a job, linearizably. O(log n).
    ///
    /// On a client, the call waits for the end of the job for about `wait`, and at most 30 s. Give it a longer timeout than
    /// that. On a member, it never waits; the [events](Jobs::event) of the queue show when to read again.
    pub fn read_result(&self, ticket: JobTicket, wait: Ticks) -> Call<JobResult<R>> {
        let handle = self.jobs.handle();
        let query = Box::new(ResultQuery { ticket, wait, user: None });
        let read = RequestKind::Read(Query::JobResult { name: handle.to_name(), query });
        Call::new(handle.request(read), job_result::<R, C>)
    }
}

impl<T, R, C> Clone for Service<T, R, C> {
    fn clone(&self) -> Self {
        Self::new(self.jobs.clone())
    }
}

impl<T, R, C> fmt::Debug for Service<T, R, C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Service").field(&self.jobs).finish()
    }
}

fn ticket(answer: Answer) -> Result<JobTicket, Failure> {
    let AnswerData::Keys(tickets) = answer.0 else { return Err(Failure::WrongReply) };
    tickets.first().and_then(|bytes| JobTicket::from_bytes(bytes)).ok_or(Failure::WrongReply)
}

#[expect(clippy::wildcard_enum_match_arm, reason = "any other answer belongs to another call")]
fn job_result<R, C: Codec<R>>(answer: Answer) -> Result<JobResult<R>, Failure> {
    match answer.0 {
        AnswerData::Values(results) => match results.first() {
            Some(result) => Ok(JobResult::Answered(C::decode(result)?)),
            None => Ok(JobResult::Unanswered),
        },
        AnswerData::Keys(reasons) => {
            let reason = reasons.first().and_then(|reason| core::str::from_utf8(reason).ok());
            Ok(JobResult::Failed(reason.ok_or(Failure::WrongReply)?.into()))
        }
        AnswerData::Nothing => Ok(JobResult::Gone),
        other if other == PENDING => Ok(JobResult::Pending),
        _ => Err(Failure::WrongReply),
    }
}
