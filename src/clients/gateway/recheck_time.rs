//! When the token of a connection is checked again.

use core::time::Duration;

use crate::clients::ids::ConnectionId;

#[derive(Debug)]
pub(super) struct Recheck {
    /// From then on, the last result of the program is out of date.
    due_at: Duration,
    pub(super) step: Step,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    Planned(Duration),
    /// It waits for a place, or for the result of a renewal.
    Queued,
    /// It runs, or has refused the token.
    Begun,
}

/// Each connection has its own interval, so that clients which have connected at once are not checked at once.
const SHORTEST_INTERVAL: Duration = Duration::from_secs(150);
pub(super) const LONGEST_INTERVAL: Duration = Duration::from_secs(270);
/// Rights last for so long while the check is unavailable.
const GRACE: Duration = Duration::from_mins(15);
/// The time for the last check, and for an earlier one that still hangs.
const LAST_CHECK: Duration = Duration::from_secs(15);

impl Recheck {
    /// Plans the next check after the program has accepted the token.
    pub(super) fn after(now: Duration, id: ConnectionId) -> Self {
        let due_at = now + interval(id);
        Self { due_at, step: Step::Planned(due_at) }
    }

    /// Returns whether the program has given no result for too long.
    pub(super) fn is_overdue(&self, now: Duration) -> bool {
        self.due_at + GRACE + LAST_CHECK <= now
    }

    /// The grace stays, since no check could run during the pause.
    pub(super) fn on_pause(&mut self, missed: Duration) {
        if let Step::Planned(time) = &mut self.step {
            *time = time.saturating_sub(missed);
        }
    }

    /// The last check begins at the end of the grace, so that no shorter outage ends the rights.
    pub(super) fn postpone(&mut self, now: Duration, id: ConnectionId) {
        self.step = Step::Planned((now + interval(id) / 5).min(self.due_at + GRACE));
    }
}

/// The multiples of the golden ratio spread evenly, also those of consecutive numbers.
fn interval(id: ConnectionId) -> Duration {
    let thousandths = ((id.0.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32) * 1_000) >> 32;
    SHORTEST_INTERVAL + (LONGEST_INTERVAL - SHORTEST_INTERVAL) * thousandths as u32 / 1_000
}
