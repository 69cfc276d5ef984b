//! Runs of many seeds, and the default swarm, which contains all profiles.

use std::collections::BTreeMap;

use super::run::{Simulated, simulate};
use crate::checkers::same_trace;
use crate::setup::servers::Scenario;
use crate::simulation::{
    Report, Schedule, SeedResult, Simulation, Stopwatch, Swarm, SwarmReport, is_repeated,
};

/// Runs the seeds of a swarm with whole servers. See [`Swarm::run`].
pub fn swarm(
    scenario: Scenario,
    swarm: &Swarm,
    stopwatch: &dyn Stopwatch,
    go_on: &(dyn Fn() -> bool + Sync),
    done: &(dyn Fn() + Sync),
) -> SwarmReport {
    observed_swarm(scenario, swarm, stopwatch, go_on, &|_| done())
}

/// Like [`swarm`], but passes the result of each seed to `done`.
pub fn observed_swarm(
    scenario: Scenario,
    swarm: &Swarm,
    stopwatch: &dyn Stopwatch,
    go_on: &(dyn Fn() -> bool + Sync),
    done: &(dyn Fn(&SwarmReport) + Sync),
) -> SwarmReport {
    swarm.run_each(go_on, &|seed| {
        let summary = run_seed(scenario, swarm, seed, stopwatch);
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
        let one = Swarm { seeds: seed..seed + 1, shard: (0, 1), ..all.clone() };
        let mut report = one.run(stopwatch, &|| mixture.has_nodes, &|_| {});
        report.seeds = 1;

        if let Some(scenario) = mixture.servers {
            let servers = run_seed(scenario, all, seed, stopwatch);
            *report.traces.entry(seed).or_default() ^= servers.traces[&seed];
            report.repeated = report.repeated.max(servers.repeated);
            report.simulated += servers.simulated;
            report.failures.extend(servers.failures);
            report.nondeterministic.extend(servers.nondeterministic);
        }

        done(&report);
        report
    })
}

/// Returns the result of a swarm with only this run. Some seeds are run again, to compare their traces.
#[must_use]
pub fn summarize(report: &Report, wall: u64, command: &str) -> SwarmReport {
    let seed = report.seed;
    let violation = report.verdict.violation();
    let code = violation.map(|violation| violation.invariant.code);
    let result = |text| SeedResult { seed, wall, code, text, command: command.to_owned() };

    let mut summary = SwarmReport {
        seeds: 1,
        simulated: report.ended.at.micros(),
        counts: report.counts.clone(),
        traces: BTreeMap::from([(seed, report.trace_hash)]),
        slowest: vec![result(String::new())],
        ..SwarmReport::default()
    };
    if let Some(violation) = violation {
        summary.failures.push(result(format!("{violation} ({})", report.ended)));
    }

    if is_repeated(seed) {
        summary.repeated = 1;
        let second = simulate(Schedule::of(report).simulation(), false).report;
        if let Err(violation) = same_trace(report.trace_hash, second.trace_hash) {
            summary.nondeterministic.push(result(violation.to_string()));
        }
    }
    summary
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
    SwarmReport { tally, ..summarize(&report, wall, &command) }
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
