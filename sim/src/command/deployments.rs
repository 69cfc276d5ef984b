//! Runs of the profiles `deployments` and `clients`.

use hamok_sim::deployments::Scenario;
use hamok_sim::reports::SwarmResult;
use hamok_sim::{Settings, Stopwatch, Swarm, SwarmReport, deployments};

use super::arguments::{OutputArguments, RunArguments, RunOutputArguments, SwarmArguments};
use super::output::{Error, Exit, RealTime, print, style};
use super::saved_deployments::save;
use super::swarms::{SAVED, run_in_threads};

pub(super) fn run(scenario: Scenario, arguments: &RunArguments) -> Result<Exit, Error> {
    check_options(arguments.settings.settings() != Settings::new())?;
    run_seed(scenario, arguments.seed, &arguments.output)
}

pub(super) fn run_seed(
    scenario: Scenario,
    seed: u64,
    arguments: &RunOutputArguments,
) -> Result<Exit, Error> {
    let RunOutputArguments { save, history, show, output, .. } = arguments;
    check_options(save.is_some() || history.is_some() || show.html.is_some())?;
    if show.trace {
        print(&deployments::run(scenario, seed, output.verbose).trace)?;
    }
    let (seeds, time) = (seed..seed.saturating_add(1), RealTime::start());
    let swarm = Swarm { settings: Settings::new(), seeds, shard: (0, 1), fail_fast: false };
    let report = deployments::swarm(scenario, &swarm, &time, &|| true, &|| {});
    print_result(&report, time.micros(), output)
}

pub(super) fn swarm(scenario: Scenario, arguments: &SwarmArguments) -> Result<Exit, Error> {
    let has_coverage = arguments.require_coverage || arguments.usage.is_some();
    check_options(has_coverage || arguments.settings.settings() != Settings::new())?;
    let (_, report, wall) = run_in_threads(arguments, &|swarm, time, go_on, bar| {
        deployments::swarm(scenario, swarm, time, go_on, &|| bar.inc(1))
    })?;
    print_result(&report, wall, &arguments.output)
}

fn check_options(has_others: bool) -> Result<(), Error> {
    let text = "this profile has no options for settings, files or coverage";
    if has_others { Err(Error::usage(text)) } else { Ok(()) }
}

fn print_result(report: &SwarmReport, wall: u64, output: &OutputArguments) -> Result<Exit, Error> {
    let saved = report.failures.iter().take(SAVED).map(|failure| save(&output.out, failure));
    let files = &saved.collect::<Result<Vec<_>, _>>()?.concat();
    let result = SwarmResult { report, wall, files, shrunk: None, requires_coverage: false };
    // The details are about the other profiles.
    print(&result.render(style(output.format, false)))?;
    Ok(Exit::of_swarm(report))
}
