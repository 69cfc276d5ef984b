//! One call without a result.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use hamok::embedding::{Demand, Reply, Request, WaitsFor};
use hamok::{Failure, NotExecuted, Ticks};

use super::pops::PopPermit;
use super::retry::Persistence;
use crate::shared::Shared;
use crate::support::panics::Sender;

pub(super) struct Pending {
    /// `None` for a command that the node has got.
    pub(super) request: Option<Request>,
    pub(super) persistence: Persistence,
    pub(super) caller: Sender<Result<Reply, Failure>>,
    pub(super) demand: Demand,
    pub(super) since: Duration,
    /// The end of its timeout, unless that is the default one.
    pub(super) deadline: Option<Duration>,
    /// A pop is only sent once it has one.
    pub(super) permit: Option<PopPermit>,
    /// Whether it has the result of a worker. The number of workers bounds those, so they take no room from other calls.
    pub(super) is_result: bool,
    pub(super) withdrawal: Option<Arc<AtomicBool>>,
    /// When to check whether a command without a timeout must be cancelled.
    pub(super) review_at: Option<Duration>,
    /// The failure to report if it was cancelled in time.
    pub(super) cancelled_for: Option<NotExecuted>,
    pub(super) pauses: u32,
    /// Whether it is the read of a remote map, and its first attempt has failed.
    pub(super) is_repeated_read: bool,
    pub(super) may_have_run: bool,
    /// Identifies it among the [acquisitions](crate::calls::acquisitions).
    pub(super) acquisition: Option<u64>,
    /// Whether it is a command of the application that has a place in the [order](super::order).
    pub(super) is_ordered_command: bool,
    pub(super) held: Option<Box<Held>>,
}

/// Why a call waits for [earlier ones](super::order).
pub(super) struct Held {
    pub(super) lane: usize,
    pub(super) obstacles: Vec<Box<dyn Obstacle>>,
    /// The number of the last update before it.
    pub(super) updates_before: u64,
}

/// Some updates of one key, for which a call waits.
pub(crate) trait Obstacle: Send + Sync {
    fn has_ended(&self) -> bool;
}

pub(super) const GROUP_LANE: usize = 0;
pub(super) const EVENT_LANE: usize = 2;
/// For the pops that begin during a shutdown. It admits none.
pub(super) const HELD_LANE: usize = 4;
/// For the commands that wait for an update, and for all calls behind them. It admits none.
pub(super) const BEHIND_COMMANDS: usize = 6;
/// For the reads that only wait for updates. It admits none.
pub(super) const BEHIND_UPDATES: usize = 7;
/// What a waiting call counts besides its keys and values.
const CALL_BYTES: u64 = 128;
const MAX_DOUBLINGS: u32 = 8;

impl Pending {
    pub(super) fn is_withdrawn(&self) -> bool {
        self.withdrawal.as_ref().is_some_and(|it| it.load(Ordering::Acquire))
    }

    /// Returns whether the call need not be sent.
    pub(super) fn is_unwanted(&self) -> bool {
        self.caller.is_canceled() || self.is_withdrawn()
    }

    /// Returns whether no update holds it up.
    pub(super) fn is_free(&self) -> bool {
        self.held.as_ref().is_none_or(|held| held.obstacles.iter().all(|it| it.has_ended()))
    }

    pub(super) fn waiting_bytes(&self) -> u64 {
        if self.is_result { 0 } else { self.demand.bytes + CALL_BYTES }
    }

    pub(super) fn review_interval(&self, shared: &Shared) -> Duration {
        let default = shared.settings.config.request_timeout;
        shared.settings.duration(self.demand.timeout.map_or(default, |it| it.min(default)))
    }

    /// Returns whether it waits for a store without a deadline.
    pub(super) fn retries_store(&self) -> bool {
        self.persistence != Persistence::Once
            && self.demand.waits_for == Some(WaitsFor::ExternalStore)
    }

    /// Doubles the timeout with each attempt. A read waits for the changes before it, and a new attempt begins at the
    /// end of their queue. So a fixed timeout might never suffice.
    pub(super) fn read_timeout(&self, shared: &Shared) -> Ticks {
        let first = self.demand.timeout.unwrap_or(shared.settings.config.request_timeout);
        Ticks::new(first.get().saturating_mul(1 << self.pauses.min(MAX_DOUBLINGS)))
    }

    pub(super) fn lane(&self) -> usize {
        if let Some(held) = &self.held {
            return held.lane;
        }
        match self.demand.waits_for {
            _ if self.demand.pops && self.permit.is_none() => HELD_LANE,
            _ if self.is_repeated_read => 5,
            Some(WaitsFor::Group) => GROUP_LANE,
            Some(WaitsFor::ExternalStore) => 1,
            Some(WaitsFor::Subscribers) => EVENT_LANE,
            None => 3,
        }
    }
}
