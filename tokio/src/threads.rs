//! Where a node runs: on a separate thread, or in the runtime of a test that has paused the time.

use std::future::poll_fn;
use std::io;
use std::pin::{Pin, pin};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::Poll;
use std::thread;
use std::time::Duration;

use hamok_app::internal::panics::shielded;
use tokio::runtime::{self, Handle, RuntimeFlavor};
use tokio::sync::oneshot;
use tokio::task::{JoinError, JoinSet};
use tokio::time::sleep;
use tracing::subscriber::NoSubscriber;

use crate::platform::is_paused;

/// A thread with a runtime. It ends when this value is dropped.
#[derive(Debug)]
pub(crate) struct NodeThread {
    pub(crate) runtime: Handle,
    _end: oneshot::Sender<()>,
}

/// How often a runtime that can pause its time is checked.
const PAUSE_INTERVAL: Duration = Duration::from_millis(50);

impl NodeThread {
    pub(crate) async fn start(name: &str) -> io::Result<Self> {
        let (started, result) = oneshot::channel();
        let log = tracing::dispatcher::get_default(Clone::clone);
        thread::Builder::new().name(name.into()).spawn(move || {
            // Without one, the program may still set a global subscriber.
            let _log = (!log.is::<NoSubscriber>()).then(|| tracing::dispatcher::set_default(&log));
            let runtime = match runtime::Builder::new_current_thread().enable_all().build() {
                Ok(runtime) => runtime,
                Err(error) => return drop(started.send(Err(error))),
            };
            let (_end, ended) = oneshot::channel();
            drop(started.send(Ok(Self { runtime: runtime.handle().clone(), _end })));
            let _ = runtime.block_on(ended);
            runtime.shutdown_background();
        })?;
        shielded(result).await.map_err(io::Error::other)?
    }

    /// Runs a task, and then ends the thread.
    ///
    /// If `caller` pauses its time later, `on_move` and the rest of the task run there. Otherwise that
    /// runtime would seem idle while the task works, and would skip to its next timer.
    pub(crate) fn run(
        self,
        task: impl Future<Output = ()> + Send + 'static,
        caller: Option<&Handle>,
        on_move: impl FnOnce() + Send + 'static,
    ) {
        let runtime = self.runtime.clone();
        let task = Box::pin(async move {
            task.await;
            drop(self);
        });
        let Some(caller) = caller.filter(|it| it.runtime_flavor() == RuntimeFlavor::CurrentThread)
        else {
            return drop(runtime.spawn(task));
        };
        let slot = Arc::new(Mutex::new(Some(task)));
        let movable = Arc::downgrade(&slot);
        runtime.spawn(poll_fn(move |context| {
            let mut task = slot.lock().unwrap_or_else(PoisonError::into_inner);
            let poll = task.as_mut().map_or(Poll::Ready(()), |task| Pin::new(task).poll(context));
            poll.map(|()| *task = None)
        }));
        caller.spawn(async move {
            while movable.strong_count() > 0 && !is_paused() {
                sleep(PAUSE_INTERVAL).await;
            }
            if let Some(task) = movable.upgrade().and_then(|slot| slot.lock().ok()?.take()) {
                on_move();
                task.await;
            }
        });
    }
}

/// Runs a task in another runtime, and returns its result. If this future is dropped, the task is aborted.
pub(crate) async fn run_on<T: Send + 'static>(
    runtime: &Handle,
    task: impl Future<Output = T> + Send + 'static,
) -> Result<T, JoinError> {
    let mut tasks = JoinSet::new();
    tasks.spawn_on(task, runtime);
    shielded(pin!(tasks.join_next())).await.expect("the set has a task")
}
