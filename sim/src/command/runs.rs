//! Single runs.

use std::path::Path;

use hamok_sim::reports::{Format, RunResult, Style, SwarmResult};
use hamok_sim::{Report, RunVerdict, Schedule, Stopwatch, deployments};
use serde_json::{Map, Value};

use super::arguments::{RunArguments, RunOutputArguments};
use super::execution::{Options, execute, schedule_of};
use super::output::{Error, Exit, RealTime, print, style};
use super::{failures, showing};

pub(super) fn run(arguments: &RunArguments) -> Result<Exit, Error> {
    arguments.settings.check_scenario().map_err(Error::usage)?;
    let settings = arguments.settings.settings();
    let scenario = arguments.settings.scenario();
    let command = match scenario {
        Some(scenario) => scenario.command_line(&settings, arguments.seed),
        None => settings.command_line(arguments.seed),
    };

    let schedule = schedule_of(scenario, &settings, arguments.seed);
    simulate(&schedule, None, &command, &arguments.output).map(|(_, exit)| exit)
}

/// Executes a run, prints its result, and saves the requested files. `file` contains the schedule, if it was read.
pub(super) fn simulate(
    schedule: &Schedule,
    file: Option<&Path>,
    command: &str,
    arguments: &RunOutputArguments,
) -> Result<(Report, Exit), Error> {
    let RunOutputArguments { save, history, show, shrinking, output } = arguments;
    let time = RealTime::start();
    let execution = execute(schedule, Options::default());
    let wall = time.micros();
    let report = &execution.report;

    let mut files = Vec::new();
    let mut shrunk = None;
    let name = match file.and_then(Path::file_stem) {
        Some(stem) => stem.to_string_lossy().replace(".small", ""),
        None => failures::name_of(report),
    };
    if let RunVerdict::Violated(_) = report.verdict {
        if file.is_none() {
            files = failures::save(&output.out, &execution)?;
        }
        let steps = shrinking.shrink_steps;
        shrunk = failures::save_smaller((&output.out, &name), report, steps, &mut files)?;
    }

    if let Some(path) = save {
        failures::save_schedule(path, report)?;
    }
    if let Some(path) = history {
        failures::save_history(path, &execution.history)?;
    }
    match &shrunk {
        None => showing::show(show, report, command, output.verbose)?,
        Some(shrunk) => {
            let command = failures::replay_command(&output.out, &name);
            showing::show(show, &shrunk.report, &command, output.verbose)?;
        }
    }
    files.extend(show.html.iter().map(|path| path.display().to_string()));

    let tally = &execution.tally;
    let result = RunResult { report, tally, wall, files: &files, shrunk: shrunk.as_ref(), command };
    let style = style(output.format, output.verbose);
    let exit = if report.plan.scenario().is_some() {
        print_for_servers(&result, style)?
    } else {
        print(&result.render(style))?;
        Exit::of(report)
    };
    Ok((execution.report, exit))
}

/// Release 0.1.2 has reported a run of whole servers as a swarm of one seed. Its exit codes and its JSON fields
/// remain.
fn print_for_servers(result: &RunResult<'_>, style: Style) -> Result<Exit, Error> {
    let RunResult { report, wall, files, shrunk, command, .. } = *result;
    let summary = deployments::summarize(report, wall, command);
    for difference in &summary.nondeterministic {
        eprintln!("seed {} cannot be repeated: {}", difference.seed, difference.text);
    }

    let mut text = result.render(style);
    if style.format == Format::Json {
        let swarm = SwarmResult { report: &summary, wall, files, shrunk, requires_coverage: false };
        let mut released = fields_of(&swarm.render(style));
        released.remove("trace");
        released.remove("operations");

        let mut fields = fields_of(&text);
        fields.extend(released);
        text = format!("{}\n", Value::Object(fields));
    }
    print(&text)?;
    Ok(Exit::of_swarm(&summary))
}

fn fields_of(json: &str) -> Map<String, Value> {
    serde_json::from_str(json).expect("a result is one object")
}
