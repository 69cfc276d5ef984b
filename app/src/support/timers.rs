//! Timers on the clock of the node.

use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::Waker;
use std::time::Duration;

use hamok::internal::SortedMap;

use super::panics::{Contained, contained};
use super::watch::locked;

#[derive(Debug, Default)]
pub(crate) struct Timers {
    wakers: Mutex<SortedMap<(Duration, u64), Contained<Waker>>>,
    count: AtomicU64,
}

/// A timer, which is cancelled when it is dropped.
pub(crate) struct Timer<'a> {
    timers: &'a Timers,
    key: (Duration, u64),
}

impl Timers {
    pub(crate) fn at(&self, end: Duration) -> Timer<'_> {
        Timer { timers: self, key: (end, self.count.fetch_add(1, Ordering::Relaxed)) }
    }

    pub(crate) fn next(&self) -> Option<Duration> {
        locked(&self.wakers).first().map(|((end, _), _)| *end)
    }

    /// Wakes the tasks whose time has passed.
    pub(crate) fn fire(&self, now: Duration) {
        let due = || locked(&self.wakers).pop_first_if(|(end, _)| *end <= now);
        for (_, waker) in std::iter::from_fn(due) {
            waker.wake();
        }
    }
}

impl Timer<'_> {
    /// Sets the task to wake. Returns whether this has become the earliest timer.
    pub(crate) fn arm(&self, waker: &Waker) -> bool {
        let mut wakers = locked(&self.timers.wakers);
        wakers.insert(self.key, contained(waker.clone())).is_none()
            && wakers.keys().next() == Some(&self.key)
    }
}

impl Drop for Timer<'_> {
    fn drop(&mut self) {
        locked(&self.timers.wakers).remove(&self.key);
    }
}
