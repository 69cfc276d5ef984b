//! How long calls take, and for how long writes stall. All times are in microseconds.

use std::ops::{AddAssign, Range};

use hamok::internal::SortedMap;

use super::call::CallOutcome;
use super::events::HistoryEvent;

/// The calls of one run, without their contents.
#[derive(Clone, Debug, Default)]
pub(crate) struct Timeline {
    /// In the order of their start.
    pub(crate) calls: Vec<TimedCall>,
    /// The faults, if they occur one at a time.
    pub(crate) faults: Vec<Range<u64>>,
    /// The time after a successful write at which the next one is due, if the writers keep a pace. While all servers are down,
    /// so are their writers, and no call shows the stall.
    pub(crate) pace: Option<u64>,
    /// From this time on, the run has another network. So later calls do not count.
    pub(crate) measured_until: Option<u64>,
    /// Whether the nodes have the settings of real servers. Otherwise a seed has drawn extreme ones.
    pub(crate) has_real_settings: bool,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct TimedCall {
    pub(crate) begun: u64,
    pub(crate) ended: Option<u64>,
    pub(crate) is_write: bool,
    pub(crate) is_done: bool,
}

/// The measurements of one or more runs.
///
/// A *stall* is a time in which writes wait or fail, and none succeeds. A write that is overdue counts as waiting.
#[derive(Clone, Debug, Default)]
pub(crate) struct Timing {
    /// Those of the successful calls.
    pub(crate) latencies: Times,
    /// The longest one of each run.
    pub(crate) stalls_of_runs: Times,
    /// The longest one during each fault.
    pub(crate) stalls_of_faults: Times,
    pub(crate) has_real_settings: bool,
}

/// How often each time has occurred. A time has three significant digits, so a long swarm needs little memory.
#[derive(Clone, Debug, Default)]
pub(crate) struct Times(SortedMap<u64, u64>);

impl Timeline {
    pub(crate) fn of(events: &[HistoryEvent]) -> Self {
        let mut calls = Vec::new();
        let mut positions = SortedMap::new();
        for event in events {
            match event {
                HistoryEvent::Invoke { call, at, operation, .. } => {
                    positions.insert(*call, calls.len());
                    let is_write = !operation.is_read();
                    calls.push(TimedCall {
                        begun: at.micros(),
                        ended: None,
                        is_write,
                        is_done: false,
                    });
                }
                HistoryEvent::Complete { call, at, outcome } => {
                    let call = &mut calls[positions[call]];
                    call.ended = Some(at.micros());
                    call.is_done = matches!(outcome, CallOutcome::Done { .. });
                }
            }
        }
        Self { calls, ..Self::default() }
    }

    pub(crate) fn timing(&self) -> Timing {
        let is_measured = |begun: u64| self.measured_until.is_none_or(|until| begun < until);
        let mut timing = Timing { has_real_settings: self.has_real_settings, ..Timing::default() };
        for call in &self.calls {
            if let Some(ended) = call.ended.filter(|_| call.is_done && is_measured(call.begun)) {
                timing.latencies.add(ended - call.begun);
            }
        }

        let mut stalls = self.stalls();
        stalls.retain(|stall| is_measured(stall.start));
        let longest_during = |time: &Range<u64>| {
            let during = stalls.iter().filter(|it| it.start < time.end && time.start < it.end);
            during.map(|stall| stall.end - stall.start).max()
        };
        if let Some(longest) = longest_during(&(0..u64::MAX)) {
            timing.stalls_of_runs.add(longest);
        }
        for longest in self.faults.iter().filter_map(longest_during) {
            timing.stalls_of_faults.add(longest);
        }
        timing
    }

    /// Each stall ends with a successful write, or with the last call of the run.
    fn stalls(&self) -> Vec<Range<u64>> {
        let writes = self.calls.iter().filter(|call| call.is_write);
        let mut ends =
            Vec::from_iter(writes.clone().filter_map(|it| it.ended.filter(|_| it.is_done)));
        ends.sort_unstable();
        ends.extend(self.calls.iter().map(|call| call.ended.unwrap_or(call.begun)).max());

        let mut writes = writes.peekable();
        let mut stalls = Vec::new();
        let mut previous = 0;
        let mut due = u64::MAX;
        for end in ends {
            while writes.next_if(|write| write.ended.is_some_and(|at| at <= previous)).is_some() {}
            if let Some(first) = writes.peek() {
                stalls.push(first.begun.min(due).clamp(previous, end)..end);
            }
            previous = end;
            due = self.pace.map_or(u64::MAX, |pace| end + pace);
        }
        stalls
    }
}

impl Times {
    pub(crate) fn count(&self) -> u64 {
        self.0.values().sum()
    }

    /// Returns the shortest time that this share of the times does not exceed.
    pub(crate) fn percentile(&self, percent: u64) -> Option<u64> {
        let mut missing = (self.count() * percent).div_ceil(100);
        for (&time, &count) in &self.0 {
            if count >= missing {
                return Some(time);
            }
            missing -= count;
        }
        None
    }

    fn add(&mut self, time: u64) {
        let unit = 10_u64.pow(time.max(100).ilog10() - 2);
        *self.0.entry(time - time % unit).or_default() += 1;
    }
}

impl AddAssign<&Self> for Timing {
    fn add_assign(&mut self, other: &Self) {
        self.has_real_settings |= other.has_real_settings;
        for (sum, other) in [
            (&mut self.latencies, &other.latencies),
            (&mut self.stalls_of_runs, &other.stalls_of_runs),
            (&mut self.stalls_of_faults, &other.stalls_of_faults),
        ] {
            for (&time, count) in &other.0 {
                *sum.0.entry(time).or_default() += count;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(begun: u64, ended: u64, is_done: bool) -> TimedCall {
        TimedCall { begun, ended: Some(ended), is_write: true, is_done }
    }

    fn longest_stall(calls: &[TimedCall]) -> Option<u64> {
        Timeline { calls: calls.to_vec(), ..Timeline::default() }
            .timing()
            .stalls_of_runs
            .percentile(100)
    }

    #[test]
    fn a_stall_lasts_from_the_first_attempt_until_the_next_success() {
        let idle = [write(10, 20, true), write(500, 530, true)];
        assert_eq!(longest_stall(&idle), Some(30));

        let read = TimedCall { is_write: false, ..write(200, 210, true) };
        let repeated = [write(10, 20, true), write(100, 150, false), read, write(300, 310, true)];
        assert_eq!(longest_stall(&repeated), Some(210));

        let overtaken = [write(10, 400, true), write(100, 150, true), write(250, 260, true)];
        assert_eq!(longest_stall(&overtaken), Some(140));

        let endless = [write(10, 20, true), write(100, 150, false), write(700, 800, false)];
        assert_eq!(longest_stall(&endless), Some(700));
        assert_eq!(longest_stall(&[read]), None);
    }

    #[test]
    fn a_stall_begins_when_a_write_is_due() {
        let calls = vec![write(200, 210, true), write(260, 270, true), write(900, 910, true)];
        let timeline = Timeline { calls, pace: Some(50), ..Timeline::default() };
        assert_eq!(timeline.stalls(), [200..210, 260..270, 320..910]);
    }

    #[test]
    fn percentiles_have_three_digits() {
        let mut times = Times::default();
        for time in [7, 123_456, 123_999, 5_000_001] {
            times.add(time);
        }
        let found = [25, 50, 75, 99, 100].map(|percent| times.percentile(percent));
        assert_eq!(found, [7, 123_000, 123_000, 5_000_000, 5_000_000].map(Some));
    }
}
