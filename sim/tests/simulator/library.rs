//! The public interface: schedules, overrides, custom checkers and custom workloads.

use hamok::embedding::{Output, Reply};
use hamok::events::Event;
use hamok::{Map, NodeId};
use hamok_sim::searches::{
    Override, Plan, SHRINK_STEPS, Schedule, Stopwatch, Stream, Swarm, shrink,
};
use hamok_sim::workloads::{Checker, Clients, Cluster, Context, Invariant, Step, Workload};
use hamok_sim::{Fault, Profile, Report, RunVerdict, Settings, SimTime, Simulation, Violation};

#[test]
fn a_storm_contains_every_fault() {
    let mut counts = hamok_sim::searches::Counts::default();
    for seed in 0..12 {
        let (report, _) = Simulation::new(seed).profile(Profile::Storm).nodes(5).run_clients();
        counts += &report.counts;
    }
    let missing: Vec<Fault> =
        Fault::ALL.into_iter().filter(|fault| !counts.faults.contains_key(fault)).collect();
    assert_eq!(missing, [Fault::Forge], "only hostile runs forge messages");
    let counted = [
        counts.snapshots_taken,
        counts.snapshots_installed,
        counts.admissions,
        counts.removals,
        counts.promotions,
        counts.transfers_started,
        counts.versions_raised,
    ];
    assert!(counted.iter().all(|&count| count > 0), "{counts:?}");
}

#[test]
fn a_schedule_repeats_the_run() {
    let (report, _) = Simulation::new(21).run_clients();
    let mut file = Vec::new();
    Schedule::of(&report).write(&mut file).expect("memory is writable");
    let schedule = Schedule::read(file.as_slice()).expect("it was just written");
    let (again, _) = schedule.simulation().run_clients();
    assert_eq!(again.trace_hash, report.trace_hash);
    assert_eq!(
        format!("{:016x}", again.trace_hash),
        schedule.result.expect("the run was executed").trace
    );
}

#[test]
fn a_recording_does_not_change_the_run() {
    for seed in 0..4 {
        let run = || Simulation::new(seed).profile(Profile::Storm);
        let (recorded, _) = run().record_steps().run_clients();
        assert_eq!(recorded.trace_hash, run().run_clients().0.trace_hash, "seed {seed}");
    }
}

#[test]
fn an_invalid_schedule_is_an_error() {
    for text in ["", "{}", "[1]", r#"{"format":"hamok-sim schedule","version":999}"#] {
        assert!(Schedule::read(text.as_bytes()).is_err(), "{text:?}");
    }
}

#[test]
fn the_recorded_decisions_determine_the_run() {
    let schedule = Schedule::new(21, Plan::draw(&Settings::new(), 21));
    let (report, _) = schedule.simulation().record_decisions().run_clients();
    assert!(schedule.result.is_none() && !report.decisions.is_empty());
    let other_seed = Simulation::new(22).plan(report.plan).overrides(report.decisions);
    assert_eq!(other_seed.run_clients().0.trace_hash, report.trace_hash);
}

#[test]
fn an_override_prevents_one_fault() {
    let calm = || Simulation::new(5).profile(Profile::Calm).nodes(3).time(SimTime::from_secs(10));
    let crash = |simulation: Simulation| simulation.fault(Fault::CrashLeader, 1_000_000);
    let (with, _) = crash(calm()).run_clients();
    assert!(with.counts.faults.contains_key(&Fault::CrashLeader), "{with}");
    let never = |node| Override { stream: Stream::CrashLeader, a: node, b: 1, value: 999_999 };
    let overrides = vec![never(1), never(2), never(3)];
    let lower = |simulation: Simulation| simulation.fault(Fault::CrashLeader, 999_999);
    let (without, _) = lower(calm()).overrides(overrides).run_clients();
    assert!(!without.counts.faults.contains_key(&Fault::CrashLeader), "{without}");
}

/// Reports the first leader as a violation.
struct NoLeader;

const NO_LEADER: Invariant = Invariant::new("XX", "there is never a leader");

impl Checker for NoLeader {
    fn invariant(&self) -> Invariant {
        NO_LEADER
    }

    fn on_step(&mut self, _: &Cluster<'_>, step: &Step<'_>) -> Result<(), Violation> {
        match step.after.leader {
            None => Ok(()),
            Some(leader) => Err(NO_LEADER.violated(Some(leader), "it leads")),
        }
    }
}

#[test]
fn a_violation_ends_the_run() {
    let checkers: Vec<Box<dyn Checker>> = vec![Box::new(NoLeader)];
    let report =
        Simulation::new(3).profile(Profile::Calm).run_checked(&mut Clients::new(), checkers);
    let RunVerdict::Violated(violation) = &report.verdict else { panic!("{report}") };
    assert_eq!((violation.invariant, report.counts.elections), (NO_LEADER, 1));
    assert!(report.ended.at < SimTime::from_secs(10), "{report}");
}

/// Reports a change of a collection under another leader than the first one as a violation.
#[derive(Default)]
struct OneLeader {
    first: Option<NodeId>,
}

const ONE_LEADER: Invariant = Invariant::new("OL", "one leader makes all changes");

impl Checker for OneLeader {
    fn invariant(&self) -> Invariant {
        ONE_LEADER
    }

