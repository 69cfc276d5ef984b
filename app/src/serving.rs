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

use futures_util::future::select;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use hamok::{Codec, Collection, EncodeAs, Failure, JobId, Service};
use hamok_future::future;

use crate::node::AppNode;
use crate::watch::{Watch, locked, unless};
use crate::workers::{Job, text_of, work};

/// One call of `serve`.
struct Server<'a, T, R, C, X> {
    node: &'a AppNode,
    service: Service<T, R, C>,
    execute: Mutex<X>,
    load: Watch<Load>,
    is_stopping: Watch<bool>,
    reports: Mutex<Reports>,
}

/// The number of workers in each stage. One that waits for room for its result does not count, since that may take minutes.
#[derive(Clone, Copy, Default)]
struct Load {
    waiting: usize,
    running: usize,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Waiting,
    Running,
    Done,
}

/// The part of one worker in the load.
struct Counted<'a> {
    load: &'a Watch<Load>,
    stage: Mutex<Stage>,
}

/// Bounds the rate of lines in the log.
#[derive(Default)]
struct Reports {
    period_end: Duration,
    in_period: u32,
    omitted: u64,
}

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
    /// If the group has no [room](Service#results) for a result, only the storing is repeated. After ten minutes, that counts
    /// as an exceeded time limit.
    ///
    /// In none of these cases does the request run again. The log gets at most ten such lines in ten seconds, through
    /// `tracing`. Return the refusal of a request as a result, with a type such as `Result<Receipt, Refused>`.
    ///
    /// [Several requests](Service::with_concurrency) run at once, all in the task of this future. So a function that blocks its
    /// thread delays the others, and the time limit cannot end it.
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
    pub fn serve<'a, T: 'a, R: EncodeAs<R, C> + 'a, C: Codec<T> + Codec<R> + 'a, F, E: Debug + 'a>(
        &'a self,
        service: &Service<T, R, C>,
        execute: impl FnMut(Job<T>) -> F + 'a,
    ) -> future!('a, Result<(), Failure>)
    where
        F: Future<Output = Result<R, E>> + 'a,
    {
        self.serve_until(service, pending::<()>(), execute)
    }

    /// Answers requests like [`serve`](AppNode::serve). Once `stop` completes, it finishes those that run, and returns.
    ///
    /// # Errors
    /// Like [`work`](AppNode::work).
    pub fn serve_until<
        'a,
        T: 'a,
        R: EncodeAs<R, C> + 'a,
        C: Codec<T> + Codec<R> + 'a,
        F,
        E: Debug + 'a,
    >(
        &'a self,
        service: &Service<T, R, C>,
        stop: impl Future + 'a,
        execute: impl FnMut(Job<T>) -> F + 'a,
    ) -> future!('a, Result<(), Failure>)
    where
        F: Future<Output = Result<R, E>> + 'a,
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

        while !self.node.shared().process.get().is_stopped {
            while self.needs_worker() {
                workers.push(self.serve_one(Counted::new(&self.load)));
            }

            // Only the workers change the load, and they are polled after this.
            let changed = self.load.changed();
            match unless(&mut stop, unless(changed, workers.next())).await {
                None => break,
                Some(Some(Some(ended))) => ended?,
                Some(_) => {}
            }
        }

        self.is_stopping.update(|is_stopping| *is_stopping = true);
        while let Some(ended) = workers.next().await {
            ended?;
        }
        Ok(())
    }

    /// Keeps one more waiting than running. So their number can double with each commit.
    fn needs_worker(&self) -> bool {
        let Load { waiting, running } = *self.load.get();
        waiting <= running && waiting + running < self.service.limits().concurrency
    }

    async fn serve_one(&self, counted: Counted<'_>) -> Result<(), Failure> {
        let counted = &counted;
        // The worker polls this after its job, so it needs no waker.
        let has_served = poll_fn(|_| match counted.stage() {
            Stage::Waiting => Poll::Pending,
            Stage::Running | Stage::Done => Poll::Ready(()),
        });
        let is_stopping = pin!(self.is_stopping.wait_for(|is_stopping| *is_stopping));

        let stop = select(has_served, is_stopping);
        let execute = |job| self.answer(job, counted);
        let on_undecodable =
            |id, error| self.fail(id, format_args!("cannot be decoded: {error}")).to_owned();
        work(self.node.shared(), self.service.jobs().clone(), stop, execute, on_undecodable).await
    }

    /// Executes a request, and stores its result. An error has no text, since an untrusted user may read it.
    async fn answer(&self, job: Job<T>, counted: &Counted<'_>) -> Result<(), &'static str> {
        let Job { receipt, is_asked, .. } = job;
        let id = receipt.job();
        let time_limit = self.service.limits().time_limit;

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
        let executed = self.node.shared().timeout(time_limit, executed).await;

        let overdue = match executed {
            Some(Ok(_)) if !is_asked => return Ok(()),
            Some(Ok(complete)) => {
                let stored = self.node.store_result(complete, || counted.enter(Stage::Done));
                match self.node.shared().timeout(STORING_TIME, stored).await {
                    Some(Ok(())) => return Ok(()),
                    Some(Err(failure)) => {
                        return Err(
                            self.fail(id, format_args!("cannot store its result: {failure}"))
                        );
                    }
                    None => format!("has had no room for its result for {STORING_TIME:?}"),
                }
            }
            Some(Err(error)) => return Err(self.fail(id, format_args!("has failed: {error}"))),
            None => format!("has not ended within {time_limit:?}"),
        };

        let reason = self.fail(id, format_args!("{overdue}"));
        if is_asked {
            // The attempt cannot fail after that, so the caller learns that the outcome is unknown.
            drop(self.node.retry_idempotent(&self.service.jobs().remove(id)).await);
        }
        Err(reason)
    }

    /// Reports a failure in the log. Returns the error for the group.
    fn fail(&self, id: JobId, what: fmt::Arguments<'_>) -> &'static str {
        let queue = self.service.jobs().name();
        match locked(&self.reports).admit(self.node.shared().host.now()) {
            Some(0) => tracing::error!("{id} of {queue:?} {what}"),
            Some(omitted) => {
                tracing::error!(
                    "{id} of {queue:?} {what} ({omitted} earlier failures are not shown)"
                );
            }
            None => {}
        }
        "the worker's log has the reason"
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
                Stage::Done => {}
            }
            load.running += usize::from(next == Stage::Running);
        });
    }
}

