//! The files about failing runs, and the search for smaller ones.

use std::fs;
use std::path::Path;

use hamok_sim::history::History;
use hamok_sim::{Report, Schedule, Shrunk, Simulation, deployments, shrink};

use super::execution::Execution;
use super::output::{self, Error};

/// Returns the name of the files about a run. A seed of the default swarm can fail in both worlds.
pub(super) fn name_of(report: &Report) -> String {
    match report.plan.scenario() {
        Some(_) => format!("seed-{}.deployment", report.seed),
        None => format!("seed-{}", report.seed),
    }
}

/// Saves the schedule, the history and any log of a run in `folder`. Returns their paths.
pub(super) fn save(folder: &Path, execution: &Execution) -> Result<Vec<String>, Error> {
    fs::create_dir_all(folder).map_err(|error| Error::internal(&folder.display(), &error))?;
    let name = name_of(&execution.report);
    let path = |extension: &str| folder.join(format!("{name}.{extension}"));

    let mut files = vec![save_schedule(&path("json"), &execution.report)?];
    if let Some(log) = &execution.log {
        files.push(output::save(&path("txt"), |file| file.write_all(log.as_bytes()))?);
    }
    files.push(save_history(&path("history.jsonl"), &execution.history)?);
    Ok(files)
}

/// Searches for a smaller run with the same failure. Saves it in `folder` as a schedule and, for
/// nodes, as a test. Adds their paths to `files`. `name` is that of the original run.
pub(super) fn save_smaller(
    (folder, name): (&Path, &str),
    report: &Report,
    steps: u64,
    files: &mut Vec<String>,
) -> Result<Option<Shrunk>, Error> {
    if steps == 0 {
        return Ok(None);
    }
    eprintln!("seed {} failed; searching for a smaller run with this failure", report.seed);
    let run = |simulation: Simulation| match report.plan.scenario() {
        Some(_) => deployments::simulate(simulation, false).report,
        None => simulation.run_clients().0,
    };
    let shrunk = shrink(report, &run, steps);
    let Some(smaller) = shrunk.as_ref().map(|shrunk| &shrunk.report) else { return Ok(None) };
    fs::create_dir_all(folder).map_err(|error| Error::internal(&folder.display(), &error))?;
    files.push(save_schedule(&folder.join(small_name(name)), smaller)?);

    // The library has no stable way to run whole servers.
    if report.plan.scenario().is_some() {
        return Ok(shrunk);
    }
    let function = name.replace(|c: char| !c.is_alphanumeric(), "_");
    let test = test_of(&function, &small_name(name));
    files.push(output::save(&folder.join(format!("{function}.rs")), |it| write!(it, "{test}"))?);
    Ok(shrunk)
}

/// Returns the command that repeats the smaller run.
pub(super) fn replay_command(folder: &Path, name: &str) -> String {
    format!("hamok-sim replay {}", folder.join(small_name(name)).display())
}

/// Returns the name of the schedule with the smaller run. That run can have another seed.
fn small_name(name: &str) -> String {
    format!("{name}.small.json")
}

pub(super) fn save_schedule(path: &Path, report: &Report) -> Result<String, Error> {
    output::save(path, |file| Schedule::of(report).write(file))
}

pub(super) fn save_history(path: &Path, history: &History) -> Result<String, Error> {
    output::save(path, |file| history.write(file))
}

/// Returns the source code of a test for a failure. `schedule` is the file beside it.
fn test_of(name: &str, schedule: &str) -> String {
    format!(
        r#"use hamok_sim::Schedule;

#[test]
fn {name}_passes() {{
    let schedule = Schedule::read(&include_bytes!("{schedule}")[..]).expect("it is a schedule");
    let (report, _) = schedule.simulation().run_clients();
    assert!(report.passed(), "{{report}}");
}}
"#
    )
}
