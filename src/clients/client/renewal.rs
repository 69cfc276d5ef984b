//! When a client presents a further token on its open connection.
//!
//! It asks the program for one 10 s before its rights expire, or after half of their time if that is later. Until
//! they are extended, it asks again after half of the remaining time. A program may cache its token until shortly
//! before that expires. So a token that has not extended the rights is not sent again, since each check has a cost.

use alloc::string::String;
use core::fmt;
use core::time::Duration;

/// The renewals of one connection.
#[derive(Default)]
pub(super) struct Renewal {
    /// When to ask the program for a token.
    pub(super) ask_at: Option<Duration>,
    expires_at: Duration,
    /// The token of the last `Renew`.
    sent: Option<String>,
    /// A token that the server has accepted without extending the rights.
    spent: Option<String>,
}

impl Renewal {
    pub(super) fn on_admitted(&mut self, now: Duration, valid_for: Option<Duration>) {
        let Some(valid_for) = valid_for else {
            *self = Self::default();
            return;
        };

        // A renewal after half of the time doubles what is left. Less than half of that gain may be a rounding.
        let left = self.expires_at.saturating_sub(now);
        let sent = self.sent.take();
        self.spent = if valid_for < left + left / 2 { sent } else { None };

        self.expires_at = now + valid_for;
        self.plan(now);
    }

    /// Returns whether the program is asked for a token now.
    pub(super) fn ask_if_due(&mut self, now: Duration) -> bool {
        let is_due = self.ask_at.is_some_and(|ask_at| ask_at <= now);
        if is_due {
            self.plan(now);
        }
        is_due
    }

    /// Returns whether this token is sent.
    pub(super) fn on_token(&mut self, token: &str) -> bool {
        if self.spent.as_deref() == Some(token) {
            return false;
        }
        self.sent = Some(token.into());
        true
    }

    fn plan(&mut self, now: Duration) {
        let left = self.expires_at.saturating_sub(now);
        // In whole milliseconds, as in TypeScript.
        let half = u64::try_from(left.as_millis() / 2).unwrap_or(u64::MAX);
        let lead = Duration::from_millis(half).min(LONGEST_LEAD);
        self.ask_at = (lead >= SHORTEST_LEAD).then(|| self.expires_at - lead);
    }
}

/// Shows no token.
impl fmt::Debug for Renewal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Renewal").field("ask_at", &self.ask_at).finish_non_exhaustive()
    }
}

/// Enough to get a token, to send it on a slow link, and for the longest check.
const LONGEST_LEAD: Duration = Duration::from_secs(10);
const SHORTEST_LEAD: Duration = Duration::from_millis(250);
