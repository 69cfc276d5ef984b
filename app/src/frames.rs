//! Lets a game read its node without waiting for the thread that steps it.
//!
//! On a busy machine, that thread may lose the processor while it has the node. So each step that follows a read
//! publishes its result, before any of its calls completes. Readers take that result, and never touch the node.
//!
//! A published view shares the memory of the node, so a step that changes a collection copies the affected pages. Other
//! steps copy no data. If the reads stop, so does the publishing.

use std::sync::Mutex;
use std::time::Duration;

use hamok::NodeView;

use crate::watch::locked;

/// The result of the last step, while the application reads often.
#[derive(Default)]
pub(crate) struct Frames(Mutex<Option<Published>>);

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
}

/// It exceeds the number of steps between two frames of a game.
const STEPS_PER_READ: u32 = 64;

impl Frames {
    /// Returns the result of the last step, if it was published.
    pub(crate) fn read(&self) -> Option<State> {
        let mut published = locked(&self.0);
        let published = published.as_mut()?;
        published.steps_left = STEPS_PER_READ;
        Some(published.state.clone())
    }

    /// Begins to publish. The caller must have the node, so that no step intervenes.
    pub(crate) fn begin(&self, state: State) {
        *locked(&self.0) = Some(Published { state, steps_left: STEPS_PER_READ });
    }

    /// Publishes the result of a step, or stops publishing. The caller must still have the node.
    pub(crate) fn on_step(&self, capture: impl FnOnce() -> State) {
        if locked(&self.0).is_none() {
            return;
        }
        let state = capture();

        let mut published = locked(&self.0);
        let former = published.take();
        let steps_left = former.as_ref().and_then(|former| former.steps_left.checked_sub(1));
        *published = steps_left.map(|steps_left| Published { state, steps_left });

        // Readers do not wait while the former pages are freed.
        drop(published);
        drop(former);
    }
}
