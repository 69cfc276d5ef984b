//! Parses the command line. It adds the address from the environment, and refuses misplaced secrets.

use std::ffi::{OsStr, OsString};
use std::{env, process};

use clap::{ArgMatches, Command, CommandFactory, FromArgMatches};

use crate::arguments::{is_address, is_host};
use crate::console::{LogFormat, note};
use crate::exit::{Code, Failure, Result};
use crate::subcommands::Arguments;
use crate::{help, serve};

/// The arguments whose `-` reads the standard input.
const FILES: [&str; 2] = ["path", "file"];
/// The same, unless `--literal` is set.
const VALUES: [&str; 4] = ["value", "values", "if_value", "payload"];

const IS_SECRET: &str =
    "is a PEM text, a URL with a password or a query, or an invitation, and is not shown";
const AS_PATH: &str = "pass the path of a file, or an address such as 127.0.0.1:7401";
const AS_VALUE: &str = "to store it, pass --literal, and write -- before the arguments";

/// Returns all subcommands with their flags, variables and help.
pub(crate) fn definition() -> Command {
    help::complete(Arguments::command().mut_subcommand("serve", serve::add_variables))
}

/// Exits if the arguments are wrong, or ask for help.
pub(crate) fn parse() -> Result<Arguments> {
    let words: Vec<OsString> = env::args_os().collect();
    let parsed = definition().try_get_matches_from(with_address(words.clone())?);
    refuse_secrets(&words, &parsed.as_ref().map(data_in).unwrap_or_default())?;
    if is_serve() {
        refuse_secret_variables()?;
        if let Err(error) = &parsed {
            return Err(error_of_serve(error));
        }
    }

    let matches = parsed.unwrap_or_else(|error| exit_with(&error));
    if let Some((_, given)) = matches.subcommand() {
        refuse_shared_input(given)?;
        warn_of_dash(&words, given);
    }
    Ok(Arguments::from_arg_matches(&matches).unwrap_or_else(|error| exit_with(&error)))
}

pub(crate) fn is_serve() -> bool {
    subcommand(&env::args_os().collect::<Vec<_>>()) == Some("serve".as_ref())
}

pub(crate) fn serve_definition() -> Command {
    serve::add_variables(
        Arguments::command().find_subcommand("serve").expect("it is a subcommand").clone(),
    )
}

/// Returns the error of a server for its log. Exits if that log is text, or if the arguments ask for help.
fn error_of_serve(error: &clap::Error) -> Failure {
    let serve = serve_definition();
    let warnings = serve::warnings(&serve);
    let rendered = error.render().to_string();
    let (reason, usage) = rendered.split_once("\n\n").unwrap_or((&rendered, ""));
    let reason = serve::name_variables(&serve, reason);

    if error.use_stderr() && serve::given_log_format() == LogFormat::Json {
        let reason =
            reason.trim_start_matches("error: ").split_whitespace().collect::<Vec<_>>().join(" ");
        return Code::Usage.with([vec![reason], warnings].concat().join("; "));
    }

    for warning in warnings {
        note(format_args!("warning: {warning}"));
    }
    if !error.use_stderr() {
        error.exit();
    }
    note(format!("{reason}\n\n{usage}").trim_end());
    process::exit(error.exit_code())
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

fn refuse_shared_input(given: &ArgMatches) -> Result<()> {
    let values = if is_set(given, "literal") { 0 } else { count_dashes(given, &VALUES) };
    if count_dashes(given, &FILES) + values > 1 {
        return Err(Code::Usage.with("only one argument can be -, which reads the standard input"));
    }
    Ok(())
}

/// A script that passes `--string --` probably means each text as it is.
fn warn_of_dash(words: &[OsString], given: &ArgMatches) {
    let is_after_flags = words.iter().skip_while(|word| *word != "--").any(|word| word == "-");
    let is_text = is_set(given, "string") && !is_set(given, "literal") && !is_set(given, "bytes");
    if is_after_flags && is_text && count_dashes(given, &VALUES) > 0 {
        note("note: the value - reads the standard input; with --literal, it is a text");
    }
}

fn count_dashes(given: &ArgMatches, ids: &[&str]) -> usize {
    let present = given.ids().map(clap::Id::as_str).filter(|id| ids.contains(id));
    present.flat_map(|id| given.get_raw(id)).flatten().filter(|text| *text == "-").count()
}

fn is_set(given: &ArgMatches, switch: &str) -> bool {
    matches!(given.try_get_one(switch), Ok(Some(true)))
}

/// No flag before the subcommand has a value.
fn subcommand(words: &[OsString]) -> Option<&OsStr> {
    let is_flag = |word: &&OsStr| word.as_encoded_bytes().starts_with(b"-");
    words.iter().skip(1).map(OsString::as_os_str).find(|word| !is_flag(word))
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
            let writes = ["set", "push", "publish"]
                .iter()
                .any(|name| subcommand(words) == Some(name.as_ref()));
            let is_value =
                writes && word.starts_with("---") && !["--ca", "--token-file"].contains(&option);
            let advice = if is_value { AS_VALUE } else { AS_PATH };
            return Err(Code::Usage.with(format!("argument {at} {IS_SECRET}; {advice}")));
        }
    }
    Ok(())
}

fn refuse_secret_variables() -> Result<()> {
    for (name, value) in env::vars_os() {
        let name = name.to_string_lossy();
        if name.starts_with(serve::PREFIX) && is_secret(&value.to_string_lossy()) {
            return Err(Code::Usage.with(format!("{name} {IS_SECRET}; {AS_PATH}")));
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
