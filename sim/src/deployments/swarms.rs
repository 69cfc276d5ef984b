//! Runs of many seeds, and the default swarm, which contains all profiles.

use super::run::{Simulated, simulate};
use crate::history::Tally;
use crate::setup::servers::Scenario;
use crate::simulation::{Report, Schedule, SeedResult, Simulation, Stopwatch, Swarm, SwarmReport};

/// Runs the seeds of a swarm with whole servers. See [`Swarm::run`].
pub fn swarm(
    scenario: Scenario,
    swarm: &Swarm,
    stopwatch: &dyn Stopwatch,
    go_on: &(dyn Fn() -> bool + Sync),
    done: &(dyn Fn() + Sync),
) -> SwarmReport {
    observed_swarm(Some(scenario), swarm, stopwatch, go_on, &|_| done())
}

/// Like [`swarm`], but passes the result of each seed to `done`. Without a scenario, it runs nodes.
pub fn observed_swarm(
    scenario: Option<Scenario>,
    swarm: &Swarm,
    stopwatch: &dyn Stopwatch,
    go_on: &(dyn Fn() -> bool + Sync),
    done: &(dyn Fn(&SwarmReport) + Sync),
) -> SwarmReport {
    swarm.run_each(go_on, &|seed| {
        let summary = match scenario {
            Some(scenario) => run_seed(scenario, swarm, seed, stopwatch),
            None => swarm.run_seed(seed, stopwatch).1,
        };
        done(&summary);
        summary
    })
}

/// Runs the default swarm. `Mixture::of` selects the profiles of each seed.
pub fn mixed_swarm(
    all: &Swarm,
    stopwatch: &dyn Stopwatch,
    go_on: &(dyn Fn() -> bool + Sync),
    done: &(dyn Fn(&SwarmReport) + Sync),
) -> SwarmReport {
    all.run_each(go_on, &|seed| {
        let mixture = Mixture::of(seed);
        let mut report = if mixture.has_nodes {
            all.run_seed(seed, stopwatch).1
        } else {
            SwarmReport { seeds: 1, idle: 1, ..SwarmReport::default() }
        };

        if let Some(scenario) = mixture.servers {
            let servers = run_seed(scenario, all, seed, stopwatch);
            *report.traces.entry(seed).or_default() ^= servers.traces[&seed];
            report.repeated = report.repeated.max(servers.repeated);
            report.idle = report.idle.min(servers.idle);
            report.simulated += servers.simulated;
            report.failures.extend(servers.failures);
            report.nondeterministic.extend(servers.nondeterministic);
            report.unknown.extend(servers.unknown);
        }

        done(&report);
        report
    })
}

/// Returns the result of a swarm with only this run. Some seeds are run again, to compare their traces.
#[must_use]
pub fn summarize(report: &Report, tally: &Tally, wall: u64, command: &str) -> SwarmReport {
    let repeat = || simulate(Schedule::of(report).simulation(), false).report;
    SwarmReport::of_run(report, tally, wall, command, repeat)
}

impl Scenario {
    /// Returns the scenario of a failure in a [`mixed_swarm`], if it had one.
    #[must_use]
    pub fn of(failure: &SeedResult) -> Option<Self> {
        let is_named =
            |scenario: &Self| failure.command.split(' ').any(|word| word == scenario.name());
        Self::ALL.into_iter().find(is_named)
    }
}

/// What the default swarm runs for one seed.
#[derive(Clone, Copy, Debug)]
struct Mixture {
    has_nodes: bool,
    servers: Option<Scenario>,
}

impl Mixture {
    /// Some seeds run no nodes, which makes up for the time that the servers take.
    fn of(seed: u64) -> Self {
        if seed % 3 == 2 {
            Self { has_nodes: seed % 9 != 8, servers: Some(Scenario::Deployments) }
        } else if seed % 12 == 1 {
            Self { has_nodes: true, servers: Some(Scenario::Clients) }
        } else if seed % 24 == 7 {
            Self { has_nodes: false, servers: Some(Scenario::Rights) }
        } else {
            Self { has_nodes: true, servers: None }
        }
    }
}

fn run_seed(
    scenario: Scenario,
    swarm: &Swarm,
    seed: u64,
    stopwatch: &dyn Stopwatch,
) -> SwarmReport {
    let began = stopwatch.micros();
    let simulation = Simulation::new(seed).plan(scenario.plan(&swarm.settings, seed));
    let Simulated { report, tally, .. } = simulate(simulation, false);
    let wall = stopwatch.micros() - began;

    let command = scenario.command_line(&swarm.settings, seed);
    summarize(&report, &tally, wall, &command)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_swarm_contains_every_profile() {
        let mixtures = Vec::from_iter((0..24).map(Mixture::of));
        for scenario in Scenario::ALL {
            assert!(mixtures.iter().any(|mixture| mixture.servers == Some(scenario)));
        }
        assert!(mixtures.iter().all(|mixture| mixture.has_nodes || mixture.servers.is_some()));
    }
}
