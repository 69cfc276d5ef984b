//! Why a configuration is invalid.

use core::fmt;

use crate::types::{MAX_METADATA_BYTES, Ticks};

/// An invalid value in a [`Config`](crate::Config).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ConfigError {
    /// A value that must be at least 1 is 0.
    Zero {
        /// The name of the field.
        field: &'static str,
    },
    /// The heartbeat interval is not less than the election timeout.
    HeartbeatTooLong {
        /// [`Config::heartbeat_interval`](crate::Config::heartbeat_interval).
        heartbeat: Ticks,
        /// [`Config::election_timeout`](crate::Config::election_timeout).
        election: Ticks,
    },
    /// The time before a removal is less than the election timeout.
    RemovalTooEarly {
        /// [`Config::remove_after`](crate::Config::remove_after).
        removal: Ticks,
        /// [`Config::election_timeout`](crate::Config::election_timeout).
        election: Ticks,
    },
    /// The timeout for locks is less than twice the election timeout.
    LockTimeoutTooShort {
        /// [`Config::lock_timeout`](crate::Config::lock_timeout).
        lock: Ticks,
        /// [`Config::election_timeout`](crate::Config::election_timeout).
        election: Ticks,
    },
    /// A duration is longer than 2³² ticks.
    TooLong {
        /// The name of the field.
        field: &'static str,
    },
    /// [`Config::max_entry_bytes`](crate::Config::max_entry_bytes) is too large.
    EntryTooLarge {
        /// The limit.
        limit: u64,
    },
    /// [`SessionLimits::window`](crate::embedding::SessionLimits::window) is less than
    /// [`Config::max_pending_requests`](crate::Config::max_pending_requests).
    WindowTooSmall {
        /// [`SessionLimits::window`](crate::embedding::SessionLimits::window).
        window: u64,
        /// [`Config::max_pending_requests`](crate::Config::max_pending_requests).
        pending: u64,
    },
    /// [`SessionLimits::max_sessions`](crate::embedding::SessionLimits::max_sessions) is less than 2.
    TooFewSessions,
    /// [`Config::max_message_bytes`](crate::Config::max_message_bytes) or
    /// [`Config::snapshot_chunk_bytes`](crate::Config::snapshot_chunk_bytes) is too large.
    MessageTooLarge {
        /// The limit.
        limit: u64,
    },
    /// [`SessionLimits::max_reply_bytes`](crate::embedding::SessionLimits::max_reply_bytes) is too large.
    RepliesTooLarge {
        /// The limit.
        limit: u64,
    },
    /// [`Bootstrap::Join`](crate::embedding::Bootstrap::Join) lists no node except this one.
    NoContacts,
    /// [`Config::metadata`](crate::Config::metadata) is longer than 1 KiB.
    MetadataTooLong {
        /// The length of the metadata.
        bytes: u64,
    },
    /// [`Config::bootstrap`](crate::Config::bootstrap) lists more nodes than a group may have.
    TooManyPeers {
        /// The number of listed nodes.
        listed: u64,
        /// The limit.
        limit: u64,
    },
    /// [`Config::newest_version`](crate::Config::newest_version) is a format version in which no group can run.
    VersionTooOld {
        /// The oldest valid version.
        oldest: u8,
    },
}

impl fmt::Display for ConfigError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Zero { field } => write!(f, "{field} must be at least 1"),
            Self::HeartbeatTooLong { heartbeat, election } => write!(
                f,
                "heartbeat_interval ({heartbeat}) must be less than election_timeout ({election})"
            ),
            Self::RemovalTooEarly { removal, election } => {
                write!(f, "remove_after ({removal}) must be at least election_timeout ({election})")
            }
            Self::LockTimeoutTooShort { lock, election } => write!(
                f,
                "lock_timeout ({lock}) must be at least twice election_timeout ({election})"
            ),
            Self::TooLong { field } => write!(f, "{field} must be at most {MAX_TICKS} ticks"),
            Self::EntryTooLarge { limit } => {
                write!(f, "max_entry_bytes must be at most {limit}")
            }
            Self::VersionTooOld { oldest } => write!(
                f,
                "newest_version must be at least {oldest}; remove the setting, and older data switches to that version; \
                 to avoid downtime, remove it on all servers before you upgrade them"
            ),
            Self::TooFewSessions => f.write_str("sessions.max_sessions must be at least 2"),
            Self::MessageTooLarge { limit } => {
                write!(f, "max_message_bytes and snapshot_chunk_bytes must be at most {limit}")
            }
            Self::RepliesTooLarge { limit } => {
                write!(f, "sessions.max_reply_bytes must be at most {limit}")
            }
            Self::WindowTooSmall { window, pending } => write!(
                f,
                "sessions.window ({window}) must be at least max_pending_requests ({pending})"
            ),
            Self::NoContacts => f.write_str("bootstrap must list another node as contact"),
            Self::MetadataTooLong { bytes } => {
                write!(f, "metadata ({bytes} bytes) must be at most {MAX_METADATA_BYTES} bytes")
            }
            Self::TooManyPeers { listed, limit } => {
                write!(f, "bootstrap must list at most {limit} nodes, not {listed}")
            }
        }
    }
}

impl core::error::Error for ConfigError {}

/// The maximum duration. It prevents overflow when durations are added.
pub(super) const MAX_TICKS: u64 = 1 << 32;
