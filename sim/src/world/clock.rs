//! The clock of one node. It can drift, stop and jump.

use crate::setup::SimTime;

/// The clock of one node.
#[derive(Clone, Debug, Default)]
pub(crate) struct Clock {
    tick: u64,
    /// Local microseconds per million of simulated microseconds.
    rate: u64,
    stalled: bool,
    /// The time for which `local` is valid.
    read: SimTime,
    /// Local microseconds, multiplied by a million.
    local: u128,
    /// Ticks that the node has received.
    delivered: u64,
}

impl Clock {
    /// Returns a clock without drift. `tick` is the duration of a tick in local microseconds.
    pub(crate) fn new(now: SimTime, tick: u64) -> Self {
        Self { tick, rate: NOMINAL, stalled: false, read: now, local: 0, delivered: 0 }
    }

    /// Changes the rate, in parts per million of simulated time.
    pub(crate) fn set_rate(&mut self, now: SimTime, rate: u64) {
        self.read_at(now);
        self.rate = rate;
    }

    /// Stops or restarts the clock.
    pub(crate) fn set_stalled(&mut self, now: SimTime, stalled: bool) {
        self.read_at(now);
        self.stalled = stalled;
    }

    /// Sets the clock to 0, so that its ticks coincide with those of other clocks that are set now.
    pub(crate) fn reset(&mut self, now: SimTime) {
        *self = Self::new(now, self.tick);
    }

    /// Moves the clock forward by local microseconds.
    pub(crate) fn jump(&mut self, now: SimTime, micros: u64) {
        self.read_at(now);
        self.local += u128::from(micros) * u128::from(NOMINAL);
    }

    /// Skips the ticks that the node has not received.
    pub(crate) fn skip(&mut self, now: SimTime) {
        self.take_due(now);
    }

    /// Returns the number of ticks that have passed since the last call. The node must receive
    /// them.
    pub(crate) fn take_due(&mut self, now: SimTime) -> u64 {
        self.read_at(now);
        // Most steps need no division.
        if self.local < (u128::from(self.delivered) + 1) * self.tick_scaled() {
            return 0;
        }
        let passed = u64::try_from(self.local / self.tick_scaled()).unwrap_or(u64::MAX);
        let due_ticks = passed.saturating_sub(self.delivered);
        self.delivered = passed;
        due_ticks
    }

    /// Returns the time at which `ticks` ticks will be due, or `None` if the clock has stopped.
    pub(crate) fn due_at(&self, ticks: u64) -> Option<SimTime> {
        let due = u128::from(self.delivered.checked_add(ticks)?) * self.tick_scaled();
        let missing = due.saturating_sub(self.local);
        if self.stalled && missing > 0 {
            return None;
        }
        let micros = u64::try_from(missing.div_ceil(u128::from(self.rate))).ok()?;
        Some(self.read.plus(micros))
    }

    /// Returns the local time at which the node will have received this many further ticks.
    pub(crate) fn time_after(&self, ticks: u64) -> u64 {
        self.delivered.saturating_add(ticks).saturating_mul(self.tick)
    }

    /// Returns the local time in microseconds.
    pub(crate) fn time(&self, now: SimTime) -> u64 {
        let mut clock = self.clone();
        clock.read_at(now);
        u64::try_from(clock.local / u128::from(NOMINAL)).unwrap_or(u64::MAX)
    }

    /// Returns the simulated microseconds until this local time, or `None` if the clock has stopped.
    pub(crate) fn time_until(&self, now: SimTime, local: u64) -> Option<u64> {
        let missing = u128::from(local.saturating_sub(self.time(now))) * u128::from(NOMINAL);
        if self.stalled && missing > 0 {
            return None;
        }
        u64::try_from(missing.div_ceil(u128::from(self.rate))).ok()
    }

    fn tick_scaled(&self) -> u128 {
        u128::from(self.tick) * u128::from(NOMINAL)
    }

    fn read_at(&mut self, now: SimTime) {
        if !self.stalled {
            self.local += u128::from(now.since(self.read)) * u128::from(self.rate);
        }
        self.read = now;
    }
}

/// How many times faster or slower than simulated time a clock can run.
pub(crate) const FASTEST: u64 = 3;
/// The rate of a clock without drift.
pub(crate) const NOMINAL: u64 = 1_000_000;

#[cfg(test)]
mod tests {
    use super::*;

    const TICK: u64 = 100_000;

    fn at(millis: u64) -> SimTime {
        SimTime::from_micros(millis * 1_000)
    }

    #[test]
    fn ticks_are_due_once() {
        let mut clock = Clock::new(at(50), TICK);
        assert_eq!(clock.take_due(at(149)), 0);
        assert_eq!(clock.take_due(at(150)), 1);
        assert_eq!(clock.take_due(at(150)), 0);
        assert_eq!(clock.take_due(at(1_099)), 9);
    }

    #[test]
    fn ticks_are_due_at_the_announced_time() {
        let mut clock = Clock::new(at(7), TICK);
        clock.set_rate(at(33), 1_234_567);
        for ticks in [1, 2, 17] {
            let due = clock.due_at(ticks).expect("the clock runs");
            let mut before = clock.clone();
            assert_eq!(before.take_due(SimTime::from_micros(due.micros() - 1)), ticks - 1);
            assert_eq!(clock.take_due(due), ticks);
        }
    }

    #[test]
    fn a_slow_clock_has_fewer_ticks_and_a_stopped_one_none() {
        let mut clock = Clock::new(at(0), TICK);
        clock.set_rate(at(0), NOMINAL / 2);
        assert_eq!(clock.take_due(at(1_000)), 5);
        clock.set_stalled(at(1_000), true);
        assert_eq!(clock.due_at(1), None);
        assert_eq!(clock.take_due(at(9_000)), 0);
        clock.set_stalled(at(9_000), false);
        assert_eq!(clock.due_at(1), Some(at(9_200)));
    }

    #[test]
    fn a_local_time_is_reached_when_announced() {
        let mut clock = Clock::new(at(0), TICK);
        clock.set_rate(at(10), NOMINAL / 2);
        assert_eq!(clock.time(at(20)), 15_000);
        assert_eq!(clock.time_until(at(20), 16_000), Some(2_000));
        assert_eq!(clock.time_until(at(20), 1_000), Some(0));
        clock.set_stalled(at(20), true);
        assert_eq!((clock.time(at(30)), clock.time_until(at(30), 16_000)), (15_000, None));
    }

    #[test]
    fn ticks_of_a_jump_are_due_unless_skipped() {
        let mut clock = Clock::new(at(0), TICK);
        clock.jump(at(0), 3 * TICK);
        assert_eq!(clock.take_due(at(0)), 3);
        clock.jump(at(0), 3 * TICK);
        clock.skip(at(0));
        assert_eq!(clock.take_due(at(100)), 1);
    }
}
