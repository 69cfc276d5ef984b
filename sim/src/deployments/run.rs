//! A random run: servers found a group and are then changed twice, each time during faults.

use std::collections::BTreeMap;
use std::hash::Hasher;
use std::mem::take;
use std::time::Duration;

use super::clients;
use super::deployment::{Deployment, Plan, Seeds};
use super::proxy::Dialect;
use super::world::World;
use crate::checkers::same_trace;
use crate::observation::{Invariant, Violation};
use crate::setup::{Draws, Stream};
use crate::simulation::{SeedResult, Stopwatch, Swarm, SwarmReport, is_repeated};
use crate::world::catch_panic;

/// A profile that runs whole servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scenario {
    /// The servers are changed, and their operator makes mistakes.
    Deployments,
    /// The servers have clients.
    Clients,
    /// The servers have limited clients, which make any call and send any frame.
    Rights,
}

/// The result of a random run.
#[derive(Debug)]
pub struct Run {
    pub violation: Option<Violation>,
    /// The notices of all servers, the faults, and the actions of the operator.
    pub trace: String,
    pub hash: u64,
    pub ended: Duration,
}

/// Runs a seed. With `is_verbose`, the trace also contains the events of all nodes and each notice.
#[must_use]
pub fn run(scenario: Scenario, seed: u64, is_verbose: bool) -> Run {
    let mut world = World::new(seed);
    world.is_verbose = is_verbose;
    let mut rng = Draws::new(seed, &[]).rng(Stream::Plan, 0, 0);
    let plan = Plan::draw(&mut rng);
    let panic = catch_panic(|| {
        match scenario {
            Scenario::Deployments => Deployment::new(&mut world, rng, plan).run(),
            Scenario::Clients => clients::run(&mut world, rng, plan, false),
            Scenario::Rights => clients::run(&mut world, rng, plan, true),
        }
        world.finish();
    });
    let panic = panic.err();
    let panic = panic.map(|text| Invariant::NO_PANIC.violated(None, text));
    let (violation, trace) = (world.violation.take().or(panic), take(&mut world.trace));
    Run { violation, trace, hash: world.hash.finish(), ended: world.now() }
}

/// Runs the seeds of a swarm, whose settings do not matter. See [`Swarm::run`].
pub fn swarm(
    scenario: Scenario,
    swarm: &Swarm,
    stopwatch: &dyn Stopwatch,
    go_on: &(dyn Fn() -> bool + Sync),
    done: &(dyn Fn() + Sync),
) -> SwarmReport {
    swarm.run_each(go_on, &|seed| {
        let began = stopwatch.micros();
        let Run { violation, hash, ended, .. } = run(scenario, seed, false);
        let (wall, code) =
            (stopwatch.micros() - began, violation.as_ref().map(|it| it.invariant.code));
        let command = format!("hamok-sim run --seed {seed} {}", scenario.options());
        let result = |text| SeedResult { seed, wall, code, text, command: command.clone() };
        let difference =
            is_repeated(seed).then(|| same_trace(hash, run(scenario, seed, false).hash).err());
        done();
        SwarmReport {
            seeds: 1,
            repeated: difference.is_some().into(),
            simulated: ended.as_micros() as u64,
            traces: BTreeMap::from([(seed, hash)]),
            failures: Vec::from_iter(violation.map(|it| result(format!("{it} (at {ended:.3?})")))),
            nondeterministic: Vec::from_iter(difference.flatten().map(|it| result(it.to_string()))),
            slowest: vec![result(String::new())],
            ..SwarmReport::default()
        }
    })
}

/// Runs the default swarm. Each third seed also runs its deployment, and each ninth runs only that. So the
/// deployments need no additional time. Each twelfth also runs its clients.
pub fn mixed_swarm(
    all: &Swarm,
    stopwatch: &dyn Stopwatch,
    go_on: &(dyn Fn() -> bool + Sync),
    done: &(dyn Fn(&SwarmReport) + Sync),
) -> SwarmReport {
    all.run_each(go_on, &|seed| {
        let one = Swarm { seeds: seed..seed + 1, shard: (0, 1), ..all.clone() };
        let mut report = one.run(stopwatch, &|| seed % 9 != 8, &|_| {});
        let scenario = if seed % 3 == 2 { Scenario::Deployments } else { Scenario::Clients };
        let servers = swarm(scenario, &one, stopwatch, &|| seed % 3 == 2 || seed % 12 == 1, &|| {});
        *report.traces.entry(seed).or_default() ^= servers.traces.get(&seed).unwrap_or(&0);
        (report.seeds, report.repeated) = (1, report.repeated.max(servers.repeated));
        report.simulated += servers.simulated;
        report.failures.extend(servers.failures);
        report.nondeterministic.extend(servers.nondeterministic);
        done(&report);
        report
    })
}

impl Scenario {
    /// All of them.
    pub const ALL: [Self; 3] = [Self::Deployments, Self::Clients, Self::Rights];

    /// Returns the scenario of a failure in a [`mixed_swarm`], if it had one.
    #[must_use]
    pub fn of(failure: &SeedResult) -> Option<Self> {
        Self::ALL.into_iter().find(|it| failure.command.ends_with(&it.options()))
    }

    /// Returns the name of its profile.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Deployments => "deployments",
            Self::Clients => "clients",
            Self::Rights => "rights",
        }
    }

    fn options(self) -> String {
        format!("--profile {} --trace", self.name())
    }
}

impl Deployment<'_> {
    fn run(mut self) {
        if self.plan.seeds == Seeds::Name && self.plan.size.is_multiple_of(2) {
            self.split_names();
        }
        for round in 0..3 {
            if round > 0 && self.rng.chance(200_000) {
                self.start_copy();
                self.heal();
                self.check_recovery();
            }
            self.choose_faults();
            if round > 0 {
                self.operate();
            }
            self.suffer();
            self.check_recovery();
            // A log of this size is read and replaced in parts.
            if round == 0 && self.plan.has_short_log && self.rng.chance(100_000) {
                (5..8).for_each(|key| self.world.write_bytes(self.pids()[0], key, 400_000));
            }
        }
        self.check_calm();
        let has_profiles = self.plan.dialect != Dialect::FirstRelease;
        if self.plan.seeds == Seeds::Invitation && self.rng.chance(600_000) {
            self.lose_players();
            self.check_recovery();
        } else if self.plan.seeds != Seeds::Invitation
            && self.plan.has_disks
            && has_profiles
            && self.rng.chance(150_000)
        {
            self.recover_from_first();
            self.choose_faults();
            self.start_one_at_a_time();
            self.suffer();
            self.check_recovery();
        } else if self.plan.seeds == Seeds::FirstThree || self.rng.chance(300_000) {
            self.choose_faults();
            self.faults *= u64::from(self.rng.chance(300_000));
            let excuses_second_group = self.make_mistake();
            self.suffer();
            self.check_reports(excuses_second_group);
        }
    }

    /// Few kinds of faults reach other situations than all kinds together.
    fn choose_faults(&mut self) {
        let [one, other] = [self.rng.raw(), self.rng.raw()];
        self.faults = *self.rng.pick(&[one & other, one, one, u64::MAX]);
    }

    fn suffer(&mut self) {
        let time = self.time(2_000, 10_000);
        self.pass(time, true);
        self.heal();
    }
}
