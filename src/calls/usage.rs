//! Limits for pending requests.
//!
//! Requests that wait for different parties have separate limits. If one party does not respond,
//! only the requests that need it are refused. The limits for events apply to each subscriber (`publishing.rs`).

use crate::config::Config;
use crate::interface::WaitsFor;

/// The pending requests by what they wait for.
#[derive(Debug)]
pub(super) struct Usages {
    group: Usage,
    external_store: Usage,
    subscribers: Usage,
}

/// The number and the size of some pending requests.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Usage {
    pub(crate) requests: u64,
    pub(crate) bytes: u64,
    max_requests: u64,
    max_bytes: u64,
}

impl Usages {
    pub(super) fn new(config: &Config) -> Self {
        let requests = Usage::new(config.max_pending_requests, config.max_pending_bytes);
        Self {
            group: requests,
            external_store: requests,
            subscribers: Usage::new(config.max_pending_events, config.max_pending_event_bytes),
        }
    }

    pub(super) fn of(&self, waits_for: WaitsFor) -> Usage {
        match waits_for {
            WaitsFor::Group => self.group,
            WaitsFor::ExternalStore => self.external_store,
            WaitsFor::Subscribers => self.subscribers,
        }
    }

    pub(super) fn of_mut(&mut self, waits_for: WaitsFor) -> &mut Usage {
        match waits_for {
            WaitsFor::Group => &mut self.group,
            WaitsFor::ExternalStore => &mut self.external_store,
            WaitsFor::Subscribers => &mut self.subscribers,
        }
    }
}

impl Usages {
    /// Replaces the requests and bytes by which all limits are raised.
    pub(super) fn reserve(&mut self, before: (u64, u64), (requests, bytes): (u64, u64)) {
        for usage in [&mut self.group, &mut self.external_store, &mut self.subscribers] {
            usage.max_requests = (usage.max_requests - before.0).saturating_add(requests);
            usage.max_bytes = (usage.max_bytes - before.1).saturating_add(bytes);
        }
    }
}

impl Usage {
    fn new(max_requests: u64, max_bytes: u64) -> Self {
        Self { requests: 0, bytes: 0, max_requests, max_bytes }
    }

    /// Returns other requests under the same limits.
    pub(super) fn with(self, requests: u64, bytes: u64) -> Self {
        Self { requests, bytes, ..self }
    }

    /// Whether there is room for a request of this size. A single request may exceed the size
    /// limit. Otherwise it could never be sent.
    pub(super) fn has_room(&self, bytes: u64) -> bool {
        self.requests < self.max_requests
            && (self.bytes == 0 || self.bytes.saturating_add(bytes) <= self.max_bytes)
    }

    /// Whether the requests are larger than the limit, without counting `exempt` bytes.
    pub(super) fn is_exceeded(&self, exempt: u64) -> bool {
        self.bytes - exempt > self.max_bytes
    }

    pub(super) fn add(&mut self, bytes: u64) {
        self.requests += 1;
        self.bytes += bytes;
    }

    pub(super) fn remove(&mut self, bytes: u64) {
        self.requests -= 1;
        self.bytes -= bytes;
    }
}
