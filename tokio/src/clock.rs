//! Converts time to ticks. The time includes the sleep of the machine, during which the other nodes
//! continue.

use std::time::Duration;

use hamok::Ticks;
use tokio::runtime::Handle;
use tokio::time::Instant;

/// Counts the ticks that a node has received.
#[derive(Debug)]
pub(crate) struct Clock {
    tick: Duration,
    /// The longest delay that is normal, in ticks.
    max_delay: u64,
    /// The time of the last tick.
    last: Instant,
    /// The ticks after which the node wanted to continue.
    planned: u64,
}

impl Clock {
    pub(crate) fn new(tick: Duration, max_delay: Ticks) -> Self {
        Self { tick, max_delay: max_delay.get(), last: now(), planned: 0 }
    }

    /// Returns the time after which the node continues, or earlier.
    pub(crate) fn plan(&mut self, idle: Ticks) -> Instant {
        let day = DAY.as_nanos() / self.tick.as_nanos();
        self.planned = idle.get().min(u64::try_from(day).unwrap_or(u64::MAX));
        let wait = (self.last + self.duration(self.planned)).saturating_duration_since(now());
        Instant::now() + wait
    }

    /// Returns the time at which the node will have received this number of further ticks.
    pub(crate) fn after(&self, ticks: Ticks) -> Instant {
        self.last + self.duration(ticks.get())
    }

    /// Returns the number of ticks since the last call, or `None` if the process was paused.
    ///
    /// The node must not receive the ticks of a pause: it would start an election before it receives
    /// the messages that its leader has sent in the meantime.
    pub(crate) fn elapsed(&mut self) -> Option<Ticks> {
        let now = now();
        let passed = now.saturating_duration_since(self.last).as_nanos() / self.tick.as_nanos();
        let passed = u64::try_from(passed).unwrap_or(u64::MAX);
        if passed > self.planned + self.max_delay {
            self.last = now;
            return None;
        }
        self.last += self.duration(passed);
        Some(Ticks::new(passed))
    }

    fn duration(&self, ticks: u64) -> Duration {
        self.tick.saturating_mul(u32::try_from(ticks).unwrap_or(u32::MAX))
    }
}

/// Returns the time of the current runtime, plus the sleep that it does not count.
fn now() -> Instant {
    with_sleep(Instant::now())
}

/// Returns the time of a node on any thread. `test` is the runtime whose paused time it follows.
pub(crate) fn now_in(test: Option<&Handle>) -> Instant {
    let Some(_entered) = test.map(Handle::enter) else {
        return with_sleep(Instant::from_std(std::time::Instant::now()));
    };
    now()
}

/// Returns whether a test has paused the time of the current runtime.
pub(crate) fn is_paused() -> bool {
    let (before, real) = (Instant::now(), std::time::Instant::now());
    while real.elapsed().is_zero() {}
    Instant::now() == before
}

fn with_sleep(time: Instant) -> Instant {
    let slept = slept();
    #[cfg(test)]
    let slept = slept + tests::SLEPT.get();
    time + slept
}

/// Returns how long the machine has slept since the first call.
#[cfg(any(target_os = "linux", target_os = "android", target_vendor = "apple"))]
fn slept() -> Duration {
    use std::sync::LazyLock;

    use rustix::time::{ClockId, clock_gettime};

    #[cfg(target_vendor = "apple")]
    const COUNTS_SLEEP: ClockId = ClockId::Monotonic;
    #[cfg(not(target_vendor = "apple"))]
    const COUNTS_SLEEP: ClockId = ClockId::Boottime;

    fn since_boot() -> Duration {
        clock_gettime(COUNTS_SLEEP).try_into().unwrap_or_default()
    }

    // In this order, a delay between two readings never looks like sleep.
    static FIRST: LazyLock<(std::time::Instant, Duration)> =
        LazyLock::new(|| (std::time::Instant::now(), since_boot()));
    let (awake, total) = *FIRST;
    since_boot().saturating_sub(total).saturating_sub(awake.elapsed())
}

/// Other systems have only the clock of the runtime.
#[cfg(not(any(target_os = "linux", target_os = "android", target_vendor = "apple")))]
fn slept() -> Duration {
    Duration::ZERO
}

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::pin::pin;

    use tokio::time::timeout;

    use super::*;
    use crate::{Lock, Node};

    thread_local! {
        /// Sleep that a test adds to that of the machine.
        pub(super) static SLEPT: Cell<Duration> = const { Cell::new(Duration::ZERO) };
    }

    const TICK: Duration = Duration::from_millis(10);

    #[tokio::test(start_paused = true)]
    async fn a_lock_is_not_reported_after_the_machine_has_slept() {
        const LOCK: Lock<()> = Lock::new("lock");
        let node = Node::builder("127.0.0.1:0").in_memory().start().await.expect("it starts");
        node.ready().await.expect("it runs");
        let guard = node.lock(&LOCK, ()).await.expect("it is free");
        let is_confirmed = || node.read(|view| view.locks_confirmed_for() > Ticks::ZERO);
        assert!(guard.fence().is_some() && is_confirmed());
        let mut slept = pin!(node.sleep(DAY / 2));
        assert!(timeout(TICK, &mut slept).await.is_err());
        // The driver does not run before the checks.
        SLEPT.set(DAY);
        assert_eq!(guard.fence(), None);
        assert!(!is_confirmed());
        let begun = Instant::now();
        slept.await;
        assert!(begun.elapsed() < 20 * TICK, "timers count the sleep, too");
    }

    #[tokio::test(start_paused = true)]
    async fn sleep_is_a_pause() {
        let mut clock = Clock::new(TICK, Ticks::new(5));
        SLEPT.set(DAY);
        assert_eq!(clock.elapsed(), None);
        assert_eq!(clock.plan(Ticks::new(3)) - Instant::now(), 3 * TICK);
    }

    #[tokio::test(start_paused = true)]
    async fn time_counts_only_while_the_process_runs() {
        let mut clock = Clock::new(TICK, Ticks::new(5));
        tokio::time::advance(Duration::from_millis(29)).await;
        assert_eq!(clock.elapsed(), Some(Ticks::new(2)));
        tokio::time::advance(Duration::from_millis(1)).await;
        assert_eq!(clock.elapsed(), Some(Ticks::new(1)));
        tokio::time::advance(6 * TICK).await;
        assert_eq!(clock.elapsed(), None, "the process was paused");

        let alarm = clock.plan(Ticks::new(100));
        assert_eq!(alarm - Instant::now(), 100 * TICK);
        tokio::time::advance(102 * TICK).await;
        assert_eq!(clock.elapsed(), Some(Ticks::new(102)), "the node had nothing to do");
        assert!(clock.plan(Ticks::FOREVER) - Instant::now() <= DAY);
    }
}
