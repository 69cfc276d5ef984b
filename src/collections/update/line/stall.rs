//! Measures for how long some updates have lost their conflicts, or have held up other calls. After a request timeout, they end.
//!
//! Two waits do not count. A commit that is in flight may take effect, so its updates cannot end as not executed. And a line that
//! awaits its turn only waits for the progress of other processes.

use super::io::Facts;

#[derive(Clone, Copy, Debug)]
pub(super) struct Stall {
    /// The last update that waited when the stall began. Later ones get their own time.
    pub(super) through: u64,
    /// The time that has counted before `counts_since`.
    spent: u64,
    counts_since: Option<u64>,
}

impl Stall {
    pub(super) fn new(through: u64) -> Self {
        Self { through, spent: 0, counts_since: None }
    }

    /// Sets whether the time from now on counts.
    pub(super) fn count(&mut self, now: u64, counts: bool) {
        self.spent = self.spent_at(now);
        self.counts_since = counts.then_some(now);
    }

    pub(super) fn is_over(&self, facts: &Facts) -> bool {
        self.spent_at(facts.now) >= facts.timeout
    }

    /// Returns when it is over, if its time counts.
    pub(super) fn timer(&self, timeout: u64) -> Option<u64> {
        Some(self.counts_since?.saturating_add(timeout.saturating_sub(self.spent)))
    }

    fn spent_at(&self, now: u64) -> u64 {
        self.spent + self.counts_since.map_or(0, |since| now - since)
    }
}
