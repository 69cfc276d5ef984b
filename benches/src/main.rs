//! Measures hamok: compared with other consensus libraries, and with a growing state.

mod beside;
mod codecs;
mod compare;
mod growth;
mod kinds;
mod limits;
mod nodes;
mod ranks;
mod reads;
mod recovery;
mod soak;
mod steps;
mod systems;
mod writes;

use std::error::Error;

use clap::{Parser, Subcommand};

use crate::beside::Selection;
use crate::compare::Comparison;
use crate::growth::Quantity;
use crate::writes::Workload;

/// Measures hamok: compared with other consensus libraries, and with a growing state.
#[derive(Debug, Parser)]
#[command(name = "hamok-bench")]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Compare the cost of a write: its instructions, counted by valgrind, and its time.
    Compare {
        #[command(flatten)]
        comparison: Comparison,
    },
    /// Fail if a write to hamok takes more instructions than allowed.
    Check,
    /// Count the instructions of a call on each kind of collection.
    Kinds,
    /// Measure the bytes and the time of a struct with each codec.
    Codecs,
    /// Fail if a call on one thing costs much more beside ten times as many of them.
    Beside {
        #[command(flatten)]
        selection: Selection,
    },
    /// Measure the cost of a write while something grows.
    Grow {
        /// What grows.
        #[arg(value_enum)]
        quantity: Quantity,
        /// The largest size.
        #[arg(long, default_value_t = 1_000_000)]
        to: u64,
    },
    /// Measure linearizable reads.
    Reads {
        /// The numbers of reads that are outstanding at a time.
        #[arg(long, value_delimiter = ',', default_values_t = [1, 16, 256])]
        windows: Vec<u64>,
    },
    /// Measure the reads, the writes and the memory of a leaderboard.
    Ranks {
        /// The number of entries.
        #[arg(long, default_value_t = 1_000_000)]
        entries: u64,
    },
    /// Measure how long a new member takes to get a large state.
    Recover {
        /// The number of entries.
        #[arg(long, default_value_t = 1_000_000)]
        entries: u64,
    },
    /// Measure the longest single step with a large state.
    Steps {
        /// The number of entries.
        #[arg(long, default_value_t = 1_000_000)]
        entries: u64,
    },
    /// Run for days of simulated time, to find memory that is never released.
    Soak {
        #[arg(long, default_value_t = 1)]
        days: u64,
    },
    /// Execute calls on one kind of collection and print nothing.
    Calls { kind: kinds::Kind, calls: u64, members: u64 },
    /// Execute writes and print nothing.
    Writes {
        #[command(flatten)]
        workload: Workload,
    },
}

fn main() -> Result<(), Box<dyn Error>> {
    match Arguments::parse().command {
        Command::Compare { comparison } => comparison.run()?,
        Command::Kinds => kinds::compare()?,
        Command::Codecs => codecs::run(),
        Command::Calls { kind, calls, members } => kind.run(calls, members),
        Command::Check => limits::check()?,
        Command::Beside { selection } => selection.run()?,
        Command::Grow { quantity, to } => quantity.run(to),
        Command::Reads { windows } => reads::run(&windows),
        Command::Ranks { entries } => ranks::run(entries),
        Command::Recover { entries } => recovery::run(entries),
        Command::Steps { entries } => steps::run(entries),
        Command::Soak { days } => soak::run(days),
        Command::Writes { workload } => workload.run(),
    }
    Ok(())
}
