//! Single runs.

use std::path::Path;

use hamok_sim::reports::RunResult;
use hamok_sim::{Report, RunVerdict, Simulation, Stopwatch};

use super::arguments::{RunArguments, RunOutputArguments};
use super::output::{Error, Exit, RealTime, print, style};
use super::{failures, showing};

pub(super) fn run(arguments: &RunArguments) -> Result<Exit, Error> {
    let settings = arguments.settings.settings();
    let command = settings.command_line(arguments.seed);
    let simulation = Simulation::new(arguments.seed).settings(settings);
    let report = simulate((simulation, None), &command, &arguments.output)?;
    Ok(Exit::of(&report))
}

/// Executes a run, prints its result, and saves the requested files. `file` is the schedule of the run,
/// if there is one.
pub(super) fn simulate(
    (simulation, file): (Simulation, Option<&Path>),
    command: &str,
    arguments: &RunOutputArguments,
) -> Result<Report, Error> {
    let RunOutputArguments { save, history, show, shrinking, output } = arguments;
    let time = RealTime::start();
    let (report, clients) = simulation.run_clients();
    let wall = time.micros();
    let (mut files, mut shrunk) = (Vec::new(), None);
    let stem = file.and_then(Path::file_stem).map(|stem| stem.to_string_lossy());
    let name = stem.map_or(failures::name_of(report.seed), |it| it.replace(".small", ""));
    if let RunVerdict::Violated(_) = report.verdict {
        if file.is_none() {
            files = failures::save(&output.out, &report, clients.history())?;
        }
        let (place, steps) = ((&*output.out, &*name), shrinking.shrink_steps);
        shrunk = failures::save_smaller(place, &report, steps, &mut files)?;
    }
    if let Some(path) = save {
        failures::save_schedule(path, &report)?;
    }
    if let Some(path) = history {
        failures::save_history(path, clients.history())?;
    }
    match &shrunk {
        None => showing::show(show, &report, command)?,
        Some(shrunk) => {
            let command = failures::replay_command(&output.out, &name);
            showing::show(show, &shrunk.report, &command)?;
        }
    }
    files.extend(show.html.iter().map(|path| path.display().to_string()));
    let tally = clients.tally();
    let (files, shrunk) = (&files[..], shrunk.as_ref());
    let result = RunResult { report: &report, tally, wall, files, shrunk, command };
    print(&result.render(style(output.format, output.verbose)))?;
    Ok(report)
}
