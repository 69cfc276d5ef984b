//! Reports what an application does, for the reports of `hamok-sim`. It is not part of the stable API.
//!
//! The observer belongs to a thread, since the simulator sets it while it polls a task. Without an observer, each
//! report costs one read of a thread-local variable.

use std::cell::Cell;
use std::future::poll_fn;
use std::pin::Pin;
use std::time::Duration;

use hamok::embedding::Outcome;
use hamok::events::{Change, Emission, Event};
use hamok::internal::describe::{ReadObserver, UntypedCall};
use hamok::operating::Index;
use hamok::views::NodeView;
use hamok::{Failure, JobId, Node};

/// Receives what the code on its thread does. Its functions must not use an [`AppNode`](crate::AppNode).
#[derive(Debug)]
pub struct Observer {
    /// Returns a number that identifies the activity.
    pub begin: fn(Activity) -> u64,
    /// Receives the progress of the activity with this number.
    pub progress: fn(u64, Progress),
    /// Receives what a [local read](Activity::Read) accesses.
    pub reads: ReadObserver,
}

/// Something that takes time.
#[derive(Debug)]
pub enum Activity {
    /// A call, a retry or an update.
    Call(UntypedCall),
    /// A local read of this view.
    Read(NodeView),
    /// A request for the lock with this name, and then its guard.
    Lock(String, UntypedCall),
    /// A worker waits for a job of this queue, and then executes it.
    Job(String),
    /// A caller waits for the outcome of its job in this queue.
    Outcome(String, JobId),
    /// A stream of this collection, or of the group's events.
    Stream(Option<String>),
    /// A wait until the node is ready.
    Ready,
    /// A wait for this time.
    Sleep(Duration),
    /// A task returns, possibly with this error.
    Return(Option<String>),
}

/// What happens during an [`Activity`].
#[derive(Debug)]
pub enum Progress {
    /// The call has a reply.
    Replied(Outcome),
    /// The call waits for a value, which may take any time.
    Idle,
    /// The function of an update has returned an error or has panicked.
    Declined,
    /// The call, the request for a lock or the worker returns an error.
    Failed(Failure),
    /// The request at this log index has got the lock.
    Locked(Index),
    /// `try_lock` returns no guard.
    NotLocked,
    /// The worker begins this attempt at a job.
    Attempt(JobId, u32),
    /// The attempt runs again. Other attempts of the same task may have run meanwhile.
    Resumed,
    /// The attempt has succeeded, or has failed for this reason.
    Attempted(Result<(), String>),
    /// The guard has no fence, or the attempt is interrupted.
    Lost,
    /// The stream returns a change.
    Changed(Change),
    /// The stream returns a published event.
    Emitted(Emission),
    /// The stream returns an event of the group.
    Event(Box<Event>),
    /// The stream returns this [error](crate::Missed).
    Missed(String),
    /// The stream has no item.
    Pending,
    /// The future, the guard or the stream is dropped.
    Ended,
}

/// Reports an activity until it is dropped.
#[derive(Debug)]
pub(crate) struct Observed(Option<u64>);

thread_local! {
    static OBSERVER: Cell<Option<&'static Observer>> = const { Cell::new(None) };
}

/// Sets or removes the observer of this thread.
pub fn set_observer(observer: Option<&'static Observer>) {
    OBSERVER.set(observer);
}

/// Makes a local read of the application.
pub(crate) fn read<R>(view: &NodeView, read: impl FnOnce(&Node) -> R) -> R {
    let _observed = Observed::begin(|| Activity::Read(view.clone()));
    let reporting = observer().map(|observer| view.observed_by(&observer.reads));
    read(reporting.as_ref().unwrap_or(view))
}

impl Observed {
    #[inline]
    pub(crate) fn begin(activity: impl FnOnce() -> Activity) -> Self {
        Self(observer().map(|observer| (observer.begin)(activity())))
    }

    #[inline]
    pub(crate) fn report(&self, progress: impl FnOnce() -> Progress) {
        if let Some(number) = self.0
            && let Some(observer) = observer()
        {
            (observer.progress)(number, progress());
        }
    }

    /// Runs the future of an attempt, so that the observer can attribute its calls to that attempt.
    pub(crate) fn run<F: Future>(
        &self,
        mut attempt: Pin<&mut F>,
    ) -> impl Future<Output = F::Output> {
        poll_fn(move |context| {
            self.report(|| Progress::Resumed);
            attempt.as_mut().poll(context)
        })
    }

    #[inline]
    pub(crate) fn fail(&self, failure: &Failure) {
        self.report(|| Progress::Failed(failure.clone()));
    }
}

impl Drop for Observed {
    #[inline]
    fn drop(&mut self) {
        self.report(|| Progress::Ended);
    }
}

#[inline(always)]
fn observer() -> Option<&'static Observer> {
    // The simulator does not run as WebAssembly, where the size of the code is limited.
    if cfg!(target_family = "wasm") { None } else { OBSERVER.get() }
}
