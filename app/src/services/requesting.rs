//! Makes a request, and waits for its outcome.

use std::fmt::{self, Display};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use futures_util::future::BoxFuture;
use hamok::codecs::{Codec, EncodeAs};
use hamok::internal::RoomFor;
use hamok::results::{Denial, JobTicket, RequestState};
use hamok::{Call, Collection, Failure, NotExecuted, Refusal, Service, Ticks};

use super::waits::PAUSE_FOR_RATE;
use crate::calls::inbox::Origin;
use crate::calls::retry::{Persistence, is_temporary};
use crate::jobs::workers::untyped;
use crate::node::AppNode;
use crate::shared::Shared;
use crate::support::watch::locked;

/// Programs filter their logs by it, so it does not follow the path of this file.
const LOG_TARGET: &str = "hamok_app::requesting";

/// Why [`request`](AppNode::request) returns no result.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum RequestError {
    /// The request was not accepted, for example because the user has no right to it. It has not run.
    Rejected(Failure),
    /// The request has not begun before its deadline, and never will.
    ///
    /// A warning through `tracing` names the cause: no group was reachable, the user had no room, or no worker was free.
    Expired,
    /// The worker's function has returned an error or panicked. The worker's log has the reason.
    Failed,
    /// A worker has completed the request without a result.
    Unanswered,
    /// The request may have run. It has exceeded its time limit, its workers have crashed, or it was removed.
    Unknown,
    /// The request may run, or may have run, but this process cannot learn its outcome.
    Interrupted(Failure),
}

/// Lets the group forget a request when its caller has read the outcome, or has given up.
struct Forget {
    shared: Arc<Shared>,
    call: Call<bool>,
}

/// A push whose reply is awaited. If its caller gives up, it is withdrawn, or else forgotten when the reply arrives.
struct Push<'a> {
    shared: &'a Arc<Shared>,
    queue: &'a str,
    withdrawal: Arc<AtomicBool>,
    reply: Option<BoxFuture<'static, Result<JobTicket, Failure>>>,
}

/// # Make requests
impl AppNode {
    /// Makes a [request](hamok::manual::jobs#answer-requests), and waits for the result that [`serve`](AppNode::serve) returns.
    ///
    /// The request is pushed at most once. If its user has too many requests or results, it waits for room, and later requests
    /// may overtake it. It ends if no worker has got it by its [deadline](Service::with_deadline).
    ///
    /// The deadline counts from the first poll. Until the group has the request, it passes on the clock of this process, also
    /// during an outage. The rest passes in the time of the group, which stands still without a majority, and omits
    /// the time for which the push is under way. If the reply to the push has not arrived by the deadline, the call fails with
    /// [`Interrupted`](RequestError::Interrupted), and the request may still run.
    ///
    /// Once the request is pushed, the call waits for its outcome across reconnections and restarts of servers. It fails if
    /// the servers refuse the client, as [`retry`](AppNode::retry) does.
    ///
    /// If the future is dropped while the request cannot be sent, it is withdrawn within 100 ms. Otherwise it is removed as soon as possible, unless a
    /// worker has it by then. If the whole
    /// process ends, the request remains until its deadline.
    ///
    /// # Errors
    /// See [`RequestError`].
    pub fn request<'a, T: 'a, R: 'a, C: Codec<T> + Codec<R> + 'a, V: EncodeAs<T, C>>(
        &'a self,
        service: &Service<T, R, C>,
        value: V,
    ) -> impl Future<Output = Result<R, RequestError>> + use<'a, T, R, C, V> {
        let push = service.request(value, Ticks::ZERO);
        let service = service.clone();
        async move {
            let ticket = self.push_request(&service, push).await?;
            let _forget =
                Forget { shared: Arc::clone(self.shared()), call: service.forget(ticket) };

            let is_pending = |state: &RequestState<R>| matches!(state, RequestState::Pending);
            let read = |wait| service.read_request(ticket, wait);
            let ended =
                self.read_until_ended(service.jobs().name(), ticket, is_pending, read).await;

            match ended.map_err(RequestError::Interrupted)? {
                RequestState::Answered(result) => Ok(result),
                RequestState::Unanswered => Err(RequestError::Unanswered),
                RequestState::Failed => Err(RequestError::Failed),
                RequestState::Expired => {
                    Box::pin(self.report_expiry(service.jobs().name(), None)).await;
                    Err(RequestError::Expired)
                }
                RequestState::Pending => unreachable!("the request has ended"),
                RequestState::Unknown | _ => Err(RequestError::Unknown),
            }
        }
    }

    async fn push_request<T, R, C>(
        &self,
        service: &Service<T, R, C>,
        push: Call<JobTicket>,
    ) -> Result<JobTicket, RequestError> {
        let host = &self.shared().host;
        let until = host.now().saturating_add(service.limits().deadline);
        let queue = service.jobs().name();
        let attempt = || {
            let left = self.ticks(until.saturating_sub(host.now()));
            let call = push.clone().with_deadline(left).with_timeout(left);
            let withdrawal = Arc::default();
            let origin = Origin { withdrawal: Some(Arc::clone(&withdrawal)), ..Origin::default() };
            let reply = Box::pin(self.measured(call, Persistence::Once, origin));
            Push { shared: self.shared(), queue, withdrawal, reply: Some(reply) }.ticket()
        };

        // An attempt without time for its reply would have an unknown outcome.
        let last_attempt = until - MAX_MARGIN.min(service.limits().deadline / 10);
        match self
            .push_when_there_is_room(queue, RoomFor::Request, last_attempt, must_wait, attempt)
            .await
        {
            Ok(ticket) => Ok(ticket),
            Err(failure) if must_wait(&failure) => {
                Box::pin(self.report_expiry(queue, Some(failure))).await;
                Err(RequestError::Expired)
            }
            Err(failure @ Failure::Unknown(_)) => Err(RequestError::Interrupted(failure)),
            Err(failure) => Err(RequestError::Rejected(failure)),
        }
    }

    /// Logs why a request has expired. `of_push` is the last failure, if the group has never accepted it.
    async fn report_expiry(&self, queue: &str, of_push: Option<Failure>) {
        let shared = self.shared();
        let Some(omitted) = locked(&shared.jobs.expiry_reports).admit(shared.host.now()) else {
            return;
        };

        let cause = match of_push {
            Some(Failure::NotExecuted(_)) if !shared.host.status().ready => {
                "this process is offline, or its group has no leader".to_owned()
            }
            Some(failure) => format!("the group has not accepted it: {failure}"),
            None => {
                let check = untyped(queue)
                    .read_room(RoomFor::OwnResults)
                    .with_timeout(self.ticks(MAX_MARGIN));
                match shared.call(check, Persistence::Once).await {
                    Err(Failure::Refused(refusal)) => refusal.to_string(),
                    Ok(()) | Err(_) => "no worker was free for it".to_owned(),
                }
            }
        };
        tracing::warn!(target: LOG_TARGET, "a request to {queue:?} has expired: {cause}{omitted}");
    }
}

