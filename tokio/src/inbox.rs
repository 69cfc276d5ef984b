//! What other threads and tasks pass to the driver, and how they wake it.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Wake, Waker};
use std::{fmt, mem};

use futures_util::task::AtomicWaker;
use hamok_app::internal::panics::shielded;
use hamok_server::{Command, Input};
use tokio::sync::oneshot;

use crate::health::group::GroupStatus;

#[derive(Default)]
pub(crate) struct Inbox {
    state: Mutex<State>,
    is_woken: AtomicBool,
    task: AtomicWaker,
}

#[derive(Default)]
struct State {
    inputs: Vec<Input>,
    /// The callers that wait for a survey, in the order of their commands.
    surveys: VecDeque<oneshot::Sender<GroupStatus>>,
    /// The callers that wait for the next step.
    observers: Vec<oneshot::Sender<()>>,
    is_closed: bool,
}

impl Inbox {
    pub(crate) fn push(&self, input: Input) {
        let mut state = self.state();
        state.inputs.push(input);
        // The lock is held until the wakeup is complete. A wakeup that is half done hides all others, so the runtime
        // would seem idle, and the paused time of a test would skip ahead.
        self.wake_driver();
    }

    /// Asks all members for their state. Returns `None` if the node has stopped.
    pub(crate) async fn survey(&self) -> Option<GroupStatus> {
        let (sender, status) = oneshot::channel();
        Some(self.state()).filter(|state| !state.is_closed)?.surveys.push_back(sender);
        self.push(Input::Command(Command::Survey));
        shielded(status).await.ok()
    }

    pub(crate) fn on_surveyed(&self, status: GroupStatus) {
        // The caller may have stopped waiting.
        if let Some(caller) = self.state().surveys.pop_front() {
            drop(caller.send(status));
        }
    }

    /// Waits until the driver begins its next step. Returns `None` if the node has stopped.
    pub(crate) async fn next_step(&self) -> Option<()> {
        let (sender, step) = oneshot::channel();
        Some(self.state()).filter(|state| !state.is_closed)?.observers.push(sender);
        shielded(step).await.ok()
    }

    /// Ends all waits.
    pub(crate) fn close(&self) {
        drop(mem::replace(&mut *self.state(), State { is_closed: true, ..State::default() }));
    }

    pub(crate) fn wake_driver(&self) {
        if !self.is_woken.swap(true, Ordering::AcqRel) {
            self.task.wake();
        }
    }

    pub(crate) fn is_woken(&self) -> bool {
        self.is_woken.load(Ordering::Acquire)
    }

    /// Returns whether the driver was woken since the last call. Otherwise it wakes `task` next.
    pub(crate) fn take_wakeup(&self, task: &Waker) -> bool {
        self.task.register(task);
        self.clear_wakeup()
    }

    /// Returns whether the driver was woken. It must then make a step.
    pub(crate) fn clear_wakeup(&self) -> bool {
        self.is_woken.swap(false, Ordering::AcqRel)
    }

    pub(crate) fn move_inputs(&self, to: &mut Vec<Input>) {
        let mut state = self.state();
        to.append(&mut state.inputs);
        state.observers.drain(..).for_each(|observer| _ = observer.send(()));
    }

    pub(crate) fn has_disk_result(&self) -> bool {
        self.state().inputs.iter().any(|input| matches!(input, Input::Disk(_)))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Wake for Inbox {
    fn wake(self: Arc<Self>) {
        self.wake_driver();
    }
}

impl fmt::Debug for Inbox {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Inbox").finish_non_exhaustive()
    }
}
