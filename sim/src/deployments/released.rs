//! What the command of release 0.1.2 calls.

use std::time::Duration;

use super::run::{Simulated, simulate};
use super::swarms::observed_swarm;
use crate::observation::Violation;
use crate::setup::Settings;
use crate::setup::servers::ServerProfile;
use crate::simulation::{SeedResult, Simulation, Stopwatch, Swarm, SwarmReport};

/// The [profiles](ServerProfile) of that release. Its programs match on all variants, so none can be added.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scenario {
    Deployments,
    Clients,
    Rights,
}

/// The verdict and the trace of a seed.
#[derive(Debug)]
pub struct Run {
    pub violation: Option<Violation>,
    /// The notices of all servers, the faults, and the actions of the operator.
    pub trace: String,
    pub hash: u64,
    pub ended: Duration,
}

impl Scenario {
    pub const ALL: [Self; 3] = [Self::Deployments, Self::Clients, Self::Rights];

    /// Returns the name of its profile.
    #[must_use]
    pub const fn name(self) -> &'static str {
        self.profile().name()
    }

    /// Returns the scenario of a failure in a [`mixed_swarm`](super::mixed_swarm), if it had one.
    #[must_use]
    pub fn of(failure: &SeedResult) -> Option<Self> {
        let is_named =
            |scenario: &Self| failure.command.split(' ').any(|word| word == scenario.name());
        Self::ALL.into_iter().find(is_named)
    }

    const fn profile(self) -> ServerProfile {
        match self {
            Self::Deployments => ServerProfile::Deployments,
            Self::Clients => ServerProfile::Clients,
            Self::Rights => ServerProfile::Rights,
        }
    }
}

/// [Simulates](simulate) a seed with the default settings.
#[must_use]
pub fn run(scenario: Scenario, seed: u64, is_verbose: bool) -> Run {
    let simulation = Simulation::new(seed).plan(scenario.profile().plan(&Settings::new(), seed));
    let Simulated { report, trace, .. } = simulate(simulation, is_verbose);
    Run {
        violation: report.verdict.violation().cloned(),
        trace,
        hash: report.trace_hash,
        ended: Duration::from_micros(report.ended.at.micros()),
    }
}

/// Runs the seeds of a swarm with whole servers. See [`Swarm::run`].
pub fn swarm(
    scenario: Scenario,
    swarm: &Swarm,
    stopwatch: &dyn Stopwatch,
    go_on: &(dyn Fn() -> bool + Sync),
    done: &(dyn Fn() + Sync),
) -> SwarmReport {
    observed_swarm(Some(scenario.profile()), swarm, stopwatch, go_on, &|_| done())
}
