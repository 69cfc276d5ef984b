//! The tokens of new connections and of renewals, which the program checks a few at a time.

use alloc::collections::VecDeque;
use alloc::string::String;
use core::time::Duration;

use crate::clients::ids::ConnectionId;
use crate::types::SortedMap;

#[derive(Debug, Default)]
pub(super) struct TokenChecks {
    pub(super) waiting: VecDeque<Token>,
    /// By the adapter's numbers. A connection stays listed if it ends.
    pub(super) in_progress: SortedMap<u64, Check>,
    /// The users that were disconnected while a check may have been in progress.
    revocations: VecDeque<Revocation>,
}

#[derive(Debug)]
pub(super) struct Token {
    pub(super) connection: ConnectionId,
    pub(super) text: String,
}

#[derive(Debug)]
pub(super) struct Check {
    pub(super) connection: ConnectionId,
    pub(super) begun_at: Duration,
    /// Whether the adapter was asked to end it. Its result then counts as unavailable.
    pub(super) is_cancelled: bool,
}

#[derive(Debug)]
struct Revocation {
    user: String,
    at: Duration,
}

impl TokenChecks {
    pub(super) fn revoke(&mut self, user: String, now: Duration) {
        // A check that begins after a revocation sees its cause.
        let running = self.in_progress.values().filter(|check| !check.is_cancelled);
        let oldest = running.map(|check| check.begun_at).min().unwrap_or(now);
        self.revocations.retain(|revocation| oldest <= revocation.at);
        self.revocations.push_back(Revocation { user, at: now });
    }

    pub(super) fn was_revoked_since(&self, user: &[u8], since: Duration) -> bool {
        self.revocations
            .iter()
            .any(|revocation| since <= revocation.at && revocation.user.as_bytes() == user)
    }
}

/// The time from the opening of a connection until the check of its token begins.
pub(super) const GREETING_TIME: Duration = Duration::from_secs(5);
/// A longer check is cancelled, so that it does not keep other checks waiting.
pub(super) const CHECK_TIME: Duration = Duration::from_secs(5);
