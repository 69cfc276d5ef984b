//! Runs of many seeds.
//!
//! Other threads simulate. The main thread prints and saves their results, so it can give a summary at any time.

use std::path::Path;
use std::sync::mpsc;
use std::time::Duration;

use hamok::internal::SortedMap;
use hamok_sim::internal::deployments::{mixed_swarm, observed_swarm};
use hamok_sim::reports::SwarmResult;
use hamok_sim::searches::{SeedResult, Shrunk, Stopwatch, Swarm, SwarmReport};
use signal_hook::consts::{SIGINT, SIGTERM};

use super::arguments::SwarmArguments;
use super::execution::{Options, execute};
use super::output::{Error, Exit, RealTime, note, print, style};
use super::progress::Progress;
use super::signals::{self, is_interrupted, unless_interrupted};
use super::values::micros;
use super::{failures, usage};

pub(super) fn swarm(arguments: &SwarmArguments) -> Result<Exit, Error> {
    check_arguments(arguments)?;
    // Catching SIGHUP would end a swarm under `nohup`.
    signals::catch(&[SIGINT, SIGTERM])?;

    let mut campaign = Campaign::new(&arguments.output.out);
    let wall = campaign.run(arguments)?;
    let explained = campaign.explain_failures(arguments.shrinking.shrink_steps);

    let Campaign { report, files, shrunk, error, .. } = campaign;
    let result = SwarmResult {
        report: &report,
        wall,
        files: &Vec::from_iter(files.into_values().flatten()),
        shrunk: shrunk.as_ref(),
        requires_coverage: arguments.require_coverage,
    };
    print(&result.render(style(arguments.output.format, arguments.output.verbose)))?;

    let exit = Exit::of_swarm(&report);
    error.map_or(explained, Err).map_err(|error| error.beside(exit))?;
    if report.is_interrupted {
        return Ok(exit);
    }
    let is_covered = check_coverage(arguments, &report)?;
    Ok(if exit == Exit::Pass && !is_covered { Exit::NotReached } else { exit })
}

/// The results of a swarm so far.
struct Campaign<'a> {
    folder: &'a Path,
    report: SwarmReport,
    /// The saved files, by seed.
    files: SortedMap<u64, Vec<String>>,
    /// A smaller run with the first failure.
    shrunk: Option<Shrunk>,
    /// Why a schedule could not be saved. The swarm continues, since its log has the seeds.
    error: Option<Error>,
}

impl<'a> Campaign<'a> {
    fn new(folder: &'a Path) -> Self {
        let report = SwarmReport::default();
        Self { folder, report, files: SortedMap::new(), shrunk: None, error: None }
    }

    /// Runs the seeds. Returns the real time in microseconds.
    fn run(&mut self, arguments: &SwarmArguments) -> Result<u64, Error> {
        let swarm = swarm_of(arguments);
        let (count, _) = swarm.seeds_of_shard().size_hint();
        if count == 0 {
            let (index, shards) = swarm.shard;
            let shard = index + 1;
            note(&format!(
                "warning: shard {shard}/{shards} has none of the seeds {:?}",
                swarm.seeds
            ));
        }
        let total = (swarm.seeds.end < u64::MAX).then_some(count as u64);
        let mut progress = Progress::new(total, arguments.limit);

        let threads = rayon::ThreadPoolBuilder::new().num_threads(arguments.jobs.unwrap_or(0));
        let threads = threads.build().map_err(|error| Error::internal(&"threads", &error))?;
        let scenario = arguments.settings.scenario();
        let is_mixed = arguments.settings.is_default();
        let limit = arguments.limit.map_or(u64::MAX, micros);
        let time = RealTime::start();
        let (sender, results) = mpsc::channel();

        let simulate = move || {
            let go_on = || time.micros() < limit && !is_interrupted();
            // After a signal, nothing receives the results.
            let done = |result: &SwarmReport| _ = sender.send(result.clone());
            if is_mixed {
                mixed_swarm(&swarm, &time, &go_on, &done);
            } else {
                observed_swarm(scenario, &swarm, &time, &go_on, &done);
            }
            time.micros()
        };
        let receive = || {
            for result in results.try_iter() {
                for finding in self.record(result) {
                    progress.note(&finding);
                }
            }
            progress.update(&self.report, Duration::from_micros(time.micros()));
        };
        let wall = unless_interrupted(move || threads.install(simulate), receive);

        self.report.is_interrupted = is_interrupted();
        Ok(wall.unwrap_or_else(|| time.micros()))
    }

