//! What operators see of denials and refused tokens.

use alloc::string::String;
use core::fmt;
use core::mem::take;
use core::time::Duration;

/// A line for the log of a server: a handshake has failed, a token was refused, or a client was denied something.
///
/// A gateway emits ten at once, and then one per second. Failed handshakes are counted separately.
/// [`Display`](fmt::Display) escapes control characters.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Notice {
    /// The user, if a token of the client was accepted.
    pub user: Option<String>,
    /// The collection that the client has named.
    pub collection: Option<String>,
    /// What has happened, and what to change.
    pub text: String,
    /// How many notices were left out since the last one.
    pub skipped: u64,
}

/// A token bucket for notices.
#[derive(Debug, Default)]
pub(super) struct NoticeRate {
    full_at: Duration,
    skipped: u64,
}

impl NoticeRate {
    /// Returns the number of skipped notices, or `None` if this one is skipped, too.
    pub(super) fn admit(&mut self, now: Duration) -> Option<u64> {
        let full_at = self.full_at.max(now) + INTERVAL;
        if full_at > now + BURST * INTERVAL {
            self.skipped += 1;
            return None;
        }

        self.full_at = full_at;
        Some(take(&mut self.skipped))
    }
}

impl fmt::Display for Notice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)?;
        if let Some(user) = &self.user {
            let shown: String = user.chars().take(MAX_USER_CHARS).collect();
            write!(f, "; user {shown:?}")?;
        }
        if let Some(collection) = &self.collection {
            write!(f, "; collection {collection:?}")?;
        }
        if self.skipped > 0 {
            write!(f, "; {} earlier lines were left out", self.skipped)?;
        }
        Ok(())
    }
}

const INTERVAL: Duration = Duration::from_secs(1);
const BURST: u32 = 10;
const MAX_USER_CHARS: usize = 255;
