//! The files about failing runs, and the search for smaller ones.

use std::fs;
use std::path::Path;

use hamok_sim::history::History;
use hamok_sim::internal::deployments;
use hamok_sim::internal::shell_word;
use hamok_sim::searches::{Plan, Schedule, Shrunk, shrink};
use hamok_sim::{Report, Simulation};

use super::execution::Execution;
use super::output::{self, Error, note};

/// Returns the name of the files about a run. A seed of the default swarm can fail in both worlds.
pub(super) fn name_of(seed: u64, plan: &Plan) -> String {
    match plan.scenario() {
        Some(_) => format!("seed-{seed}.deployment"),
        None => format!("seed-{seed}"),
    }
}

/// Saves the schedule of a failing run in `folder`. Returns its path.
pub(super) fn save(folder: &Path, schedule: &Schedule) -> Result<String, Error> {
    create(folder)?;
    let name = name_of(schedule.seed, &schedule.plan);
    output::save(&folder.join(format!("{name}.json")), |file| schedule.write(file))
}

/// Saves the history and any log of a run beside its schedule. Returns their paths.
pub(super) fn save_details(folder: &Path, execution: &Execution) -> Result<Vec<String>, Error> {
    let name = name_of(execution.report.seed, &execution.report.plan);
    let path = |extension: &str| folder.join(format!("{name}.{extension}"));

    let mut files = Vec::new();
    if let Some(log) = &execution.log {
        files.push(output::save(&path("txt"), |file| file.write_all(log.as_bytes()))?);
    }
    files.push(save_history(&path("history.jsonl"), &execution.history)?);
    Ok(files)
}

/// Searches for a smaller run with the same failure, unless `steps` is 0.
pub(super) fn search_smaller(report: &Report, steps: u64) -> Option<Shrunk> {
    if steps == 0 {
        return None;
    }

    note(&format!("seed {} failed; searching for a smaller run with this failure", report.seed));
    let run = |simulation: Simulation| match report.plan.scenario() {
        Some(_) => deployments::simulate(simulation, false).report,
        None if report.plan.is_measurement() => deployments::measure(simulation).0,
        None => simulation.run_clients().0,
    };
    shrink(report, &run, steps)
}

/// Saves a smaller run in `folder` as a schedule and, for nodes, as a test. Returns their paths. `name` is that of the
/// original run.
pub(super) fn save_smaller(
    folder: &Path,
    name: &str,
    smaller: &Report,
) -> Result<Vec<String>, Error> {
    create(folder)?;
    let mut files = vec![save_schedule(&folder.join(small_name(name)), smaller)?];

    // The library has no stable way to run the profiles of whole servers.
    if smaller.plan.scenario().is_none() && !smaller.plan.is_measurement() {
        let function = name.replace(|c: char| !c.is_alphanumeric(), "_");
        let test = test_of(&function, &small_name(name));
        let path = folder.join(format!("{function}.rs"));
        files.push(output::save(&path, |file| file.write_all(test.as_bytes()))?);
    }
    Ok(files)
}

pub(super) fn create(folder: &Path) -> Result<(), Error> {
    fs::create_dir_all(folder).map_err(|error| Error::internal(&folder.display(), &error))
}

/// Returns the command that repeats the smaller run.
pub(super) fn replay_command(folder: &Path, name: &str) -> String {
    format!("hamok-sim replay {}", shell_word(folder.join(small_name(name)).display()))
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
        r#"use hamok_sim::searches::Schedule;

#[test]
fn {name}_passes() {{
    let schedule = Schedule::read(&include_bytes!("{schedule}")[..]).expect("it is a schedule");
    let (report, _) = schedule.simulation().run_clients();
    assert!(report.passed(), "{{report}}");
}}
"#
    )
}
