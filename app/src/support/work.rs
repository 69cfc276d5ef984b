//! Tells a shutdown whether a job or the handler of a value has called it.
//!
//! The task would not show that: a program may well run its consumer and its shutdown in the same one.

use std::cell::RefCell;
use std::future::poll_fn;
use std::pin::pin;

/// Something of the application that a shutdown waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Work {
    Value,
    /// With the id of its holding.
    Job(u64),
}

/// The address of a process's state. One thread may run several processes.
pub(crate) type ProcessKey = usize;

thread_local! {
    /// The work whose poll is under way. A job may run a consumer, so there can be several.
    static POLLED: RefCell<Vec<(ProcessKey, Work)>> = const { RefCell::new(Vec::new()) };
}

/// Ends a poll, also after a panic.
struct Polling;

impl Work {
    pub(crate) async fn run<F: Future>(self, process: ProcessKey, future: F) -> F::Output {
        let mut future = pin!(future);
        poll_fn(|context| {
            POLLED.with_borrow_mut(|polled| polled.push((process, self)));
            let _polling = Polling;
            future.as_mut().poll(context)
        })
        .await
    }

    /// Returns the work of this process of which the caller is a part.
    pub(crate) fn of_caller(process: ProcessKey) -> Vec<Self> {
        POLLED.with_borrow(|polled| {
            polled.iter().filter(|(key, _)| *key == process).map(|(_, work)| *work).collect()
        })
    }
}

impl Drop for Polling {
    fn drop(&mut self) {
        POLLED.with_borrow_mut(Vec::pop);
    }
}
