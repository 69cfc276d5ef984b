//! How `get` and `pop` print one value.

use std::io;

use clap::Args;
use serde_json::Value;

use crate::console::{Console, print_bare, print_lines};
use crate::encoded::Data;
use crate::exit::{Code, Result};

pub(super) enum Output {
    Json(Value),
    Bare(String),
}

#[derive(Args)]
pub(super) struct Format {
    /// Print a string without quotes and escapes, for scripts
    #[arg(long, conflicts_with = "json")]
    pub(super) raw: bool,
}

impl Format {
    /// Returns what to print for a value. With `--json`, that is `object` with the value as a further field.
    pub(super) fn output(
        &self,
        console: Console,
        value: &Data,
        mut object: Value,
    ) -> Result<Output> {
        if console.json {
            value.add_to(&mut object, "value");
            return Ok(Output::Json(object));
        }

        match value.to_json() {
            Some(Value::String(text)) if self.raw => Ok(Output::Bare(text)),
            Some(json) => Ok(Output::Json(json)),
            None => {
                Err(Code::BadFile.with("JSON cannot express the value; --json shows its bytes"))
            }
        }
    }
}

impl Output {
    pub(super) fn print(self) -> io::Result<()> {
        match self {
            Self::Json(value) => print_lines([value]),
            Self::Bare(text) => print_bare(&text),
        }
    }
}
