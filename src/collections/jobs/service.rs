//! The handle of a job queue whose jobs have results.

use alloc::boxed::Box;
use alloc::string::String;
use core::fmt;
use core::marker::PhantomData;
use core::time::Duration;

use super::handle::Jobs;
use super::results::{EXPIRED, PENDING};
use crate::collections::call::{Call, Decode, Failure};
use crate::collections::codec::{Codec, DefaultCodec};
use crate::collections::collection::sealed::Sealed;
use crate::collections::encode_as::{EncodeAs, encode};
use crate::collections::results::{flag, nothing};
use crate::collections::shapes::types_of_service;
use crate::commands::{
    Answer, AnswerData, CollectionCommand, JobReceipt, JobTicket, JobsCommand, Operation, Query,
    ResultQuery, RoomFor,
};
use crate::interface::RequestKind;
use crate::types::Ticks;

/// A queue of jobs of the type `T`, whose pushers await results of the type `R`.
///
/// On servers and clients, `request` and `serve` of the node make these calls for you. The
/// [manual](crate::manual::jobs#answer-requests) shows them.
///
/// A *user* is a limited client's user, a trusted client's user, or all members together.
///
/// # Requests
///
/// A [request](Service::request) is a job whose caller is waiting. An [asked](Service::ask) job is meant to outlast its caller.
///
/// | | request | asked job |
/// |---|---|---|
/// | A worker reports an error. | It ends at once, without the reason. | It is tried again, and then stays in the queue as failed. |
/// | Its worker crashes. | It is tried again, until its deadline. | It is tried again. |
/// | No worker is free. | It ends at its deadline. | It waits. |
/// | One user has many. | At most 8 are ready before those of other users. Workers get 8 of a limited user at once, and 256 of a trusted one. A user can have 1,024. | Workers get them in their order. |
/// | A limited client needs | [`Rights::request`](crate::clients::Rights::request), with a quota for each user | [`Rights::push`](crate::clients::Rights::push), with one quota for all users |
/// | Its result is kept | until it is [forgotten](Service::forget), at most for 12,000 ticks | for 12,000 ticks |
/// | It costs | four commits | three commits |
///
/// The leader also adds one entry with its time for each tick in which it gets such a command, within the same commit.
///
/// # Results
///
/// - **Storage.** One command completes the job and stores its result. If a transaction of the job contains
///   [`complete`](Service::complete), the worker's own completion does nothing. Only members and trusted clients store
///   results. The group does not compare the type of results.
/// - **The budget.** The results of all queues may take a fifth of the [limit of the state](crate::operating::set_state_limit), and do not
///   count against that limit. Without room, `request`, `ask` and `complete` fail with
///   [`ResultsFull`](crate::Refusal::ResultsFull).
/// - **The share of a user.** A user has room while its results stay smaller than four times the free budget, and always for its
///   first result if any room is left. Each request that has not ended counts as a small result. For a limited user, the results of
///   all queues count together, so that user can take four fifths of the budget. Once results take about that much, each check of
///   a limited user is O(n) for *n* queues with results or requests.
///
///   A trusted user has such a share in each queue, since it may stand for many programs: all members are one user. So its unread
///   results in several queues can take the whole budget.
/// - **The limit of a user.** Each queue keeps 4 MiB of results for a limited user, and 64 MiB for a trusted one. Beyond that,
///   a request has no room. The result of an asked job removes the oldest ones of its user, and counts 1 KiB more than its size.
/// - **Results that wait.** Without room, a worker of a node keeps its result, and sends it again once there is room. So does
///   a transaction with `complete` in the worker's function, unless that call has its own timeout or session. Later calls may
///   overtake it, and it is refused if only another of its calls lacks room.
///   While two results of a user wait, workers skip the jobs of that user in this queue.
///   [`Jobs::claim`] still gets them, and if such an attempt fails after a refused `complete`, it does not count.
/// - **The memory of `serve`.** One call of `serve` starts no further request while two conditions hold: its waiting results
///   take 64 MiB or more, and their number exceeds its [concurrency](Service::with_concurrency) plus one. Each result counts
///   as at least 64 KiB. Workers skip a user with two waiting results, so one user alone
///   cannot reach that number.
/// - **Privacy.** A limited client can read the result of a job, or the reason of its failure, only if its own user has
///   pushed that job. The events of a job contain its value.
///   They omit the reason of a failure.
///
/// # What can block a service
///
/// - A limited user whose requests fail or hang, or who never reads its results, only delays its own requests, in any service. But if
///   many users have no room, their waiting results can together stop `serve` from beginning further requests. The log
///   of the server reports that.
/// - A transaction with [`complete`](Service::complete) waits while its user has no room. So do not hold a lock that
///   other requests need during that commit.
/// - A function that makes a request to its own service needs a second free worker.
///
/// A result must fit into one [command](crate::manual::guarantees#limits).
///
/// # Example
///
/// ```
/// use hamok::results::JobResult;
/// use hamok::{Cluster, Jobs, Service, Ticks};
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
pub struct Service<T, R, C = DefaultCodec> {
    jobs: Jobs<T, C>,
    limits: ServiceLimits,
    result: PhantomData<fn() -> R>,
}

