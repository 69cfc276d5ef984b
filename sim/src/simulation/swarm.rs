//! Runs of many seeds.

use std::collections::BTreeMap;
use std::hash::Hasher;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};

use rayon::iter::{IntoParallelIterator, ParallelIterator};
use xxhash_rust::xxh3::Xxh3;

use super::report::{Report, RunVerdict};
use super::runner::Simulation;
use crate::checkers::same_trace;
use crate::coverage::{Coverage, Usage};
use crate::history::Tally;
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
        self.run_each(go_on, &|seed| {
            let (report, summary) = self.run_seed(seed, stopwatch);
            done(&report);
            summary
        })
    }

    pub(crate) fn run_each(
        &self,
        go_on: &(dyn Fn() -> bool + Sync),
        run_seed: &(dyn Fn(u64) -> SwarmReport + Sync),
    ) -> SwarmReport {
        let stop = AtomicBool::new(false);
        let (shard, shards) = self.shard;
        let run = |seed| {
            if seed % shards != shard || stop.load(Ordering::Relaxed) || !go_on() {
                return SwarmReport::default();
            }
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
        let mut report =
            self.seeds.clone().into_par_iter().map(run).reduce(SwarmReport::default, merge);
        report.sort();
        report
    }

    fn run_seed(&self, seed: u64, stopwatch: &dyn Stopwatch) -> (Report, SwarmReport) {
        let began = stopwatch.micros();
        let simulation = Simulation::new(seed).settings(self.settings.clone());
        let (report, clients) = simulation.clone().run_clients();
        let wall = stopwatch.micros() - began;
        let code = report.verdict.violation().map(|violation| violation.invariant.code);
        let result = |text| {
            let command = self.settings.command_line(seed);
            SeedResult { seed, wall, code, text, command }
        };
        let mut summary = SwarmReport {
            seeds: 1,
            simulated: report.ended.at.micros(),
            counts: report.counts.clone(),
            coverage: report.coverage.clone(),
            usage: report.usage.clone(),
            tally: clients.tally().clone(),
            traces: BTreeMap::from([(seed, report.trace_hash)]),
            slowest: vec![result(String::new())],
            ..SwarmReport::default()
        };
        match &report.verdict {
            RunVerdict::Passed => summary.thin = u64::from(report.is_thin(clients.tally())),
            RunVerdict::Violated(violation) => {
                summary.failures.push(result(format!("{violation} ({})", report.ended)));
            }
            RunVerdict::Unknown(reason) => summary.unknown.push(result(reason.clone())),
        }
        if is_repeated(seed) {
            summary.repeated = 1;
            let (second, _) = simulation.run_clients();
            if let Err(violation) = same_trace(report.trace_hash, second.trace_hash) {
                summary.nondeterministic.push(result(violation.to_string()));
            }
        }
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

    fn add(&mut self, other: Self) {
        self.seeds += other.seeds;
        self.repeated += other.repeated;
        self.thin += other.thin;
        self.simulated += other.simulated;
        self.counts += &other.counts;
        self.coverage.add(&other.coverage);
        self.usage.add(other.usage);
        self.tally += &other.tally;
        self.traces.extend(other.traces);
        self.failures.extend(other.failures);
        self.nondeterministic.extend(other.nondeterministic);
        self.unknown.extend(other.unknown);
        self.slowest.extend(other.slowest);
        self.slowest.sort_by_key(|slow| (std::cmp::Reverse(slow.wall), slow.seed));
        self.slowest.truncate(SLOWEST_SHOWN);
    }

    fn sort(&mut self) {
        for results in [&mut self.failures, &mut self.nondeterministic, &mut self.unknown] {
            results.sort_by_key(|result| result.seed);
        }
    }
}

pub(crate) fn is_repeated(seed: u64) -> bool {
    Draws::new(seed, &[]).raw(Stream::Phases, 9, 0).is_multiple_of(REPEATED)
}

/// One in this many seeds is run twice.
const REPEATED: u64 = 16;
const SLOWEST_SHOWN: usize = 3;
