//! When the connections that only have changes get their updates.
//!
//! They get them at once while that is cheap. Each update delays the next batch a little, and a quiet time saves up
//! for a burst. So under load, batches become rarer and larger, until there is one in each [`LONGEST_PAUSE`].
//!
//! Each update also costs bytes. So the batches for slow links are always that rare.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::time::Duration;

use crate::clients::ids::ConnectionId;
use crate::clients::pieces::Sender;

#[derive(Debug, Default)]
pub(super) struct Batch {
    pub(super) connections: Vec<ConnectionId>,
    /// It is in the past while time is saved up.
    due_at: Duration,
    pub(super) on_slow_links: Vec<ConnectionId>,
    slow_due_at: Duration,
}

/// About ten times what a server needs to send a small frame.
const PAUSE_PER_UPDATE: Duration = Duration::from_micros(200);
const LONGEST_PAUSE: Duration = Duration::from_millis(20);
const MOST_SAVED: Duration = Duration::from_millis(10);
/// A link is slow while an acknowledgement takes longer.
const SLOW_ROUND_TRIP: Duration = Duration::from_millis(100);

impl Batch {
    pub(super) fn add(&mut self, now: Duration, id: ConnectionId, sender: &Sender) {
        if sender.unacknowledged_since().is_some_and(|since| since + SLOW_ROUND_TRIP < now) {
            self.on_slow_links.push(id);
        } else {
            self.connections.push(id);
        }
    }

    pub(super) fn next_release(&self) -> Duration {
        let next = if self.connections.is_empty() { Duration::MAX } else { self.due_at };
        if self.on_slow_links.is_empty() { next } else { next.min(self.slow_due_at) }
    }

    /// Moves the connections to `due`, if their time has come.
    pub(super) fn release(&mut self, now: Duration, due: &mut VecDeque<ConnectionId>) {
        if self.slow_due_at <= now && !self.on_slow_links.is_empty() {
            self.slow_due_at = now + LONGEST_PAUSE;
            due.extend(self.on_slow_links.drain(..));
        }

        if now < self.due_at || self.connections.is_empty() {
            return;
        }

        let updates = u32::try_from(self.connections.len()).unwrap_or(u32::MAX);
        let start = self.due_at.max(now.saturating_sub(MOST_SAVED));
        self.due_at = (start + PAUSE_PER_UPDATE * updates).min(now + LONGEST_PAUSE);
        due.extend(self.connections.drain(..));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the number of batches in a second in which all connections get a change in each `interval`.
    fn batches(connections: usize, interval: Duration) -> u32 {
        let mut batch = Batch::default();
        let mut now = Duration::from_secs(1);
        let mut count = 0;
        while now < Duration::from_secs(2) {
            batch.connections.resize(connections, ConnectionId::default());
            batch.release(now, &mut VecDeque::new());
            count += u32::from(batch.connections.is_empty());
            now += interval;
        }
        count
    }

    #[test]
    fn batches_become_rarer_as_the_load_grows() {
        let each_ms = |connections| batches(connections, Duration::from_millis(1));
        assert_eq!([1, 5, 10, 50, 150, 10_000].map(each_ms), [1000, 1000, 505, 101, 50, 50]);
        assert_eq!(batches(1, Duration::from_micros(10)), 5050);
    }

    #[test]
    fn rare_changes_never_wait() {
        assert_eq!(batches(10_000, LONGEST_PAUSE), 50);
    }
}
