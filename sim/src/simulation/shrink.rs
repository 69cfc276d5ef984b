//! Finds a small run that fails like a large one.
//!
//! The search removes parts of the run as long as it still fails in the same way: first its end,
//! settings and whole kinds of faults, then all events of one node or client, then single events. It
//! removes all parts at once if it can, and otherwise as many as possible of each half. This is a
//! form of the delta debugging of Zeller and Hildebrandt (2002).
//!
//! A failure can depend on details that change with every removal, such as the time of a message.
//! The search therefore also tries other seeds, and more of them for shorter runs.
//!
//! It works for nodes and for whole servers. The events of the latter are faults and the actions of the
//! operator.

use std::fmt;

use hamok::internal::SortedSet;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use super::report::Report;
use super::runner::Simulation;
use super::schedule::Schedule;
use crate::checkers::invariants;
use crate::observation::{Invariant, Violation};
use crate::setup::{Plan, RandomEvent, SIMPLIFICATIONS, servers};

/// A small failing run. Returned by [`shrink`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Shrunk {
    /// The small run.
    pub report: Report,
    /// The size of the original run.
    pub before: RunSize,
    /// The size of the small run.
    pub after: RunSize,
    /// Whether the run needs each of its events to fail. False if the search was stopped.
    pub is_minimal: bool,
}

/// The size of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct RunSize {
    /// The number of faults.
    pub faults: usize,
    /// The number of operations of clients, or of actions of the operator of whole servers.
    pub operations: usize,
    /// The number of nodes.
    pub nodes: u64,
    /// The number of steps until the violation.
    pub steps: u64,
}

/// Searches for a smaller run that fails like `report`. Returns `None` if that run did not fail.
///
/// `run` executes a run with the same workload and checkers. The search stops when every event is
/// necessary, or after `steps` simulated steps. It is deterministic. The smaller run can have another
/// seed.
///
/// ```
/// use hamok_sim::searches::{SHRINK_STEPS, shrink};
/// use hamok_sim::{RunVerdict, Simulation};
///
/// let run = |simulation: Simulation| simulation.run_clients().0;
/// let report = run(Simulation::new(42));
/// let shrunk = shrink(&report, &run, SHRINK_STEPS);
/// assert_eq!(shrunk.is_some(), matches!(report.verdict, RunVerdict::Violated(_)));
/// ```
pub fn shrink(report: &Report, run: &dyn Fn(Simulation) -> Report, steps: u64) -> Option<Shrunk> {
    let mut search = Search::new(report, run, SearchLimits { steps, keeps_nodes: false })?;
    search.shrink();
    Some(search.finish(report))
}

/// Like [`shrink`], for the test of an application.
pub(crate) fn shrink_test(
    report: &Report,
    run: &dyn Fn(Simulation) -> Report,
    limits: SearchLimits,
) -> Option<Shrunk> {
    let mut search = Search::new(report, run, limits)?;
    search.remove_most_events();
    search.shrink();

    // After a change of the application, a replay must not pass only because it ends early.
    if !has_reached_limit(&search.best) {
        search.best.plan.steps = report.plan.steps;
    }
    Some(search.finish(report))
}

/// What a search may do.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SearchLimits {
    /// The number of steps that it may simulate.
    pub(crate) steps: u64,
    /// Whether the number of founders must remain, because the test may rely on it.
    pub(crate) keeps_nodes: bool,
}

struct Search<'a> {
    run: &'a dyn Fn(Simulation) -> Report,
    failure: Failure,
    /// Whether a run with this failure may end at its maximum number of steps.
    may_be_cut: bool,
    keeps_nodes: bool,
    keeps_operations: bool,
    /// The smallest failing run so far.
    best: Report,
    /// The number of steps that may still be simulated.
    steps: u64,
    /// The hashes of the runs that were tried and not kept.
    rejected: SortedSet<u64>,
}

/// What failures of the same kind have in common.
#[derive(Debug, PartialEq, Eq)]
struct Failure {
    invariant: Invariant,
    /// The first words of the violation, without names and numbers. After a panic, this includes the
    /// line of code.
    words: Vec<String>,
}

/// Removes something from a run.
type Removal = Box<dyn Fn(&mut Schedule)>;

/// Whether two events belong to the same group.
type Relation = fn(&RandomEvent, &RandomEvent) -> bool;

