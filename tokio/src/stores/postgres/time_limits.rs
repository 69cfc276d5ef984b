//! Gives a change more time after each timeout. With a fixed limit, a slow operation would block its map for ever.
//!
//! The limit outlasts the call, so that each timeout is reported, and the node decides whether to try again.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use super::connection::TIMEOUT;

/// The limits of the maps whose change has timed out.
#[derive(Default)]
pub(super) struct TimeLimits(Mutex<BTreeMap<String, Duration>>);

const GROWTH: u32 = 4;
const MAX_LIMIT: Duration = Duration::from_secs(24 * 60 * 60);
/// Limits the memory for maps that were dropped.
const MAX_MAPS: usize = 100_000;

impl TimeLimits {
    /// Returns the limit for the next attempt. Unless that times out, too, the one after it has the usual limit.
    pub(super) fn take(&self, map: &str) -> Duration {
        self.limits().remove(map).unwrap_or(TIMEOUT)
    }

    pub(super) fn on_timeout(&self, map: &str, limit: Duration) {
        let mut limits = self.limits();
        if limits.len() >= MAX_MAPS {
            limits.clear();
        }
        limits.insert(map.to_owned(), (limit * GROWTH).min(MAX_LIMIT));
    }

    fn limits(&self) -> MutexGuard<'_, BTreeMap<String, Duration>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_limit_grows_up_to_a_day_and_only_for_the_next_attempt_on_its_map() {
        let limits = TimeLimits::default();
        for _ in 0..100 {
            limits.on_timeout("slow", limits.take("slow"));
        }
        assert_eq!(
            ["other", "slow", "slow"].map(|map| limits.take(map)),
            [TIMEOUT, MAX_LIMIT, TIMEOUT]
        );
    }
}
