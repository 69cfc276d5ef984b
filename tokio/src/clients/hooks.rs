//! The clock of a client, and its other hooks.

use std::panic::RefUnwindSafe;
use std::sync::{Arc, Mutex, OnceLock, mpsc};
use std::thread::{self, ThreadId};
use std::time::Duration;

use hamok::Failure;
use hamok_app::{Backend, Platform, Runtime};
use hamok_server::os;
use tokio::runtime::Handle;

use crate::platform::Caller;
use crate::{measure, platform};

pub(super) struct Hooks {
    caller: Option<Caller>,
    /// The thread of the driver.
    thread: ThreadId,
    /// Its sender is dropped with the driver.
    ended: Mutex<mpsc::Receiver<()>>,
    has_holdings: OnceLock<Arc<dyn Fn() -> bool + Send + Sync + RefUnwindSafe>>,
}

impl Hooks {
    /// Returns the hooks of a driver that runs on this thread.
    pub(super) fn new(ended: mpsc::Receiver<()>, caller: Option<Handle>) -> Self {
        Self {
            caller: caller.map(Caller),
            thread: thread::current().id(),
            ended: ended.into(),
            has_holdings: OnceLock::new(),
        }
    }

    pub(super) fn on_started(&self, backend: &Backend) {
        self.has_holdings.get_or_init(|| Arc::new(backend.holdings_check()));
    }
}

impl Platform for Hooks {
    fn now(&self) -> Duration {
        os::now()
    }

    fn task(&self) -> Option<u64> {
        Some(platform::current_task())
    }

    fn runtime(&self) -> Option<&dyn Runtime> {
        Some(self.caller.as_ref()?)
    }

    fn on_call(&self, failure: Option<&Failure>, duration: Duration) {
        measure::call(failure, duration);
    }

    /// The process may exit next. A lock that is not released by then remains until the lease ends.
    fn on_unused(&self) {
        if thread::current().id() != self.thread
            && self.has_holdings.get().is_some_and(|has_holdings| has_holdings())
            && let Ok(ended) = self.ended.lock()
        {
            let _ = ended.recv_timeout(platform::MAX_DROP_TIME);
        }
    }
}
