//! A semaphore, which bounds the calls of waiting callers.

use std::sync::{Arc, Mutex};

use event_listener::Event;

use super::panics::shielded;
use super::watch::locked;

/// A number of permits that tasks acquire, and wait for in their order.
#[derive(Debug)]
pub(crate) struct Semaphore {
    free: Mutex<u64>,
    released: Event,
}

/// The permit is free again when this is dropped.
pub(crate) struct Permit(Arc<Semaphore>);

impl Semaphore {
    pub(crate) fn new(count: u64) -> Arc<Self> {
        Arc::new(Self { free: Mutex::new(count), released: Event::new() })
    }

    pub(crate) async fn acquire(self: Arc<Self>) -> Permit {
        loop {
            let released = shielded(self.released.listen());
            if self.try_acquire() {
                drop(released);
                return Permit(self);
            }
            released.await;
        }
    }

    /// Returns about how many tasks have a permit, or may acquire one.
    pub(crate) fn users(self: &Arc<Self>) -> usize {
        Arc::strong_count(self)
    }

    fn try_acquire(&self) -> bool {
        let mut free = locked(&self.free);
        let has_permit = *free > 0;
        *free -= u64::from(has_permit);
        has_permit
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        *locked(&self.0.free) += 1;
        self.0.released.notify_additional(1);
    }
}