/// The limits of a [`Service`]. Only for `hamok-app`.
#[doc(hidden)]
#[derive(Clone, Copy, Debug)]
pub struct ServiceLimits {
    pub deadline: Duration,
    pub time_limit: Duration,
    pub concurrency: usize,
}

/// The result of a job within a call. Only for `hamok-app`.
#[doc(hidden)]
#[derive(Clone, Copy, Debug)]
pub struct SentResult {
    pub receipt: JobReceipt,
    pub bytes: u64,
    /// Whether another call of its transaction also needs room for a result.
    pub shares_refusal: bool,
}

/// What has become of a [request](Service::request).
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum RequestState<R> {
    /// It waits for a worker, or a worker has it.
    Pending,
    /// A worker has completed it with this result.
    Answered(R),
    /// A worker has completed it without a result.
    Unanswered,
    /// Its worker has reported an error.
    Failed,
    /// No worker has got it before its deadline, and none will.
    Expired,
    /// It may have run, and does not run again. Or it is forgotten, or belongs to another user.
    Unknown,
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
        let limits = ServiceLimits {
            deadline: Duration::from_secs(30),
            time_limit: Duration::from_secs(30),
            concurrency: 64,
        };
        Self { jobs, limits, result: PhantomData }
    }

    /// Returns a handle with which `request` of a node lets a request wait this long for a worker. The default is 30 s.
    #[must_use]
    pub const fn with_deadline(mut self, deadline: Duration) -> Self {
        self.limits.deadline = deadline;
        self
    }

    /// Returns a handle with which `serve` of a node gives its function this long for a request. The default is 30 s.
    #[must_use]
    pub const fn with_time_limit(mut self, time_limit: Duration) -> Self {
        self.limits.time_limit = time_limit;
        self
    }

    /// Returns a handle with which `serve` of a node runs at most this many requests at once. The default is 64.
    ///
    /// With 8 or fewer, the hanging requests of one limited user can delay the other users.
    ///
    /// A function whose transaction [waits for room](Service#results) does not count, unless the number is 1. So with 1, two
    /// functions never overlap, and that wait delays all users.
    ///
    /// # Panics
    /// If the number is 0. For a constant, this is a compile-time error.
    #[must_use]
    pub const fn with_concurrency(mut self, requests: usize) -> Self {
        assert!(requests > 0, "a service runs at least one request at a time");
        self.limits.concurrency = requests;
        self
    }

    /// Only for `hamok-app`.
    #[doc(hidden)]
    pub const fn limits(&self) -> ServiceLimits {
        self.limits
    }

    /// Removes a request or its outcome, since its caller has read it or has given up. Returns whether there was one. O(log n).
    ///
    /// If a worker has the request, it may finish, but its result is not kept. The call does nothing to an asked job.
    pub fn forget(&self, ticket: JobTicket) -> Call<bool> {
        self.jobs.command(Ok(JobsCommand::Forget { ticket, pusher: None }), flag)
    }

    /// Returns the queue, for claims, views and rights.
    #[must_use]
    pub const fn jobs(&self) -> &Jobs<T, C> {
        &self.jobs
    }
}

impl<T, R, C: Codec<T> + Codec<R>> Service<T, R, C> {
    /// Adds a [request](Service#requests), which no worker gets after `deadline`. O(log n).
    ///
    /// The deadline counts from the commit of this call. The call cannot be part of a transaction.
    pub fn request(&self, value: impl EncodeAs<T, C>, deadline: Ticks) -> Call<JobTicket> {
        let options = Box::new(self.jobs.options.clone());
        let command = encode::<T, C>(value).map(|value| JobsCommand::Request {
            value,
            options,
            deadline: deadline.get(),
            pusher: None,
        });
        self.jobs.command(command, ticket).with_types(types_of_service::<T, R, C>())
    }

    /// Reads the state of a request, and waits like [`read_result`](Service::read_result). O(log n).
    pub fn read_request(&self, ticket: JobTicket, wait: Ticks) -> Call<RequestState<R>> {
        self.read(ticket, wait, request_state::<R, C>)
    }

