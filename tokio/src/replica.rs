//! The core node, which the driver and the handles share.

use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use hamok::NodeView;
use tokio::time::Instant;

pub(crate) struct Shared(Mutex<Replica>);

/// Shows neither the seed of the hash nor the data, which may contain passwords and tokens.
impl fmt::Debug for Shared {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Shared").finish_non_exhaustive()
    }
}

pub(crate) struct Replica {
    pub(crate) node: hamok::Node,
    /// The time until which this process can use its locks.
    pub(crate) locks_until: Instant,
    /// What the reads since the last step have seen.
    view: Option<NodeView>,
}

/// Most reads end within this time. To wait for them costs less than to copy what they share.
const SHORT_READ: Duration = Duration::from_micros(20);

impl Replica {
    /// Returns the state, and the time until which its locks can be used.
    pub(crate) fn view(&mut self) -> (NodeView, Instant) {
        (self.view.get_or_insert_with(|| self.node.view()).clone(), self.locks_until)
    }

    /// Returns the node for a step.
    pub(crate) fn for_step(&mut self) -> &mut hamok::Node {
        if let Some(view) = self.view.take() {
            let begun = std::time::Instant::now();
            while view.is_shared() && begun.elapsed() < SHORT_READ {
                std::hint::spin_loop();
            }
        }
        &mut self.node
    }
}

impl Shared {
    pub(crate) fn new(mut node: hamok::Node) -> Arc<Self> {
        node.guard_codecs(|run| drop(catch_unwind(AssertUnwindSafe(run))));
        Arc::new(Self(Mutex::new(Replica { node, locks_until: Instant::now(), view: None })))
    }

    /// Locks the node for a short time.
    ///
    /// If the node panicked, its state can still be read.
    pub(crate) fn lock(&self) -> MutexGuard<'_, Replica> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
