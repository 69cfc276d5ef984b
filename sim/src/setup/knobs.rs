//! The node configuration that a run uses.

use hamok::embedding::{Bootstrap, Incarnation};
use hamok::{Config, NodeId, Ticks};
use serde::{Deserialize, Serialize};

use super::random::Rng;

/// The fields of [`Config`] that a run sets. Times are in ticks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
#[expect(missing_docs, reason = "each is the field of `hamok::Config` with the same name")]
pub struct Knobs {
    pub election_timeout: u64,
    pub heartbeat_interval: u64,
    pub request_timeout: u64,
    pub max_message_bytes: u64,
    pub max_inflight_bytes: u64,
    pub max_inflight_messages: u64,
    pub max_entry_bytes: u64,
    pub max_uncommitted_bytes: u64,
    pub max_pending_requests: u64,
    pub max_pending_bytes: u64,
    pub max_pending_reads: u64,
    pub step_budget_bytes: u64,
    pub max_log_bytes: u64,
    pub max_log_entries: u64,
    pub trailing_log_bytes: u64,
    pub snapshot_chunk_bytes: u64,
    pub max_sessions: u64,
    pub session_window: u64,
    pub max_reply_bytes: u64,
    pub session_lifetime_entries: u64,
    pub demote_after: Option<u64>,
    pub remove_after: Option<u64>,
    pub report_differences: bool,
    pub max_remote_calls: u64,
    #[serde(default = "default_lock_timeout")]
    pub lock_timeout: u64,
}

impl Knobs {
    /// Returns the defaults of [`Config`].
    pub(crate) fn new(nodes: u64) -> Self {
        let defaults = Config::latest(NodeId::new(nodes), Incarnation::new(0), Bootstrap::Found);
        Self {
            election_timeout: defaults.election_timeout.get(),
            heartbeat_interval: defaults.heartbeat_interval.get(),
            request_timeout: defaults.request_timeout.get(),
            max_message_bytes: defaults.max_message_bytes,
            max_inflight_bytes: defaults.max_inflight_bytes,
            max_inflight_messages: defaults.max_inflight_messages,
            max_entry_bytes: defaults.max_entry_bytes,
            max_uncommitted_bytes: defaults.max_uncommitted_bytes,
            max_pending_requests: defaults.max_pending_requests,
            max_pending_bytes: defaults.max_pending_bytes,
            max_pending_reads: defaults.max_pending_reads,
            step_budget_bytes: defaults.step_budget_bytes,
            max_log_bytes: defaults.max_log_bytes,
            max_log_entries: defaults.max_log_entries,
            trailing_log_bytes: defaults.trailing_log_bytes,
            snapshot_chunk_bytes: defaults.snapshot_chunk_bytes,
            max_sessions: defaults.sessions.max_sessions,
            session_window: defaults.sessions.window,
            max_reply_bytes: defaults.sessions.max_reply_bytes,
            session_lifetime_entries: defaults.sessions.lifetime_entries,
            demote_after: None,
            remove_after: None,
            report_differences: true,
            max_remote_calls: defaults.max_remote_calls,
            lock_timeout: defaults.lock_timeout.get(),
        }
    }

    /// Draws a configuration. Half of the values are defaults, the others are close to the minimum
    /// with which a group works.
    pub(super) fn drawn(nodes: u64, rng: &mut Rng) -> Self {
        let defaults = Self::new(nodes);
        let election_timeout = rng.between(5, 20);
        let mut or_default = |default: u64, others: &[u64]| {
            let other = *rng.pick(others);
            if rng.chance(500_000) { default } else { other }
        };
        let max_pending_requests = or_default(defaults.max_pending_requests, &[4, 16, 64]);
        let window = or_default(defaults.session_window, &[4, 16, 64, 256]);
        let made = Self {
            max_message_bytes: or_default(defaults.max_message_bytes, &[1, 200, 1_000]),
            max_inflight_bytes: or_default(defaults.max_inflight_bytes, &[1, 500, 4_000]),
            max_inflight_messages: or_default(defaults.max_inflight_messages, &[1, 2, 8]),
            max_entry_bytes: or_default(defaults.max_entry_bytes, &[2_000, 16_000]),
            max_uncommitted_bytes: or_default(defaults.max_uncommitted_bytes, &[3_000, 16_000]),
            max_pending_requests,
            max_pending_bytes: or_default(defaults.max_pending_bytes, &[4_000, 64_000]),
            max_pending_reads: or_default(defaults.max_pending_reads, &[2, 16]),
            step_budget_bytes: or_default(defaults.step_budget_bytes, &[1, 300, 4_000]),
            max_sessions: or_default(defaults.max_sessions, &[2 * nodes + 4, 64]),
            session_window: window.max(max_pending_requests),
            max_reply_bytes: or_default(defaults.max_reply_bytes, &[1, 200, 4_000]),
            session_lifetime_entries: or_default(defaults.session_lifetime_entries, &[20, 60, 300]),
            election_timeout,
            heartbeat_interval: rng.between(1, (election_timeout / 3).max(1)),
            request_timeout: election_timeout * rng.between(2, 8),
            ..defaults
        };
        made.with_short_log_and_few_calls(rng)
    }

