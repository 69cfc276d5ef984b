//! The command line program. Prints results to standard output, and progress and notes to standard
//! error.

mod arguments;
mod deployments;
mod explorations;
mod failures;
mod output;
mod power;
mod runs;
mod saved_deployments;
mod showing;
mod swarms;
mod usage;
mod values;

use std::fs::File;
use std::io::BufReader;
use std::path::Path;
use std::process::ExitCode;

use clap::Parser;
use hamok_sim::Schedule;
use hamok_sim::linearizability::{Verdict, check_file};

use self::arguments::{
    Arguments, CheckArguments, Command, ReplayArguments, RunOutputArguments, ShrinkArguments,
    ShrinkingArguments,
};
use self::output::{Exit, print};

/// Runs the program.
pub(crate) fn main() -> ExitCode {
    let Arguments { command } = Arguments::parse();
    let result = match command {
        Command::Run(it) => {
            it.settings.scenario().map_or_else(|| runs::run(&it), |of| deployments::run(of, &it))
        }
        Command::Swarm(it) => it
            .settings
            .scenario()
            .map_or_else(|| swarms::swarm(&it), |of| deployments::swarm(of, &it)),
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
    if let Some((scenario, seed)) = saved_deployments::saved_seed(path) {
        return deployments::run_seed(scenario, seed, &arguments.output);
    }
    let schedule = read_schedule(path)?;
    let command = format!("hamok-sim replay {}", path.display());
    let report = runs::simulate((schedule.simulation(), Some(path)), &command, &arguments.output)?;
    let trace = format!("{:016x}", report.trace_hash);
    if let Some(saved) = schedule.result.map(|result| result.trace).filter(|saved| *saved != trace)
    {
        eprintln!("note: the trace hash was {saved} when the run was saved; the code has changed");
    }
    Ok(Exit::of(&report))
}

/// Runs a failing schedule again, and searches for a smaller run.
fn shrink(arguments: &ShrinkArguments) -> Result<Exit, output::Error> {
    let ShrinkArguments { file, steps, show, output } = arguments;
    let simulation = read_schedule(file)?.simulation();
    let files = RunOutputArguments {
        save: None,
        history: None,
        show: show.clone(),
        shrinking: ShrinkingArguments { shrink_steps: *steps },
        output: output.clone(),
    };
    let command = format!("hamok-sim replay {}", file.display());
    runs::simulate((simulation, Some(file)), &command, &files).map(|report| Exit::of(&report))
}

fn read_schedule(path: &Path) -> Result<Schedule, output::Error> {
    if saved_deployments::saved_seed(path).is_some() {
        return Err(output::Error::usage("a deployment cannot be shrunk; use `replay --trace`"));
    }
    let file = File::open(path).map_err(|error| output::Error::file(path, &error))?;
    Schedule::read(BufReader::new(file)).map_err(|error| output::Error::file(path, &error))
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
