//! The tokens of new connections, which the program checks a few at a time.

use alloc::collections::VecDeque;
use alloc::string::String;
use core::time::Duration;

use crate::clients::ids::ConnectionId;
use crate::types::SortedMap;

#[derive(Debug, Default)]
pub(super) struct TokenChecks {
    pub(super) waiting: VecDeque<Token>,
    /// By the adapter's numbers. A connection stays listed if it ends.
    pub(super) in_progress: SortedMap<u64, ConnectionId>,
    /// The users that were disconnected while a check may have been in progress.
    revocations: VecDeque<Revocation>,
}

#[derive(Debug)]
pub(super) struct Token {
    pub(super) connection: ConnectionId,
    pub(super) text: String,
}

#[derive(Debug)]
struct Revocation {
    user: String,
    at: Duration,
}

impl TokenChecks {
    pub(super) fn revoke(&mut self, user: String, now: Duration) {
        self.revocations.retain(|revocation| now < revocation.at + 2 * GREETING_TIME);
        self.revocations.push_back(Revocation { user, at: now });
    }

    pub(super) fn was_revoked_since(&self, user: &[u8], since: Duration) -> bool {
        self.revocations
            .iter()
            .any(|revocation| since <= revocation.at && revocation.user.as_bytes() == user)
    }
}

/// The time for a client to present its token, and for the program to check it.
pub(super) const GREETING_TIME: Duration = Duration::from_secs(5);
