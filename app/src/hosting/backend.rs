//! The side of the application layer that runs beside the node.

use std::panic::RefUnwindSafe;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;
use std::{fmt, mem};

use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use hamok::clients::ClientEvent;
use hamok::embedding::{Reply, Request, RequestId};
use hamok::events::Event;
use hamok::operating::{Index, Status};
use hamok::{Failure, NotExecuted, Unknown};

use super::caller::Caller;
use super::client_log::ClientLog;
use crate::calls::inbox::{Inbox, Submitted};
use crate::calls::interruption::Interruption;
use crate::calls::scheduler::Calls;
use crate::holdings::holding::End;
use crate::host::{Host, Settings};
use crate::lifecycle::shutdown::{RELEASE_TIME, on_unused};
use crate::lifecycle::watchdog::watch_application;
use crate::node::AppNode;
use crate::queues::consumers::end_waits;
use crate::shared::Shared;
use crate::support::panics::contain;
use crate::support::watch::locked;

/// Connects an [`AppNode`] to its node. It repeats calls, extends attempts and releases locks, and runs
/// no code of the application.
///
/// The program that runs the node repeats these steps:
///
/// 1. Call [`advance`](Backend::advance), and pass the requests to the node.
/// 2. Pass all outputs of the node to [`on_event`](Backend::on_event) and [`on_reply`](Backend::on_reply).
/// 3. Wait for the waker, the [next timer](Backend::next_timer), or another input of the node.
pub struct Backend {
    pub(crate) shared: Arc<Shared>,
    calls: Calls,
    /// The mutex only makes the backend `Sync`.
    tasks: Mutex<FuturesUnordered<BoxFuture<'static, ()>>>,
    task_waker: Arc<TaskWaker>,
    /// Exchanged with the list in the inbox, so that both keep their memory.
    arrived: Vec<Submitted>,
    /// When a node without handles stops at the latest.
    stops_at: Option<Duration>,
    /// Until when the first events are kept, unless a call comes earlier.
    start_ends_at: Option<Duration>,
    client_log: ClientLog,
}

/// Wakes the backend, and records that one of its tasks has work.
struct TaskWaker {
    is_woken: AtomicBool,
    shared: Arc<Shared>,
}

impl Wake for TaskWaker {
    fn wake(self: Arc<Self>) {
        self.is_woken.store(true, Ordering::Release);
        self.shared.wake_backend();
    }
}

const START: Duration = Duration::from_millis(100);

impl Backend {
    /// Returns the backend of a node, and the handle for its application.
    #[must_use]
    pub fn new(host: Arc<dyn Host>, settings: Settings) -> (Self, AppNode) {
        let shared = Arc::new(Shared::new(host, settings));
        if let Some(limit) = shared.settings.stuck_after {
            shared.spawn(watch_application(Arc::clone(&shared), limit));
        }

        let backend = Self {
            shared: Arc::clone(&shared),
            calls: Calls::new(Arc::clone(&shared)),
            tasks: Mutex::default(),
            task_waker: Arc::new(TaskWaker {
                is_woken: AtomicBool::new(false),
                shared: Arc::clone(&shared),
            }),
            arrived: Vec::new(),
            stops_at: None,
            start_ends_at: Some(shared.host.now() + START),
            client_log: ClientLog::default(),
        };
        (backend, AppNode::new(shared))
    }

    pub(crate) fn become_client(&mut self) {
        self.calls.is_client = true;
        self.shared.holdings.process.get().is_client = true;
        locked(&self.shared.streams).is_client = true;
    }

