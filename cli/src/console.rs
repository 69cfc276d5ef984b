//! Results go to the standard output. Plans, questions and errors go to the standard error.
//!
//! All output passes through the functions of this file, which escape control characters.

use std::fmt::Display;
use std::io::{self, BufWriter, ErrorKind, IsTerminal, StdinLock, Write, stderr, stdin, stdout};
use std::sync::Arc;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, ValueEnum};
use hamok_tokio::admin::AdminError;
use serde_json::{Value, json};
use tracing::Level;

use crate::exit::{Code, Failure, Result};

#[derive(Clone, Copy)]
pub(crate) struct Console {
    pub(crate) json: bool,
    pub(crate) yes: bool,
    /// Whether the standard output is for a backup. Results then go to the standard error, too.
    pub(crate) pipes_backup: bool,
}

#[derive(Args, Clone, Copy)]
#[command(next_help_heading = "Log")]
pub(crate) struct LogOptions {
    /// The least severe lines in the log
    #[arg(long, value_name = "LEVEL", default_value = "info", ignore_case = true, value_parser = level())]
    pub(crate) log_level: Level,
    /// The form of the lines
    #[arg(long, value_name = "FORMAT", value_enum, default_value = "text")]
    pub(crate) log_format: LogFormat,
}

#[derive(Clone, Copy, PartialEq, ValueEnum)]
pub(crate) enum LogFormat {
    /// For people
    Text,
    /// One object per line, with timestamp, level, target, message and further fields
    Json,
}

impl Default for LogOptions {
    fn default() -> Self {
        Self { log_level: Level::INFO, log_format: LogFormat::Text }
    }
}

fn level() -> impl TypedValueParser<Value = Level> {
    PossibleValuesParser::new(["error", "warn", "info", "debug", "trace"])
        .try_map(|name| name.parse::<Level>())
}

impl Console {
    pub(crate) fn note(self, text: impl Display) {
        note(text);
    }

    pub(crate) fn confirm(self, question: &str) -> Result<()> {
        if self.yes {
            return Ok(());
        }
        if !stdin().is_terminal() {
            self.note(question);
            return Err(Code::Refused.with("nothing has changed; pass --yes to confirm"));
        }
        write!(stderr(), "{} Type yes: ", escape_lines(question))?;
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
        unless_closed(writeln!(stdout(), "{}", escape_lines(shown)))
    }

    pub(crate) fn fail(self, failure: &Failure) -> Code {
        self.note(error_line(failure));
        self.fail_as_json(failure);
        failure.code
    }

    pub(crate) fn fail_as_json(self, Failure { code, text }: &Failure) {
        if self.json {
            drop(self.result("", &json!({ "error": text, "code": code.number() })));
        }
    }
}

pub(crate) fn error_line(failure: &Failure) -> String {
    format!("error: {}", one_line(&failure.text))
}

pub(crate) fn note(text: impl Display) {
    // A closed terminal must not interrupt the work.
    let _ = writeln!(stderr(), "{}", escape_lines(text));
}

/// Prints JSON Lines.
pub(crate) fn print_lines(lines: impl IntoIterator<Item = Value>) -> io::Result<()> {
    let mut output = BufWriter::new(stdout().lock());
    for line in lines {
        writeln!(output, "{}", one_line(&line.to_string()))?;
    }
    output.flush()
}

/// A pipe or a file gets the bytes unchanged.
pub(crate) fn print_exactly(bytes: &[u8]) -> io::Result<()> {
    let mut output = stdout().lock();
    if output.is_terminal() {
        output.write_all(escape_lines(String::from_utf8_lossy(bytes)).as_bytes())?;
    } else {
        output.write_all(bytes)?;
    }
    output.flush()
}

/// Whether another process reads a stream.
#[cfg(unix)]
pub(crate) fn is_pipe(stream: impl std::os::fd::AsFd) -> bool {
    use std::os::unix::fs::FileTypeExt;

    let file = stream.as_fd().try_clone_to_owned().map(std::fs::File::from);
    let kind = file.and_then(|file| file.metadata()).map(|metadata| metadata.file_type());
    kind.is_ok_and(|kind| kind.is_fifo() || kind.is_socket())
}

#[cfg(windows)]
pub(crate) fn is_pipe(stream: impl std::os::windows::io::AsHandle) -> bool {
    let file = stream.as_handle().try_clone_to_owned().map(std::fs::File::from);
    !file.and_then(|file| file.metadata()).is_ok_and(|metadata| metadata.is_file())
}

/// Passes the log to a function, with one line per event.
pub(crate) fn start_log(options: LogOptions, print: impl Fn(String) + Send + Sync + 'static) {
    let log = tracing_subscriber::fmt().with_ansi(false).with_writer(Arc::new(Log(print)));
    let log = log.with_max_level(options.log_level);
    match options.log_format {
        LogFormat::Text => log.init(),
        LogFormat::Json => log.json().flatten_event(true).init(),
    }
}

struct Log<F>(F);

impl<F: Fn(String)> Write for &Log<F> {
    // The subscriber passes each event in one call. If that failed, it would panic in `eprintln!`.
    fn write(&mut self, event: &[u8]) -> io::Result<usize> {
        self.0(one_line(String::from_utf8_lossy(event).trim_end_matches('\n')));
        Ok(event.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Escapes all characters that control a terminal, end a line or reorder one. JSON keeps its meaning.
pub(crate) fn one_line(text: &str) -> String {
    let mut line = String::with_capacity(text.len());
    for character in text.chars() {
        if character.is_control()
            || matches!(character, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
        {
            line.push_str(&format!("\\u{:04x}", u32::from(character)));
        } else {
            line.push(character);
        }
    }
    line
}

pub(crate) fn escape_lines(text: impl Display) -> String {
    text.to_string().split('\n').map(one_line).collect::<Vec<_>>().join("\n")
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
        Some(text) => one_line(text),
        None if value.is_null() => "-".into(),
        None => value.to_string(),
    }
}
