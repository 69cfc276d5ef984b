//! Executes a random run of whole servers.

use std::time::Duration;

use super::deployment::Deployment;
use super::report::common_invariants;
use super::world::World;
use super::{checks, clients, evenings, neighbours, operations, programs};
use crate::history::{History, Tally};
use crate::observation::Invariant;
use crate::setup::Stream;
use crate::setup::servers::{Plan, ServerProfile, ServerSetup};
use crate::simulation::{Report, Simulation};
use crate::world::catch_panic;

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

/// Executes a run. With `is_verbose`, the trace also contains the events of all nodes and each notice.
///
/// # Panics
/// If the plan of the run is not that of a [`ServerProfile`].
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
pub fn invariants(scenario: ServerProfile) -> Vec<Invariant> {
    let has_clients = scenario.has_clients();
    let mut invariants = common_invariants(has_clients);
    if has_clients {
        invariants.extend(clients::RULES_OF_CLIENTS);
    } else if scenario == ServerProfile::Evenings {
        invariants.extend(evenings::RULES_OF_EVENINGS);
    } else {
        invariants.extend(checks::RULES_OF_DEPLOYMENTS);
        invariants.extend(programs::RULES_OF_CONTESTS);
        invariants.extend([programs::WRITTEN, operations::OPERATED]);
    }
    if scenario != ServerProfile::Evenings {
        invariants.extend(neighbours::RULES_OF_NEIGHBOURS);
        invariants.extend(programs::RULES_OF_PROMISES);
    }
    if scenario == ServerProfile::Rights {
        invariants.extend(clients::RULES_OF_RIGHTS);
    }
    invariants
}

fn run_script(world: &mut World, scenario: ServerProfile, setup: ServerSetup) {
    // The script continues with the generator that has drawn the plan, even if the plan was simplified since.
    let mut rng = world.draws.rng(Stream::Plan, 0, 0);
    Plan::draw(&mut rng);

    let recovery_time = Duration::from_micros(setup.recovery_time);
    match scenario {
        ServerProfile::Deployments => {
            Deployment::new(world, rng, setup.deployment, recovery_time).run();
        }
        ServerProfile::Clients | ServerProfile::Rights => clients::run(world, rng, setup),
        ServerProfile::Evenings => evenings::run(world, rng, setup),
    }
}