impl<'a> Search<'a> {
    fn new(
        report: &Report,
        run: &'a dyn Fn(Simulation) -> Report,
        limits: SearchLimits,
    ) -> Option<Self> {
        let failure = Failure::of(report)?;
        // Other checks at the end of a run may require that it was not cut short.
        let may_be_cut = has_reached_limit(report) || invariants().contains(&failure.invariant);
        let SearchLimits { steps, keeps_nodes } = limits;
        Some(Self {
            run,
            failure,
            may_be_cut,
            keeps_nodes,
            keeps_operations: false,
            best: report.clone(),
            steps,
            rejected: SortedSet::new(),
        })
    }

    fn finish(self, original: &Report) -> Shrunk {
        let after = RunSize::of(&self.best);
        Shrunk {
            report: self.best,
            before: RunSize::of(original),
            after,
            is_minimal: self.steps > 0,
        }
    }

    /// Takes the largest gains first. The bug of an application rarely depends on a setting, or on more than a few
    /// faults, and each attempt with another setting costs a whole run.
    fn remove_most_events(&mut self) {
        self.limit_steps();
        self.keeps_operations = self.requires_load();
        let empty = Schedule { events: Some(Vec::new()), ..Schedule::of(&self.best) };
        if !self.keeps_operations && self.try_run(empty) {
            return;
        }

        if self.best.plan.servers.is_none() {
            self.remove_frequent_faults();
        }
    }

    /// Returns whether the final check also fails for lack of operations, which would be another failure.
    fn requires_load(&mut self) -> bool {
        let mut operations = self.best.events.clone();
        operations.retain(RandomEvent::is_operation);
        if self.failure.invariant.code != UNFINISHED || operations.is_empty() {
            return false;
        }

        let idle = self.execute(&Schedule { events: Some(Vec::new()), ..Schedule::of(&self.best) });
        if Failure::of(&idle).as_ref() != Some(&self.failure) {
            return false;
        }
        let needs_faults =
            !self.try_run(Schedule { events: Some(operations), ..Schedule::of(&self.best) });
        needs_faults || first_line(&idle) != first_line(&self.best)
    }

    /// Switches off the faults that occur often, such as those of single messages. That changes the time of everything
    /// else, so the failure needs several seeds to occur again.
    fn remove_frequent_faults(&mut self) {
        let mut schedule = Schedule { events: None, ..Schedule::of(&self.best) };
        for (fault, rate) in &mut schedule.plan.faults {
            let events = self.best.events.iter().filter(|event| event.stream == fault.stream());
            if events.count() >= FREQUENT {
                *rate = 0;
            }
        }
        if schedule.plan == self.best.plan {
            return;
        }

        let reserve = self.steps / 2;
        for number in 0..SEEDS_WITHOUT_FREQUENT {
            let seed = schedule.seed.wrapping_add(number);
            if self.steps < reserve || self.try_run(Schedule { seed, ..schedule.clone() }) {
                return;
            }
        }
    }

    /// The events that the bug of an application needs are close in time, so halving all events finds them soonest.
    /// The plan stays, since a test may rely on its number of servers and on its duration.
    fn shrink_application(&mut self) {
        self.choose_events();
        loop {
            let before = self.best.events.len();
            self.remove_events(|a, b| a == b, false);
            if self.best.events.len() == before {
                return;
            }
        }
    }

    fn shrink(&mut self) {
        self.limit_steps();
        if self.best.plan.needs_application() {
            return self.shrink_application();
        }

        // Servers draw from one generator, so another plan or seed changes all their faults, and a rare
        // failure is lost. Omitting events changes less.
        if self.best.plan.servers.is_some() {
            self.thin_out_events(false);
        }

        loop {
            let before = Schedule::of(&self.best);
            self.shorten();
            self.remove(&settings(&self.best.plan), true);
            self.thin_out_events(true);
            if self.steps == 0 || Schedule::of(&self.best) == before {
                return;
            }
        }
    }

    /// Searches for a run that fails in half of the steps.
    fn shorten(&mut self) {
        let mut tried = 0;
        while tried < SEEDS_TO_SHORTEN && self.steps > 0 && self.best.ended.step > 1 {
            let mut run = Schedule::of(&self.best);
            run.plan.steps = Some(self.best.ended.step / 2);
            run.seed = run.seed.wrapping_add(tried);
            tried = if self.try_run(run) { 0 } else { tried + 1 };
        }
    }

    /// Removes whole kinds of events, then those of one node or client, and then single ones.
    fn thin_out_events(&mut self, other_seeds: bool) {
        self.choose_events();
        self.remove_events(|a, b| a.stream == b.stream, other_seeds);
        self.remove_events(|a, b| (a.stream, a.a) == (b.stream, b.a), other_seeds);
        self.remove_events(|a, b| a == b, false);
    }

