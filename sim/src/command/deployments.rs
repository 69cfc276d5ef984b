//! Runs of the profile `deployments`.

use hamok_sim::reports::{Style, SwarmResult};
use hamok_sim::{Settings, Stopwatch, Swarm, SwarmReport, deployments};

use super::arguments::{OutputArguments, RunArguments, SwarmArguments};
use super::output::{Error, Exit, RealTime, coloured, print};
use super::swarms::run_in_threads;

pub(super) fn run(arguments: &RunArguments) -> Result<Exit, Error> {
    let RunArguments { seed, settings, output } = arguments;
    let has_files = output.save.is_some() || output.history.is_some() || output.show.html.is_some();
    check_options(&settings.settings(), has_files)?;
    if output.show.trace {
        print(&deployments::run(*seed, output.output.verbose).trace)?;
    }
    let (seeds, time) = (*seed..seed.saturating_add(1), RealTime::start());
    let swarm = Swarm { settings: Settings::new(), seeds, shard: (0, 1), fail_fast: false };
    let report = deployments::swarm(&swarm, &time, &|| true, &|| {});
    print_result(&report, time.micros(), &output.output)
}

pub(super) fn swarm(arguments: &SwarmArguments) -> Result<Exit, Error> {
    let has_coverage = arguments.require_coverage || arguments.usage.is_some();
    check_options(&arguments.settings.settings(), has_coverage)?;
    let (_, report, wall) = run_in_threads(arguments, |swarm, time, go_on, bar| {
        deployments::swarm(swarm, time, go_on, &|| bar.inc(1))
    })?;
    print_result(&report, wall, &arguments.output)
}

fn check_options(settings: &Settings, has_others: bool) -> Result<(), Error> {
    if has_others || *settings != Settings::new() {
        let text = "the profile `deployments` has no options for settings, files or coverage";
        return Err(Error::usage(text));
    }
    Ok(())
}

fn print_result(report: &SwarmReport, wall: u64, output: &OutputArguments) -> Result<Exit, Error> {
    let result = SwarmResult { report, wall, files: &[], shrunk: None, requires_coverage: false };
    // The details are about the other profiles.
    print(&result.render(Style {
        format: output.format.into(),
        colour: coloured(),
        verbose: false,
    }))?;
    Ok(Exit::of_swarm(report))
}
