//! When a call is repeated.
//!
//! The node repeats a command itself, in its own session and in the order of the calls. So it gets each
//! command once. Only the other calls are given to it again.

use std::time::Duration;

use hamok::NotExecuted;

/// How long a call is repeated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Persistence {
    /// Only while a queue is full, until its timeout.
    Once,
    /// Until its outcome is known, or the node is removed.
    Retry,
    /// Until its outcome is known, since a removed node may return. These calls maintain locks and
    /// claims, so they also precede others.
    Always,
}

/// Returns whether another attempt may succeed.
pub(crate) fn is_temporary(reason: NotExecuted) -> bool {
    use NotExecuted::{Busy, DiskStalled, NoGroup, NoLeader, StoreUnavailable, TimedOut};
    matches!(reason, NoGroup | NoLeader | TimedOut | Busy | DiskStalled | StoreUnavailable)
}

/// Returns the pause after this number of earlier pauses.
pub(crate) fn delay(pauses: u32) -> Duration {
    delay_up_to(pauses, Duration::from_millis(800))
}

pub(crate) fn delay_up_to(pauses: u32, longest: Duration) -> Duration {
    Duration::from_millis(25 << pauses.min(32)).min(longest)
}
