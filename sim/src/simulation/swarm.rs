//! Runs of many seeds.

use std::collections::BTreeMap;
use std::hash::Hasher;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};

use rayon::iter::{ParallelBridge, ParallelIterator};
use xxhash_rust::xxh3::Xxh3;

use super::report::{Report, RunVerdict};
use super::runner::Simulation;
use super::schedule::Schedule;
use crate::checkers::same_trace;
use crate::coverage::{Coverage, Usage};
use crate::history::{Tally, Timing};
use crate::setup::{Draws, Settings, Stream};
use crate::world::Counts;

/// A range of seeds to run.
#[derive(Clone, Debug)]
pub struct Swarm {
    /// The settings of each run.
    pub settings: Settings,
    /// The seeds.
    pub seeds: Range<u64>,
    /// The index and the number of shards. Only seeds with `seed % number == index` are run.
    pub shard: (u64, u64),
    /// Whether to start no more runs after the first violation.
    pub fail_fast: bool,
}

/// The result of a swarm.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct SwarmReport {
    /// The number of runs.
    pub seeds: u64,
    /// The number of seeds that were run twice to compare their traces.
    pub repeated: u64,
    /// The number of runs that were too short: see [`Report::is_thin`].
    pub thin: u64,
    /// The number of seeds that passed, but completed no operation while faults could occur.
    pub idle: u64,
    /// Whether a signal has ended the command `hamok-sim swarm`.
    pub is_interrupted: bool,
    /// The simulated time of all runs, in microseconds.
    pub simulated: u64,
    /// The number of events of each type.
    pub counts: Counts,
    /// The situations that the runs have reached.
    pub coverage: Coverage,
    /// The number of operations by outcome.
    pub tally: Tally,
    /// The calls and settings that the runs have used.
    pub usage: Usage,
    /// The trace hash of each seed.
    pub traces: BTreeMap<u64, u64>,
    /// The seeds that violated an invariant.
    pub failures: Vec<SeedResult>,
    /// The seeds whose second run was different.
    pub nondeterministic: Vec<SeedResult>,
    /// The seeds that exhausted a budget.
    pub unknown: Vec<SeedResult>,
    /// The slowest runs.
    pub slowest: Vec<SeedResult>,
    pub(crate) timing: Timing,
}

/// The result of one seed.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct SeedResult {
    /// The seed.
    pub seed: u64,
    /// The duration of the run, in microseconds of real time.
    pub wall: u64,
    /// The code of the violated invariant, if there is one.
    pub code: Option<&'static str>,
    /// The violation or another remark.
    pub text: String,
    /// The command that repeats the run.
    pub command: String,
    /// The run, to save or repeat it.
    pub schedule: Schedule,
}

/// Measures real time. The simulator itself does not read clocks.
pub trait Stopwatch: Sync {
    /// Returns the microseconds since a fixed moment.
    fn micros(&self) -> u64;
}

impl Swarm {
    /// Runs the seeds on the current thread pool of rayon. Calls `go_on` before each run, to find
    /// out whether to start it, and `done` after each run.
    pub fn run(
        &self,
        stopwatch: &dyn Stopwatch,
        go_on: &(dyn Fn() -> bool + Sync),
        done: &(dyn Fn(&Report) + Sync),
    ) -> SwarmReport {
        self.run_each(&|| true, &|seed| {
            if !go_on() {
                return SwarmReport::default();
            }
            let (report, summary) = self.run_seed(seed, stopwatch);
            done(&report);
            summary
        })
    }

    /// Returns the seeds of the shard, in ascending order.
    #[doc(hidden)]
    pub fn seeds_of_shard(&self) -> impl Iterator<Item = u64> + use<> {
        let (shard, shards) = self.shard;
        let Range { start, end } = self.seeds;

        let mut first = (start - start % shards).saturating_add(shard);
        if shard >= shards {
            first = end;
        } else if first < start {
            first = first.saturating_add(shards);
        }
        (first..end).step_by(usize::try_from(shards).unwrap_or(usize::MAX))
    }

    /// Starts the seeds in ascending order, until `go_on` first returns false.
    pub(crate) fn run_each(
        &self,
        go_on: &(dyn Fn() -> bool + Sync),
        run_seed: &(dyn Fn(u64) -> SwarmReport + Sync),
    ) -> SwarmReport {
        let stop = AtomicBool::new(false);
        let run = |seed| {
            let summary = run_seed(seed);
            if self.fail_fast && !summary.passed() {
                stop.store(true, Ordering::Relaxed);
            }
            summary
        };
        let merge = |mut all: SwarmReport, one| {
            all.add(one);
            all
        };

        let seeds = self.seeds_of_shard().take_while(|_| !stop.load(Ordering::Relaxed) && go_on());
        seeds.par_bridge().panic_fuse().map(run).reduce(SwarmReport::default, merge)
    }

