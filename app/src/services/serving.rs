//! Serves requests: several at once, each with a limit of time, and with a report of each failure.
//!
//! Each request has its own worker, which ends with it. The number of waiting workers follows the load.

use std::fmt::{self, Debug};
use std::future::{pending, poll_fn};
use std::panic::AssertUnwindSafe;
use std::pin::pin;
use std::sync::Mutex;
use std::task::Poll;
use std::time::Duration;

use futures_util::future::{Either, select};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use hamok::codecs::{Codec, EncodeAs};
use hamok::internal::{RoomFor, ServiceLimits};
use hamok::results::JobReceipt;
use hamok::{Collection, Failure, JobId, NotExecuted, Service};

use crate::calls::retry::Persistence;
use crate::jobs::state::Answering;
use crate::jobs::workers::{Job, text_of, work};
use crate::node::AppNode;
use crate::shared::Shared;
use crate::support::panics::shielded;
use crate::support::reports::Reports;
use crate::support::watch::{Watch, locked, unless};

/// Programs filter their logs by it, so it does not follow the path of this file.
const LOG_TARGET: &str = "hamok_app::serving";

/// One call of `serve`.
struct Server<'a, T, R, C, X> {
    node: &'a AppNode,
    service: Service<T, R, C>,
    execute: Mutex<X>,
    load: Watch<Load>,
    is_stopping: Watch<bool>,
    reports: Mutex<Reports>,
}

/// The number of workers in each stage.
#[derive(Clone, Copy, Default)]
struct Load {
    waiting: usize,
    running: usize,
    unstored: usize,
    unstored_bytes: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Waiting,
    Running,
    /// Its result waits for room. That may take minutes, so another request gets its place.
    Unstored {
        bytes: u64,
    },
    Done,
}

/// The limits of a worker's function, or of the storing of its result.
struct Limits<'a> {
    /// It does not pass while a result waits for room.
    time: Duration,
    /// Whether the worker counts as running while its result waits.
    keeps_place: bool,
    is_stopping: &'a Watch<bool>,
}

/// Which limit a worker has exceeded.
#[derive(PartialEq)]
enum Overdue {
    Time(Duration),
    Room,
    /// Its result could wait longer, but `serve_until` must return. So only the attempt fails.
    RoomAtStop,
}

/// The part of one worker in the load.
struct Counted<'a> {
    load: &'a Watch<Load>,
    stage: Mutex<Stage>,
}

