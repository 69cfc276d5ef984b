//! Single runs.

use std::path::{self, Path};

use hamok_sim::RunVerdict;
use hamok_sim::internal::deployments;
use hamok_sim::reports::RunResult;
use hamok_sim::searches::Schedule;

use super::arguments::{RunArguments, RunOutputArguments};
use super::execution::{Execution, Options, execute, schedule_of};
use super::output::{Error, Exit, check_writable, note, print, style};
use super::{failures, showing};

/// Where a run comes from.
pub(super) struct Origin<'a> {
    /// The command that repeats the run.
    pub(super) command: String,
    /// The file with its schedule, if it was read.
    pub(super) file: Option<&'a Path>,
    /// How the run differs from the saved one.
    pub(super) difference: Option<String>,
}

pub(super) fn run(arguments: &RunArguments) -> Result<Exit, Error> {
    arguments.settings.check_scenario().map_err(|text| Error::usage(&text))?;
    if arguments.settings.scenario().is_some() {
        arguments.settings.warn_for_servers();
    }

    check_paths(&arguments.output)?;

    let settings = arguments.settings.settings();
    let scenario = arguments.settings.scenario();
    let command = match scenario {
        Some(scenario) => scenario.command_line(&settings, arguments.seed),
        None => settings.command_line(arguments.seed),
    };

    let schedule = schedule_of(scenario, &settings, arguments.seed);
    let execution = execute(&schedule, Options::default());
    present(&execution, &Origin { command, file: None, difference: None }, &arguments.output)
}

/// A run may take minutes, so a wrong path is reported before it.
pub(super) fn check_paths(arguments: &RunOutputArguments) -> Result<(), Error> {
    let RunOutputArguments { save, history, show, output, .. } = arguments;
    for path in [save, history, &show.html].into_iter().flatten() {
        // The folder of `--out` need not exist yet.
        if needs_folder(path, &output.out) {
            failures::create(&output.out)?;
        }
        check_writable(path)?;
    }
    Ok(())
}

/// Returns whether the parent of a file is missing, and would be created with this folder.
fn needs_folder(file: &Path, folder: &Path) -> bool {
    match (path::absolute(file), path::absolute(folder)) {
        (Ok(file), Ok(folder)) => {
            file.parent().is_some_and(|it| !it.exists() && folder.starts_with(it))
        }
        _ => false,
    }
}

/// Prints the result of a run, and saves the requested files. A failing run is shrunk first.
///
/// If a file cannot be written, the user still gets the result and the other files.
pub(super) fn present(
    execution: &Execution,
    origin: &Origin<'_>,
    arguments: &RunOutputArguments,
) -> Result<Exit, Error> {
    let RunOutputArguments { save, history, show, shrinking, output } = arguments;
    let Origin { command, file, difference } = origin;
    let Execution { report, tally, wall, .. } = execution;

    let mut files = Files::default();
    let mut shrunk = None;
    let name = match file.and_then(Path::file_stem) {
        Some(stem) => stem.to_string_lossy().replace(".small", ""),
        None => failures::name_of(report.seed, &report.plan),
    };
    if let RunVerdict::Violated(_) = report.verdict {
        if file.is_none() {
            let saved = files.check(failures::save(&output.out, &Schedule::of(report)));
            files.listed.extend(saved);
            files.add(failures::save_details(&output.out, execution));
        }
        shrunk = failures::search_smaller(report, shrinking.shrink_steps);
    }
    if let Some(shrunk) = &shrunk {
        files.add(failures::save_smaller(&output.out, &name, &shrunk.report));
    }

    if let Some(path) = save {
        files.check(failures::save_schedule(path, report));
    }
    if let Some(path) = history {
        files.check(failures::save_history(path, &execution.history));
    }
    files.add(match &shrunk {
        None => showing::show(show, report, command, output.verbose),
        Some(shrunk) => {
            let command = failures::replay_command(&output.out, &name);
            showing::show(show, &shrunk.report, &command, output.verbose)
        }
    });

    let result = RunResult {
        report,
        tally,
        wall: *wall,
        files: &files.listed,
        shrunk: shrunk.as_ref(),
        command,
    };
    let style = style(output.format, output.verbose);
    let text = result.render_replay(style, difference.as_deref());
    let exit = if report.plan.scenario().is_some() {
        print_for_servers(&result, &text)?
    } else {
        print(&text)?;
        Exit::of(report)
    };
    files.error.map_or(Ok(exit), |error| Err(error.beside(exit)))
}

/// The files that a run has written, or has failed to write.
#[derive(Default)]
struct Files {
    /// The paths that the result lists.
    listed: Vec<String>,
    error: Option<Error>,
}

impl Files {
    fn add(&mut self, written: Result<impl IntoIterator<Item = String>, Error>) {
        if let Some(paths) = self.check(written) {
            self.listed.extend(paths);
        }
    }

    /// Keeps the first error for the end of the command, and prints the later ones at once.
    fn check<T>(&mut self, written: Result<T, Error>) -> Option<T> {
        match written {
            Ok(value) => return Some(value),
            Err(error) if self.error.is_some() => note(&error.to_string()),
            Err(error) => self.error = Some(error),
        }
        None
    }
}

/// Prints a run of whole servers, and reports if it cannot be repeated.
fn print_for_servers(result: &RunResult<'_>, text: &str) -> Result<Exit, Error> {
    let RunResult { report, tally, wall, command, .. } = *result;
    let summary = deployments::summarize(report, tally, wall, command);
    for difference in &summary.nondeterministic {
        note(&format!("seed {} cannot be repeated: {}", difference.seed, difference.text));
    }

    print(text)?;
    Ok(Exit::of_swarm(&summary))
}
