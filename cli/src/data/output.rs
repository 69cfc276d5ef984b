//! How `get` and `pop` print one value.

use std::io;

use clap::Args;
use serde_json::Value;

use crate::console::{Console, print_exactly, print_lines};
use crate::encoded::Data;
use crate::exit::{Code, Result};
use crate::input::Syntax;

pub(super) enum Output {
    Json(Value),
    Exact(Vec<u8>),
}

#[derive(Args)]
pub(super) struct Format {
    /// Print a string without quotes and escapes, for scripts. A line break follows it
    #[arg(long, conflicts_with = "json")]
    pub(super) raw: bool,
    /// Write a byte string or a string as it was stored, and nothing else. For files
    #[arg(long, conflicts_with_all = ["json", "raw"])]
    pub(super) bytes: bool,
}

impl Format {
    /// Returns what to print for a key or a value. With `--json`, that is `object` with the further field `name`.
    pub(super) fn output(
        &self,
        console: Console,
        syntax: Syntax,
        (name, data): (&str, &Data),
        mut object: Value,
    ) -> Result<Output> {
        if console.json {
            syntax.add_to(&mut object, name, data);
            return Ok(Output::Json(object));
        }
        if self.bytes {
            let bytes = data.as_bytes().or_else(|| data.as_text().map(str::as_bytes));
            let refusal = "the value is neither a byte string nor a string; leave out --bytes";
            return Ok(Output::Exact(bytes.ok_or_else(|| Code::BadFile.with(refusal))?.into()));
        }

        let line = |text: String| Ok(Output::Exact((text + "\n").into()));
        if syntax.hex {
            return line(hex::encode(&data.0));
        }
        match data.to_json() {
            Some(Value::String(text)) if self.raw => line(text),
            Some(json) => Ok(Output::Json(json)),
            None => Err(Code::BadFile.with(format!(
                "JSON cannot express the {name}; --json shows its bytes, and so does --hex"
            ))),
        }
    }
}

impl Output {
    pub(super) fn print(self) -> io::Result<()> {
        match self {
            Self::Json(value) => print_lines([value]),
            Self::Exact(bytes) => print_exactly(&bytes),
        }
    }
}
