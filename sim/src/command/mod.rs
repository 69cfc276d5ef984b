//! The command line program. Prints results to standard output, and progress and notes to standard
//! error.

mod arguments;
mod execution;
mod explorations;
mod failures;
mod output;
mod power;
mod runs;
mod showing;
mod swarms;
mod usage;
mod values;

use std::fs;
use std::path::Path;
use std::process::ExitCode;

use clap::Parser;
use hamok_sim::deployments::Scenario;
use hamok_sim::linearizability::{Verdict, check_file};
use hamok_sim::{Schedule, Settings};
use serde::Deserialize;

use self::arguments::{
    Arguments, CheckArguments, Command, ReplayArguments, RunOutputArguments, ShrinkArguments,
    ShrinkingArguments,
};
use self::output::{Exit, print};

/// Runs the program.
pub(crate) fn main() -> ExitCode {
    let Arguments { command } = Arguments::parse();
    let result = match command {
        Command::Run(arguments) => runs::run(&arguments),
        Command::Swarm(arguments) => swarms::swarm(&arguments),
        Command::Replay(arguments) => replay(&arguments),
        Command::Shrink(arguments) => shrink(&arguments),
        Command::Explore(arguments) => explorations::explore(&arguments),
        Command::Power(arguments) => power::power(&arguments),
        Command::Check(arguments) => check(&arguments),
        Command::Usage { write } => usage::report(None, write),
    };
    match result {
        Ok(exit) => ExitCode::from(exit as u8),
        Err(error) => {
            eprintln!("hamok-sim: {error}");
            ExitCode::from(error.exit())
        }
    }
}

fn replay(arguments: &ReplayArguments) -> Result<Exit, output::Error> {
    let path = &arguments.file;
    let schedule = read_schedule(path)?;
    let command = format!("hamok-sim replay {}", path.display());
    let (report, exit) = runs::simulate(&schedule, Some(path), &command, &arguments.output)?;
    let trace = format!("{:016x}", report.trace_hash);
    if let Some(saved) = schedule.result.map(|result| result.trace).filter(|saved| *saved != trace)
    {
        eprintln!("note: the trace hash was {saved} when the run was saved; the code has changed");
    }
    Ok(exit)
}

/// Runs a failing schedule again, and searches for a smaller run.
fn shrink(arguments: &ShrinkArguments) -> Result<Exit, output::Error> {
    let ShrinkArguments { file, steps, show, output } = arguments;
    let schedule = read_schedule(file)?;
    let files = RunOutputArguments {
        save: None,
        history: None,
        show: show.clone(),
        shrinking: ShrinkingArguments { shrink_steps: *steps },
        output: output.clone(),
    };
    let command = format!("hamok-sim replay {}", file.display());
    runs::simulate(&schedule, Some(file), &command, &files).map(|(_, exit)| exit)
}

fn read_schedule(path: &Path) -> Result<Schedule, output::Error> {
    let bytes = fs::read(path).map_err(|error| output::Error::file(path, &error))?;
    match serde_json::from_slice::<SavedSeed>(&bytes) {
        Ok(saved) if saved.format == "hamok-sim deployment" => {
            Ok(Schedule::new(saved.seed, saved.profile.plan(&Settings::new(), saved.seed)))
        }
        Ok(_) | Err(_) => {
            Schedule::read(&bytes[..]).map_err(|error| output::Error::file(path, &error))
        }
    }
}

/// What release 0.1.2 has saved of a run of whole servers.
#[derive(Deserialize)]
struct SavedSeed {
    format: String,
    profile: Scenario,
    seed: u64,
}

fn check(arguments: &CheckArguments) -> Result<Exit, output::Error> {
    let path = &arguments.file;
    let verdict = check_file(path, arguments.kind, arguments.search_steps)
        .map_err(|error| output::Error::file(path, &error))?;
    print(&format!("{verdict}\n"))?;
    Ok(match verdict {
        Verdict::Linearizable => Exit::Pass,
        Verdict::Violation(_) => Exit::Violation,
        Verdict::Unknown(_) => Exit::Unknown,
    })
}