impl Drop for Counted<'_> {
    fn drop(&mut self) {
        self.enter(Stage::Done);
    }
}

impl Reports {
    /// Returns the number of failures that were omitted since the last line, or `None` if this one is omitted, too.
    fn admit(&mut self, now: Duration) -> Option<u64> {
        if now >= self.period_end {
            self.period_end = now + REPORT_PERIOD;
            self.in_period = 0;
        }

        if self.in_period == REPORTS_PER_PERIOD {
            self.omitted += 1;
            return None;
        }
        self.in_period += 1;
        Some(std::mem::take(&mut self.omitted))
    }
}

/// By then, the results of a caller that has crashed have expired. Its further ones must not take their room in turn.
const STORING_TIME: Duration = Duration::from_secs(600);

const REPORT_PERIOD: Duration = Duration::from_secs(10);
const REPORTS_PER_PERIOD: u32 = 10;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_have_a_bounded_rate_and_count_what_they_omit() {
        let mut reports = Reports::default();
        let shown = (0..100).filter_map(|_| reports.admit(Duration::from_secs(1))).count();

        assert_eq!(shown, 10);
        assert_eq!(reports.admit(Duration::from_secs(10)), None);
        assert_eq!(reports.admit(Duration::from_secs(11)), Some(91));
        assert_eq!(reports.admit(Duration::from_secs(11)), Some(0));
    }
}
