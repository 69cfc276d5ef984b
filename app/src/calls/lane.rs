//! The calls that wait for the same party. If it does not respond, the other lanes continue.

use std::time::Duration;

use hamok::Config;

use super::pending::Pending;
use super::waiting::Waiting;

#[derive(Default)]
pub(super) struct Lane {
    pub(super) waiting: Waiting,
    /// The number and the size of the calls whose turn it is.
    pub(super) calls: u64,
    pub(super) bytes: u64,
    pub(super) max_calls: u64,
    pub(super) max_bytes: u64,
    /// When a call last succeeded.
    pub(super) progress: Duration,
}

impl Lane {
    /// Returns all lanes, by the numbers of [`Pending::lane`].
    pub(super) fn all(config: &Config) -> [Self; 8] {
        let with = |max_calls, max_bytes| Self { max_calls, max_bytes, ..Self::default() };
        let calls = config.max_pending_requests;
        let bytes = config.max_pending_bytes;
        [
            with(calls, bytes),
            with(calls, bytes),
            with(config.max_pending_events, config.max_pending_event_bytes),
            with(u64::MAX, u64::MAX),
            with(0, 0),
            with(calls.div_ceil(2), bytes.div_ceil(2)),
            with(0, 0),
            with(0, 0),
        ]
    }

    /// Returns the first call if the node has room for it.
    pub(super) fn admit(&mut self) -> Option<Pending> {
        let bytes = self.bytes + self.waiting.first()?.demand.bytes;
        if self.calls >= self.max_calls || self.calls > 0 && bytes > self.max_bytes {
            return None;
        }
        self.calls += 1;
        self.bytes = bytes;
        self.waiting.pop()
    }

    /// Makes room for one further portion of events, whatever the node already has.
    ///
    /// Only a member knows the subscribers of an event, and it has separate room for each. If the events waited here, those for a
    /// slow subscriber would delay all others. The portions only keep each step short.
    pub(super) fn open_for_events(&mut self, config: &Config) {
        let first = self.waiting.first().map_or(0, |call| call.demand.bytes);
        self.max_calls = self.calls.saturating_add(config.max_pending_events);
        self.max_bytes = self.bytes.saturating_add(config.max_pending_event_bytes.max(first));
    }
}
