//! Runs of many seeds.

use std::time::Duration;

use hamok_sim::deployments::{self, Scenario, mixed_swarm};
use hamok_sim::reports::SwarmResult;
use hamok_sim::{RunVerdict, Shrunk, Stopwatch, Swarm, SwarmReport};
use indicatif::{ProgressBar, ProgressStyle};

use super::arguments::{SwarmArguments, micros};
use super::execution::{Options, execute, schedule_of};
use super::output::{Error, Exit, RealTime, print, style};
use super::{failures, usage};

pub(super) fn swarm(arguments: &SwarmArguments) -> Result<Exit, Error> {
    arguments.settings.check_scenario().map_err(Error::usage)?;
    let scenario = arguments.settings.scenario();
    if scenario.is_some() && (arguments.require_coverage || arguments.usage.is_some()) {
        return Err(Error::usage("this profile has no options for coverage"));
    }

    let (swarm, report, wall) = run_in_threads(arguments, &|swarm, time, go_on, bar| {
        let done = |report: &SwarmReport| {
            for failure in &report.failures {
                bar.println(format!("seed {}: {}", failure.seed, failure.text));
            }
            bar.inc(1);
        };
        if let Some(scenario) = scenario {
            return deployments::observed_swarm(scenario, swarm, time, go_on, &done);
        }
        if arguments.settings.is_default() {
            return mixed_swarm(swarm, time, go_on, &done);
        }
        swarm.run(time, go_on, &|report| {
            if let RunVerdict::Violated(violation) = &report.verdict {
                bar.println(format!("seed {}: {violation}", report.seed));
            }
            bar.inc(1);
        })
    })?;
    let (files, shrunk) = save_failures(&swarm, &report, arguments)?;
    let (files, shrunk, requires_coverage) =
        (&files[..], shrunk.as_ref(), arguments.require_coverage);
    let result = SwarmResult { report: &report, wall, files, shrunk, requires_coverage };
    print(&result.render(style(arguments.output.format, arguments.output.verbose)))?;
    let exit = Exit::of_swarm(&report);
    let usage =
        arguments.usage.as_ref().map(|it| usage::report(Some(&report.usage), it == "write"));
    let is_covered = usage.transpose()?.is_none_or(|it| it == Exit::Pass)
        && (!requires_coverage || report.coverage.missing().next().is_none());
    Ok(if exit == Exit::Pass && !is_covered { Exit::NotReached } else { exit })
}

type Run<'a> =
    dyn Fn(&Swarm, &RealTime, &(dyn Fn() -> bool + Sync), &ProgressBar) -> SwarmReport + Sync + 'a;

/// Calls `run` with the threads, the time limit and the progress bar. Also returns the real time.
fn run_in_threads(
    arguments: &SwarmArguments,
    run: &Run<'_>,
) -> Result<(Swarm, SwarmReport, u64), Error> {
    let swarm = Swarm {
        settings: arguments.settings.settings(),
        seeds: arguments.seeds.clone(),
        shard: arguments.shard,
        fail_fast: arguments.fail_fast,
    };
    let threads = rayon::ThreadPoolBuilder::new().num_threads(arguments.jobs.unwrap_or(0));
    let threads = threads.build().map_err(|error| Error::internal(&"threads", &error))?;
    let time = RealTime::start();
    let bar = progress_bar((arguments.seeds.end - arguments.seeds.start) / arguments.shard.1);
    let limit = arguments.limit.map_or(u64::MAX, micros);
    let report = threads.install(|| run(&swarm, &time, &|| time.micros() < limit, &bar));
    bar.finish_and_clear();
    Ok((swarm, report, time.micros()))
}

/// Repeats the first failing seeds to save their schedules and histories. Returns the files, and a
/// smaller run with the first failure.
fn save_failures(
    swarm: &Swarm,
    report: &SwarmReport,
    arguments: &SwarmArguments,
) -> Result<(Vec<String>, Option<Shrunk>), Error> {
    let (mut files, mut shrunk) = (Vec::new(), None);
    let (folder, steps) = (&arguments.output.out, arguments.shrinking.shrink_steps);
    for failure in report.failures.iter().take(SAVED) {
        let scenario = Scenario::of(failure);
        let schedule = schedule_of(scenario, &swarm.settings, failure.seed);
        let execution = execute(&schedule, Options::default());
        files.extend(failures::save(folder, &execution)?);

        if shrunk.is_none() {
            let report = &execution.report;
            let name = failures::name_of(report);
            shrunk = failures::save_smaller((folder, &name), report, steps, &mut files)?;
        }
    }
    Ok((files, shrunk))
}

/// It is hidden unless standard error is a terminal.
fn progress_bar(seeds: u64) -> ProgressBar {
    let style = ProgressStyle::with_template("{bar:40} {pos}/{len} seeds, {per_sec}, {eta} left");
    let bar = ProgressBar::new(seeds).with_style(style.expect("the template is valid"));
    bar.enable_steady_tick(Duration::from_millis(200));
    bar
}

/// The maximum number of failing seeds that are saved.
const SAVED: usize = 10;
