//! Creates the world of a [`Simulation`], and reports its run like a run of nodes.

use std::collections::BTreeMap;
use std::hash::Hasher;

use super::drawing::Drawing;
use super::world::{Interruption, World};
use super::{checks, contract};
use crate::checkers::{ServerGroup, for_servers};
use crate::coverage::{Coverage, Usage};
use crate::history::Timeline;
use crate::observation::Invariant;
use crate::setup::{Draws, Plan};
use crate::simulation::{Report, RunVerdict, Simulation};
use crate::world::catch_panic;

impl World {
    pub(super) fn of(simulation: &Simulation, plan: &Plan) -> Self {
        let mut draws = Draws::new(simulation.seed, &simulation.overrides);
        if let Some(events) = &simulation.events {
            draws.choose(events);
        }

        let mut world = Self::with_draws(draws);
        world.step_limit = plan.steps;
        world.audit.unchecked = plan.unchecked.clone();
        world.drawing = simulation.records_steps.then(Drawing::default);
        world
    }

    /// Returns the verdict after a script has returned or panicked.
    pub(super) fn verdict(&mut self, mut result: Result<(), String>) -> RunVerdict {
        let is_cut = matches!(self.interruption, Some(Interruption::StepLimit));
        if result.is_ok() || is_cut {
            self.interruption = None;
            result = catch_panic(|| self.finish());
        }

        match (self.interruption.take(), result) {
            (Some(Interruption::Violated(violation)), _) => RunVerdict::Violated(violation),
            (Some(Interruption::StepLimit | Interruption::Unchecked), _) | (None, Ok(())) => {
                RunVerdict::Passed
            }
            (None, Err(panic)) => RunVerdict::Violated(Invariant::NO_PANIC.violated(None, panic)),
        }
    }

    pub(super) fn take_report(
        &mut self,
        simulation: Simulation,
        plan: Plan,
        verdict: RunVerdict,
        mut invariants: Vec<Invariant>,
    ) -> Report {
        let ended = self.moment();
        let recording =
            self.drawing.take().map(|drawing| drawing.finish(verdict.violation(), ended));
        invariants.retain(|invariant| !plan.unchecked.contains(invariant.code));

        Report {
            seed: simulation.seed,
            plan,
            overrides: simulation.overrides,
            events: self.draws.take_events(),
            has_chosen_events: simulation.events.is_some(),
            decisions: Vec::new(),
            verdict,
            ended,
            trace_hash: self.hash.finish(),
            counts: self.counts.clone(),
            coverage: Coverage::default(),
            usage: Usage::default(),
            situations: BTreeMap::new(),
            invariants,
            recording: recording.unwrap_or_default(),
            timeline: Timeline::of(&self.calls.events_from(0)),
            work: None,
        }
    }
}

/// Returns the invariants that every run of whole servers checks.
pub(super) fn common_invariants(has_clients: bool) -> Vec<Invariant> {
    let checkers = for_servers(ServerGroup { is_recovered: false, has_clients });
    let mut invariants = Vec::from_iter(checkers.iter().map(|checker| checker.invariant()));

    invariants.extend(checks::RULES_OF_SERVERS);
    invariants.push(contract::CONTRACT);
    invariants
}
