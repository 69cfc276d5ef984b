//! Executes a random run of whole servers, and reports it like a run of nodes.

use std::hash::Hasher;
use std::time::Duration;

use super::deployment::Deployment;
use super::drawing::Drawing;
use super::world::{Interruption, World};
use super::{calm, checks, clients, contract};
use crate::checkers::{ServerGroup, for_servers};
use crate::coverage::{Coverage, Usage};
use crate::history::{History, Tally};
use crate::observation::{Invariant, Violation};
use crate::setup::servers::{Plan, Scenario, ServerSetup};
use crate::setup::{Draws, Settings, Stream};
use crate::simulation::{Report, RunVerdict, Simulation};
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

    let mut draws = Draws::new(simulation.seed, &simulation.overrides);
    if let Some(events) = &simulation.events {
        draws.choose(events);
    }
    let mut world = World::with_draws(draws);
    world.is_verbose = is_verbose;
    world.step_limit = plan.steps;
    world.audit.unchecked = plan.unchecked.clone();
    world.drawing = simulation.records_steps.then(Drawing::default);

    let verdict = execute(&mut world, setup);

    let ended = world.moment();
    let recording = world.drawing.take().map(|drawing| drawing.finish(verdict.violation(), ended));
    let mut invariants = invariants(setup.scenario);
    invariants.retain(|invariant| !plan.unchecked.contains(invariant.code));
    let report = Report {
        seed: simulation.seed,
        plan,
        overrides: simulation.overrides,
        events: world.draws.take_events(),
        has_chosen_events: simulation.events.is_some(),
        decisions: Vec::new(),
        verdict,
        ended,
        trace_hash: world.hash.finish(),
        counts: world.counts.clone(),
        coverage: Coverage::default(),
        usage: Usage::default(),
        invariants,
        recording: recording.unwrap_or_default(),
    };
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
    let checkers = for_servers(ServerGroup { is_recovered: false, has_clients });
    let mut invariants = Vec::from_iter(checkers.iter().map(|checker| checker.invariant()));

    invariants.extend(checks::RULES_OF_SERVERS);
    invariants.push(contract::CONTRACT);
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

fn execute(world: &mut World, setup: ServerSetup) -> RunVerdict {
    let mut result = catch_panic(|| run_script(world, setup));

    let is_cut = matches!(world.interruption, Some(Interruption::StepLimit));
    if result.is_ok() || is_cut {
        world.interruption = None;
        result = catch_panic(|| world.finish());
    }

    match (world.interruption.take(), result) {
        (Some(Interruption::Violated(violation)), _) => RunVerdict::Violated(violation),
        (Some(Interruption::StepLimit | Interruption::Unchecked), _) | (None, Ok(())) => {
            RunVerdict::Passed
        }
        (None, Err(panic)) => RunVerdict::Violated(Invariant::NO_PANIC.violated(None, panic)),
    }
}

fn run_script(world: &mut World, setup: ServerSetup) {
    // The script continues with the generator that has drawn the plan, even if the plan was simplified since.
    let mut rng = world.draws.rng(Stream::Plan, 0, 0);
    Plan::draw(&mut rng);

    let recovery_time = Duration::from_micros(setup.recovery_time);
    match setup.scenario {
        Scenario::Deployments => {
            Deployment::new(world, rng, setup.deployment, recovery_time).run();
            calm::perform_drills(world);
        }
        Scenario::Clients | Scenario::Rights => clients::run(world, rng, setup),
    }
}
