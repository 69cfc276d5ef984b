//! Explains the failure of a test, and writes files about it.

use std::cell::Cell;
use std::io;
use std::path::{Path, PathBuf};
use std::{fs, path};

use super::case::{Case, Origin};
use super::output::print;
use super::repetition::{explain_difference, is_same_run};
use super::selection::SHRINK_STEPS;
use crate::reports::{Picture, test_failure};
use crate::simulation::{Report, Schedule, SearchLimits, Shrunk, shrink_test};

/// Searches for a smaller run with the same failure, saves it, and describes both.
pub(super) fn explain(case: &Case<'_>, report: &Report) -> String {
    let steps = shrink_steps(case, report);
    let shrunk = search(case, report, steps);
    let smallest = shrunk.as_ref().map_or(report, |shrunk| &shrunk.report);

    let simulation = Schedule::of(smallest).simulation();
    let recorded = case.run_with_stack(report, simulation.clone().record_steps());
    if !is_same_run(smallest, &recorded) {
        let others = [("smaller run", smallest), ("once more", &recorded)];
        return explain_difference(case, &simulation, report, &others);
    }

    let files = Files::of(case);
    let replay = case.harness.command(Origin::File(&files.schedule));
    let mut hints = Vec::new();
    match files.write(&case.harness.invocation.test, &recorded, &replay) {
        Ok(()) => {
            if shrunk.as_ref().is_some_and(|shrunk| !shrunk.is_minimal) {
                let more = steps.max(FEWEST_STEPS).saturating_mul(10);
                let text = format!(
                    "the search for a smaller run stopped after {steps} steps; to continue it:\n\
                     {SHRINK_STEPS}={more} {replay}"
                );
                hints.push(("shrink more", text));
            }
            hints.push(("picture", absolute(&files.page)));
            hints.push(("transcript", absolute(&files.transcript)));
            hints.push(("replay", replay));
        }
        Err(error) => hints.push(("not written", format!("{}: {error}", absolute(&files.folder)))),
    }
    hints.push(("reproduce", case.command()));

    format!("{} fails\n\n{}", case.origin, test_failure(report, &recorded, shrunk.as_ref(), &hints))
}

/// Returns the budget of the search. It counts steps, so that each machine finds the same run.
fn shrink_steps(case: &Case<'_>, report: &Report) -> u64 {
    let default = match case.origin {
        Origin::Seed(_) => (RUNS * report.ended.step).clamp(FEWEST_STEPS, MOST_STEPS),
        Origin::File(_) => 0,
    };
    case.harness.limits.shrink_steps.unwrap_or(default)
}

fn search(case: &Case<'_>, report: &Report, steps: u64) -> Option<Shrunk> {
    if steps == 0 {
        return None;
    }

    // The search can take minutes, so Ctrl-C or a time limit may end the test during it.
    print(&format!("{} fails; to repeat it: {}\n", case.origin, case.command()));
    let spent = Cell::new(0);
    let run = |simulation| {
        let tried = case.run_after(report, simulation);
        let before = spent.replace(spent.get() + tried.ended.step);

        let part = steps.div_ceil(PROGRESS_LINES);
        if before / part < spent.get() / part && spent.get() < steps {
            let percent = 100 * spent.get() / steps;
            print(&format!("{}: searching for a smaller run, {percent} %\n", case.origin));
        }
        tried
    };

    shrink_test(report, &run, SearchLimits { steps, keeps_nodes: case.harness.fixes_nodes })
}

/// The files about a failure, relative to the folder in which cargo runs the tests.
struct Files {
    folder: PathBuf,
    schedule: PathBuf,
    page: PathBuf,
    transcript: PathBuf,
}

impl Files {
    fn of(case: &Case<'_>) -> Self {
        let folder = Path::new(FOLDER).join(case.harness.invocation.test.replace("::", "-"));
        // A saved run keeps its name, although the search may have changed its seed.
        let name = match case.origin {
            Origin::Seed(seed) => format!("seed-{seed}"),
            Origin::File(path) => path.file_stem().unwrap_or_default().display().to_string(),
        };

        let path = |kind| folder.join(format!("{name}.{kind}"));
        Self { schedule: path("json"), page: path("html"), transcript: path("txt"), folder }
    }

    fn write(&self, test: &str, recorded: &Report, replay: &str) -> io::Result<()> {
        fs::create_dir_all(&self.folder)?;
        let mut schedule = Schedule::of(recorded);
        schedule.test = Some(test.to_owned());
        schedule.write(fs::File::create(&self.schedule)?)?;

        let picture = Picture { report: recorded, command: replay };
        fs::write(&self.page, picture.html())?;
        fs::write(&self.transcript, picture.to_string())
    }
}

fn absolute(path: &Path) -> String {
    path::absolute(path).unwrap_or(path.to_owned()).display().to_string()
}

const FOLDER: &str = "hamok-sim-failures";
const PROGRESS_LINES: u64 = 5;

/// By default, the search takes as long as so many runs, within the following bounds. A test with the usual number
/// of seeds needs that time to pass, too, with or without optimization.
const RUNS: u64 = 100;
const FEWEST_STEPS: u64 = 300_000;
const MOST_STEPS: u64 = 2_000_000;