    /// Replaces chance by the events that have happened, so that each can be removed.
    fn choose_events(&mut self) {
        if !self.best.has_chosen_events {
            let events = Some(self.best.events.clone());
            self.try_run(Schedule { events, ..Schedule::of(&self.best) });
        }
    }

    /// Removes as many groups of events as possible.
    fn remove_events(&mut self, is_same: Relation, other_seeds: bool) {
        let mut groups: Vec<RandomEvent> = Vec::new();
        for event in &self.best.events {
            let is_kept = self.keeps_operations && event.is_operation();
            if !is_kept && !groups.iter().any(|other| is_same(other, event)) {
                groups.push(*event);
            }
        }
        let removal = |first| without_events(move |event| is_same(&first, event));
        self.remove(&groups.into_iter().map(removal).collect::<Vec<Removal>>(), other_seeds);
    }

    /// Removes all of these parts, or otherwise as many as possible of each half.
    fn remove(&mut self, parts: &[Removal], other_seeds: bool) {
        let before = Schedule::of(&self.best);
        let mut smaller = before.clone();
        parts.iter().for_each(|remove| remove(&mut smaller));
        if smaller == before || self.steps == 0 {
            return;
        }
        let seeds = (STEPS_OF_SEEDS / self.best.ended.step.max(1)).clamp(2, 16);
        let is_removed = (0..if other_seeds { seeds } else { 1 }).any(|number| {
            let seed = smaller.seed.wrapping_add(number);
            self.try_run(Schedule { seed, ..smaller.clone() })
        });
        if !is_removed && parts.len() > 1 {
            let (first, second) = parts.split_at(parts.len() / 2);
            self.remove(first, other_seeds);
            self.remove(second, other_seeds);
        }
    }

    /// Executes a run, and keeps it if it fails in the same way and is not larger. Returns whether
    /// it does.
    fn try_run(&mut self, schedule: Schedule) -> bool {
        let schedule = Schedule { result: None, ..schedule };
        let hash = xxh3_64(&schedule.to_json());
        let is_forbidden = self.keeps_nodes && schedule.plan.nodes != self.best.plan.nodes;
        if self.steps == 0 || is_forbidden || self.rejected.contains(&hash) {
            return false;
        }
        let report = self.execute(&schedule);
        let is_kept = Failure::of(&report).as_ref() == Some(&self.failure)
            && report.events.len() <= self.most_events(&report.plan)
            && (self.may_be_cut || !has_reached_limit(&report));
        if is_kept {
            self.best = report;
            self.limit_steps();
        } else {
            self.rejected.insert(hash);
        }
        is_kept
    }

    fn execute(&mut self, schedule: &Schedule) -> Report {
        let report = (self.run)(schedule.simulation());
        self.steps = self.steps.saturating_sub(report.ended.step + STEPS_OF_START);
        report
    }

    /// Returns the maximum number of events in a run with this plan. A smaller group makes up for
    /// some more events.
    fn most_events(&self, plan: &Plan) -> usize {
        let events = self.best.events.len();
        let is_smaller = plan.node_ids().count() < self.best.plan.node_ids().count();
        if is_smaller { events + events / 2 } else { events }
    }

    /// Lets runs without the failure end soon.
    fn limit_steps(&mut self) {
        // A run that has reached its limit may have failed because of it.
        if !has_reached_limit(&self.best) {
            let limit = self.best.plan.steps.unwrap_or(u64::MAX);
            self.best.plan.steps = Some(limit.min(2 * self.best.ended.step));
        }
    }
}

/// Returns whether a run has ended at its maximum number of steps.
fn has_reached_limit(report: &Report) -> bool {
    report.plan.steps.is_some_and(|limit| report.ended.step >= limit)
}

fn first_line(report: &Report) -> Option<&str> {
    report.verdict.violation()?.text.lines().next()
}

fn without_events(is_removed: impl Fn(&RandomEvent) -> bool + 'static) -> Removal {
    Box::new(move |run| {
        if let Some(events) = &mut run.events {
            events.retain(|event| !is_removed(event));
        }
    })
}

