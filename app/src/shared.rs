//! What the handles, the guards and the backend of a node share.
//!
//! Each subject declares its own state, and this file only collects them. Its methods are those that several subjects
//! need, such as to make a call, to sleep, or to read the node.
//!
//! The layers only order the imports. Through these fields, a poll also reads the holdings, and a shutdown the queues.

use std::fmt;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::task::Poll;
use std::time::Duration;

use futures_channel::oneshot;
use futures_util::future::{Either, select};
use hamok::embedding::{Reply, Request};
use hamok::operating::{Index, Membership};
use hamok::views::NodeView;
use hamok::{Call, Failure, Node, NotExecuted, Unknown};

use crate::calls::inbox::{Origin, Submitted};
use crate::calls::pops::PopPermit;
use crate::calls::retry::Persistence;
use crate::calls::state::CallState;
use crate::holdings::holding::Holding;
use crate::holdings::state::HoldingState;
use crate::host::{Host, Settings};
use crate::jobs::state::JobState;
use crate::lifecycle::state::Liveness;
use crate::polls::state::Polls;
use crate::queues::state::QueueState;
use crate::streams::subscribers::Subscribers;
use crate::support::panics::contained;
use crate::support::timers::Timers;
use crate::support::watch::yield_now;
use crate::updates::lines::Updates;

pub(crate) struct Shared {
    pub(crate) host: Arc<dyn Host>,
    pub(crate) settings: Settings,
    /// The time of the host when the node started.
    pub(crate) started: Duration,
    pub(crate) timers: Timers,

    pub(crate) calls: CallState,
    pub(crate) streams: Mutex<Subscribers>,
    pub(crate) polls: Polls,
    pub(crate) holdings: HoldingState,
    pub(crate) liveness: Liveness,
    pub(crate) queues: QueueState,
    pub(crate) jobs: JobState,
    pub(crate) updates: Updates,
}

/// Keeps the node running. Handles and guards share it.
#[derive(Debug)]
pub(crate) struct InUse(pub(crate) Arc<Shared>);

/// A job and its extensions may wait for minutes behind a transfer on a slow link. The jobs of a silent client do
/// not wait for this time, since they return when its lease ends.
const CLIENT_ATTEMPT: Duration = Duration::from_secs(20 * 60);

impl Drop for InUse {
    fn drop(&mut self) {
        self.0.liveness.is_unused.store(true, Ordering::Release);
        self.0.wake_backend();
        self.0.host.on_unused();
    }
}

impl Shared {
    pub(crate) fn new(host: Arc<dyn Host>, settings: Settings) -> Self {
        Self {
            streams: Mutex::new(Subscribers::new(settings.stream_items, settings.stream_bytes)),
            jobs: JobState::new(&settings.config),
            started: host.now(),
            host,
            settings,
            timers: Timers::default(),
            calls: CallState::default(),
            polls: Polls::default(),
            holdings: HoldingState::default(),
            liveness: Liveness::default(),
            queues: QueueState::default(),
            updates: Updates::default(),
        }
    }

    pub(crate) fn wake_backend(&self) {
        self.calls.backend.wake();
    }

    pub(crate) async fn call<R>(
        &self,
        call: Call<R>,
        persistence: Persistence,
    ) -> Result<R, Failure> {
        let (request, ticket) = call.into_parts()?;
        ticket.redeem(self.request(request, persistence).await?)
    }

    /// Submits a request at once, and returns the future of its reply.
    pub(crate) fn request(
        &self,
        request: Request,
        persistence: Persistence,
    ) -> impl Future<Output = Result<Reply, Failure>> + use<> {
        self.request_with(request, persistence, Origin::default())
    }

    /// Like [`request`](Self::request), for a consumer or a worker.
    pub(crate) fn request_with(
        &self,
        request: Request,
        persistence: Persistence,
        mut origin: Origin,
    ) -> impl Future<Output = Result<Reply, Failure>> + use<> {
        let demand = request.demand();
        let mut is_rejected = false;
        if demand.pops && origin.permit.is_none() {
            origin.permit = self.pop_permit();
            // A pop without a permit waits for the end of the shutdown, as a request for a lock does.
            is_rejected = origin.permit.is_none() && self.used_by_caller(None).is_some();
        }

        let (caller, reply) = oneshot::channel();
        let caller = contained(caller);
        let is_posted = !is_rejected
            && self.calls.post(|inbox| {
                let updates_before = self.updates.last_number();
                let mut call =
                    Submitted { request, demand, origin, persistence, caller, updates_before };
                if call.barrier().is_some() {
                    call.updates_before = self.updates.hold_later_updates();
                }
                inbox.calls.push(call);
            });

        async move {
            if !is_posted {
                yield_now().await;
                return Err(Failure::NotExecuted(NotExecuted::Stopped));
            }
            reply.await.unwrap_or(Err(Failure::Unknown(Unknown::Stopped)))
        }
    }

