//! Results go to the standard output. Plans, questions and errors go to the standard error.

use std::fmt::Display;
use std::io::{self, ErrorKind, IsTerminal, StdinLock, Write, stderr, stdin, stdout};

use hamok_tokio::admin::AdminError;
use serde_json::{Value, json};

use crate::exit::{Code, Failure, Result};

#[derive(Clone, Copy)]
pub(crate) struct Console {
    pub(crate) json: bool,
    pub(crate) yes: bool,
    /// Whether the standard output is for a backup. Results then go to the standard error, too.
    pub(crate) pipes_backup: bool,
}

impl Console {
    pub(crate) fn note(self, text: impl Display) {
        // A closed terminal must not interrupt the work.
        let _ = writeln!(stderr(), "{text}");
    }

    pub(crate) fn confirm(self, question: &str) -> Result<()> {
        if self.yes {
            return Ok(());
        }
        if !stdin().is_terminal() {
            self.note(question);
            return Err(Code::Refused.with("nothing has changed; pass --yes to confirm"));
        }
        write!(stderr(), "{question} Type yes: ")?;
        match stdin().lines().next().transpose()? {
            Some(answer) if answer.trim() == "yes" => Ok(()),
            Some(_) | None => Err(Code::Refused.with("not confirmed; nothing has changed")),
        }
    }

    pub(crate) fn result(self, text: impl Display, json: &Value) -> Result {
        let shown: &dyn Display = if self.json { json } else { &text };
        if self.pipes_backup {
            self.note(shown);
            return Ok(Code::Done);
        }
        unless_closed(writeln!(stdout(), "{shown}"))
    }

    pub(crate) fn fail(self, Failure { code, text }: &Failure) -> Code {
        self.note(format_args!("error: {text}"));
        if self.json {
            drop(self.result("", &json!({ "error": text, "code": *code as u8 })));
        }
        *code
    }
}

/// Reads a backup from the standard input.
pub(crate) fn from_input<T>(
    read: impl FnOnce(StdinLock<'static>) -> std::result::Result<T, AdminError>,
) -> Result<T> {
    if stdin().is_terminal() {
        return Err(
            Code::Usage.with("the standard input is a terminal; pipe a backup into the command")
        );
    }
    read(stdin().lock()).map_err(|error| Failure::from(error).at("standard input"))
}

/// A reader such as `head` may close the output early.
pub(crate) fn unless_closed(written: io::Result<()>) -> Result {
    match written {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => Err(error.into()),
        Ok(()) | Err(_) => Ok(Code::Done),
    }
}

/// Aligns these fields of JSON objects in columns.
pub(crate) fn table(fields: &[&str], objects: &[Value]) -> String {
    let mut lines = vec![String::new(); objects.len() + 1];
    for field in fields {
        let cells = objects.iter().map(|object| text_of(&object[field]));
        let cells: Vec<String> = [field.to_uppercase()].into_iter().chain(cells).collect();
        let width = cells.iter().map(|cell| cell.chars().count()).max().unwrap_or(0).min(300);
        for (line, cell) in lines.iter_mut().zip(cells) {
            line.push_str(&format!("{cell:width$}  "));
        }
    }
    lines.iter().map(|line| line.trim_end()).collect::<Vec<_>>().join("\n")
}

/// Lists the fields of a JSON object that have a value, one per line.
pub(crate) fn list(fields: &[&str], object: &Value) -> String {
    let present = fields.iter().filter(|field| !object[field].is_null());
    present.map(|it| format!("{:16}{}\n", it.replace('_', " "), text_of(&object[it]))).collect()
}

fn text_of(value: &Value) -> String {
    match value.as_str() {
        Some(text) => text.replace(char::is_control, "?"),
        None if value.is_null() => "-".into(),
        None => value.to_string(),
    }
}
