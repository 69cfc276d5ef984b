//! The waits that `ask` and `request` share: for room in the group, and for the end of a job.
//!
//! A caller waits here between its calls, so it takes no place from a call that can run.

use std::convert::Infallible;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{Either, maybe_done, select};
use hamok::internal::RoomFor;
use hamok::results::{Denial, JobTicket};
use hamok::{Call, Failure, NotExecuted, Ticks};

use crate::calls::retry::delay;
use crate::jobs::room::{await_room, shared_interval};
use crate::jobs::state::Waiters;
use crate::jobs::workers::untyped;
use crate::node::AppNode;
use crate::support::observation::{Activity, Observed};
use crate::support::watch::locked;

impl AppNode {
    /// Repeats a push while its failure is one that `must_wait`. Returns that failure once the node's clock has reached `until`.
    pub(crate) async fn push_when_there_is_room<F: Future<Output = Result<JobTicket, Failure>>>(
        &self,
        queue: &str,
        subject: RoomFor,
        until: Duration,
        must_wait: fn(&Failure) -> bool,
        push: impl Fn() -> F,
    ) -> Result<JobTicket, Failure> {
        let shared = self.shared();
        let mut interrupted = pin!(shared.calls.interruptions.next());
        let mut permit = None;
        let mut pauses = 0;
        loop {
            let failure = match push().await {
                Err(failure) if must_wait(&failure) => failure,
                result => return result,
            };

            let is_refused = matches!(failure, Failure::Refused(_));
            let turn = async {
                if permit.is_none() {
                    let waiters = Waiters::Pushes { are_requests: subject == RoomFor::Request };
                    permit = Some(shared.jobs.wait_queue(queue, waiters).acquire().await);
                } else {
                    shared.sleep(delay(pauses)).await;
                    pauses = pauses.saturating_add(1);
                }
                if is_refused {
                    await_room(shared, &untyped(queue), subject).await;
                }
            };

            // Few pushes wait, and the others need not carry this future.
            let turn = Box::pin(shared.timeout(until.saturating_sub(shared.host.now()), turn));
            if let Either::Left((interruption, _)) = select(&mut interrupted, turn).await {
                return Err(interruption.not_executed());
            }
            if shared.host.now() >= until {
                return Err(failure);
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
        let _observed = Observed::begin(|| Activity::Outcome(queue.to_owned(), ticket.job()));
        let interrupted = pin!(self.shared().calls.interruptions.next());
        let explained = pin!(self.explain_delay(queue));
        let ended = pin!(self.repeat_read(queue, ticket, is_pending, read));

        match select(interrupted, select(ended, explained)).await {
            Either::Left((interruption, _)) => Err(interruption.not_executed()),
            Either::Right((Either::Left((result, _)), _)) => result,
        }
    }

    /// Lets the status of this process name a lack of room that delays its jobs in a queue.
    async fn explain_delay(&self, queue: &str) -> Infallible {
        let shared = self.shared();
        shared.sleep(ROOM_INTERVAL).await;

        let _turn = shared.jobs.wait_queue(queue, Waiters::Callers).acquire().await;
        loop {
            Box::pin(await_room(shared, &untyped(queue), RoomFor::OwnResults)).await;
            shared.sleep(ROOM_INTERVAL).await;
        }
    }

    async fn repeat_read<S>(
        &self,
        queue: &str,
        ticket: JobTicket,
        is_pending: fn(&S) -> bool,
        read: impl Fn(Ticks) -> Call<S>,
    ) -> Result<S, Failure> {
        let shared = self.shared();
        // A member waits for a change. A client waits in its gateway if it has a permit for that, and otherwise polls.
        let ends = {
            let mut subscribers = locked(&shared.streams);
            (!subscribers.is_client).then(|| subscribers.job_ends(queue, ticket.job()))
        };
        let mut permit = pin!(maybe_done(Arc::clone(&shared.jobs.long_reads).acquire()));
        let mut pause = FIRST_POLL;

        loop {
            let has_permit = ends.is_none() && permit.as_mut().now_or_never().is_some();
            let (wait, short_permit) = if has_permit {
                (self.ticks(WAIT), None)
            } else {
                (Ticks::ZERO, Some(Arc::clone(&shared.jobs.short_reads).acquire().await))
            };
            let is_too_fast = match self.retry(read(wait).with_timeout(self.ticks(2 * WAIT))).await
            {
                Ok(state) if is_pending(&state) => false,
                Err(Failure::NotExecuted(
                    NotExecuted::Denied(Denial::TooFast) | NotExecuted::Busy,
                )) => true,
                result => return result,
            };
            if is_too_fast {
                // It keeps its permit, which bounds the number of such reads.
                shared.sleep(PAUSE_FOR_RATE).await;
                continue;
            }
            drop(short_permit);

            let longest = shared_interval(WAIT, shared.jobs.long_reads.users());
            if let Some(ends) = &ends {
                // No event reports that the node was removed, or has halted.
                self.timeout(longest, poll_fn(|context| ends.poll(context))).await;
            } else if !has_permit {
                self.timeout(pause, permit.as_mut()).await;
                pause = longest.min(2 * pause);
            }
        }
    }
}

const WAIT: Duration = Duration::from_secs(10);
const FIRST_POLL: Duration = Duration::from_millis(100);
pub(crate) const PAUSE_FOR_RATE: Duration = Duration::from_millis(500);
const ROOM_INTERVAL: Duration = Duration::from_secs(3);