    /// Adds the result of a seed, and saves its failures. Returns a text about each finding.
    fn record(&mut self, result: SwarmReport) -> Vec<String> {
        let describe = |SeedResult { seed, text, command, .. }: &SeedResult| {
            format!("seed {seed}: {text}\n  reproduce: {command}")
        };

        let mut findings = Vec::from_iter(result.unknown.iter().map(describe));
        for failure in result.failures.iter().chain(&result.nondeterministic) {
            match failures::save(self.folder, &failure.schedule) {
                Ok(file) => {
                    findings.push(format!("{}\n  written: {file}", describe(failure)));
                    self.files.entry(failure.seed).or_default().push(file);
                }
                Err(error) => {
                    findings.push(format!("{}\n  not written: {error}", describe(failure)));
                    self.error = Some(error);
                }
            }
        }

        self.report.add(result);
        findings
    }

    /// Repeats the first failing runs to save their histories, and shrinks one. A signal ends this early.
    fn explain_failures(&mut self, steps: u64) -> Result<(), Error> {
        for failure in self.report.failures.iter().take(EXPLAINED) {
            let schedule = failure.schedule.clone();
            let repeat = move || execute(&schedule, Options::default());
            let Some(execution) = unless_interrupted(repeat, || {}) else { break };
            let files = self.files.entry(failure.seed).or_default();
            files.extend(failures::save_details(self.folder, &execution)?);

            if self.shrunk.is_none() {
                let search = move || failures::search_smaller(&execution.report, steps);
                self.shrunk = unless_interrupted(search, || {}).flatten();
                if let Some(shrunk) = &self.shrunk {
                    let name = failures::name_of(failure.seed, &failure.schedule.plan);
                    files.extend(failures::save_smaller(self.folder, &name, &shrunk.report)?);
                }
            }
        }
        Ok(())
    }
}

fn check_arguments(arguments: &SwarmArguments) -> Result<(), Error> {
    arguments.settings.check_scenario().map_err(|text| Error::usage(&text))?;
    let needs_coverage = arguments.require_coverage || arguments.usage.is_some();
    if needs_coverage && arguments.settings.scenario().is_some() {
        return Err(Error::usage("this profile has no options for coverage"));
    }

    if arguments.settings.scenario().is_some() || arguments.settings.is_default() {
        arguments.settings.warn_for_servers();
    }
    Ok(())
}

fn swarm_of(arguments: &SwarmArguments) -> Swarm {
    let end = if arguments.limit.is_some() { u64::MAX } else { DEFAULT_SEEDS };
    Swarm {
        settings: arguments.settings.settings(),
        seeds: arguments.seeds.clone().unwrap_or(0..end),
        shard: arguments.shard,
        fail_fast: arguments.fail_fast,
    }
}

/// Returns whether the runs have reached all that the arguments require.
fn check_coverage(arguments: &SwarmArguments, report: &SwarmReport) -> Result<bool, Error> {
    if let Some(mode) = &arguments.usage
        && usage::report(Some(&report.usage), mode == "write")? != Exit::Pass
    {
        return Ok(false);
    }
    Ok(!arguments.require_coverage || report.coverage.missing().next().is_none())
}

const DEFAULT_SEEDS: u64 = 100;
/// The maximum number of failing runs whose histories are saved.
const EXPLAINED: usize = 10;

#[cfg(test)]
mod tests {
    use std::fs::File;

    use hamok_sim::internal::deployments::{ServerProfile, summarize};
    use hamok_sim::searches::Schedule;
    use hamok_sim::workloads::Invariant;
    use hamok_sim::{RunVerdict, Settings};

    use super::*;
    use crate::command::execution::schedule_of;

    fn failure(seed: u64) -> SwarmReport {
        let mut settings = Settings::new();
        settings.steps = Some(1);
        let schedule = schedule_of(Some(ServerProfile::Deployments), &settings, seed);

        let mut run = execute(&schedule, Options::default());
        run.report.verdict = RunVerdict::Violated(Invariant::NO_PANIC.violated(None, "a bug"));
        summarize(&run.report, &run.tally, 1, "run it")
    }

    #[test]
    fn each_failure_is_described_and_saved_at_once() {
        let folder = tempfile::tempdir().expect("it can be created");
        let mut campaign = Campaign::new(folder.path());

        for seed in (0..=EXPLAINED as u64).rev() {
            let text = campaign.record(failure(seed)).concat();
            assert!(text.contains("a bug") && text.contains("reproduce: run it"), "{text}");

            let (_, path) = text.split_once("written: ").expect("it names the file");
            let saved = Schedule::read(File::open(path).expect("it exists")).expect("it is valid");
            assert_eq!(saved.seed, seed);
            assert_eq!(saved.result.and_then(|result| result.violated).as_deref(), Some("NP"));
        }
        assert!(campaign.report.failures.is_sorted_by_key(|failure| failure.seed));
    }

    #[test]
    fn a_failure_that_cannot_be_saved_is_still_reported() {
        let no_folder = tempfile::NamedTempFile::new().expect("it can be created");
        let mut campaign = Campaign::new(no_folder.path());

        let text = campaign.record(failure(1)).concat();

        assert!(text.contains("a bug") && text.contains("not written"), "{text}");
        assert!(campaign.error.is_some() && !campaign.report.passed());
    }
}
