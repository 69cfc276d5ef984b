//! The time of an engine.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// The time that TypeScript has passed last, in microseconds.
#[derive(Debug, Default)]
pub(crate) struct Clock(AtomicU64);

impl Clock {
    pub(crate) fn set(&self, now: u64) {
        self.0.store(now, Ordering::Relaxed);
    }

    pub(crate) fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

impl hamok_app::Platform for Clock {
    fn now(&self) -> Duration {
        Duration::from_micros(self.get())
    }
}
