//! The node and its clock, as the application layer uses them.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::panic::RefUnwindSafe;
use std::sync::{Arc, Mutex, OnceLock, mpsc};
use std::thread;
use std::time::Duration;

use hamok::{Failure, NodeView, Status};
use tokio::runtime::Handle;
use tokio::time::Instant;

use crate::clock::now_in;
use crate::measure;
use crate::network::Context;
use crate::replica::Shared;

#[derive(Debug)]
pub(crate) struct Host {
    pub(crate) shared: Arc<Shared>,
    pub(crate) context: Arc<Context>,
    /// The runtime of a test whose paused time the node follows.
    pub(crate) test: OnceLock<Handle>,
    pub(crate) started: Instant,
    /// Its sender is dropped once the address and the folder are free.
    pub(crate) closed: Mutex<mpsc::Receiver<()>>,
}

/// How long the drop of the last handle waits for the node.
const MAX_DROP_TIME: Duration = Duration::from_secs(3);

// No code of the application runs while it is changed.
impl RefUnwindSafe for Host {}

impl hamok_app::Host for Host {
    fn now(&self) -> Duration {
        now_in(self.test.get()).saturating_duration_since(self.started)
    }

    fn inspect(&self, read: &mut dyn FnMut(&hamok::Node)) {
        read(&self.shared.lock().node);
    }

    fn view(&self) -> NodeView {
        let (view, locks_until) = self.shared.lock().view();
        let is_outdated =
            view.locks_confirmed_for().get() > 0 && locks_until <= now_in(self.test.get());
        if is_outdated { view.without_locks() } else { view }
    }

    fn status(&self) -> Status {
        let status = self.shared.lock().node.status();
        self.context.with_problem(status)
    }

    fn confirmed_for(&self) -> Duration {
        let until = self.shared.lock().locks_until;
        until.saturating_duration_since(now_in(self.test.get()))
    }

    fn task(&self) -> Option<u64> {
        let id = tokio::task::try_id().ok_or_else(|| thread::current().id());
        Some(BuildHasherDefault::<DefaultHasher>::default().hash_one(id))
    }

    fn on_call(&self, failure: Option<&Failure>, duration: Duration) {
        measure::call(failure, duration);
    }

    /// The program may start another node with the same address and folder next.
    fn on_unused(&self) {
        if let (None, Ok(closed)) = (self.test.get(), self.closed.lock()) {
            let _ = closed.recv_timeout(MAX_DROP_TIME);
        }
    }
}
