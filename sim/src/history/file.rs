//! Reading and writing history files. The [module](super) describes the format.

use std::fmt;
use std::io::{self, BufRead};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::events::{History, InvalidEvent};

/// The reason why a file is not a valid history.
#[derive(Debug)]
pub enum HistoryError {
    /// A line could not be read.
    Io {
        /// The line, counted from 1.
        line: u64,
        /// The error of the reader.
        reason: io::Error,
    },
    /// The file is empty.
    Empty,
    /// A line does not have the required format.
    Malformed {
        /// The line, counted from 1.
        line: u64,
        /// The error of the parser.
        reason: serde_json::Error,
    },
    /// The file has an unsupported version.
    Format {
        /// The version of the file.
        version: u32,
    },
    /// An event is invalid at its position.
    InvalidEvent {
        /// The line, counted from 1.
        line: u64,
        /// The reason.
        reason: InvalidEvent,
    },
}

impl History {
    /// Writes the history as a file.
    ///
    /// # Errors
    /// Returns the errors of `writer`.
    pub fn write(&self, mut writer: impl io::Write) -> io::Result<()> {
        write_line(&mut writer, &Header { history: Format { version: VERSION } })?;
        self.events().iter().try_for_each(|event| write_line(&mut writer, event))
    }

    /// Reads a file. Skips blank lines.
    ///
    /// # Errors
    /// If the input is not a valid history.
    pub fn read(reader: impl BufRead) -> Result<Self, HistoryError> {
        let mut lines = (1..)
            .zip(reader.lines())
            .filter(|(_, text)| !text.as_ref().is_ok_and(|text| text.trim().is_empty()));
        let (line, text) = lines.next().ok_or(HistoryError::Empty)?;
        let text = text.map_err(|reason| HistoryError::Io { line, reason })?;
        let AnyHeader { history: AnyFormat { version } } = parse(line, &text)?;
        if version != VERSION {
            return Err(HistoryError::Format { version });
        }
        let _: Header = parse(line, &text)?;
        let mut history = Self::new();
        for (line, text) in lines {
            let text = text.map_err(|reason| HistoryError::Io { line, reason })?;
            let event = parse(line, &text)?;
            history.push(event).map_err(|reason| HistoryError::InvalidEvent { line, reason })?;
        }
        Ok(history)
    }
}

impl fmt::Display for HistoryError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Io { line, reason } => write!(f, "line {line} cannot be read: {reason}"),
            Self::Empty => {
                f.write_str("the file is empty; the first line must contain the version")
            }
            Self::Malformed { line, reason } => {
                write!(f, "line {line} is not a valid event: {reason}")
            }
            Self::Format { version } => {
                write!(f, "unsupported version {version}; this program reads version {VERSION}")
            }
            Self::InvalidEvent { line, reason } => write!(f, "line {line}: {reason}"),
        }
    }
}

impl std::error::Error for HistoryError {}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Header {
    history: Format,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Format {
    version: u32,
}

/// The first line of any version. Other versions may have more fields.
#[derive(Deserialize)]
struct AnyHeader {
    history: AnyFormat,
}

#[derive(Deserialize)]
struct AnyFormat {
    version: u32,
}

fn write_line(mut writer: impl io::Write, line: &impl Serialize) -> io::Result<()> {
    serde_json::to_writer(&mut writer, line)?;
    writer.write_all(b"\n")
}

fn parse<T: DeserializeOwned>(line: u64, text: &str) -> Result<T, HistoryError> {
    serde_json::from_str(text).map_err(|reason| HistoryError::Malformed { line, reason })
}

const VERSION: u32 = 2;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::collections::{CallResult, Kind};
    use crate::history::CallOutcome;
    use crate::history::testing::{Script, history};

    const HEADER: &str = r#"{"history":{"version":2}}"#;
    const SET: &str = r#"{"invoke":{"call":[1,1],"at":5,"name":"m","operation":{"map":{"set":{"key":"a","value":"1"}}}}}"#;
    const DONE: &str = r#"{"complete":{"call":[1,1],"at":9,"outcome":{"done":{"index":4,"result":{"value":null}}}}}"#;

