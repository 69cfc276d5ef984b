//! Executes a random run of whole servers.

use std::time::Duration;

use super::deployment::Deployment;
use super::report::common_invariants;
use super::world::World;
use super::{calm, checks, clients};
use crate::history::{History, Tally};
use crate::observation::{Invariant, Violation};
use crate::setup::servers::{Plan, Scenario, ServerSetup};
use crate::setup::{Settings, Stream};
use crate::simulation::{Report, Simulation};
use crate::world::catch_panic;

/// The verdict and the trace of a seed.
#[derive(Debug)]
pub struct Run {
    pub violation: Option<Violation>,
    /// The notices of all servers, the faults, and the actions of the operator.
    pub trace: String,
    pub hash: u64,
    pub ended: Duration,
}

/// All results of a random run.
#[derive(Debug)]
pub struct Simulated {
    pub report: Report,
    /// The recorded calls in the first group that got any.
    pub history: History,
    /// The outcomes of the recorded calls in all groups.
    pub tally: Tally,
    /// The notices of all servers, the faults, and the actions of the operator.
    pub trace: String,
}

/// [Simulates](simulate) a seed with the default settings.
#[must_use]
pub fn run(scenario: Scenario, seed: u64, is_verbose: bool) -> Run {
    let simulation = Simulation::new(seed).plan(scenario.plan(&Settings::new(), seed));
    let Simulated { report, trace, .. } = simulate(simulation, is_verbose);
    Run {
        violation: report.verdict.violation().cloned(),
        trace,
        hash: report.trace_hash,
        ended: Duration::from_micros(report.ended.at.micros()),
    }
}

/// Executes a run. With `is_verbose`, the trace also contains the events of all nodes and each notice.
///
/// # Panics
/// If the plan of the run is not that of a [`Scenario`].
#[must_use]
pub fn simulate(simulation: Simulation, is_verbose: bool) -> Simulated {
    let plan = simulation.complete_plan();
    let setup = plan.servers.expect("the run has whole servers");
    let scenario = setup.scenario.expect("only its test can run an application");

    let mut world = World::of(&simulation, &plan);
    world.is_verbose = is_verbose;

    let result = catch_panic(|| run_script(&mut world, scenario, setup));
    let verdict = world.verdict(result);

    let report = world.take_report(simulation, plan, verdict, invariants(scenario));
    Simulated {
        report,
        history: world.calls.first_history(),
        tally: world.calls.tally(),
        trace: std::mem::take(&mut world.trace),
    }
}

/// Returns the invariants of a scenario: those of its nodes, and then its own.
#[must_use]
pub fn invariants(scenario: Scenario) -> Vec<Invariant> {
    let has_clients = scenario != Scenario::Deployments;
    let mut invariants = common_invariants(has_clients);
    if has_clients {
        invariants.extend(clients::RULES_OF_CLIENTS);
    } else {
        invariants.extend(checks::RULES_OF_DEPLOYMENTS);
        invariants.push(super::application::EXACT);
        invariants.push(calm::DRILLS);
    }
    if scenario == Scenario::Rights {
        invariants.extend(clients::RULES_OF_RIGHTS);
    }
    invariants
}

fn run_script(world: &mut World, scenario: Scenario, setup: ServerSetup) {
    // The script continues with the generator that has drawn the plan, even if the plan was simplified since.
    let mut rng = world.draws.rng(Stream::Plan, 0, 0);
    Plan::draw(&mut rng);

    let recovery_time = Duration::from_micros(setup.recovery_time);
    match scenario {
        Scenario::Deployments => {
            Deployment::new(world, rng, setup.deployment, recovery_time).run();
            calm::perform_drills(world);
        }
        Scenario::Clients | Scenario::Rights => clients::run(world, rng, setup),
    }
}