/// Returns whether a push has not run, and a later one may.
fn must_wait(failure: &Failure) -> bool {
    if let Failure::NotExecuted(reason) = failure {
        return is_temporary(*reason)
            || matches!(reason, NotExecuted::Denied(Denial::Full { .. } | Denial::TooFast));
    }
    matches!(failure, Failure::Refused(Refusal::ResultsFull { .. } | Refusal::TooManyRequests))
}

impl Push<'_> {
    async fn ticket(mut self) -> Result<JobTicket, Failure> {
        let result = self.reply.as_mut().expect("it is awaited once").await;
        self.reply = None;
        result
    }
}

impl Drop for Push<'_> {
    fn drop(&mut self) {
        let Some(reply) = self.reply.take() else { return };
        self.shared.withdraw(&self.withdrawal);

        let service: Service<(), ()> = Service::new(untyped(self.queue));
        let shared = Arc::clone(self.shared);
        self.shared.spawn(async move {
            if let Ok(ticket) = reply.await {
                drop(Forget { shared, call: service.forget(ticket) });
            }
        });
    }
}

impl Drop for Forget {
    fn drop(&mut self) {
        // If this fails, the request or its outcome expires. It frees room, so other calls must not keep it out.
        let Ok((request, _)) = self.call.clone().into_parts() else { return };
        let shared = Arc::clone(&self.shared);
        let mut reply = shared.request(request.clone(), Persistence::Always);

        self.shared.spawn(async move {
            while let Err(Failure::NotExecuted(NotExecuted::Denied(Denial::TooFast))) = reply.await
            {
                shared.sleep(PAUSE_FOR_RATE).await;
                reply = shared.request(request.clone(), Persistence::Always);
            }
        });
    }
}

impl Display for RequestError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Rejected(failure) => write!(f, "cannot make the request: {failure}"),
            Self::Expired => f.write_str("the request has not begun before its deadline; the log of this process has the cause"),
            Self::Failed => f.write_str("the request has failed; the worker's log has the reason"),
            Self::Unanswered => f.write_str(
                "the request was completed without a result; let its workers call `serve`",
            ),
            Self::Unknown => {
                f.write_str("the request has ended without an outcome, and may have run")
            }
            Self::Interrupted(failure) => {
                write!(f, "cannot learn the outcome of the request: {failure}")
            }
        }
    }
}

impl std::error::Error for RequestError {}

const MAX_MARGIN: Duration = Duration::from_secs(3);
