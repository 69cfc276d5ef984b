//! Keeps the batches of a map near a size that its store accepts.
//!
//! A store may limit the items or the bytes of a transaction, and its error does not show that. So any batch without an
//! outcome halves the size. The failure may have had another cause, so the failed size is tried again, less and less often.

/// The most operations in the next call on a map.
#[derive(Debug, Default)]
pub(super) struct BatchLimit(Option<FailedBatch>);

#[derive(Debug)]
struct FailedBatch {
    operations: usize,
    /// The number of full batches of half that size before it is tried again, and how many of them are left.
    pause: u32,
    left: u32,
}

const FIRST_PAUSE: u32 = 4;
const LONGEST_PAUSE: u32 = 64;

impl BatchLimit {
    pub(super) fn get(&self) -> usize {
        match &self.0 {
            Some(failed) if failed.left > 0 => failed.operations / 2,
            Some(failed) => failed.operations,
            None => usize::MAX,
        }
    }

    /// Handles a call that has failed. If it had one operation, its size was not the cause.
    pub(super) fn on_failure(&mut self, operations: usize) {
        let pause = self.0.as_ref().map_or(FIRST_PAUSE, |last| LONGEST_PAUSE.min(2 * last.pause));
        self.0 = (operations > 1).then_some(FailedBatch { operations, pause, left: pause });
    }

    pub(super) fn on_success(&mut self, operations: usize) {
        let Some(failed) = &mut self.0 else { return };
        if operations >= failed.operations {
            self.0 = None;
        } else if operations >= failed.operations / 2 {
            failed.left = failed.left.saturating_sub(1);
        }
    }
}
