//! Parses the command line. It adds the address from the environment, and refuses misplaced secrets.

use std::ffi::{OsStr, OsString};
use std::{env, process};

use clap::{ArgMatches, CommandFactory, FromArgMatches};

use crate::arguments::{is_address, is_host};
use crate::console::note;
use crate::exit::{Code, Result};
use crate::subcommands::Arguments;

/// Exits if the arguments are wrong, or ask for help.
pub(crate) fn parse() -> Result<Arguments> {
    let words: Vec<OsString> = env::args_os().collect();
    let parsed = Arguments::command().try_get_matches_from(with_address(words.clone())?);
    refuse_secrets(&words, &parsed.as_ref().map(data_in).unwrap_or_default())?;

    let matches = parsed.unwrap_or_else(|error| exit_with(&error));
    refuse_shared_input(&matches)?;
    Ok(Arguments::from_arg_matches(&matches).unwrap_or_else(|error| exit_with(&error)))
}

fn exit_with(error: &clap::Error) -> ! {
    if !error.use_stderr() {
        error.exit();
    }
    // The error may quote an argument with control characters.
    note(error.render().to_string().trim_end());
    process::exit(error.exit_code())
}

/// Inserts the address of a variable, unless the first positional argument has the form of an address.
///
/// The form decides, not the number of arguments. So `set ADDRESS MAP KEY` lacks a value, and writes to no map.
fn with_address(mut words: Vec<OsString>) -> Result<Vec<OsString>> {
    let lenient = Arguments::command().ignore_errors(true);
    let Ok(matches) = lenient.clone().try_get_matches_from(&words) else { return Ok(words) };
    let Some((name, given)) = matches.subcommand() else { return Ok(words) };

    let first = lenient.find_subcommand(name).and_then(|command| command.get_positionals().next());
    let id = first.map_or("", |argument| argument.get_id().as_str());
    let variable = match id {
        "addresses" => "HAMOK_URL",
        "address" => "HAMOK_ADDRESS",
        _ => return Ok(words),
    };
    let address = env::var_os(variable).unwrap_or_default();
    if address.is_empty() || given.get_raw(id).into_iter().flatten().any(names_server) {
        return Ok(words);
    }

    if !names_server(&address) || is_secret(&address.to_string_lossy()) {
        return Err(Code::Usage.with(format!(
            "{variable} is not an address, and is not shown; it needs a host and a port, and must \
             have no password or query"
        )));
    }
    let before = words.iter().skip(1).take_while(|word| *word != name).count();
    words.insert(before + 2, address.to_string_lossy().trim().into());
    Ok(words)
}

fn names_server(text: &OsStr) -> bool {
    text.to_string_lossy()
        .trim()
        .split(',')
        .any(|part| part.contains("://") || is_address(part) || is_host(part))
}

fn refuse_shared_input(matches: &ArgMatches) -> Result<()> {
    let Some((_, given)) = matches.subcommand() else { return Ok(()) };

    let mut readers = 0;
    for id in given.ids().map(clap::Id::as_str) {
        if ["path", "file", "value", "values", "if_value", "payload"].contains(&id) {
            readers += given.get_raw(id).into_iter().flatten().filter(|text| *text == "-").count();
        }
    }
    if readers > 1 {
        return Err(Code::Usage.with("only one argument can be -, which reads the standard input"));
    }
    Ok(())
}

/// Returns the arguments that are data of the user, and so may be any text.
fn data_in(matches: &ArgMatches) -> Vec<&OsStr> {
    let Some((_, given)) = matches.subcommand() else { return Vec::new() };
    let is_client = given.ids().any(|id| id == "addresses");

    let mut data = Vec::new();
    for id in given.ids().map(clap::Id::as_str) {
        if is_client && !["addresses", "path", "file", "ca"].contains(&id) {
            data.extend(given.get_raw(id).into_iter().flatten());
        }
    }
    data
}

/// Refuses an argument that contains a key or a password, before an error can quote it.
fn refuse_secrets(words: &[OsString], data: &[&OsStr]) -> Result<()> {
    for at in 1..words.len() {
        let word = words[at].to_string_lossy();
        let previous = words[at - 1].to_string_lossy();
        let (option, value) = match word.split_once('=') {
            Some(parts) if word.starts_with("--") => parts,
            Some(_) | None => (&*previous, &*word),
        };

        // The name of a collection or a cluster may be any text, too.
        let is_name = ["--collection", "--cluster", "clear", "drop"].contains(&option);
        let is_data = || data.iter().any(|text| *text == words[at] || *text == value);
        if is_secret(&word) && !is_name && !is_data() {
            return Err(Code::Usage.with(format!(
                "argument {at} is a PEM text, a URL with a password or a query, or an invitation, and \
                 is not shown; pass the path of a file, or an address such as 127.0.0.1:7401"
            )));
        }
    }
    Ok(())
}

fn is_secret(text: &str) -> bool {
    // The second form is the first one in Base64, as in a secret of Kubernetes.
    ["-----BEGIN", "LS0tLS1CRUdJT"].iter().any(|start| text.contains(start))
        || text.contains("hamoks:") && text.contains("key=")
        || text.split_once("://").is_some_and(|(_, rest)| rest.contains(['@', '?']))
}
