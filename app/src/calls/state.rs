//! What the callers of a process share with its [scheduler](super::scheduler).

use std::panic::AssertUnwindSafe;
use std::sync::{Arc, Mutex};

use futures_util::task::AtomicWaker;

use super::acquisitions::Acquisitions;
use super::inbox::Inbox;
use super::interruption::Interruptions;
use super::pops::PopCount;
use crate::support::watch::{Watch, locked};

#[derive(Default)]
pub(crate) struct CallState {
    pub(crate) inbox: Mutex<Inbox>,
    /// Wakes the backend, which empties the inbox.
    pub(crate) backend: AssertUnwindSafe<AtomicWaker>,
    pub(crate) pops: Arc<PopCount>,
    pub(crate) acquisitions: Watch<Acquisitions>,
    pub(crate) interruptions: Interruptions,
}

impl CallState {
    /// Adds something to the inbox. Returns false if the node has stopped.
    pub(crate) fn post(&self, add: impl FnOnce(&mut Inbox)) -> bool {
        let mut inbox = locked(&self.inbox);
        if inbox.is_closed {
            return false;
        }
        let calls = inbox.calls.len();
        add(&mut inbox);
        // The backend takes all calls at once, and the first one has woken it.
        let is_further_call = 0 < calls && calls < inbox.calls.len();
        drop(inbox);
        if !is_further_call {
            self.backend.wake();
        }
        true
    }
}
