//! Decides when refusals have lasted so long that waiting work gets an error.
//!
//! One refusal proves little, since servers get a new token one after the other. A server that cannot be reached
//! proves nothing, so it neither begins nor ends a series of refusals.

use core::time::Duration;

use crate::protocol::Goodbye;

#[derive(Debug, Default)]
pub(super) struct Refusals {
    /// The time of the first refusal since a server has given another response.
    since: Option<Duration>,
    is_reported: bool,
}

impl Refusals {
    /// Handles the end of a connection. Returns whether waiting work gets an error.
    pub(super) fn on_closed(&mut self, now: Duration, reason: &Goodbye) -> bool {
        if matches!(reason, Goodbye::Transport(_) | Goodbye::TimedOut) {
            return false;
        }
        if !reason.is_refusal() {
            *self = Self::default();
            return false;
        }

        let since = *self.since.get_or_insert(now);
        self.is_reported = since + REFUSAL_TIME <= now;
        self.is_reported
    }

    pub(super) fn is_reported(&self) -> bool {
        self.is_reported
    }

    /// Returns whether the program waits for the result of a series. The client then keeps its pauses short.
    pub(super) fn is_undecided(&self) -> bool {
        self.since.is_some() && !self.is_reported
    }
}

const REFUSAL_TIME: Duration = Duration::from_secs(10);
