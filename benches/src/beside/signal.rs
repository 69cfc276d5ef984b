//! How the tasks of a program and the benchmark wait for each other.

use std::cell::Cell;
use std::future::poll_fn;
use std::task::{Poll, Waker};

/// A flag for which one task can wait.
#[derive(Default)]
pub(super) struct Signal {
    is_set: Cell<bool>,
    waker: Cell<Option<Waker>>,
}

/// The signals that all tasks of a program share.
#[derive(Default)]
pub(super) struct Signals {
    /// A task has got its result, its lock or its job.
    pub(super) progress: Signal,
    /// The task that has the lock must release it.
    pub(super) release: Signal,
}

impl Signal {
    pub(super) fn send(&self) {
        self.is_set.set(true);
        if let Some(waker) = self.waker.take() {
            waker.wake();
        }
    }

    pub(super) fn clear(&self) {
        self.is_set.set(false);
    }

    pub(super) async fn receive(&self) {
        poll_fn(|context| {
            self.waker.set(Some(context.waker().clone()));
            if self.is_set.take() { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
    }
}