/// # Serve requests
impl AppNode {
    /// Answers [requests](hamok::manual::jobs#answer-requests) with the results of `execute`, until the node stops.
    ///
    /// | `execute` | the log of this process gets | the caller gets |
    /// |---|---|---|
    /// | returns a result | nothing | the result |
    /// | returns an error, or panics | the error as `Debug` shows it, which for `anyhow` includes its backtrace | [`Failed`](crate::RequestError::Failed) |
    /// | exceeds its [time limit](Service::with_time_limit), and is dropped | that | [`Unknown`](crate::RequestError::Unknown) |
    ///
    /// A value that cannot be decoded counts as an error, and `execute` does not get it.
    ///
    /// If the group has no [room](Service#results) for a result, the result waits, and the time limit does not pass. Requests of
    /// other users continue. After ten minutes, the wait of a request counts as an exceeded time limit.
    /// If too many results wait, no further request begins; [`Service`] has that limit.
    ///
    /// In none of these cases does the request run again. The log gets at most ten such lines in ten seconds, through
    /// `tracing`. Return the refusal of a request as a result, with a type such as `Result<Receipt, Refused>`.
    ///
    /// [Several requests](Service::with_concurrency) run at once, all in the task of this future. So a function that blocks its
    /// thread delays the others, and the time limit cannot end it.
    ///
    /// While this future is not polled, a request that has not begun passes to another server after one second. The attempt does not
    /// count. For 30 s after the polls resume, that takes up to 7.5 s. A request that has begun stays with this server.
    ///
    /// A job that was [asked](AppNode::ask) or pushed is tried again after an error, but its pusher does not get the text.
    /// After the time limit, an asked job is removed, and a pushed one is tried again.
    ///
    /// ```
    /// # async fn example(node: hamok_app::AppNode) -> Result<(), hamok::Failure> {
    /// use hamok::{Jobs, Service};
    ///
    /// const GREETINGS: Service<String, String> = Service::new(Jobs::new("greetings"));
    ///
    /// node.serve(&GREETINGS, async |request| {
    ///     let user = request.pusher.user().unwrap_or("stranger");
    ///     Ok::<_, String>(format!("{}, {user}", request.value))
    /// })
    /// .await
    /// # }
    /// ```
    ///
    /// # Errors
    /// Like [`work`](AppNode::work).
    pub fn serve<'a, T, R: EncodeAs<R, C>, C: Codec<T> + Codec<R>, F, E: Debug, X>(
        &'a self,
        service: &Service<T, R, C>,
        execute: X,
    ) -> impl Future<Output = Result<(), Failure>> + use<'a, T, R, C, F, E, X>
    where
        X: FnMut(Job<T>) -> F,
        F: Future<Output = Result<R, E>>,
    {
        self.serve_until(service, pending::<()>(), execute)
    }

    /// Answers requests like [`serve`](AppNode::serve). Once `stop` completes, it finishes those that run, and returns.
    ///
    /// An attempt whose result has waited ten minutes for room then fails.
    ///
    /// # Errors
    /// Like [`work`](AppNode::work).
    pub fn serve_until<'a, T, R: EncodeAs<R, C>, C: Codec<T> + Codec<R>, F, E: Debug, S, X>(
        &'a self,
        service: &Service<T, R, C>,
        stop: S,
        execute: X,
    ) -> impl Future<Output = Result<(), Failure>> + use<'a, T, R, C, F, E, S, X>
    where
        S: Future,
        X: FnMut(Job<T>) -> F,
        F: Future<Output = Result<R, E>>,
    {
        let server = Server {
            node: self,
            service: service.clone(),
            execute: Mutex::new(execute),
            load: Watch::default(),
            is_stopping: Watch::default(),
            reports: Mutex::default(),
        };
        async move { server.run(stop).await }
    }
}

