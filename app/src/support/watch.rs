//! Values that several threads share, and ways to wait.

use std::future::poll_fn;
use std::mem;
use std::pin::pin;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::task::Poll;

use event_listener::{Event, EventListener};
use futures_util::future::{Either, select};

use super::panics::{Shielded, contain, shielded};

/// A value whose changes tasks can wait for.
#[derive(Debug, Default)]
pub(crate) struct Watch<T> {
    value: Mutex<T>,
    changed: Event,
}

impl<T> Watch<T> {
    /// Locks the value. A change through this guard wakes no task.
    pub(crate) fn get(&self) -> MutexGuard<'_, T> {
        locked(&self.value)
    }

    pub(crate) fn update<R>(&self, change: impl FnOnce(&mut T) -> R) -> R {
        let result = change(&mut self.get());
        self.wake();
        result
    }

    pub(crate) fn wake(&self) {
        self.changed.notify(usize::MAX);
    }

    /// Completes at the first change after this call. So call it before reading the value.
    pub(crate) fn changed(&self) -> Shielded<EventListener> {
        shielded(self.changed.listen())
    }

    pub(crate) async fn wait_for(&self, holds: impl Fn(&T) -> bool) {
        loop {
            let changed = self.changed();
            if holds(&self.get()) {
                return;
            }
            changed.await;
        }
    }
}

/// No code of the application runs under these locks, so its panics leave nothing half changed.
pub(crate) fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Runs `future`, unless `end` completes first. `end` is always polled first.
pub(crate) async fn unless<T>(end: impl Future, future: impl Future<Output = T>) -> Option<T> {
    match select(pin!(end), pin!(future)).await {
        Either::Left(_) => None,
        Either::Right((output, _)) => Some(output),
    }
}

/// Lets other tasks run, so that a loop around an immediate failure does not block its thread.
pub(crate) async fn yield_now() {
    let mut has_yielded = false;
    poll_fn(|context| {
        if mem::replace(&mut has_yielded, true) {
            return Poll::Ready(());
        }
        contain(|| context.waker().wake_by_ref());
        Poll::Pending
    })
    .await;
}
