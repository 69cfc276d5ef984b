//! Converts time to ticks, and decides what a node receives after a pause.
//!
//! A step that is more than half an election timeout late is a *pause*. No simple rule works:
//!
//! - All ticks would start an election before the node receives what its leader has sent meanwhile. An only
//!   voter would end the locks of its learners, whose messages also wait.
//! - No ticks would stop the time of a node whose steps are always late, as in a hidden tab. And to omit a
//!   tick needs [`Input::Resumed`], which ends the guards of the process.
//!
//! So the first row that applies decides:
//!
//! | the node | receives |
//! |---|---|
//! | is the only voter, and is at most a quarter of `lock_timeout` late | all ticks |
//! | is the only voter | `Resumed`, and a quarter of `lock_timeout` |
//! | is a learner, has or waits for a lock or a job, and is at most a quarter of `lock_timeout` late | all ticks |
//! | has a lock or a job, and `locks_confirmed_for` exceeds the ticks | all ticks |
//! | any other | `Resumed`, and the ticks that it had planned to wait, at most half an election timeout |

use alloc::vec::Vec;
use core::ops::Deref;
use core::time::Duration;

use crate::commands::CollectionKind::{Jobs, Lock};
use crate::config::Config;
use crate::interface::Input;
use crate::node::Node;
use crate::types::Ticks;

/// The rule for ticks and pauses that `hamok-app` and `hamok-server` share. It reads no clock.
#[derive(Debug)]
pub struct Ticker {
    /// In nanoseconds, as `last` is.
    tick: u64,
    /// The time of the last tick. `None` before the first step.
    last: Option<u64>,
    /// The ticks after which the node wanted to continue.
    planned: u64,
    /// The longest delay that is not a pause, in ticks.
    max_delay: u64,
    /// The most ticks of a pause that an only voter or a learner receives.
    max_delay_alone: u64,
}

/// A node waits at most this time, so that a longer sleep of the machine is always a pause.
const MAX_WAIT: Duration = Duration::from_secs(24 * 60 * 60);

impl Ticker {
    /// Returns the ticker of a node with this configuration and this length of a tick.
    #[must_use]
    pub fn new(config: &Config, tick: Duration) -> Self {
        Self {
            tick: nanoseconds(tick).max(1),
            last: None,
            planned: 0,
            max_delay: config.election_timeout.get() / 2,
            max_delay_alone: config.lock_timeout.get() / 4,
        }
    }

    /// Adds the inputs for the time that has passed. `node` is only needed after a pause.
    pub fn advance<N: Deref<Target = Node>>(
        &mut self,
        now: Duration,
        node: impl FnOnce() -> N,
        inputs: &mut Vec<Input>,
    ) {
        let now = nanoseconds(now);
        let last = *self.last.get_or_insert(now);
        let mut ticks = now.saturating_sub(last) / self.tick;
        self.last = Some(last + ticks * self.tick);

        if ticks > self.planned + self.max_delay
            && let Some(fewer) = self.shorten_pause(ticks, &node())
        {
            inputs.push(Input::Resumed);
            ticks = fewer;
        }
        if ticks > 0 || self.planned == 0 {
            inputs.push(Input::Tick(Ticks::new(ticks)));
        }
    }

    /// Returns the ticks that the node receives of a pause, unless it receives all.
    fn shorten_pause(&self, ticks: u64, node: &Node) -> Option<u64> {
        let status = node.status();
        let is_short = ticks - self.planned <= self.max_delay_alone;
        if status.configuration.voters().eq([status.identity.peer]) {
            return (!is_short).then_some(self.max_delay_alone);
        }
        // A learner starts no election. If its steps are always late, `Resumed` would void each of its
        // replies before the leader confirms it, and a lock that it waits for would not be reported.
        let is_harmless = !status.configuration.is_voter(status.identity.peer) && is_short;
        let keeps_locks = (is_harmless || ticks < node.locks_confirmed_for().get())
            && (node.owns_any(Lock) || node.owns_any(Jobs));
        (!keeps_locks).then_some(self.planned.min(self.max_delay))
    }

    /// Records when the node has work, and returns that time.
    pub fn plan(&mut self, idle: Ticks) -> Duration {
        self.planned = idle.get().min(nanoseconds(MAX_WAIT) / self.tick);
        self.after(Ticks::new(self.planned))
    }

    /// Returns the time at which the node will have received this number of further ticks.
    #[must_use]
    pub fn after(&self, ticks: Ticks) -> Duration {
        let last = self.last.unwrap_or(0);
        Duration::from_nanos(last.saturating_add(ticks.get().saturating_mul(self.tick)))
    }
}

/// It suffices for 584 years.
fn nanoseconds(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Bootstrap, Cluster, Incarnation, NodeId};

    /// Returns whether a node of a group resumes, and its ticks, after each of these times in milliseconds.
    fn inputs(voters: u64, idle: u64, times: &[u64]) -> Vec<(bool, u64)> {
        let cluster = Cluster::new(voters).expect("it is valid");
        let config = Config::latest(NodeId::new(1), Incarnation::new(1), Bootstrap::Found);
        let mut ticker = Ticker::new(&config, Duration::from_millis(10));
        let mut step = |time: u64| {
            let mut inputs = Vec::new();
            ticker.advance(Duration::from_millis(time), || cluster.node(1), &mut inputs);
            ticker.plan(Ticks::new(idle));
            let ticks = if let Some(Input::Tick(ticks)) = inputs.last() { ticks.get() } else { 0 };
            (matches!(inputs.first(), Some(Input::Resumed)), ticks)
        };
        step(0);
        times.iter().map(|time| step(*time)).collect()
    }

    #[test]
    fn a_fraction_of_a_tick_counts_for_the_next_one() {
        assert_eq!(inputs(3, 2, &[29, 30, 39]), [(false, 2), (false, 1), (false, 0)]);
    }

    #[test]
    fn time_passes_slowly_for_a_node_that_is_always_late() {
        assert_eq!(inputs(3, 2, &[70, 1070, 2070]), [(false, 7), (true, 2), (true, 2)]);
    }

    #[test]
    fn an_only_voter_receives_a_quarter_of_the_lock_timeout_of_a_pause() {
        assert_eq!(inputs(1, 2, &[270, 20_270]), [(false, 27), (true, 25)]);
    }

    #[test]
    fn a_planned_wait_is_no_pause_unless_it_exceeds_a_day() {
        assert_eq!(inputs(3, 100, &[1020]), [(false, 102)]);
        assert_eq!(inputs(3, u64::MAX, &[90_000_000]), [(true, 5)]);
    }
}