impl<T, R, C, X, F, E> Server<'_, T, R, C, X>
where
    R: EncodeAs<R, C>,
    C: Codec<T> + Codec<R>,
    X: FnMut(Job<T>) -> F,
    F: Future<Output = Result<R, E>>,
    E: Debug,
{
    async fn run(&self, stop: impl Future) -> Result<(), Failure> {
        let mut stop = pin!(stop);
        let mut workers = FuturesUnordered::new();
        let mut was_full = false;

        while !self.node.shared().holdings.process.get().is_stopped {
            let is_full = self.is_full();
            if is_full && !was_full {
                self.report_full();
            }
            was_full = is_full;

            while !is_full && self.needs_worker() {
                workers.push(self.serve_one(Counted::new(&self.load)));
            }

            // Only the workers change the load, and they are polled after this.
            let changed = self.load.changed();
            match unless(&mut stop, unless(changed, shielded(workers.next()))).await {
                None => break,
                Some(Some(Some(ended))) => ended?,
                Some(_) => {}
            }
        }

        self.is_stopping.update(|is_stopping| *is_stopping = true);
        while let Some(ended) = shielded(workers.next()).await {
            ended?;
        }
        Ok(())
    }

    /// Keeps one more waiting than running. So their number can double with each commit.
    fn needs_worker(&self) -> bool {
        let Load { waiting, running, .. } = *self.load.get();
        waiting <= running && waiting + running < self.service.limits().concurrency
    }

    /// The group pauses a user at its second waiting result, so one user alone never stops the service.
    fn is_full(&self) -> bool {
        let Load { unstored, unstored_bytes, .. } = *self.load.get();
        let most_of_one_user = self.service.limits().concurrency.saturating_add(1);
        unstored_bytes >= MAX_UNSTORED_BYTES && unstored > most_of_one_user
    }

    fn report_full(&self) {
        let queue = self.service.jobs().name();
        if let Some(omitted) = locked(&self.reports).admit(self.node.shared().host.now()) {
            tracing::error!(
                target: LOG_TARGET,
                "{queue:?} is not served while {} MiB of results wait for room; return smaller results{omitted}",
                MAX_UNSTORED_BYTES >> 20
            );
        }
    }

    async fn serve_one(&self, counted: Counted<'_>) -> Result<(), Failure> {
        let counted = &counted;
        // The worker polls this after its job, so it needs no waker.
        let has_served = poll_fn(|_| match counted.stage() {
            Stage::Waiting => Poll::Pending,
            Stage::Running | Stage::Unstored { .. } | Stage::Done => Poll::Ready(()),
        });
        let is_stopping = pin!(self.is_stopping.wait_for(|is_stopping| *is_stopping));

        let stop = select(has_served, is_stopping);
        let execute = |job| self.answer(job, counted);
        let on_undecodable =
            |id, error| self.fail(id, format_args!("cannot be decoded: {error}")).to_owned();
        let jobs = self.service.jobs().clone();
        work(self.node.shared(), jobs, Some(PATIENCE), stop, execute, on_undecodable).await
    }

    /// Executes a request, and stores its result. An error has no text, since an untrusted user may read it.
    async fn answer(&self, job: Job<T>, counted: &Counted<'_>) -> Result<(), &'static str> {
        let Job { receipt, is_asked, .. } = job;
        let id = receipt.job();
        let ServiceLimits { time_limit, concurrency, .. } = self.service.limits();
        let shared = self.node.shared();

        counted.enter(Stage::Running);
        let executed = AssertUnwindSafe(async {
            let future = (locked(&self.execute))(job);
            match future.await {
                Ok(result) => Ok(self.service.complete(receipt, result)),
                Err(error) => Err(format!("{error:?}")),
            }
        });
        let executed = executed.catch_unwind().map(|caught| {
            caught.unwrap_or_else(|panic| Err(format!("panicked: {}", text_of(&*panic))))
        });
        let is_stopping = &self.is_stopping;
        let limits = Limits { time: time_limit, keeps_place: concurrency == 1, is_stopping };

        let overdue = match within(executed, limits.exceeded(shared, receipt, counted)).await {
            Ok(Ok(complete)) => {
                let stored = self.node.store_result(receipt, complete);
                let limits = Limits { time: STORING_TIME, keeps_place: false, is_stopping };
                match within(stored, limits.exceeded(shared, receipt, counted)).await {
                    Ok(Ok(())) => return Ok(()),
                    Ok(Err(failure)) => {
                        return Err(
                            self.fail(id, format_args!("cannot store its result: {failure}"))
                        );
                    }
                    Err(overdue) => overdue,
                }
            }
            Ok(Err(error)) => return Err(self.fail(id, format_args!("has failed: {error}"))),
            Err(overdue) => overdue,
        };

        let reason = self.fail(id, format_args!("{overdue}"));
        if is_asked && overdue != Overdue::RoomAtStop {
            // The attempt cannot fail after that, so the caller learns that the outcome is unknown.
            drop(self.node.retry_idempotent(&self.service.jobs().remove(id)).await);
        }
        Err(reason)
    }

    /// Reports a failure in the log. Returns the error for the group.
    fn fail(&self, id: JobId, what: fmt::Arguments<'_>) -> &'static str {
        let queue = self.service.jobs().name();
        if let Some(omitted) = locked(&self.reports).admit(self.node.shared().host.now()) {
            tracing::error!(target: LOG_TARGET, "{id} of {queue:?} {what}{omitted}");
        }
        "the worker's log has the reason"
    }
}

/// Runs a future until a limit is exceeded.
async fn within<T>(
    future: impl Future<Output = T>,
    exceeded: impl Future<Output = Overdue>,
) -> Result<T, Overdue> {
    match select(pin!(future), pin!(exceeded)).await {
        Either::Left((output, _)) => Ok(output),
        Either::Right((overdue, _)) => Err(overdue),
    }
}

impl Limits<'_> {
    /// Keeps the stage of a worker up to date, until it exceeds a limit.
    async fn exceeded(
        self,
        shared: &Shared,
        receipt: JobReceipt,
        counted: &Counted<'_>,
    ) -> Overdue {
        let Some(attempt) = shared.jobs.answering(receipt) else {
            shared.sleep(self.time).await;
            return Overdue::Time(self.time);
        };

        let mut left = self.time;
        loop {
            let begun = shared.host.now();
            if shared.timeout(left, attempt.unstored.wait_for(Option::is_some)).await.is_none() {
                return Overdue::Time(self.time);
            }
            left = left.saturating_sub(shared.host.now().saturating_sub(begun));

            if !self.keeps_place {
                let bytes = attempt.unstored.get().unwrap_or(0).max(MIN_UNSTORED_BYTES);
                counted.enter(Stage::Unstored { bytes });
            }
            let stored = attempt.unstored.wait_for(Option::is_none);
            if let Some(overdue) =
                unless(stored, Box::pin(self.end_of_patience(shared, &attempt))).await
            {
                return overdue;
            }
            counted.enter(Stage::Running);
        }
    }

    /// Completes when a result has waited too long for room. Only the group knows whether its job is a request.
    async fn end_of_patience(&self, shared: &Shared, attempt: &Answering) -> Overdue {
        shared.sleep(STORING_TIME).await;

        let check = attempt.queue.read_room(RoomFor::LongWait(attempt.receipt));
        if let Err(Failure::Refused(_) | Failure::NotExecuted(NotExecuted::NotForClients)) =
            shared.call(check, Persistence::Always).await
        {
            return Overdue::Room;
        }

        self.is_stopping.wait_for(|is_stopping| *is_stopping).await;
        Overdue::RoomAtStop
    }
}

impl fmt::Display for Overdue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Time(limit) => write!(f, "has not ended within {limit:?}"),
            Self::Room | Self::RoomAtStop => {
                write!(f, "has had no room for its result for {STORING_TIME:?}")
            }
        }
    }
}

