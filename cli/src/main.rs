//! The command `hamok`. It parses arguments, asks and prints; `hamok_tokio` does the work.

mod allocator;
mod arguments;
mod cbor;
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
mod help;
mod import;
mod input;
mod limited;
mod lock;
mod lookalikes;
mod probes;
mod progress;
mod readable;
mod serve;
mod signals;
mod state;
mod status;
mod subcommands;
mod text;
mod tls;
mod tokens;
mod unused_logs;

use std::env;
use std::process::ExitCode;

use crate::arguments::is_stream;
use crate::console::{Console, LogFormat, LogOptions};
use crate::exit::{Code, Failure, Result};
use crate::subcommands::{Arguments, Command};

fn main() -> ExitCode {
    #[cfg(unix)]
    if let Some(code) = lock::run_helper(&env::args_os().collect::<Vec<_>>()) {
        return ExitCode::from(code.number());
    }

    let Arguments { command, json, yes } = match command_line::parse() {
        Ok(arguments) => arguments,
        Err(failure) => {
            let has = |word| env::args_os().any(|argument| argument == word);
            let console = Console {
                json: has("--json"),
                yes: false,
                pipes_backup: has("backup") && has("-"),
            };
            return ExitCode::from(refuse(console, failure).number());
        }
    };

    let pipes_backup = matches!(&command, Command::Backup { file, .. } if is_stream(file));
    let console = Console { json, yes, pipes_backup };
    let result = command.check_addresses().and_then(|()| dispatch(console, command));
    ExitCode::from(result.unwrap_or_else(|failure| console.fail(&failure)).number())
}

/// Reports wrong arguments. A collector may only accept JSON from a server.
fn refuse(console: Console, failure: Failure) -> Code {
    if !command_line::is_serve() || serve::given_log_format() == LogFormat::Text {
        return console.fail(&failure);
    }
    let options = LogOptions { log_format: LogFormat::Json, ..LogOptions::default() };
    serve::with_log(console, options, || Err(failure))
        .unwrap_or_else(|failure| console.fail(&failure))
}

fn dispatch(console: Console, command: Command) -> Result {
    match command {
        Command::Serve(options) => serve::with_log(console, options.log, || {
            let flags = command_line::serve_definition();
            let result = run(serve::serve(&options, &serve::warnings(&flags)));
            result
                .map_err(|failure| failure.code.with(serve::name_variables(&flags, &failure.text)))
        }),
        Command::Data(command) => run(command.run(console)),
        Command::Lock(lock) => run(lock.run(console)),
        Command::Holder(holder) => run(holder.run(console)),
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
        Command::Completion { shell } => help::completion(command_line::definition(), shell),
        Command::Man { folder } => help::manual(command_line::definition(), folder.as_deref()),
    }
}

/// A node and a client have their own threads, so one more is enough.
fn run(command: impl Future<Output = Result>) -> Result {
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(command)
}
