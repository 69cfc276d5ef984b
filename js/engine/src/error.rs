//! Errors, in the form of `HamokError`.

use std::fmt::{Debug, Display};

use hamok::embedding::{ConfigError, RestoreError};
use hamok::operating::{ImportError, Problem};
use hamok::results::NameTooLong;
use hamok::{EncodeError, Failure, ValueError, ViewError};

use crate::list;
use crate::value::Value;

/// A code, a message, and whether the call has taken effect.
#[derive(Debug)]
pub struct Error(Value);

const NOT_EXECUTED: &str = "not-executed";
const UNKNOWN: &str = "unknown";
const EXECUTED: &str = "executed";

const NO_INDEX: &str = "the map has no complete index; await its buildIndex() first";

impl Error {
    fn new(code: &str, message: &dyn Display, outcome: &str) -> Self {
        let message = message.to_string();
        Self(list![code, if code == "NoIndex" { NO_INDEX } else { &message }, outcome])
    }

    /// The code is the name of the variant of `reason`.
    fn of(reason: &dyn Debug, message: &dyn Display, outcome: &str) -> Self {
        let text = format!("{reason:?}");
        let name = text.split(|letter: char| !letter.is_ascii_alphabetic()).next();
        Self::new(name.unwrap_or_default(), message, outcome)
    }

    pub(crate) fn invalid(message: &dyn Display) -> Self {
        Self::new("InvalidArgument", message, NOT_EXECUTED)
    }

    pub(crate) fn expected(what: &str) -> Self {
        Self::invalid(&format_args!("expected {what}"))
    }

    pub(crate) fn unknown(name: &str) -> Self {
        Self::invalid(&format_args!("the engine has no {name:?}"))
    }

    /// The node cannot continue.
    pub(crate) fn fatal(code: &str, message: &dyn Display) -> Self {
        Self::new(code, message, UNKNOWN)
    }

    pub(crate) fn of_uncertain_write(error: &hamok::stores::StoreError) -> Self {
        let message = format!("the external store failed, but may still make the change: {error}");
        Self::new("StoreFailed", &message, UNKNOWN)
    }
}

impl From<Error> for Value {
    fn from(error: Error) -> Self {
        error.0
    }
}

impl From<Failure> for Error {
    fn from(failure: Failure) -> Self {
        match &failure {
            Failure::Encode(reason) => Self::of(reason, &failure, NOT_EXECUTED),
            Failure::Refused(reason) => Self::of(reason, &failure, NOT_EXECUTED),
            Failure::NotExecuted(reason) => Self::of(reason, &failure, NOT_EXECUTED),
            Failure::Store(_) => Self::new("StoreFailed", &failure, NOT_EXECUTED),
            Failure::Unknown(reason) => Self::of(reason, &failure, UNKNOWN),
            Failure::Value(reason) => Self::of(cause(reason), &failure, EXECUTED),
            Failure::Partial { .. } => Self::new("Partial", &failure, UNKNOWN),
            _ => Self::new("Failed", &failure, UNKNOWN),
        }
    }
}

impl From<EncodeError> for Error {
    fn from(error: EncodeError) -> Self {
        Failure::Encode(error).into()
    }
}

impl From<ValueError> for Error {
    fn from(error: ValueError) -> Self {
        Self::of(cause(&error), &error, NOT_EXECUTED)
    }
}

/// Returns the error whose name is the code. The name of the collection is only part of the message.
fn cause(error: &ValueError) -> &ValueError {
    if let ValueError::Undecodable { reason, .. } = error { reason } else { error }
}

impl From<ViewError> for Error {
    fn from(error: ViewError) -> Self {
        match error {
            ViewError::Value(error) => error.into(),
            ViewError::WrongKind { .. } => Self::new("WrongKind", &error, NOT_EXECUTED),
            ViewError::NoIndex => Self::new("NoIndex", &error, NOT_EXECUTED),
            _ => Self::invalid(&error),
        }
    }
}

impl From<RestoreError> for Error {
    fn from(error: RestoreError) -> Self {
        if let RestoreError::Config(error) = error {
            return error.into();
        }
        Self::new(code_of(error), &error, NOT_EXECUTED)
    }
}

#[cfg(feature = "server")]
impl From<hamok_server::Error> for Error {
    fn from(error: hamok_server::Error) -> Self {
        use hamok_server::Error as ServerError;
        use hamok_server::disk::DiskError;
        let code = match &error {
            ServerError::Config(error) => return (*error).into(),
            ServerError::Conflict(problem) => &describe(problem).0,
            ServerError::Damaged { error, .. } | ServerError::Restore { error, .. } => {
                code_of(*error)
            }
            ServerError::Disk(DiskError::InUse { .. }) => "FolderInUse",
            ServerError::Disk(_) => "StorageFailed",
            ServerError::DataLost => "DataLost",
            ServerError::Panicked => "Crashed",
            _ => "InvalidConfig",
        };
        let outcome = if code == "StorageFailed" { UNKNOWN } else { NOT_EXECUTED };

        let mut text = translated(&error);
        if matches!(error, ServerError::Damaged { .. } | ServerError::DataLost) {
            text += "; if other servers have a majority, start with `onDamage: 'rejoin'`; otherwise run \
                     `hamok recover --damaged` with all folders, or restore a backup";
        }
        Self::new(code, &text, outcome)
    }
}

impl From<ConfigError> for Error {
    fn from(error: ConfigError) -> Self {
        Self::new("InvalidConfig", &error, NOT_EXECUTED)
    }
}

impl From<ImportError> for Error {
    fn from(error: ImportError) -> Self {
        Self::of(&error, &error, NOT_EXECUTED)
    }
}

impl From<NameTooLong> for Error {
    fn from(error: NameTooLong) -> Self {
        Self::invalid(&error)
    }
}

fn code_of(error: RestoreError) -> &'static str {
    match error {
        RestoreError::Config(_) => "InvalidConfig",
        RestoreError::DataLost => "DataLost",
        RestoreError::WrongNode { .. } => "WrongNode",
        RestoreError::Version { .. } => "Version",
        _ => "Damaged",
    }
}

/// Parts of the texts of problems, and their form with the settings of TypeScript.
const SETTINGS: [(&str, &str); 6] = [
    ("call `max_servers` with", "set `maxServers` to"),
    ("recover(GroupId::new(", "recover: '"),
    ("))`", "'`"),
    ("pass to `Node::builder` an address", "set `address` to one"),
    (", and to `listen` the local one", ", and `listen` to the local one"),
    ("`join(true)`", "`join()`"),
];

fn translated(text: &dyn Display) -> String {
    SETTINGS.iter().fold(text.to_string(), |text, (rust, ours)| text.replace(rust, ours))
}

/// Returns the code and the text of a problem.
pub(crate) fn describe(problem: &Problem) -> (String, String) {
    (format!("{:?}", problem.kind()), translated(problem))
}