impl<'a> Counted<'a> {
    fn new(load: &'a Watch<Load>) -> Self {
        load.get().waiting += 1;
        Self { load, stage: Mutex::new(Stage::Waiting) }
    }

    fn stage(&self) -> Stage {
        *locked(&self.stage)
    }

    fn enter(&self, next: Stage) {
        let last = std::mem::replace(&mut *locked(&self.stage), next);
        self.load.update(|load| {
            match last {
                Stage::Waiting => load.waiting -= 1,
                Stage::Running => load.running -= 1,
                Stage::Unstored { bytes } => {
                    load.unstored -= 1;
                    load.unstored_bytes -= bytes;
                }
                Stage::Done => {}
            }

            load.running += usize::from(next == Stage::Running);
            if let Stage::Unstored { bytes } = next {
                load.unstored += 1;
                load.unstored_bytes += bytes;
            }
        });
    }
}

impl Drop for Counted<'_> {
    fn drop(&mut self) {
        self.enter(Stage::Done);
    }
}

/// A request that has not begun within this time passes to another server, since its caller waits.
const PATIENCE: Duration = Duration::from_secs(1);

/// By then, the results of a caller that has crashed have expired. Its further ones must not take their room in turn.
const STORING_TIME: Duration = Duration::from_secs(600);

const MAX_UNSTORED_BYTES: u64 = 64 << 20;
/// Bounds the number of small results.
const MIN_UNSTORED_BYTES: u64 = 64 << 10;
