//! The command line program. Prints results to standard output, and progress and notes to standard
//! error.
//!
//! `arguments.rs` and `values.rs` parse the command line. The subcommands are in `runs.rs`, `swarms.rs`, `replays.rs`,
//! `explorations.rs` and `power/`. They share `execution.rs`, `failures.rs` for the files of a failing run,
//! `showing.rs`, `progress.rs`, `output.rs` and `signals.rs`. `usage/` checks `sim/USAGE.md`.

// The macros panic if a pipe is closed. `output` has their replacements.
#![deny(clippy::print_stdout, clippy::print_stderr)]

mod arguments;
mod execution;
mod explorations;
mod failures;
mod output;
mod power;
mod progress;
mod replays;
mod runs;
mod showing;
mod signals;
mod swarms;
mod usage;
mod values;

use std::process::ExitCode;

use clap::Parser;
use hamok_sim::linearizability::{Verdict, check_file};

use self::arguments::{Arguments, CheckArguments, Command};
use self::output::{Exit, note, print};

/// Runs the program.
pub(crate) fn main() -> ExitCode {
    let Arguments { command } = Arguments::parse();
    let result = match command {
        Command::Run(arguments) => runs::run(&arguments),
        Command::Swarm(arguments) => swarms::swarm(&arguments),
        Command::Replay(arguments) => replays::replay(&arguments),
        Command::Shrink(arguments) => replays::shrink(&arguments),
        Command::Explore(arguments) => explorations::explore(&arguments),
        Command::Power(arguments) => power::power(&arguments),
        Command::Check(arguments) => check(&arguments),
        Command::Usage { write } => usage::report(None, write),
    };
    match result {
        Ok(exit) => ExitCode::from(exit as u8),
        Err(error) => {
            note(&format!("hamok-sim: {error}"));
            ExitCode::from(error.exit())
        }
    }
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
