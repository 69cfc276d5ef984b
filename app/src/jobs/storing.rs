//! Stores the result of a worker's job, alone or in a transaction of its function. `js/src/collections/storing.ts` is its twin.
//!
//! A refused result joins the wait queue for its user and its size. The first one there waits for room, and is only then sent again.
//! Meanwhile the group gives workers no further job of that user.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use hamok::embedding::{Outcome, Reply, Request};
use hamok::internal::{RoomFor, SentResult};
use hamok::results::{JobReceipt, Pusher};
use hamok::{Collection, Failure, Jobs, Refusal};

use super::room::await_room;
use super::state::{Answering, Waiters};
use crate::calls::inbox::Origin;
use crate::calls::retry::{Persistence, delay_up_to};
use crate::shared::Shared;
use crate::support::watch::{Watch, locked};

/// Lets the calls of the process find an attempt, until it is dropped.
pub(crate) struct Registered<'a> {
    shared: &'a Shared,
    receipt: JobReceipt,
}

/// Marks a result as waiting, until it is dropped.
struct Unstored<'a>(&'a Answering);

/// Makes a call that contains a result. Only that of a manual claim is refused for a lack of room.
pub(crate) fn send_result(
    shared: Arc<Shared>,
    result: SentResult,
    request: Request,
    persistence: Persistence,
) -> BoxFuture<'static, Result<Reply, Failure>> {
    match shared.jobs.answering(result.receipt) {
        Some(attempt) => {
            Box::pin(async move { attempt.store(&shared, result, &request, persistence).await })
        }
        None => Box::pin(shared.request(request, persistence)),
    }
}

impl Answering {
    async fn store(
        &self,
        shared: &Shared,
        result: SentResult,
        request: &Request,
        persistence: Persistence,
    ) -> Result<Reply, Failure> {
        let send = || {
            let origin = Origin { is_result: true, ..Origin::default() };
            shared.request_with(request.clone(), persistence, origin)
        };
        let lacks_room = |reply: &Result<Reply, Failure>| {
            let outcome = reply.as_ref().map(Reply::outcome);
            matches!(outcome, Ok(Outcome::Refused { reason: Refusal::ResultsFull { .. }, .. }))
        };

        let reply = send().await;
        if !lacks_room(&reply) {
            return reply;
        }
        self.send_with_room(shared, result, send, lacks_room).await
    }

    /// Waits for room after a refusal, and sends the result again.
    pub(crate) async fn send_with_room<F: Future>(
        &self,
        shared: &Shared,
        result: SentResult,
        send: impl Fn() -> F,
        lacks_room: impl Fn(&F::Output) -> bool,
    ) -> F::Output {
        let SentResult { receipt, bytes, .. } = result;
        let _unstored = Unstored::new(self, bytes);
        let _turn = shared
            .jobs
            .wait_queue(self.queue.name(), Waiters::of_results(&self.pusher, bytes))
            .acquire()
            .await;

        let mut pauses = 0;
        loop {
            let has_waited =
                await_room(shared, &self.queue, RoomFor::Result { receipt, bytes }).await;
            let reply = send().await;
            let has_other_cause = result.shares_refusal && !has_waited;
            if !lacks_room(&reply) || has_other_cause {
                return reply;
            }

            // Another result has taken the room.
            shared.sleep(delay_up_to(pauses, LONGEST_PAUSE)).await;
            pauses = pauses.saturating_add(1);
        }
    }
}

impl<'a> Registered<'a> {
    pub(crate) fn new(
        shared: &'a Shared,
        queue: Jobs<()>,
        receipt: JobReceipt,
        pusher: Pusher,
    ) -> Self {
        let attempt = Answering { queue, receipt, pusher, unstored: Watch::default() };
        locked(&shared.jobs.attempts).insert(receipt, Arc::new(attempt));
        Self { shared, receipt }
    }
}

impl Drop for Registered<'_> {
    fn drop(&mut self) {
        locked(&self.shared.jobs.attempts).remove(&self.receipt);
    }
}

impl<'a> Unstored<'a> {
    fn new(attempt: &'a Answering, bytes: u64) -> Self {
        attempt.unstored.update(|unstored| *unstored = Some(bytes));
        Self(attempt)
    }
}

impl Drop for Unstored<'_> {
    fn drop(&mut self) {
        self.0.unstored.update(|unstored| *unstored = None);
    }
}

const LONGEST_PAUSE: Duration = Duration::from_secs(10);