    /// Draws the log limits, mostly so small that snapshots are frequent, and the limit on
    /// concurrent calls to external stores.
    fn with_short_log_and_few_calls(self, rng: &mut Rng) -> Self {
        Self {
            max_log_bytes: *rng.pick(&[2_000, 8_000, 64_000, self.max_log_bytes]),
            max_log_entries: *rng.pick(&[10, 10, 25, 100, 400, self.max_log_entries]),
            trailing_log_bytes: *rng.pick(&[0, 0, 1_000, self.trailing_log_bytes]),
            snapshot_chunk_bytes: *rng.pick(&[64, 64, 300, 2_000, self.snapshot_chunk_bytes]),
            demote_after: rng.chance(250_000).then(|| self.election_timeout * rng.between(3, 10)),
            report_differences: rng.chance(700_000),
            max_remote_calls: *rng.pick(&[1, 2, self.max_remote_calls]),
            ..self
        }
    }

    /// Draws whether silent members are removed, and when.
    pub(super) fn with_removal(self, rng: &mut Rng) -> Self {
        let remove_after =
            rng.chance(300_000).then(|| self.election_timeout * rng.magnitude(1, 10));
        Self { remove_after, ..self }
    }

    /// Copies the values into `config`.
    pub(super) fn apply_to(&self, config: &mut Config) {
        config.election_timeout = Ticks::new(self.election_timeout);
        config.heartbeat_interval = Ticks::new(self.heartbeat_interval);
        config.request_timeout = Ticks::new(self.request_timeout);
        config.max_message_bytes = self.max_message_bytes;
        config.max_inflight_bytes = self.max_inflight_bytes;
        config.max_inflight_messages = self.max_inflight_messages;
        config.max_entry_bytes = self.max_entry_bytes;
        config.max_uncommitted_bytes = self.max_uncommitted_bytes;
        config.max_pending_requests = self.max_pending_requests;
        config.max_pending_bytes = self.max_pending_bytes;
        // Events have their own limits, of the same size.
        config.max_pending_events = self.max_pending_requests;
        config.max_pending_event_bytes = self.max_pending_bytes;
        config.max_pending_reads = self.max_pending_reads;
        config.step_budget_bytes = self.step_budget_bytes;
        config.max_log_bytes = self.max_log_bytes;
        config.max_log_entries = self.max_log_entries;
        config.trailing_log_bytes = self.trailing_log_bytes;
        config.snapshot_chunk_bytes = self.snapshot_chunk_bytes;
        config.demote_after = self.demote_after.map(Ticks::new);
        config.remove_after = self.remove_after.map(Ticks::new);
        config.report_differences = self.report_differences;
        config.max_remote_retry = Ticks::new(2 * self.election_timeout);
        config.max_remote_calls = self.max_remote_calls;
        config.lock_timeout = Ticks::new(self.lock_timeout);
        config.sessions.max_sessions = self.max_sessions;
        config.sessions.window = self.session_window;
        config.sessions.max_reply_bytes = self.max_reply_bytes;
        config.sessions.lifetime_entries = self.session_lifetime_entries;
    }
}

/// The value in schedules that were saved before the library had locks.
fn default_lock_timeout() -> u64 {
    Knobs::new(1).lock_timeout
}