/// Returns what can be simpler in a plan, and the faults that can be removed from it.
fn settings(plan: &Plan) -> Vec<Removal> {
    if plan.servers.is_some() {
        return servers::SIMPLIFICATIONS.into_iter().map(simpler_deployment).collect();
    }

    let simpler =
        SIMPLIFICATIONS.map(|simplify| -> Removal { Box::new(move |run| simplify(&mut run.plan)) });
    let faults = plan.faults.iter().filter(|(_, rate)| **rate > 0);
    let without = faults.map(|(&fault, _)| -> Removal {
        Box::new(move |run| _ = run.plan.faults.insert(fault, 0))
    });
    simpler.into_iter().chain(without).collect()
}

fn simpler_deployment(simplify: fn(&mut servers::Plan)) -> Removal {
    Box::new(move |run| {
        let mut servers = run.plan.servers.expect("the run has whole servers");
        simplify(&mut servers.deployment);
        run.plan.set_servers(servers);
    })
}

impl Failure {
    fn of(report: &Report) -> Option<Self> {
        let Violation { invariant, text, .. } = report.verdict.violation()?;
        // The errors of final checks have no line of code, so all their words count.
        let (text, count) = match invariant.code {
            UNFINISHED => (first_line(report).unwrap_or_default(), usize::MAX),
            _ => (text.as_str(), FIRST_WORDS),
        };

        let words = text.split_whitespace().map(|word| word.trim_end_matches([',', ';', ':']));
        let is_stable =
            |word: &&str| word.chars().all(char::is_alphabetic) || word.contains(".rs:");
        let words = words.filter(is_stable).take(count);
        Some(Self { invariant: *invariant, words: words.map(str::to_owned).collect() })
    }
}

impl RunSize {
    fn of(report: &Report) -> Self {
        let operations = report.events.iter().filter(|event| event.is_operation()).count();
        Self {
            faults: report.events.len() - operations,
            operations,
            nodes: report.plan.nodes + report.plan.spares,
            steps: report.ended.step,
        }
    }
}

/// Shows how much smaller the run is.
impl fmt::Display for Shrunk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { before, after, .. } = self;
        write!(
            f,
            "{} faults → {}, {} operations → {}, {} nodes → {}, {} steps → {}",
            before.faults,
            after.faults,
            before.operations,
            after.operations,
            before.nodes,
            after.nodes,
            before.steps,
            after.steps,
        )
    }
}

/// The number of words by which failures of one invariant are distinguished.
const FIRST_WORDS: usize = 4;
/// The code of the rule that an application finishes its work.
const UNFINISHED: &str = "AF";
/// The number of seeds with which a run is tried without its frequent faults.
const SEEDS_WITHOUT_FREQUENT: u64 = 24;
/// A kind of fault is frequent if a run has so many of it.
const FREQUENT: usize = 10;
/// The number of seeds with which a run is tried in half of its steps.
const SEEDS_TO_SHORTEN: u64 = 8;
/// The number of steps in which several seeds are tried without a part.
const STEPS_OF_SEEDS: u64 = 5_000;
/// The start of a run takes as long as this number of steps.
const STEPS_OF_START: u64 = 100;
/// The number of steps that a search for a smaller run usually simulates at most. They take about
/// ten seconds.
pub const SHRINK_STEPS: u64 = 1_000_000;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::setup::Settings;
    use crate::setup::servers::{Seeds, ServerProfile};
    use crate::simulation::RunVerdict;

    #[test]
    fn a_deployment_becomes_as_simple_as_its_failure_allows() {
        let mut settings = Settings::new();
        settings.steps = Some(1);
        let (template, _) = Simulation::new(0).settings(settings).run_clients();
        let fails_with_two_servers = |simulation: Simulation| {
            let plan = simulation.complete_plan();
            let violation = Invariant::NO_PANIC.violated(None, "two servers");
            let verdict =
                if plan.nodes >= 2 { RunVerdict::Violated(violation) } else { RunVerdict::Passed };
            Report { plan, verdict, events: Vec::new(), ..template.clone() }
        };
        let mut plans = (0..).map(|seed| ServerProfile::Deployments.plan(&Settings::new(), seed));
        let large = plans.find(|plan| plan.nodes == 5).expect("the seeds do not end");
        let report = fails_with_two_servers(Simulation::new(0).plan(large));

        let shrunk = shrink(&report, &fails_with_two_servers, SHRINK_STEPS).expect("it fails");

        let plan = shrunk.report.plan.servers.expect("it still has servers").deployment;
        assert_eq!((shrunk.after.nodes, plan.size, plan.max_servers), (2, 2, 2));
        assert_eq!((plan.seeds, plan.link.loss, plan.is_game), (Seeds::All, 0, false));
    }
}
