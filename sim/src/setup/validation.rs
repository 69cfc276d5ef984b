//! Rejects plans that cannot be run, such as those of edited schedules.

use std::fmt;
use std::ops::RangeInclusive;

use hamok::Node;
use hamok::embedding::ConfigError;

use super::load::Load;
use super::plan::{MOST_NODES, PastRuns, Plan};
use super::random::Draws;
use super::servers::ServerSetup;

/// The reason why a [`Plan`] cannot be run.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum PlanError {
    /// A number is too small or too large.
    OutOfRange {
        /// The path of the field within the plan, such as `load.timeout`.
        field: String,
        /// The value of the field. Durations are in microseconds.
        value: u64,
        /// The valid values.
        allowed: RangeInclusive<u64>,
    },
    /// A node rejects the configuration that the plan gives it.
    Config(ConfigError),
}

impl Plan {
    /// Checks that the simulator can run the plan. A group may still be unable to work with it.
    pub(crate) fn validate(&self) -> Result<(), PlanError> {
        within("nodes", self.nodes, 1..=MOST_NODES)?;
        within("spares", self.spares, 0..=MOST_NODES - self.nodes)?;
        within("clients", self.clients, 0..=MOST_CLIENTS)?;

        within("tick", self.tick, 1..=LONGEST_TICK)?;
        within("longest_fault", self.longest_fault, SHORTEST_FAULT..=LONGEST_TIME)?;
        interval("latency", self.latency)?;
        interval("disk", self.disk)?;

        for (fault, ppm) in &self.faults {
            rate(&format!("faults.{fault}"), *ppm)?;
        }
        rate("options.clock_jumps", self.options.clock_jumps)?;

        validate_load(&self.load)?;
        self.validate_configs()?;
        self.servers.as_ref().map_or(Ok(()), validate_servers)
    }

    fn validate_configs(&self) -> Result<(), PlanError> {
        // The simulator computes its own timeouts and numbers from these.
        within("knobs.election_timeout", self.knobs.election_timeout, 2..=LONGEST_ELECTION)?;
        within("knobs.session_window", self.knobs.session_window, 1..=LARGEST_COUNT)?;

        let draws = Draws::new(0, &[]);
        for id in self.node_ids() {
            let config = self.config(&draws, (id, 0), PastRuns::default());
            Node::new(config).map_err(PlanError::Config)?;
        }
        Ok(())
    }
}

impl fmt::Display for PlanError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OutOfRange { field, value, allowed } => write!(
                f,
                "plan.{field} is {value}, but must be between {} and {}",
                allowed.start(),
                allowed.end()
            ),
            Self::Config(error) => write!(f, "a node rejects plan.knobs or plan.options: {error}"),
        }
    }
}

impl std::error::Error for PlanError {}

fn validate_load(load: &Load) -> Result<(), PlanError> {
    interval("load.think", load.think)?;
    // Without pauses and timeouts, no time would pass.
    within("load.think[1]", load.think.1, 1..=LONGEST_TIME)?;
    within("load.timeout", load.timeout, 1..=LONGEST_TIME)?;

    rate("load.reads", load.reads)?;
    rate("load.bulk", load.bulk)?;
    rate("load.queues", load.queues)?;
    rate("load.records", load.records)?;
    rate("load.remote_maps", load.remote_maps)?;
    rate("load.sessionless", load.sessionless)?;
    rate("load.oversized", load.oversized)?;
    rate("load.outside_window", load.outside_window)?;
    rate("load.long_values", load.long_values)?;
    rate("load.quiet", load.quiet)?;
    rate("load.burst", load.burst)
}

fn validate_servers(servers: &ServerSetup) -> Result<(), PlanError> {
    within("servers.recovery_time", servers.recovery_time, 0..=LONGEST_TIME)?;

    let plan = &servers.deployment;
    within("servers.deployment.size", plan.size as u64, 1..=MOST_NODES)?;
    within("servers.deployment.max_servers", plan.max_servers as u64, 1..=MOST_NODES)?;

    let link = &plan.link;
    for (name, time) in [("round_trip", link.round_trip), ("jitter", link.jitter)] {
        let micros = u64::try_from(time.as_micros()).unwrap_or(u64::MAX);
        within(&format!("servers.deployment.link.{name}"), micros, 0..=LONGEST_TIME)?;
    }
    if let Some(speed) = link.bytes_per_second {
        within("servers.deployment.link.bytes_per_second", speed.into(), 1..=u32::MAX.into())?;
    }
    rate("servers.deployment.link.loss", link.loss)?;
    rate("servers.deployment.link.splits", link.splits)
}

fn interval(field: &str, (shortest, longest): (u64, u64)) -> Result<(), PlanError> {
    within(&format!("{field}[1]"), longest, 0..=LONGEST_TIME)?;
    within(&format!("{field}[0]"), shortest, 0..=longest)
}

fn rate(field: &str, ppm: u32) -> Result<(), PlanError> {
    within(field, ppm.into(), 0..=1_000_000)
}

fn within(field: &str, value: u64, allowed: RangeInclusive<u64>) -> Result<(), PlanError> {
    if allowed.contains(&value) {
        return Ok(());
    }
    Err(PlanError::OutOfRange { field: field.to_owned(), value, allowed })
}

const MOST_CLIENTS: u64 = 10_000;
/// The shortest jump of a clock, in microseconds. Other faults can be shorter.
const SHORTEST_FAULT: u64 = 50_000;

// These limits keep the sums and products of the simulator within 64 bits.

/// One day, in microseconds.
const LONGEST_TIME: u64 = 86_400_000_000;
/// In microseconds.
const LONGEST_TICK: u64 = 10_000_000;
/// In ticks.
const LONGEST_ELECTION: u64 = 100_000;
const LARGEST_COUNT: u64 = 1 << 48;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::setup::servers::ServerProfile;
    use crate::setup::{Profile, SIMPLIFICATIONS, Settings};

    #[test]
    fn drawn_and_simplified_plans_are_valid() {
        for seed in 0..100 {
            for scenario in ServerProfile::ALL {
                assert_eq!(scenario.plan(&Settings::new(), seed).validate(), Ok(()));
            }

            for profile in Profile::ALL {
                let nodes = (seed == 0).then_some(MOST_NODES);
                let mut plan = Plan::draw(&Settings { profile, nodes, ..Settings::new() }, seed);
                for simplify in SIMPLIFICATIONS {
                    assert_eq!(plan.validate(), Ok(()), "seed {seed} of {profile}");
                    simplify(&mut plan);
                }
            }
        }
    }
}
