//! Whether the application is still there.

use std::sync::atomic::{AtomicBool, AtomicU32};

#[derive(Default)]
pub(crate) struct Liveness {
    /// The checks for a stuck application since its last sign of life.
    pub(crate) silent_rounds: AtomicU32,
    /// Whether it has dropped its last handle.
    pub(crate) is_unused: AtomicBool,
}
