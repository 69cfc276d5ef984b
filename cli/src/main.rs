//! The command `hamok`. It parses arguments, asks and prints; `hamok_tokio` does the work.

mod allocator;
mod arguments;
mod command_line;
mod connect;
mod connection;
mod console;
mod contents;
mod copies;
mod data;
mod dump;
mod encoded;
mod exit;
mod files;
mod group;
mod import;
mod input;
mod lock;
mod probes;
mod readable;
mod serve;
mod signals;
mod state;
mod status;
mod subcommands;
mod text;
mod tls;
mod tokens;

use std::env;
use std::process::ExitCode;

use crate::arguments::is_stream;
use crate::console::Console;
use crate::exit::Result;
use crate::subcommands::{Arguments, Command};

fn main() -> ExitCode {
    let Arguments { command, json, yes } = match command_line::parse() {
        Ok(arguments) => arguments,
        Err(failure) => {
            let has = |word| env::args_os().any(|argument| argument == word);
            let console = Console {
                json: has("--json"),
                yes: false,
                pipes_backup: has("backup") && has("-"),
            };
            return ExitCode::from(console.fail(&failure) as u8);
        }
    };

    let pipes_backup = matches!(&command, Command::Backup { file, .. } if is_stream(file));
    let console = Console { json, yes, pipes_backup };
    let result = command.check_addresses().and_then(|()| match command {
        Command::Serve(options) => serve::with_log(console, || run(serve::serve(&options))),
        Command::Data(command) => run(command.run(console)),
        Command::Lock(lock) => run(lock.run()),
        #[cfg(unix)]
        Command::LockWatchdog => run(lock::watchdog()),
        Command::Inspect { path } => contents::inspect(console, &path),
        Command::Dump { path, collection } => contents::dump(&path, collection.as_deref()),
        Command::Import(options) => run(import::import(console, &options)),
        Command::Backup { source, file, local, access } => {
            copies::backup(console, &source, &file, local, &access)
        }
        Command::Restore { file, folder, replace, without } => {
            copies::restore(console, &file, &folder, replace, &without)
        }
        Command::Recover { folders, reused, without, damaged } => {
            copies::recover(console, &folders, &reused, &without, damaged)
        }
        Command::Status { server, wait, voters, only_members } => {
            status::status(console, &server, wait, (voters, only_members))
        }
        Command::Members { server, change } => group::members(console, &server, change),
        Command::Transfer { server, member } => {
            group::transfer(console, &server, member.as_deref())
        }
        Command::Collections { server, removal } => state::collections(console, &server, removal),
        Command::Limit { server, bytes } => state::limit(console, &server, bytes),
        Command::Snapshot { server } => state::snapshot(console, &server),
    });
    ExitCode::from(result.unwrap_or_else(|failure| console.fail(&failure)) as u8)
}

/// A node and a client have their own threads, so one more is enough.
fn run(command: impl Future<Output = Result>) -> Result {
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(command)
}