    fn on_step(&mut self, _: &Cluster<'_>, step: &Step<'_>) -> Result<(), Violation> {
        let is_change = |output: &Output| matches!(output, Output::Event(Event::Changed(_)));
        let Some(leader) = step.after.leader else { return Ok(()) };
        let first = *self.first.get_or_insert(leader);
        if first == leader || !step.outputs.iter().any(is_change) {
            return Ok(());
        }
        Err(ONE_LEADER.violated(Some(leader), format!("{first} and {leader} made changes")))
    }
}

#[test]
fn a_run_that_ends_early_did_not_fail_to_recover() {
    for steps in [1, 50] {
        let mut settings = Settings::new();
        (settings.steps, settings.time) = (Some(steps), SimTime::ZERO);
        let (report, _) = Simulation::new(1).settings(settings).run_clients();
        assert!(report.passed(), "{report}");
    }
}

#[test]
fn a_failing_run_shrinks_to_what_it_needs() {
    let run = |simulation: Simulation| -> Report {
        let checkers: Vec<Box<dyn Checker>> = vec![Box::<OneLeader>::default()];
        simulation.run_checked(&mut Clients::new(), checkers)
    };
    let storm = Simulation::new(2).profile(Profile::Storm).nodes(5).time(SimTime::from_secs(30));
    let report = run(storm);
    let shrunk = shrink(&report, &run, SHRINK_STEPS).expect("the run fails");
    let (before, after) = (shrunk.before, shrunk.after);
    assert!(shrunk.is_minimal && before.faults + before.operations > 20, "{shrunk}");
    assert!(after.faults + after.operations <= 2 && after.nodes <= 3, "{shrunk}");
    let again = run(Schedule::of(&shrunk.report).simulation());
    assert_eq!(again.trace_hash, shrunk.report.trace_hash);
    let passed = run(Simulation::new(3).profile(Profile::Calm).time(SimTime::from_secs(5)));
    assert!(shrink(&passed, &run, SHRINK_STEPS).is_none(), "{passed}");
    let stopped = shrink(&report, &run, 0).expect("the run fails");
    assert!(!stopped.is_minimal && stopped.before == stopped.after, "{stopped}");
}

/// Writes one key several times, and collects the events of all nodes.
#[derive(Default)]
struct EventCollector {
    written: u64,
    changes: Vec<(NodeId, u64)>,
    phases: Vec<String>,
}

const LAST_WRITE: Invariant = Invariant::new("WL", "every node has the last write");
const NUMBERS: Map<u64, u64> = Map::new("numbers");

impl Workload for EventCollector {
    fn on_start(&mut self, context: &mut Context<'_>) {
        context.timer(1, 0, 8_000_000);
    }

    fn on_timer(&mut self, context: &mut Context<'_>, client: u64, token: u64) {
        if !context.is_quiet() && self.written < 10 {
            self.written += 1;
            let call = NUMBERS.set(0, self.written);
            context.request(
                client,
                self.written,
                NodeId::new(1),
                call.into_parts().expect("numbers can be encoded").0,
            );
        }
        context.timer(client, token, 500_000);
    }

    fn on_reply(&mut self, _: &mut Context<'_>, _: u64, _: u64, _: Reply) {}

    fn on_event(&mut self, _: &mut Context<'_>, node: NodeId, event: &Event) {
        if let Event::Changed(change) = event
            && NUMBERS.event(change).is_some()
        {
            self.changes.push((node, change.index().get()));
        }
    }

    fn on_phase(&mut self, _: &mut Context<'_>, phase: hamok_sim::workloads::Phase) {
        self.phases.push(phase.to_string());
    }

    fn on_end(&mut self, context: &mut Context<'_>) -> Result<(), Violation> {
        let node = context.node(NodeId::new(3)).expect("all nodes run at the end of a calm run");
        let last = node.map(&NUMBERS).get(0).expect("numbers decode");
        match last {
            Some(10) => Ok(()),
            other => Err(LAST_WRITE.violated(None, format!("the value is {other:?}"))),
        }
    }
}

#[test]
fn a_workload_sees_events_phases_and_nodes() {
    let mut collector = EventCollector::default();
    let calm = Simulation::new(8).profile(Profile::Calm).nodes(3).time(SimTime::from_secs(20));
    let report = calm.run(&mut collector);
    assert!(report.passed(), "{report}");
    for node in 1..=3 {
        let changes = collector.changes.iter().filter(|(id, _)| *id == NodeId::new(node));
        assert_eq!(changes.count(), 10, "on n{node}");
    }
    assert_eq!(collector.phases.first().map(String::as_str), Some("liveness"));
}

/// A clock that does not run.
struct StoppedClock;

impl Stopwatch for StoppedClock {
    fn micros(&self) -> u64 {
        0
    }
}

#[test]
fn a_swarm_in_shards_has_the_same_counts() {
    let swarm = |shard| Swarm { settings: Settings::new(), seeds: 0..12, shard, fail_fast: false };
    let run = |swarm: Swarm| swarm.run(&StoppedClock, &|| true, &|_| {});
    let whole = run(swarm((0, 1)));
    let mut parts = run(swarm((0, 2))).counts;
    parts += &run(swarm((1, 2))).counts;
    assert_eq!((whole.seeds, &whole.counts), (12, &parts));
    assert!(whole.passed(), "{:?}", whole.failures);
    let again = run(swarm((0, 1)));
    assert_eq!(whole.trace_hash(), again.trace_hash(), "the hash does not depend on the threads");
    assert_ne!(whole.trace_hash(), run(swarm((0, 2))).trace_hash());
    assert_eq!(run(Swarm { seeds: 5..5, ..swarm((0, 1)) }).seeds, 0);
}
