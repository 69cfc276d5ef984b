//! Lets a shutdown wait for the pops that are under way, since their replies have the only copies of values.

use std::sync::Arc;

use crate::support::watch::Watch;

/// It also reports a change whenever the group executes a call that precedes a pop.
pub(crate) type PopCount = Watch<u64>;

/// A pop, or the handling of its value, counts as under way until this is dropped.
pub(crate) struct PopPermit(Arc<PopCount>);

impl PopPermit {
    pub(crate) fn counted_in(count: &Arc<PopCount>) -> Self {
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
