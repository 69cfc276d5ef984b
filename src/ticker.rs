//! Converts time to ticks, and decides what a node receives after a pause.

use alloc::vec::Vec;
use core::ops::Deref;
use core::time::Duration;

use crate::commands::CollectionKind::{Jobs, Lock};
use crate::config::Config;
use crate::interface::Input;
use crate::node::Node;
use crate::types::Ticks;

/// Turns the readings of a clock into the ticks and pauses of a node. Servers use it, too.
///
/// It reads no clock itself. Pass the time since any fixed moment, from a clock that never decreases and that includes the
/// sleep of the machine, such as `hamok_server::os::now`. On Linux, `Instant` omits that sleep. If your clock omits it, begin the
/// inputs with [`Input::Resumed`] whenever the machine wakes.
///
/// Create a new ticker with each node.
///
/// ```
/// use std::time::Duration;
///
/// use hamok::embedding::{Bootstrap, Incarnation, Input, Output, Ticker};
/// use hamok::{Config, Node, NodeId};
///
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let config = Config::latest(NodeId::new(1), Incarnation::new(7), Bootstrap::Found);
/// let mut ticker = Ticker::new(&config, Duration::from_millis(50));
/// let mut node = Node::new(config)?;
///
/// let (mut now, mut inputs, mut outputs) = (Duration::ZERO, Vec::new(), Vec::new());
/// while !node.status().ready {
///     // Add what has arrived to `inputs` here, and read the clock after that.
///     ticker.add_ticks(now, &node, &mut inputs);
///     node.step_all(inputs.drain(..), &mut outputs);
///     for output in outputs.drain(..) {
///         if let Output::Persist(write) = output {
///             inputs.push(Input::Persisted(write.id())); // without a disk
///         }
///     }
///     if inputs.is_empty() {
///         now += ticker.sleep_time(now, &node); // a real program sleeps
///     }
/// }
/// # Ok(())
/// # }
/// ```
///
/// # Pauses
///
/// A step that is more than half an election timeout late is a *pause*. The messages that arrived during a pause are still
/// unread, so the ticker must decide how many of the elapsed ticks the node receives before those messages:
///
/// - If a follower received all ticks, it would start an election before it reads the leader's heartbeats.
/// - If a group has one voter, and that voter received all ticks of a long pause, it would treat its running learners as
///   unresponsive, and release their locks and owned entries.
/// - If a node received no ticks, time would stop for a node whose steps are always late, as in a hidden tab.
/// - If the ticker omits any tick, it must pass [`Input::Resumed`], which invalidates the lock guards of the process.
///
/// The first row that applies decides:
///
/// | the node | receives |
/// |---|---|
/// | is the only voter, and is at most a quarter of `lock_timeout` late | all ticks |
/// | is the only voter | `Resumed`, and a quarter of `lock_timeout` |
/// | is a learner, has or waits for a lock or a job, and is at most a quarter of `lock_timeout` late | all ticks |
/// | has a lock or a job, and `locks_confirmed_for` exceeds the ticks | all ticks |
/// | any other | `Resumed`, and the ticks that it had planned to wait, at most half an election timeout |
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
    ///
    /// Use the same length on all nodes. Servers use 50 ms, which fits the default timeouts. Zero counts as 1 ns, so
    /// that each step is a pause.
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

    /// Puts the ticks since the last call at the start of `inputs`, and [`Input::Resumed`] after a [pause](#pauses).
    ///
    /// Call it before each step. **Read `now` after the other inputs have arrived.** Otherwise a pause in between makes
    /// those inputs seem older than they are, and locks are not safe. A time before that of the last call adds no tick.
    pub fn add_ticks(&mut self, now: Duration, node: &Node, inputs: &mut Vec<Input>) {
        let arrived = inputs.len();
        self.plan(node.idle_ticks());
        self.advance(now, || node, inputs);
        inputs.rotate_left(arrived);
    }

    /// Returns how long the program may sleep after a step, unless it has another input.
    ///
    /// It is zero while the node has work left, and at most a day.
    #[must_use]
    pub fn sleep_time(&self, now: Duration, node: &Node) -> Duration {
        let idle = self.limit(node.idle_ticks());
        let until = self.after(idle).saturating_sub(now);
        if idle == Ticks::ZERO { Duration::ZERO } else { until.min(MAX_WAIT) }
    }

    /// Returns the time until which this process can use the locks and the jobs that the node holds after its last step.
    ///
    /// Compare it with the clock at each use, since the process may pause between two steps.
    #[must_use]
    pub fn locks_until(&self, node: &Node) -> Duration {
        self.after(node.locks_confirmed_for())
    }

    /// Adds the inputs for the time that has passed. `node` is only needed after a pause. Only for `hamok-app` and
    /// `hamok-server`, whose node other threads read.
    #[doc(hidden)]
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

    /// Records when the node has work, and returns that time. Only for the callers of `advance`.
    #[doc(hidden)]
    pub fn plan(&mut self, idle: Ticks) -> Duration {
        self.planned = self.limit(idle).get();
        self.after(Ticks::new(self.planned))
    }

    fn limit(&self, idle: Ticks) -> Ticks {
        Ticks::new(idle.get().min(nanoseconds(MAX_WAIT) / self.tick))
    }

    /// Returns the time at which the node will have received this number of further ticks.
    #[doc(hidden)]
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
    use crate::embedding::{Bootstrap, Incarnation};
    use crate::{Cluster, NodeId};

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

    fn ms(time: u64) -> Duration {
        Duration::from_millis(time)
    }

    /// Returns a ticker for ticks of 10 ms, whose first step was at 1 s.
    fn started(node: &Node) -> Ticker {
        let config = Config::latest(NodeId::new(1), Incarnation::new(1), Bootstrap::Found);
        let mut ticker = Ticker::new(&config, ms(10));
        ticker.add_ticks(ms(1_000), node, &mut Vec::new());
        ticker
    }

    #[test]
    fn a_pause_and_its_ticks_precede_the_other_inputs_in_their_order() {
        let cluster = Cluster::new(3).expect("it is valid");
        let node = cluster.node(1);
        let mut inputs = [7, 8, 9].map(|id| Input::PeerEnded(NodeId::new(id))).to_vec();
        started(node).add_ticks(ms(9_000), node, &mut inputs);

        let [Input::Resumed, Input::Tick(ticks), others @ ..] = &inputs[..] else {
            panic!("{inputs:?}")
        };
        assert!((1..=5).contains(&ticks.get()), "time passes without a call of `sleep_time`");
        let id = |input: &Input| if let Input::PeerEnded(id) = input { id.get() } else { 0 };
        assert!(others.iter().map(id).eq([7, 8, 9]), "{others:?}");
    }

    #[test]
    fn a_program_sleeps_until_the_node_has_work_and_that_is_no_pause() {
        let cluster = Cluster::new(3).expect("it is valid");
        let mut nodes = [1, 2, 3].map(|id| cluster.node(id));
        nodes.sort_by_key(|node| node.idle_ticks());
        let node = nodes[2];
        let idle = node.idle_ticks().get();
        assert!(idle > 5, "a follower waits for longer than a pause");

        let mut ticker = started(node);
        assert_eq!(ticker.sleep_time(ms(1_004), node), ms(10 * idle - 4));
        assert_eq!(ticker.sleep_time(ms(9_000), node), Duration::ZERO);

        let mut inputs = Vec::new();
        ticker.add_ticks(ms(1_000 + 10 * idle), node, &mut inputs);
        assert!(matches!(inputs[..], [Input::Tick(ticks)] if ticks.get() == idle), "{inputs:?}");
    }

    #[test]
    fn a_node_with_work_left_gets_no_sleep_and_an_empty_tick_even_if_the_clock_has_decreased() {
        let config = Config::latest(NodeId::new(1), Incarnation::new(1), Bootstrap::Found);
        let node = &Node::new(config).expect("it is valid");
        let mut ticker = started(node);
        assert_eq!(ticker.sleep_time(ms(500), node), Duration::ZERO);

        let mut inputs = Vec::new();
        ticker.add_ticks(ms(500), node, &mut inputs);
        assert!(matches!(inputs[..], [Input::Tick(Ticks::ZERO)]), "{inputs:?}");
    }

    #[test]
    fn locks_end_at_the_last_confirmed_tick() {
        let mut cluster = Cluster::new(3).expect("it is valid");
        cluster.call_on(1, crate::Lock::<()>::new("lock").acquire(())).expect("it is free");
        cluster.advance(Ticks::new(5));
        let node = cluster.node(1);
        let confirmed = node.locks_confirmed_for().get();
        assert!(confirmed > 0);
        assert_eq!(started(node).locks_until(node), ms(1_000 + 10 * confirmed));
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
