//! Places that bound the calls of waiting callers.

use std::sync::{Arc, Mutex};

use event_listener::Event;

use crate::panics::shielded;
use crate::watch::locked;

/// A number of places that tasks take, and wait for in their order.
#[derive(Debug)]
pub(crate) struct Places {
    free: Mutex<u64>,
    released: Event,
}

/// The place is free again when this is dropped.
pub(crate) struct Place(Arc<Places>);

impl Places {
    pub(crate) fn new(count: u64) -> Arc<Self> {
        Arc::new(Self { free: Mutex::new(count), released: Event::new() })
    }

    pub(crate) async fn take(self: Arc<Self>) -> Place {
        loop {
            let released = shielded(self.released.listen());
            if self.try_take() {
                drop(released);
                return Place(self);
            }
            released.await;
        }
    }

    /// Returns about how many tasks have a place, or may take one.
    pub(crate) fn users(self: &Arc<Self>) -> usize {
        Arc::strong_count(self)
    }

    fn try_take(&self) -> bool {
        let mut free = locked(&self.free);
        let has_place = *free > 0;
        *free -= u64::from(has_place);
        has_place
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        *locked(&self.0.free) += 1;
        self.0.released.notify_additional(1);
    }
}