    /// Adds a job like [`Jobs::push`], and lets the group keep its result. O(log n).
    pub fn ask(&self, value: impl EncodeAs<T, C>) -> Call<JobTicket> {
        let options = Box::new(self.jobs.options.clone());
        let command =
            encode::<T, C>(value).map(|value| JobsCommand::Ask { value, options, pusher: None });
        self.jobs.command(command, ticket).with_types(types_of_service::<T, R, C>())
    }

    /// Completes a job like [`Jobs::complete`], and stores its result in the same command. O(log n).
    ///
    /// It stores nothing if the attempt had ended before, or if the job was only pushed.
    pub fn complete(&self, receipt: JobReceipt, result: impl EncodeAs<R, C>) -> Call<bool> {
        let command = encode::<R, C>(result).map(|result| JobsCommand::Answer { receipt, result });
        self.jobs.command(command, flag).with_types(types_of_service::<T, R, C>())
    }

    /// Reads the result of a job, linearizably. O(log n).
    ///
    /// On a client, the call waits for the end of the job for about `wait`, and at most 30 s. Give it a longer timeout than
    /// that. On a member, it never waits; the [events](Jobs::event) of the queue show when to read again.
    pub fn read_result(&self, ticket: JobTicket, wait: Ticks) -> Call<JobResult<R>> {
        self.read(ticket, wait, job_result::<R, C>)
    }

    fn read<S>(&self, ticket: JobTicket, wait: Ticks, decode: Decode<S>) -> Call<S> {
        let handle = self.jobs.handle();
        let query = Box::new(ResultQuery { ticket, wait, user: None });
        let read = RequestKind::Read(Query::JobResult { name: handle.to_name(), query });
        Call::new(handle.request(read), decode).with_types(types_of_service::<T, R, C>())
    }
}

impl<T, C> Jobs<T, C> {
    /// Checks for room, without an entry in the log. It is refused while there is none. Only for `hamok-app` and the npm package.
    #[doc(hidden)]
    pub fn read_room(&self, subject: RoomFor) -> Call<()> {
        let handle = self.handle();
        let query = Query::JobRoom { name: handle.to_name(), subject, pusher: None };
        Call::new(handle.request(RequestKind::Read(query)), nothing)
    }
}

impl<R> Call<R> {
    /// Returns the first result that the call stores. Only for `hamok-app`.
    ///
    /// A call with its own timeout or session returns nothing, since its caller decides when to repeat it.
    #[doc(hidden)]
    pub fn stored_result(&self) -> Option<SentResult> {
        let request = self.request.as_ref().ok().filter(|request| request.timeout().is_none())?;
        let RequestKind::Command { operation, id: None, .. } = &*request.kind else { return None };
        if let Operation::Collection { command, .. } = operation {
            return result_in(command);
        }

        let Operation::Transaction(transaction) = operation else { return None };
        let commands = || transaction.commands.iter().map(|(_, command)| command);
        let result = commands().find_map(result_in)?;
        let needs_room = |command: &&CollectionCommand| {
            matches!(
                command,
                CollectionCommand::Jobs(JobsCommand::Answer { .. } | JobsCommand::Ask { .. })
            )
        };
        let shares_refusal = commands().filter(needs_room).count() > 1;
        Some(SentResult { shares_refusal, ..result })
    }
}

fn result_in(command: &CollectionCommand) -> Option<SentResult> {
    let CollectionCommand::Jobs(JobsCommand::Answer { receipt, result }) = command else {
        return None;
    };
    Some(SentResult { receipt: *receipt, bytes: result.len_u64(), shares_refusal: false })
}

impl Call<JobTicket> {
    /// Replaces the deadline of a request, for a later attempt. Only for `hamok-app`.
    #[doc(hidden)]
    pub fn with_deadline(mut self, left: Ticks) -> Self {
        if let Ok(request) = &mut self.request
            && let RequestKind::Command { operation, .. } = &mut *request.kind
            && let Operation::Collection { command, .. } = operation
            && let CollectionCommand::Jobs(JobsCommand::Request { deadline, .. }) = command
        {
            *deadline = left.get();
        }
        self
    }
}

impl<T, R, C> Clone for Service<T, R, C> {
    fn clone(&self) -> Self {
        Self { jobs: self.jobs.clone(), ..*self }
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
        other if other == EXPIRED => Ok(JobResult::Gone),
        _ => Err(Failure::WrongReply),
    }
}

fn request_state<R, C: Codec<R>>(answer: Answer) -> Result<RequestState<R>, Failure> {
    if answer.0 == EXPIRED {
        return Ok(RequestState::Expired);
    }
    Ok(match job_result::<R, C>(answer)? {
        JobResult::Pending => RequestState::Pending,
        JobResult::Answered(result) => RequestState::Answered(result),
        JobResult::Unanswered => RequestState::Unanswered,
        JobResult::Failed(_) => RequestState::Failed,
        JobResult::Gone => RequestState::Unknown,
    })
}
