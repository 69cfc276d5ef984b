//! Lets a game read its node without waiting for the thread that steps it.
//!
//! On a busy machine, that thread may lose the processor while it has the node. So each step that follows a read
//! publishes its result, before any of its calls completes. Readers take that result, and never touch the node.
//!
//! A published view shares the memory of the node, so a step that changes a collection copies the affected pages. Other
//! steps copy no data. If the reads stop, so does the publishing.

use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use hamok::views::NodeView;

use crate::support::watch::locked;

/// The result of the last step, while the application reads often.
#[derive(Default)]
pub(crate) struct Frames {
    published: Mutex<Option<Published>>,
    /// The number of steps so far. It only changes while the stepping thread has the node.
    steps: AtomicU64,
    /// The calls that have taken effect up to this step have their results.
    settled_step: AtomicU64,
}

struct Published {
    state: State,
    /// The number of further steps that publish their result without another read.
    steps_left: u32,
}

/// A node between two steps.
#[derive(Clone)]
pub(crate) struct State {
    pub(crate) view: NodeView,
    /// The time until which this process can use its locks.
    pub(crate) locks_until: Duration,
    /// The number of [steps](Frames::steps) that have led to it.
    pub(crate) step: u64,
}

/// It exceeds the number of steps between two frames of a game.
const STEPS_PER_READ: u32 = 64;

impl Frames {
    /// Returns the result of the last step, if it was published.
    pub(crate) fn read(&self) -> Option<State> {
        let mut published = locked(&self.published);
        let published = published.as_mut()?;
        published.steps_left = STEPS_PER_READ;
        Some(published.state.clone())
    }

    pub(crate) fn steps(&self) -> u64 {
        self.steps.load(Ordering::Acquire)
    }

    /// Records that the calls of all steps so far have their results.
    pub(crate) fn settle(&self) {
        self.settled_step.store(self.steps(), Ordering::Release);
    }

    pub(crate) fn is_settled(&self, state: &State) -> bool {
        state.step <= self.settled_step.load(Ordering::Acquire)
    }

    /// Begins to publish. The caller must have the node, so that no step intervenes.
    pub(crate) fn begin(&self, state: State) {
        *locked(&self.published) = Some(Published { state, steps_left: STEPS_PER_READ });
    }

    /// Publishes the result of a step, or stops publishing. The caller must still have the node.
    pub(crate) fn on_step(&self, capture: impl FnOnce() -> State) {
        self.steps.fetch_add(1, Ordering::AcqRel);
        if locked(&self.published).is_none() {
            return;
        }
        let state = capture();

        let mut published = locked(&self.published);
        let former = published.take();
        let steps_left = former.as_ref().and_then(|former| former.steps_left.checked_sub(1));
        *published = steps_left.map(|steps_left| Published { state, steps_left });

        // Readers do not wait while the former pages are freed.
        drop(published);
        drop(former);
    }
}