    fn read(lines: &[&str]) -> Result<History, HistoryError> {
        History::read(lines.join("\n").as_bytes())
    }

    fn written(history: &History) -> String {
        let mut bytes = Vec::new();
        history.write(&mut bytes).expect("memory is writable");
        String::from_utf8(bytes).expect("JSON is text")
    }

    #[test]
    fn the_file_looks_as_documented() {
        let history = history("1 set a c1.1; queue; 2 pop; 1 -> none @4; 2 -> unknown");
        let shown = r#"{"history":{"version":2}}
{"invoke":{"call":[1,1],"at":1,"name":"m","operation":{"map":{"set":{"key":"a","value":"c1.1"}}}}}
{"invoke":{"call":[2,1],"at":2,"name":"q","operation":{"queue":"pop"}}}
{"complete":{"call":[1,1],"at":3,"outcome":{"done":{"index":4,"result":{"value":null}}}}}
{"complete":{"call":[2,1],"at":4,"outcome":"unknown"}}
"#;
        assert_eq!(written(&history), shown);
    }

    #[test]
    fn every_operation_and_outcome_round_trips() {
        let mut script = Script::new();
        for kind in Kind::ALL {
            for (operation, result, _) in kind.sequence() {
                script.play(&format!("{kind}; 1 {operation} -> {result}"));
            }
        }
        for outcome in ["refused", "refused @3", "not executed", "unknown"] {
            script.play(&format!("map; 2 set a 1 -> {outcome}"));
        }
        script.play("2 set a 1; 3 set a 1");
        script.end(2, CallOutcome::Done { index: None, result: CallResult::Value(None) });
        let text = written(&script.history);
        assert_eq!(History::read(text.as_bytes()).expect("it was just written"), script.history);
    }

    #[test]
    fn errors_contain_the_line() {
        let later = r#"{"complete":{"call":[1,1],"at":3,"outcome":"unknown"}}"#;
        let flag =
            r#"{"complete":{"call":[1,1],"at":9,"outcome":{"done":{"result":{"flag":true}}}}}"#;
        let spare = r#"{"complete":{"call":[1,1],"at":9,"outcome":"unknown","more":1}}"#;
        for (lines, expected) in [
            (&[][..], "the file is empty"),
            (&[SET], "line 1 is not"),
            (&[r#"{"history":{"version":1,"model":"map"}}"#], "unsupported version 1"),
            (&[r#"{"history":{"version":2,"model":"map"}}"#], "line 1 is not"),
            (&[HEADER, "", "{"], "line 3 is not"),
            (&[HEADER, SET, spare], "line 3 is not"),
            (&[HEADER, DONE], "line 2: c1.1 was not started"),
            (&[HEADER, SET, SET], "line 3: c1.1 was started before"),
            (&[HEADER, SET, DONE, DONE], "line 4: c1.1 was not started, or has completed"),
            (&[HEADER, SET, later], "line 3: 0.000003 s is earlier"),
            (&[HEADER, SET, flag], "line 3: c1.1 does not return such a result"),
        ] {
            let error = read(lines).expect_err(expected).to_string();
            assert!(error.contains(expected), "{error}");
        }
        let not_text = [HEADER.as_bytes(), b"\n\xff\xff"].concat();
        let error = History::read(not_text.as_slice()).expect_err("it is not text").to_string();
        assert!(error.contains("line 2 cannot be read"), "{error}");
    }

    #[test]
    fn blank_lines_and_missing_positions_are_accepted() {
        let done =
            r#"{"complete":{"call":[1,1],"at":9,"outcome":{"done":{"result":{"value":null}}}}}"#;
        let history = read(&["", HEADER, SET, "  ", done]).expect("it is a valid history");
        let shown = history.calls()[0].to_string();
        assert_eq!(shown, r#"c1.1 m.set("a", "1") = none (started at 0.000005 s)"#);
    }
}
