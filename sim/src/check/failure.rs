//! Explains the failure of a test, and writes files about it.

use std::io;
use std::path::{Path, PathBuf};
use std::{fs, path};

use super::selection::{REPLAY, SEED};
use crate::reports::{Picture, test_failure};
use crate::simulation::{Report, SHRINK_STEPS, Schedule, Simulation, shrink};

/// Searches for a smaller run with the same failure, saves it, and describes both.
pub(super) fn explain(report: &Report, run: &dyn Fn(Simulation) -> Report) -> String {
    // Tests usually run without optimization.
    let shrunk = shrink(report, run, SHRINK_STEPS / 10);
    let smallest = shrunk.as_ref().map_or(report, |shrunk| &shrunk.report);
    #[expect(clippy::disallowed_methods, reason = "the thread of a test has its name")]
    let thread = std::thread::current();
    // With `--test-threads=1`, tests run on the main thread.
    let test = thread.name().filter(|name| *name != "main").unwrap_or_default();
    let command =
        |variable, value| format!("{variable}={value} cargo test {test}").trim().to_owned();
    let reproduce = command(SEED, report.seed.to_string());
    let folder = Path::new(FOLDER).join(test.replace("::", "-"));
    // Relative to the folder in which cargo runs the tests.
    let path = |kind| -> PathBuf { folder.join(format!("seed-{}.{kind}", report.seed)) };
    let (schedule, page, transcript) = (path("json"), path("html"), path("txt"));
    let replay = command(REPLAY, schedule.display().to_string());
    let save = || -> io::Result<()> {
        fs::create_dir_all(&folder)?;
        let mut named = Schedule::of(smallest);
        named.test = Some(test.to_owned());
        named.write(fs::File::create(&schedule)?)?;
        let recorded = run(Schedule::of(smallest).simulation().record_steps());
        let picture = Picture { report: &recorded, command: &replay };
        fs::write(&page, picture.html())?;
        fs::write(&transcript, picture.to_string())
    };
    let saved = save();
    let shown = |path: &Path| match &saved {
        Ok(()) => path::absolute(path).unwrap_or(path.to_owned()).display().to_string(),
        Err(error) => format!("not written: {error}"),
    };
    let files = [("picture", shown(&page)), ("transcript", shown(&transcript))];
    let commands = [("replay", replay), ("reproduce", reproduce)];
    test_failure(report, shrunk.as_ref(), &[files, commands].concat())
}

const FOLDER: &str = "hamok-sim-failures";