    pub(crate) fn run_seed(&self, seed: u64, stopwatch: &dyn Stopwatch) -> (Report, SwarmReport) {
        let began = stopwatch.micros();
        let simulation = Simulation::new(seed).settings(self.settings.clone());
        let (report, clients) = simulation.clone().run_clients();
        let wall = stopwatch.micros() - began;

        let command = self.settings.command_line(seed);
        let repeat = || simulation.run_clients().0;
        let mut summary = SwarmReport::of_run(&report, clients.tally(), wall, &command, repeat);
        summary.thin = u64::from(report.passed() && report.is_thin(clients.tally()));
        (report, summary)
    }
}

impl SwarmReport {
    /// Returns whether there was no violation and no difference. Exhausted budgets do not count.
    #[must_use]
    pub fn passed(&self) -> bool {
        self.failures.is_empty() && self.nondeterministic.is_empty()
    }

    /// Returns one hash over the traces of all seeds, in the order of the seeds. Equal hashes mean
    /// equal runs.
    #[must_use]
    pub fn trace_hash(&self) -> u64 {
        let mut hasher = Xxh3::new();
        for (seed, trace) in &self.traces {
            hasher.update(&seed.to_le_bytes());
            hasher.update(&trace.to_le_bytes());
        }
        hasher.finish()
    }

    /// Adds the results of other seeds.
    #[doc(hidden)]
    pub fn add(&mut self, other: Self) {
        self.seeds += other.seeds;
        self.repeated += other.repeated;
        self.thin += other.thin;
        self.idle += other.idle;
        self.simulated += other.simulated;
        self.counts += &other.counts;
        self.coverage.add(&other.coverage);
        self.usage.add(other.usage);
        self.tally += &other.tally;
        self.timing += &other.timing;
        self.traces.extend(other.traces);
        insert_by_seed(&mut self.failures, other.failures);
        insert_by_seed(&mut self.nondeterministic, other.nondeterministic);
        insert_by_seed(&mut self.unknown, other.unknown);
        self.slowest.extend(other.slowest);
        self.slowest.sort_by_key(|slow| (std::cmp::Reverse(slow.wall), slow.seed));
        self.slowest.truncate(SLOWEST_SHOWN);
    }

    /// Returns the result of a swarm with one run. For some seeds, it calls `repeat` and compares the traces.
    pub(crate) fn of_run(
        report: &Report,
        tally: &Tally,
        wall: u64,
        command: &str,
        repeat: impl FnOnce() -> Report,
    ) -> Self {
        let result = |text| SeedResult {
            seed: report.seed,
            wall,
            code: report.verdict.violation().map(|violation| violation.invariant.code),
            text,
            command: command.to_owned(),
            schedule: Schedule::of(report),
        };
        let mut summary = Self {
            seeds: 1,
            simulated: report.ended.at.micros(),
            counts: report.counts.clone(),
            coverage: report.coverage.clone(),
            usage: report.usage.clone(),
            tally: tally.clone(),
            timing: report.timeline.timing(),
            traces: BTreeMap::from([(report.seed, report.trace_hash)]),
            slowest: vec![result(String::new())],
            ..Self::default()
        };

        match &report.verdict {
            RunVerdict::Passed => summary.idle = u64::from(tally.is_idle()),
            RunVerdict::Violated(violation) => {
                summary.failures.push(result(format!("{violation} ({})", report.ended)));
            }
            RunVerdict::Unknown(reason) => summary.unknown.push(result(reason.clone())),
        }

        if is_repeated(report.seed) {
            summary.repeated = 1;
            if let Err(violation) = same_trace(report.trace_hash, repeat().trace_hash) {
                summary.nondeterministic.push(result(violation.to_string()));
            }
        }
        summary
    }
}

fn insert_by_seed(results: &mut Vec<SeedResult>, others: Vec<SeedResult>) {
    if !others.is_empty() {
        results.extend(others);
        results.sort_by_key(|result| result.seed);
    }
}

fn is_repeated(seed: u64) -> bool {
    Draws::new(seed, &[]).raw(Stream::Phases, 9, 0).is_multiple_of(REPEATED)
}

/// One in this many seeds is run twice.
const REPEATED: u64 = 16;
const SLOWEST_SHOWN: usize = 3;
