//! The command `hamok`. It parses arguments, asks and prints; `hamok_tokio::admin` does the work.

mod arguments;
mod connect;
mod console;
mod contents;
mod copies;
mod exit;
mod group;
mod readable;
mod state;
mod status;
mod tls;

use std::env;
use std::process::ExitCode;

use clap::Parser;

use crate::arguments::{Arguments, Command, is_stream, refuse_secrets};
use crate::console::Console;

fn main() -> ExitCode {
    if let Err(failure) = refuse_secrets() {
        let has = |word| env::args_os().any(|argument| argument == word);
        let console =
            Console { json: has("--json"), yes: false, pipes_backup: has("backup") && has("-") };
        return ExitCode::from(console.fail(&failure) as u8);
    }
    let Arguments { command, json, yes } = Arguments::parse();
    let pipes_backup = matches!(&command, Command::Backup { file, .. } if is_stream(file));
    let console = Console { json, yes, pipes_backup };
    let result = command.check_addresses().and_then(|()| match command {
        Command::Inspect { path } => contents::inspect(console, &path),
        Command::Dump { path, collection } => contents::dump(&path, collection.as_deref()),
        Command::Backup { source, file, local, access } => {
            copies::backup(console, &source, &file, local, &access)
        }
        Command::Restore { file, folder, replace, without } => {
            copies::restore(console, &file, &folder, replace, &without)
        }
        Command::Recover { folders, reused, without } => {
            copies::recover(console, &folders, &reused, &without)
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
