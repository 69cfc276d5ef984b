//! Runs of many seeds, and the default swarm, which contains all profiles.

use super::programs::measure;
use super::run::{Simulated, simulate};
use crate::history::Tally;
use crate::setup::Plan;
use crate::setup::servers::ServerProfile;
use crate::simulation::{Report, Schedule, Simulation, Stopwatch, Swarm, SwarmReport};

/// Runs the seeds of a swarm, and passes the result of each seed to `done`. Without a scenario, it runs nodes.
pub fn observed_swarm(
    scenario: Option<ServerProfile>,
    swarm: &Swarm,
    stopwatch: &dyn Stopwatch,
    go_on: &(dyn Fn() -> bool + Sync),
    done: &(dyn Fn(&SwarmReport) + Sync),
) -> SwarmReport {
    swarm.run_each(go_on, &|seed| {
        let summary = match scenario {
            Some(scenario) => run_seed(scenario, swarm, seed, stopwatch),
            None if swarm.settings.has_real_servers => measure_seed(swarm, seed, stopwatch),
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

/// What the default swarm runs for one seed.
#[derive(Clone, Copy, Debug)]
struct Mixture {
    has_nodes: bool,
    servers: Option<ServerProfile>,
}

impl Mixture {
    /// Some seeds run no nodes, which makes up for the time that the servers take.
    fn of(seed: u64) -> Self {
        if seed % 3 == 2 {
            Self { has_nodes: seed % 9 != 8, servers: Some(ServerProfile::Deployments) }
        } else if seed % 12 == 1 {
            Self { has_nodes: true, servers: Some(ServerProfile::Clients) }
        } else if seed % 24 == 7 {
            Self { has_nodes: false, servers: Some(ServerProfile::Rights) }
        } else if seed % 24 == 19 {
            Self { has_nodes: false, servers: Some(ServerProfile::Evenings) }
        } else {
            Self { has_nodes: true, servers: None }
        }
    }
}

fn run_seed(
    scenario: ServerProfile,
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

fn measure_seed(swarm: &Swarm, seed: u64, stopwatch: &dyn Stopwatch) -> SwarmReport {
    let began = stopwatch.micros();
    let simulation = Simulation::new(seed).plan(Plan::of_measurement(&swarm.settings, seed));
    let (report, tally) = measure(simulation.clone());
    let wall = stopwatch.micros() - began;

    let command = swarm.settings.command_line(seed);
    SwarmReport::of_run(&report, &tally, wall, &command, || measure(simulation).0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_swarm_contains_every_profile() {
        let mixtures = Vec::from_iter((0..24).map(Mixture::of));
        for scenario in ServerProfile::ALL {
            assert!(mixtures.iter().any(|mixture| mixture.servers == Some(scenario)));
        }
        assert!(mixtures.iter().all(|mixture| mixture.has_nodes || mixture.servers.is_some()));
    }
}
