//! The clock of a node, and its other hooks.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::panic::RefUnwindSafe;
use std::pin::Pin;
use std::sync::{Mutex, OnceLock, mpsc};
use std::thread::{self, ThreadId};
use std::time::Duration;

use hamok::Failure;
use hamok::views::NodeView;
use hamok_app::Runtime;
use hamok_server::os;
use tokio::runtime::Handle;
use tokio::time::Instant;

use crate::measure;

#[derive(Debug)]
pub(crate) struct Platform {
    /// The runtime of a test whose paused time the node follows, and both clocks when that began.
    test: OnceLock<(Handle, Instant, Duration)>,
    caller: Option<Caller>,
    /// The thread of the driver.
    thread: ThreadId,
    /// Its sender is dropped when the address and the folder are free.
    closed: Mutex<mpsc::Receiver<()>>,
}

/// The runtime that has started a node or a client. It runs the tasks of the application.
#[derive(Debug)]
pub(crate) struct Caller(pub(crate) Handle);

/// How long the drop of the last handle waits for the node.
pub(crate) const MAX_DROP_TIME: Duration = Duration::from_secs(3);
/// Most reads end within this time. To wait for them costs less than to copy what they share.
const SHORT_READ: Duration = Duration::from_micros(20);

// No code of the application runs while it is changed.
impl RefUnwindSafe for Platform {}
impl RefUnwindSafe for Caller {}

impl Platform {
    /// Returns the platform of a driver that runs on this thread.
    pub(crate) fn new(closed: mpsc::Receiver<()>, caller: Option<Handle>) -> Self {
        Self {
            test: OnceLock::new(),
            caller: caller.map(Caller),
            thread: thread::current().id(),
            closed: closed.into(),
        }
    }

    /// Continues with the paused time of the current runtime.
    pub(crate) fn follow_test(&self) {
        self.test.get_or_init(|| (Handle::current(), Instant::now(), os::now()));
    }

    pub(crate) fn test(&self) -> Option<&Handle> {
        self.test.get().map(|(runtime, ..)| runtime)
    }
}

impl hamok_server::Platform for Platform {
    fn now(&self) -> Duration {
        let Some((runtime, begun, before)) = self.test.get() else { return os::now() };
        let _entered = runtime.enter();
        *before + begun.elapsed()
    }

    fn task(&self) -> Option<u64> {
        Some(current_task())
    }

    fn runtime(&self) -> Option<&dyn Runtime> {
        Some(self.caller.as_ref()?)
    }

    fn await_readers(&self, view: &NodeView) {
        let begun = std::time::Instant::now();
        while view.is_shared() && begun.elapsed() < SHORT_READ {
            std::hint::spin_loop();
        }
    }

    fn on_call(&self, failure: Option<&Failure>, duration: Duration) {
        measure::call(failure, duration);
    }

    /// The program may start another node with the same address and folder next.
    fn on_unused(&self) {
        if self.test().is_none()
            && thread::current().id() != self.thread
            && let Ok(closed) = self.closed.lock()
        {
            let _ = closed.recv_timeout(MAX_DROP_TIME);
        }
    }
}

impl Runtime for Caller {
    fn spawn(&self, _: &str, task: Pin<Box<dyn Future<Output = ()> + Send>>) {
        self.0.spawn(task);
    }
}

/// Returns whether a test has paused the time of the current runtime.
pub(crate) fn is_paused() -> bool {
    let (before, real) = (Instant::now(), std::time::Instant::now());
    while real.elapsed().is_zero() {}
    Instant::now() == before
}

/// Identifies the task, or else the thread.
pub(crate) fn current_task() -> u64 {
    let id = tokio::task::try_id().ok_or_else(|| thread::current().id());
    BuildHasherDefault::<DefaultHasher>::default().hash_one(id)
}

/// Gives signs of life for as long as the runtime of the application runs tasks.
pub(crate) fn show_life(runtime: &Handle, backend: &hamok_app::Backend, stuck_after: Duration) {
    let is_alive = backend.sign_of_life();
    runtime.spawn(async move {
        while is_alive() {
            tokio::time::sleep(stuck_after / 4).await;
        }
    });
}
