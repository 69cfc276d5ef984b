//! How many bytes may be on their way.

use std::collections::VecDeque;
use std::time::Duration;

/// Allows as many bytes as have arrived in the last round trip and [`DELAY`], and a few more.
///
/// So the window grows until the link is full. Then the buffers of the system and the network hold
/// only what the link transfers in about `DELAY`, whatever its speed.
#[derive(Debug)]
pub(super) struct Window {
    /// The shortest round trip so far.
    round_trip: Duration,
    arrivals: VecDeque<Arrival>,
    /// The sum of `arrivals`.
    arrived: usize,
}

#[derive(Debug)]
struct Arrival {
    at: Duration,
    bytes: usize,
}

const DELAY: Duration = Duration::from_millis(50);
pub(super) const MIN_BYTES: usize = 16 << 10;

impl Window {
    pub(super) fn new(round_trip: Duration) -> Self {
        Self { round_trip, arrivals: VecDeque::new(), arrived: 0 }
    }

    pub(super) fn round_trip(&self) -> Duration {
        self.round_trip
    }

    pub(super) fn on_round_trip(&mut self, time: Duration) {
        self.round_trip = self.round_trip.min(time);
    }

    pub(super) fn on_arrived(&mut self, bytes: usize, now: Duration) {
        self.arrivals.push_back(Arrival { at: now, bytes });
        self.arrived += bytes;
    }

    pub(super) fn size(&mut self, now: Duration, limit: usize) -> usize {
        while let Some(&Arrival { at, bytes }) = self.arrivals.front()
            && now - at > self.round_trip + DELAY
        {
            self.arrivals.pop_front();
            self.arrived -= bytes;
        }
        debug_assert_eq!(
            self.arrived,
            self.arrivals.iter().map(|arrival| arrival.bytes).sum::<usize>()
        );
        debug_assert!(
            self.arrivals.iter().all(|arrival| arrival.at + self.round_trip + DELAY >= now)
        );

        (MIN_BYTES + self.arrived).min(limit)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MAX_BYTES: usize = 4 << 20;

    #[test]
    fn it_follows_the_recent_arrivals_between_its_bounds() {
        let round_trip = Duration::from_millis(7);
        let mut window = Window::new(round_trip);
        let mut plain = Vec::new();
        let mut sizes = Vec::new();
        for step in 0..700_usize {
            let now = Duration::from_millis(step as u64);
            // The rate rises, falls, and then stays at zero.
            let bytes = step.min(600_usize.saturating_sub(step)) * 401;
            window.on_arrived(bytes, now);
            plain.push(bytes);
            let recent: usize = plain.iter().rev().take(7 + 50 + 1).sum();
            sizes.push(window.size(now, MAX_BYTES));
            assert_eq!(sizes[step], (MIN_BYTES + recent).min(MAX_BYTES), "{step}");
        }
        assert_eq!([sizes[0], sizes[300], sizes[699]], [MIN_BYTES, MAX_BYTES, MIN_BYTES]);
    }
}
