//! The waits that `ask`, `request` and their workers share: for room in the group, and for the end of a job.
//!
//! A caller waits here between its calls, so it takes no place from a call that can run.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::maybe_done;
use hamok::{Call, Denial, Failure, JobTicket, NotExecuted, Refusal, Ticks, Unknown};

use crate::node::AppNode;
use crate::retry::delay;
use crate::watch::locked;

impl AppNode {
    /// Repeats a push while its failure is one that `must_wait`. Returns `None` if the node's clock has reached `until`.
    pub(crate) async fn push_when_there_is_room<F: Future<Output = Result<JobTicket, Failure>>>(
        &self,
        queue: &str,
        until: Duration,
        must_wait: fn(&Failure) -> bool,
        push: impl Fn() -> F,
    ) -> Option<Result<JobTicket, Failure>> {
        let shared = self.shared();
        let mut place = None;
        let mut pauses = 0;
        loop {
            match push().await {
                Err(failure) if must_wait(&failure) => {}
                result => return Some(result),
            }

            let left = until.saturating_sub(shared.host.now());
            if place.is_none() {
                place = shared.timeout(left, shared.waits.line_of(queue).take()).await;
            } else {
                shared.sleep(delay(pauses).min(left)).await;
                pauses = pauses.saturating_add(1);
            }
            if shared.host.now() >= until {
                return None;
            }
        }
    }

    /// Repeats a read until its job has ended. `read` gets the time for which a gateway may delay it.
    pub(crate) async fn read_until_ended<S>(
        &self,
        queue: &str,
        ticket: JobTicket,
        is_pending: fn(&S) -> bool,
        read: impl Fn(Ticks) -> Call<S>,
    ) -> Result<S, Failure> {
        let shared = self.shared();
        // A member waits for a change. A client waits in its gateway if it has a place for that, and otherwise polls.
        let ends = {
            let mut subscribers = locked(&shared.subscribers);
            (!subscribers.is_client).then(|| subscribers.job_ends(queue, ticket.job()))
        };
        let mut place = pin!(maybe_done(Arc::clone(&shared.waits.long_reads).take()));
        let mut pause = FIRST_POLL;

        loop {
            let has_place = ends.is_none() && place.as_mut().now_or_never().is_some();
            let (wait, short_place) = if has_place {
                (self.ticks(WAIT), None)
            } else {
                (Ticks::ZERO, Some(Arc::clone(&shared.waits.short_reads).take().await))
            };
            let is_too_fast = match self.retry(read(wait).with_timeout(self.ticks(2 * WAIT))).await
            {
                Ok(state) if is_pending(&state) => false,
                Err(Failure::NotExecuted(NotExecuted::Denied(Denial::TooFast))) => true,
                result => return result,
            };
            drop(short_place);

            if is_too_fast {
                shared.sleep(PAUSE_FOR_RATE).await;
            } else if let Some(ends) = &ends {
                self.timeout(WAIT, poll_fn(|context| ends.poll(context))).await;
            } else if !has_place {
                self.timeout(pause, place.as_mut()).await;
                pause = WAIT.min(2 * pause);
            }
        }
    }

    /// Like `retry`, for a call that may take effect twice. So it is also repeated in a new session.
    pub(crate) async fn retry_idempotent(&self, call: &Call<bool>) -> Result<bool, Failure> {
        loop {
            match self.retry(call.clone()).await {
                Err(Failure::Unknown(Unknown::SessionExpired)) => {}
                result => return result,
            }
        }
    }

    /// Stores a result. While the group has no room for it, the keeper of the job extends its attempt.
    pub(crate) async fn store_result(
        &self,
        complete: Call<bool>,
        on_refused: impl Fn(),
    ) -> Result<(), Failure> {
        let mut pause = delay(0);
        loop {
            match self.retry_idempotent(&complete).await {
                Err(Failure::Refused(Refusal::ResultsFull { .. } | Refusal::StateFull { .. })) => {}
                result => return result.map(drop),
            }

            on_refused();
            // Each attempt puts the result into the log.
            self.shared().sleep(pause).await;
            pause = WAIT.min(2 * pause);
        }
    }
}

const WAIT: Duration = Duration::from_secs(10);
const FIRST_POLL: Duration = Duration::from_millis(100);
const PAUSE_FOR_RATE: Duration = Duration::from_millis(500);
