//! The settings of a node that scripts can change.

use hamok::codecs::Bytes;
use hamok::embedding::{Admission, Priority};
use hamok::{Config, Ticks};

use super::script::{node, number};

/// Applies one `key=value`.
///
/// # Panics
/// If the setting is unknown or the value is invalid.
pub(super) fn configure(config: &mut Config, word: &str) {
    let (key, value) = word.split_once('=').expect("a setting has a value");
    match key {
        "metadata" => config.metadata = Bytes::copy_from(value.as_bytes()),
        "admission" => config.admission = admission(value),
        "version" if value == "latest" => config.newest_version = Config::LATEST_VERSION,
        "version" if value == "next" => config.newest_version = Config::LATEST_VERSION + 1,
        "priority" => {
            config.priority = match value {
                "last-resort" => Priority::Low,
                "normal" => Priority::Normal,
                unknown => panic!("unknown priority: {unknown}"),
            };
        }
        key => set_number(config, key, number(value)),
    }
}

fn set_number(config: &mut Config, key: &str, value: u64) {
    match key {
        "seed" => config.seed = value,
        "election-timeout" => config.election_timeout = Ticks::new(value),
        "heartbeat-interval" => config.heartbeat_interval = Ticks::new(value),
        "lock-timeout" => config.lock_timeout = Ticks::new(value),
        "timeout" => config.request_timeout = Ticks::new(value),
        "message-bytes" => config.max_message_bytes = value,
        "entry-bytes" => config.max_entry_bytes = value,
        "uncommitted-bytes" => config.max_uncommitted_bytes = value,
        "inflight-messages" => config.max_inflight_messages = value,
        "inflight-bytes" => config.max_inflight_bytes = value,
        "pending-requests" => config.max_pending_requests = value,
        "pending-reads" => config.max_pending_reads = value,
        "session-window" => config.sessions.window = value,
        "session-lifetime" => config.sessions.lifetime_entries = value,
        "step-bytes" => config.step_budget_bytes = value,
        "log-entries" => config.max_log_entries = value,
        "log-bytes" => config.max_log_bytes = value,
        "trailing-bytes" => config.trailing_log_bytes = value,
        "snapshot-bytes" => config.max_snapshot_bytes = value,
        "demote-after" => config.demote_after = Some(Ticks::new(value)),
        "remove-after" => config.remove_after = Some(Ticks::new(value)),
        "min-voters" => config.min_voters = value,
        "schema" => config.schema_version = u32::try_from(value).expect("it fits into 32 bits"),
        "follower-commit" => config.follower_commit = value == 1,
        "verbose" => config.verbose = value == 1,
        unknown => panic!("unknown setting: {unknown}"),
    }
}

fn admission(value: &str) -> Admission {
    match value {
        "open" => Admission::Open,
        "manual" => Admission::Manual,
        listed => Admission::Only(listed.split(',').map(node).collect()),
    }
}
