//! Each flag of `serve` has a variable: `HAMOK_SERVE_DATA` for `--data`.
//!
//! The names have their own prefix, since scripts set `HAMOK_ADDRESS`, `HAMOK_CERT` and others for an operator.

use std::borrow::Cow;
use std::env;

use clap::builder::BoolishValueParser;
use clap::{Arg, ArgAction, Command};

use crate::console::LogFormat;

pub(crate) const PREFIX: &str = "HAMOK_SERVE_";

const OFF: [&str; 6] = ["0", "f", "false", "n", "no", "off"];

pub(crate) fn add_variables(serve: Command) -> Command {
    serve.mut_args(add_variable)
}

/// Reports the variables with the prefix that belong to no flag.
///
/// They are no error, since Kubernetes defines such variables for a service named `hamok-serve`.
pub(crate) fn warnings(serve: &Command) -> Vec<String> {
    let known: Vec<String> = serve.get_arguments().filter_map(variable_of).collect();
    let names = env::vars_os().map(|(name, _)| name.to_string_lossy().into_owned());
    let unknown = names.filter(|name| name.starts_with(PREFIX) && !known.contains(name));
    unknown
        .map(|name| format!("no flag has the variable {name}; see `hamok serve --help`"))
        .collect()
}

/// Replaces each flag in an error by its variable, if the value has come from there.
pub(crate) fn name_variables(serve: &Command, text: &str) -> String {
    let mut text = text.to_owned();
    for flag in serve.get_arguments() {
        let (Some(long), Some(variable)) = (flag.get_long(), flag.get_env()) else { continue };
        let is_own = variable.to_string_lossy().starts_with(PREFIX);
        if !is_own || env::var_os(variable).is_none() || value_of_flag(long).is_some() {
            continue;
        }

        let placeholder =
            flag.get_value_names().into_iter().flatten().map(|name| format!(" <{name}>"));
        let long = format!("--{long}");
        let pieces = text.replace(&(long.clone() + &placeholder.collect::<String>()), &long);
        let mut pieces = pieces.split(&long);
        text = pieces.next().unwrap_or_default().to_owned();
        for piece in pieces {
            let is_longer_flag = piece.starts_with(|it: char| it == '-' || it.is_alphanumeric());
            text += &if is_longer_flag { Cow::from(&long) } else { variable.to_string_lossy() };
            text += piece;
        }
    }
    text
}

/// Returns the format of the log, although the arguments may be wrong.
pub(crate) fn given_log_format() -> LogFormat {
    let value =
        value_of_flag("log-format").or_else(|| env::var(format!("{PREFIX}LOG_FORMAT")).ok());
    if value.as_deref() == Some("json") { LogFormat::Json } else { LogFormat::Text }
}

/// Returns the text after a flag on the command line, if that has the flag.
fn value_of_flag(long: &str) -> Option<String> {
    let flag = format!("--{long}");
    let mut words = env::args_os().map(|word| word.to_string_lossy().into_owned());
    let word = words.find(|word| word.split('=').next() == Some(&flag))?;
    Some(
        word.split_once('=')
            .map_or_else(|| words.next().unwrap_or_default(), |(_, value)| value.into()),
    )
}

fn variable_of(flag: &Arg) -> Option<String> {
    Some(format!("{PREFIX}{}", flag.get_long()?.to_uppercase().replace('-', "_")))
}

fn add_variable(mut flag: Arg) -> Arg {
    let Some(name) = variable_of(&flag) else { return flag };
    let value = env::var_os(&name);
    let is_switch = matches!(flag.get_action(), ArgAction::SetTrue);

    // Such a variable counts as unset. For clap, it would conflict with other flags.
    let is_off = value.as_ref().is_some_and(|value| {
        value.is_empty() || is_switch && OFF.iter().any(|off| value.eq_ignore_ascii_case(off))
    });
    let keeps_shared_variable = flag.get_env().is_some() && value.is_none();
    if is_off || keeps_shared_variable {
        return flag;
    }

    if is_switch {
        flag = flag.value_parser(BoolishValueParser::new());
    }
    flag.env(&*name.leak()).hide_env_values(true)
}