    /// Does what is due, and returns the requests for the node. Wakes `waker` when there is more to do.
    pub fn advance(
        &mut self,
        waker: &Waker,
    ) -> impl Iterator<Item = (RequestId, Request)> + use<'_> {
        self.shared.calls.backend.register(waker);
        let now = self.shared.host.now();
        if self.stops_at.is_none() && self.shared.liveness.is_unused.load(Ordering::Acquire) {
            self.stops_at = Some(now + RELEASE_TIME);
            on_unused(&self.shared);
        }
        self.shared.timers.fire(now);
        let tasks = self.tasks.get_mut().unwrap_or_else(PoisonError::into_inner);
        tasks.extend(locked(&self.shared.calls.inbox).tasks.drain(..));
        self.task_waker.is_woken.store(false, Ordering::Release);
        let task_waker = Waker::from(Arc::clone(&self.task_waker));
        let context = &mut Context::from_waker(&task_waker);
        while tasks.poll_next_unpin(context) == Poll::Ready(Some(())) {}
        let mut inbox = locked(&self.shared.calls.inbox);
        mem::swap(&mut inbox.calls, &mut self.arrived);
        let has_withdrawals = mem::take(&mut inbox.has_withdrawals);
        drop(inbox);
        if has_withdrawals {
            self.calls.on_withdrawal(now);
        }
        if self.start_ends_at.take_if(|end| *end <= now || !self.arrived.is_empty()).is_some() {
            locked(&self.shared.streams).first_events = None;
        }
        self.calls.advance(now, self.arrived.drain(..));
        if self.shared.updates.has_barrier() {
            self.move_barrier();
        }
        self.calls.outgoing.drain(..)
    }

    /// Lets the updates begin that no held or new command precedes.
    fn move_barrier(&self) {
        // The inbox stays locked, so no command lowers the barrier in between.
        let inbox = locked(&self.shared.calls.inbox);
        let first_new = || inbox.calls.iter().find_map(Submitted::barrier);
        self.shared.updates.set_barrier(self.calls.barrier().or_else(first_new));
        drop(inbox);
        self.shared.updates.wake_lines_before_barrier();
    }

    /// Whether a task has been woken since the last [`advance`](Backend::advance). It may pass a reply on to its caller.
    pub(crate) fn has_due_tasks(&self) -> bool {
        self.task_waker.is_woken.load(Ordering::Acquire)
    }

    /// Returns the [time](Host::now) of the next call of [`advance`](Backend::advance), at the latest.
    #[must_use]
    pub fn next_timer(&self) -> Option<Duration> {
        [self.shared.timers.next(), self.calls.next_timer(), self.stops_at]
            .into_iter()
            .flatten()
            .min()
    }

    /// Handles the reply to a request. `None` if the request or its reply was lost; the outcome of a command
    /// is then unknown.
    pub fn on_reply(&mut self, id: RequestId, reply: Option<Reply>) {
        self.calls.on_reply(id, reply);
    }

    /// Ends a call whose request has not reached the node, because the node has stopped. Only for `hamok-server`.
    #[doc(hidden)]
    pub fn on_not_sent(&mut self, id: RequestId) {
        self.calls.on_not_sent(id);
    }

    /// Passes an event to the streams, and wakes the one task that has got a lock or a job.
    pub fn on_event(&mut self, event: &Event) {
        // This comes first, since the calls with which the application reacts to the event must not fail.
        if let Event::Client(event) = event {
            self.on_client_event(event);
        }

        if let Event::OwnershipLost(lost) = event {
            let mut process = self.shared.holdings.process.get();
            if process.closing > 0 {
                process.given_up.push(event.clone());
                return;
            }
            drop(process);
            contain(|| tracing::warn!("{lost}"));
        }

        locked(&self.shared.streams).publish(event);
        if let Event::Changed(change) = event {
            self.shared.updates.on_change(change.collection());
            if let Some(index) = change.granted() {
                self.on_granted(index);
            }
        }

        // A process cannot use a grant until it is confirmed, and a snapshot reports no grants.
        if let Event::LocksConfirmed | Event::SnapshotLoaded { .. } = event {
            for holding in self.shared.holdings.all().iter().filter(|it| it.is_awaited()) {
                holding.state.wake();
            }
        }
    }

    fn on_client_event(&mut self, event: &ClientEvent) {
        contain(|| self.client_log.on_event(self.shared.host.now(), event));
        if let ClientEvent::Disconnected(_) = event {
            for holding in self.shared.holdings.all() {
                holding.state.get().may_have_run = true;
            }
        }

        let Some(interruption) = Interruption::of_event(event) else { return };

        // What the application begins after its first failure must not fail, too. So take all lists first.
        let holdings = self.shared.holdings.all();
        let new = mem::take(&mut locked(&self.shared.calls.inbox).calls);
        self.shared.calls.interruptions.add(interruption);
        end_waits(&self.shared, &interruption.not_executed(), &interruption.unknown());
        self.shared.updates.end_all(&interruption.not_executed(), &interruption.unknown());
        for holding in holdings {
            holding.interrupt(interruption);
        }
        self.calls.interrupt(interruption, new);
    }

    /// Wakes the task that waits for a lock request or a claim.
    pub(crate) fn on_granted(&self, index: Index) {
        let holding = self.shared.holdings.process.get().by_index.get(&index).cloned();
        holding.inspect(|holding| holding.state.wake());
    }

    /// Returns a function that is a [sign of life](AppNode::keep_alive), and does not keep the node
    /// running. It returns false once the node has stopped.
    pub fn sign_of_life(&self) -> impl Fn() -> bool + Send + Sync + use<> {
        let shared = Arc::clone(&self.shared);
        move || {
            shared.keep_alive();
            !shared.holdings.process.get().is_stopped
        }
    }

    /// Returns a function that checks whether a lock or a claim is not released yet. Only for `hamok-tokio`.
    #[doc(hidden)]
    pub fn holdings_check(&self) -> impl Fn() -> bool + Send + Sync + RefUnwindSafe + use<> {
        // The host keeps the function, so a strong reference would form a cycle.
        let shared = Arc::downgrade(&self.shared);
        move || shared.upgrade().is_some_and(|shared| !shared.holdings.all().is_empty())
    }

    /// Adds the counter and the problem of the updates to the status of the node. Only for `hamok-tokio`.
    #[doc(hidden)]
    pub fn add_updates_to(&self, status: &mut Status) {
        locked(&self.shared.updates.warnings).add_to(status);
    }

    /// Returns a handle for the calls of the program that runs the node.
    #[must_use]
    pub fn caller(&self) -> Caller {
        Caller(Arc::clone(&self.shared))
    }

    /// Returns whether the node may stop: it has no handles, and its locks and claims are released. A client
    /// also closes its session first.
    #[must_use]
    pub fn is_unused(&self) -> bool {
        let is_released = || {
            let process = self.shared.holdings.process.get();
            process.holdings.is_empty() && !process.is_closing_session
        };
        self.stops_at.is_some_and(|latest| is_released() || self.shared.host.now() >= latest)
    }

    /// Ends all calls, guards, workers and streams, because the node has stopped. Timers continue.
    pub fn stop(&mut self) {
        let holdings = self.shared.holdings.process.update(|process| {
            process.is_stopped = true;
            process.by_index.clear();
            mem::take(&mut process.holdings)
        });
        let closed = Inbox { is_closed: true, ..Inbox::default() };
        let inbox = mem::replace(&mut *locked(&self.shared.calls.inbox), closed);
        let not_executed = Failure::NotExecuted(NotExecuted::Stopped);
        end_waits(&self.shared, &not_executed, &Failure::Unknown(Unknown::Stopped));
        self.shared.updates.close();
        locked(&self.tasks).clear();
        self.calls.stop(inbox.calls);
        for holding in holdings.into_values() {
            holding.state.update(|state| {
                state.end_with(End::Release);
                (state.is_over, state.failure) = (true, Some(Failure::Unknown(Unknown::Stopped)));
            });
        }
        locked(&self.shared.streams).close();
    }
}

impl Drop for Backend {
    fn drop(&mut self) {
        self.stop();
    }
}

impl fmt::Debug for Backend {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Backend").field("tasks", &locked(&self.tasks).len()).finish_non_exhaustive()
    }
}
