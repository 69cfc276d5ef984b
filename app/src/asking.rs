//! The waits that `ask`, `request` and their workers share: for room in the group, and for the end of a job.
//!
//! A caller waits here between its calls, so it takes no place from a call that can run.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::maybe_done;
use hamok::{Call, Config, Denial, Failure, JobTicket, NotExecuted, Refusal, Ticks};

use crate::node::AppNode;
use crate::places::Places;
use crate::retry::delay;
use crate::watch::locked;

/// What limits the calls of all waiting callers of a process.
pub(crate) struct Waits {
    /// For the reads that a gateway delays until their jobs end. They are pending calls for all that time.
    long_reads: Arc<Places>,
    /// By queue: for the refused pushes that are being repeated.
    lines: Mutex<BTreeMap<String, Weak<Places>>>,
}

impl Waits {
    pub(crate) fn new(config: &Config) -> Self {
        let long_reads = Places::new(MAX_LONG_READS.min(config.max_pending_requests / 4));
        Self { long_reads, lines: Mutex::default() }
    }

    fn line_of(&self, queue: &str) -> Arc<Places> {
        let mut lines = locked(&self.lines);
        if let Some(line) = lines.get(queue).and_then(Weak::upgrade) {
            return line;
        }

        lines.retain(|_, line| line.strong_count() > 0);
        let line = Places::new(MAX_REPEATED_PUSHES);
        lines.insert(queue.to_owned(), Arc::downgrade(&line));
        line
    }
}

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
            let wait = if has_place { self.ticks(WAIT) } else { Ticks::ZERO };
            let is_too_fast = match self.retry(read(wait).with_timeout(self.ticks(2 * WAIT))).await
            {
                Ok(state) if is_pending(&state) => false,
                Err(Failure::NotExecuted(NotExecuted::Denied(Denial::TooFast))) => true,
                result => return result,
            };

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

    /// Stores a result. While the group has no room for it, the keeper of the job extends its attempt.
    pub(crate) async fn store_result(&self, complete: Call<bool>) -> Result<(), Failure> {
        let mut pauses = 0;
        loop {
            match self.retry(complete.clone()).await {
                Err(Failure::Refused(Refusal::ResultsFull { .. } | Refusal::StateFull { .. })) => {}
                result => return result.map(drop),
            }
            self.shared().sleep(delay(pauses)).await;
            pauses = pauses.saturating_add(1);
        }
    }
}

/// A gateway delays no more reads for one connection.
const MAX_LONG_READS: u64 = 256;
const MAX_REPEATED_PUSHES: u64 = 16;

const WAIT: Duration = Duration::from_secs(10);
const FIRST_POLL: Duration = Duration::from_millis(100);
const PAUSE_FOR_RATE: Duration = Duration::from_millis(500);