    /// Withdraws the call with this flag, unless it was sent.
    pub(crate) fn withdraw(&self, withdrawal: &AtomicBool) {
        withdrawal.store(true, Ordering::Release);
        self.calls.post(|inbox| inbox.has_withdrawals = true);
    }

    /// Returns `None` during a shutdown.
    pub(crate) fn pop_permit(&self) -> Option<PopPermit> {
        // The process stays locked, so no shutdown begins before the pop is counted.
        let process = self.holdings.process.get();
        (process.closing == 0).then(|| PopPermit::counted_in(&self.calls.pops))
    }

    /// Runs a task in the backend, until it completes or the node stops.
    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.calls.post(|inbox| inbox.tasks.push(Box::pin(task)));
    }

    pub(crate) async fn sleep(&self, time: Duration) {
        let end = self.host.now().saturating_add(time);
        let timer = self.timers.at(end);
        let mut has_waited = false;
        poll_fn(|context| {
            if has_waited && self.host.now() >= end {
                return Poll::Ready(());
            }
            has_waited = true;
            if timer.arm(context.waker()) {
                self.wake_backend();
            }
            Poll::Pending
        })
        .await;
    }

    pub(crate) async fn timeout<T>(
        &self,
        time: Duration,
        future: impl Future<Output = T>,
    ) -> Option<T> {
        match select(pin!(future), pin!(self.sleep(time))).await {
            Either::Left((output, _)) => Some(output),
            Either::Right(_) => None,
        }
    }

    /// Reads the node while it waits. Not for code of the application, which includes codecs.
    pub(crate) fn inspect<R>(&self, read: impl Fn(&Node) -> R) -> R {
        let mut result = None;
        self.host.inspect(&mut |node| result = Some(read(node)));
        result.expect("the host calls the function")
    }

    /// Returns the state for the application.
    pub(crate) fn view(&self) -> NodeView {
        self.for_application(self.host.view())
    }

    /// Returns the same, if all calls whose changes it contains have their results.
    pub(crate) fn settled_view(&self) -> Option<NodeView> {
        // The calls of a node end when it stops.
        if self.holdings.process.get().is_stopped {
            return Some(self.view());
        }
        Some(self.for_application(self.host.settled_view()?))
    }

    fn for_application(&self, view: NodeView) -> NodeView {
        self.keep_alive();
        if self.holdings.process.get().is_open() { view } else { view.without_locks() }
    }

    pub(crate) fn applied(&self) -> Index {
        self.inspect(|node| node.status().applied)
    }

    /// Whether the node was removed from the group. Its calls then fail, and its data no longer changes.
    pub(crate) fn is_removed(&self) -> bool {
        self.inspect(|node| node.status().membership == Membership::Removed)
    }

    /// Returns the failure of waiting calls, if a lobby refuses this node.
    pub(crate) fn refusal(&self) -> Option<Failure> {
        let problem = self.host.status().problem?;
        problem.kind().is_refusal().then(|| Failure::Problem(Box::new(problem)))
    }

    /// Returns the failure of waiting work, if the node was removed or a lobby refuses it.
    pub(crate) fn exclusion(&self) -> Option<Failure> {
        if self.is_removed() {
            return Some(Failure::NotExecuted(NotExecuted::Removed));
        }
        self.refusal()
    }

    /// Returns a guard or a job that the calling task uses, of this collection or of any.
    pub(crate) fn used_by_caller(&self, collection: Option<&str>) -> Option<Arc<Holding>> {
        self.holdings.used_by(self.host.task(), collection)
    }

    /// Returns the time for which a worker claims a job, and to which it extends the attempt.
    pub(crate) fn attempt_time(&self) -> Duration {
        if self.holdings.process.get().is_client { CLIENT_ATTEMPT } else { self.settings.attempt }
    }

    /// Checks that the tables only have entries for the holdings, and for this number of calls that acquire.
    #[cfg(debug_assertions)]
    pub(crate) fn assert_tables(&self, acquiring: usize) {
        let process = self.holdings.process.get();
        if process.is_stopped {
            return;
        }

        let unknown = process.holdings.len().checked_sub(process.by_index.len());
        drop(process);
        self.calls
            .acquisitions
            .get()
            .assert_sizes(acquiring, unknown.expect("each index has a holding"));
    }

    pub(crate) fn keep_alive(&self) {
        if self.settings.stuck_after.is_some() {
            self.liveness.silent_rounds.store(0, Ordering::Relaxed);
        }
    }
}

impl fmt::Debug for Shared {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Shared").field("node", &self.settings.config.id).finish_non_exhaustive()
    }
}
