//! The time, the random numbers and the outputs of a step.
//!
//! Each step polls all state machines of a server. Each names its deadlines with [`Context::is_due`], and the
//! earliest one determines the next step. So no timer is ever set or cancelled.

use std::time::Duration;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};

use super::io::{Level, Output};
use super::trace::Trace;
use crate::limits::Limits;

/// What every part of a machine uses during a step.
pub(crate) struct Context {
    /// The time for which this process has run. It does not include pauses, since a process that was
    /// paused must not conclude that another one has ended.
    pub(crate) now: Duration,
    /// The time that the adapter has passed to this step. It includes pauses.
    pub(crate) clock: Duration,
    /// The time since the last step that `now` omits.
    pub(crate) pause: Duration,
    /// The earliest deadline that was named in this step.
    alarm: Duration,
    /// The time from the last step until the next one. `None` before the first step.
    wait: Option<Duration>,
    pub(crate) outputs: Vec<Output>,
    /// Whether the outputs include [traces](Trace).
    pub(crate) is_traced: bool,
    pub(crate) limits: Limits,
    random: ChaCha8Rng,
}

/// The longest time between two steps while there is a connection, and the longest delay of a step that
/// counts. So a pause of any length counts as at most twice this time.
pub(crate) const SLICE: Duration = Duration::from_millis(100);

impl Context {
    pub(crate) fn new(random: [u8; 32]) -> Self {
        Self {
            now: Duration::ZERO,
            clock: Duration::ZERO,
            pause: Duration::ZERO,
            alarm: Duration::MAX,
            wait: None,
            outputs: Vec::new(),
            is_traced: false,
            limits: Limits::DEFAULT,
            random: ChaCha8Rng::from_seed(random),
        }
    }

    /// Begins a step at this time of the adapter. A time before that of the last step counts as that time.
    pub(crate) fn begin_step(&mut self, clock: Duration) {
        match self.wait {
            Some(wait) => {
                let elapsed = clock.saturating_sub(self.clock);
                let counted = elapsed.min(wait.saturating_add(SLICE));
                self.now += counted;
                self.pause = elapsed - counted;
            }
            // The clock of the adapter may begin at any time.
            None => self.wait = Some(Duration::ZERO),
        }

        self.clock = self.clock.max(clock);
        self.alarm = Duration::MAX;
    }

    /// Returns the time until the next step, which is at most `limit`.
    pub(crate) fn end_step(&mut self, limit: Duration) -> Duration {
        let wait = self.alarm.saturating_sub(self.now).min(limit);
        self.wait = Some(wait);
        wait
    }

    /// Returns whether a deadline has passed. Otherwise there is a step when it does.
    pub(crate) fn is_due(&mut self, deadline: Duration) -> bool {
        self.wake_at(deadline);
        deadline <= self.now
    }

    /// Requests a step at a deadline, unless it has passed.
    pub(crate) fn wake_at(&mut self, deadline: Duration) {
        if deadline > self.now {
            self.alarm = self.alarm.min(deadline);
        }
    }

    /// Requests another step at once, because a state machine that was already polled may have work.
    pub(crate) fn step_again(&mut self) {
        self.alarm = Duration::ZERO;
    }

    pub(crate) fn random(&mut self) -> u64 {
        self.random.next_u64()
    }

    pub(crate) fn log(&mut self, level: Level, text: String) {
        self.outputs.push(Output::Notice(level, text));
    }

    pub(crate) fn trace(&mut self, trace: impl FnOnce() -> Trace) {
        if self.is_traced {
            self.outputs.push(Output::Trace(Box::new(trace())));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::testing::ms;

    #[test]
    fn the_earliest_future_deadline_causes_the_next_step_and_pauses_do_not_count() {
        let mut context = Context::new([0; 32]);
        for (clock, now, wait) in
            [(7_000, 0, 30), (7_030, 30, 470), (5, 30, 470), (99_000, 600, 1_000)]
        {
            context.begin_step(ms(clock));
            assert_eq!(context.now, ms(now));
            for deadline in [30, 500] {
                assert_eq!(context.is_due(ms(deadline)), now >= deadline);
            }
            assert_eq!(context.end_step(ms(1_000)), ms(wait));
        }

        context.step_again();
        assert_eq!(context.end_step(ms(1_000)), ms(0));
    }
}
