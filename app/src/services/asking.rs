//! Asks for the result of a job, and stores one.

use std::fmt::{self, Display};
use std::time::Duration;

use hamok::codecs::{Codec, EncodeAs};
use hamok::internal::RoomFor;
use hamok::results::{JobReceipt, JobResult, JobTicket};
use hamok::{Call, Collection, Failure, NotExecuted, Refusal, Service, Unknown};

use crate::calls::retry::delay;
use crate::node::AppNode;

/// Why [`ask`](AppNode::ask) returns no result.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum AskError {
    /// The push of the job has failed. After [`Failure::Unknown`], a worker may still get the job.
    Push(Failure),
    /// The job was pushed, but the read of its result has failed. Continue with [`result_of`](AppNode::result_of).
    Read(JobTicket, Failure),
    /// All attempts have failed, the last one for this reason.
    Failed(String),
    /// A worker has completed the job without a result.
    Unanswered,
    /// The job was removed, its result is no longer kept, or it belongs to another user. It may have run.
    Gone,
}

/// # Jobs with results that outlast their caller
impl AppNode {
    /// Pushes a job, and waits for its [result](hamok::manual::jobs#results-that-outlast-their-caller), also across reconnections and
    /// restarts of servers. The job is pushed at most once.
    ///
    /// There is no limit of time; use [`timeout`](AppNode::timeout) to set one. If the future is dropped, the job remains.
    /// While the results of this user leave no [room](Service#results), the push waits.
    ///
    /// If somebody is waiting for the result, use [`request`](AppNode::request) instead.
    ///
    /// # Errors
    /// See [`AskError`].
    pub fn ask<'a, T: 'a, R: 'a, C: Codec<T> + Codec<R> + 'a, V: EncodeAs<T, C>>(
        &'a self,
        service: &Service<T, R, C>,
        value: V,
    ) -> impl Future<Output = Result<R, AskError>> + use<'a, T, R, C, V> {
        let push = service.ask(value);
        let service = service.clone();
        async move {
            let lacks_room = |failure: &Failure| {
                matches!(failure, Failure::Refused(Refusal::ResultsFull { .. }))
            };
            let pushed = self.push_when_there_is_room(
                service.jobs().name(),
                RoomFor::Ask,
                Duration::MAX,
                lacks_room,
                || self.retry(push.clone()),
            );
            let ticket = pushed.await.map_err(AskError::Push)?;
            self.await_result(service, ticket).await
        }
    }

    /// Waits for the result of a job that [`Service::ask`] has pushed, in this process or in another one.
    ///
    /// # Errors
    /// See [`AskError`].
    pub fn result_of<T, R, C: Codec<T> + Codec<R>>(
        &self,
        service: &Service<T, R, C>,
        ticket: JobTicket,
    ) -> impl Future<Output = Result<R, AskError>> + use<'_, T, R, C> {
        self.await_result(service.clone(), ticket)
    }

    async fn await_result<T, R, C: Codec<T> + Codec<R>>(
        &self,
        service: Service<T, R, C>,
        ticket: JobTicket,
    ) -> Result<R, AskError> {
        let is_pending = |result: &JobResult<R>| matches!(result, JobResult::Pending);
        let read = |wait| service.read_result(ticket, wait);
        let ended = self.read_until_ended(service.jobs().name(), ticket, is_pending, read).await;

        match ended.map_err(|failure| AskError::Read(ticket, failure))? {
            JobResult::Answered(result) => Ok(result),
            JobResult::Unanswered => Err(AskError::Unanswered),
            JobResult::Failed(reason) => Err(AskError::Failed(reason)),
            JobResult::Gone => Err(AskError::Gone),
            JobResult::Pending => unreachable!("the job has ended"),
        }
    }

    /// Completes a job with its result, unless its function has done that.
    pub(crate) async fn store_result(
        &self,
        receipt: JobReceipt,
        complete: Call<bool>,
    ) -> Result<(), Failure> {
        let shared = self.shared();
        let Some(attempt) = shared.jobs.answering(receipt) else { return Ok(()) };
        if shared.inspect(|node| node.jobs(&attempt.queue).attempt(receipt.claim()).is_none()) {
            return Ok(());
        }
        self.retry_idempotent(&complete).await.map(drop)
    }

    /// Like `retry`, for a call of a worker that may take effect twice. So it is also repeated in a new session.
    pub(crate) async fn retry_idempotent(&self, call: &Call<bool>) -> Result<bool, Failure> {
        loop {
            match self.retry(call.clone()).await {
                Err(Failure::Unknown(Unknown::SessionExpired | Unknown::ResultUnavailable)) => {}
                Err(Failure::NotExecuted(NotExecuted::Busy)) => {
                    self.shared().sleep(delay(u32::MAX)).await
                }
                result => return result,
            }
        }
    }
}

impl Display for AskError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Push(failure) => write!(f, "cannot push the job: {failure}"),
            Self::Read(ticket, failure) => {
                write!(f, "cannot read the result of {}: {failure}", ticket.job())
            }
            Self::Failed(reason) => write!(f, "the job has failed: {reason}"),
            Self::Unanswered => {
                f.write_str("the job was completed without a result; let its workers call `serve`")
            }
            Self::Gone => f.write_str(
                "the job was removed, its result is no longer kept, or it belongs to another user",
            ),
        }
    }
}

impl std::error::Error for AskError {}
