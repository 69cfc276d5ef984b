//! Lets a shutdown wait for the pops that are under way, since their replies have the only copies of values.

use std::sync::Arc;
use std::time::Duration;

use crate::shared::Shared;
use crate::watch::Watch;

/// It also reports a change whenever the group executes a call that precedes a pop.
pub(crate) type PopCount = Watch<u64>;

/// A pop counts as under way until this is dropped.
pub(crate) struct PopPermit(Arc<PopCount>);

impl PopPermit {
    /// Returns `None` during a shutdown.
    pub(crate) fn new(shared: &Shared) -> Option<Self> {
        // The process stays locked, so no shutdown begins before the pop is counted.
        let process = shared.process.get();
        (process.closing == 0).then(|| Self::counted_in(&shared.pops))
    }

    fn counted_in(count: &Arc<PopCount>) -> Self {
        *count.get() += 1;
        Self(Arc::clone(count))
    }
}

impl Clone for PopPermit {
    fn clone(&self) -> Self {
        Self::counted_in(&self.0)
    }
}

impl Drop for PopPermit {
    fn drop(&mut self) {
        self.0.update(|count| *count -= 1);
    }
}

/// Waits until no pop is under way, or the pops have made no progress for this time.
pub(crate) async fn await_pops(shared: &Shared, patience: Duration) {
    loop {
        let progress = shared.pops.changed();
        if *shared.pops.get() == 0 {
            return;
        }
        if shared.timeout(patience, progress).await.is_none() {
            tracing::warn!("a pop has no result after {patience:?}, so its value may be lost");
            return;
        }
    }
}
