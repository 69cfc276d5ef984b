//! Each flag of `serve` has a variable: `HAMOK_SERVE_DATA` for `--data`.
//!
//! The names have their own prefix, since scripts set `HAMOK_ADDRESS`, `HAMOK_CERT` and others for an operator.

use std::env;

use clap::builder::BoolishValueParser;
use clap::{Arg, ArgAction, Command};

pub(crate) const PREFIX: &str = "HAMOK_SERVE_";

const OFF: [&str; 6] = ["0", "f", "false", "n", "no", "off"];

pub(crate) fn add_variables(serve: Command) -> Command {
    serve.mut_args(add_variable)
}

/// Returns the variables with the prefix that belong to no flag.
pub(crate) fn unknown_variables(serve: &Command) -> Vec<String> {
    let known: Vec<String> = serve.get_arguments().filter_map(variable_of).collect();
    let names = env::vars_os().map(|(name, _)| name.to_string_lossy().into_owned());
    names.filter(|name| name.starts_with(PREFIX) && !known.contains(name)).collect()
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
