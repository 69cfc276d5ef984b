//! The tokens of new connections, of renewals and of rechecks, which the program checks a few at a time.

use alloc::collections::VecDeque;
use alloc::string::String;
use core::fmt;
use core::time::Duration;

use crate::clients::ids::ConnectionId;
use crate::types::SortedMap;

#[derive(Debug, Default)]
pub(super) struct TokenChecks {
    /// The connections whose clients have presented a token.
    pub(super) waiting: VecDeque<ConnectionId>,
    /// The connections whose accepted tokens must be checked again, and since when they wait.
    pub(super) rechecks: VecDeque<(Duration, ConnectionId)>,
    /// By the adapter's numbers. A connection stays listed if it ends.
    pub(super) in_progress: SortedMap<u64, Check>,
    /// The users that were disconnected while a check may have been in progress.
    revocations: VecDeque<Revocation>,
}

/// Its `Debug` form shows nothing.
pub(super) struct Token(pub(super) String);

#[derive(Debug)]
pub(super) struct Check {
    pub(super) connection: ConnectionId,
    pub(super) begun_at: Duration,
    pub(super) purpose: Purpose,
    /// Whether the adapter was asked to end it. Its result then counts as unavailable.
    pub(super) is_cancelled: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    /// The client has presented the token.
    Presented,
    /// The token was accepted before.
    Recheck,
}

#[derive(Debug)]
struct Revocation {
    user: String,
    at: Duration,
}

impl Check {
    pub(super) fn new(connection: ConnectionId, purpose: Purpose, now: Duration) -> Self {
        Self { connection, begun_at: now, purpose, is_cancelled: false }
    }
}

impl TokenChecks {
    pub(super) fn running_rechecks(&self) -> usize {
        self.in_progress.values().filter(|check| check.purpose == Purpose::Recheck).count()
    }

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

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Token")
    }
}

/// The time from the opening of a connection until the check of its token begins.
pub(super) const GREETING_TIME: Duration = Duration::from_secs(5);
/// A longer check is cancelled, so that it does not keep other checks waiting.
pub(super) const CHECK_TIME: Duration = Duration::from_secs(5);
