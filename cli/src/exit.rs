//! Exit codes.

use std::ffi::OsStr;
use std::io::{self, ErrorKind};

use hamok::results::NameTooLong;
use hamok::{Refusal, ValueError, ViewError};
use hamok_tokio::admin::{AdminError, FileFault, Rejection};

use crate::encoded::{NOT_RECORDED, OTHER_TYPES};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Code {
    Done,
    Failed,
    Usage,
    Degraded,
    Unavailable,
    Refused,
    BadFile,
    NotFound,
    LockLost,
    NotExecutable,
    NoProgram,
    /// By `lock --conflict-exit-code`.
    Chosen(u8),
}

pub(crate) const CODES: &str = "Exit codes:
  0  done; the group is healthy
  1  a file cannot be read or written, or a port cannot be opened
  2  wrong arguments
  3  the group works, but is degraded; import: existing data or a limit has kept items out
  4  the server cannot be reached, or its group does not work
  5  refused or not confirmed; nothing has changed
  6  a file is truncated, damaged, foreign, empty or too new
  7  the key or the failed job does not exist, the queue is empty, or the lock is free
  8  lock: the lock was lost. Otherwise a started command determines the code";

pub(crate) struct Failure {
    pub(crate) code: Code,
    pub(crate) text: String,
}

pub(crate) type Result<T = Code> = std::result::Result<T, Failure>;

impl Code {
    pub(crate) fn number(self) -> u8 {
        match self {
            Self::Done => 0,
            Self::Failed => 1,
            Self::Usage => 2,
            Self::Degraded => 3,
            Self::Unavailable => 4,
            Self::Refused => 5,
            Self::BadFile => 6,
            Self::NotFound => 7,
            Self::LockLost => 8,
            Self::NotExecutable => 126,
            Self::NoProgram => 127,
            Self::Chosen(number) => number,
        }
    }

    pub(crate) fn with(self, text: impl ToString) -> Failure {
        Failure { code: self, text: text.to_string() }
    }

    pub(crate) fn of_fault(fault: &FileFault) -> Self {
        if matches!(fault, FileFault::Io(_)) { Self::Failed } else { Self::BadFile }
    }
}

impl Failure {
    /// Has the codes with which a shell reports that.
    pub(crate) fn not_started(program: &OsStr, error: &io::Error) -> Self {
        let is_missing = error.kind() == ErrorKind::NotFound;
        let code = if is_missing { Code::NoProgram } else { Code::NotExecutable };
        code.with(format!("cannot run {program:?}: {error}"))
    }

    /// Names the stream that has failed.
    pub(crate) fn at(self, stream: &str) -> Self {
        self.code.with(format!("{stream}: {}", self.text))
    }

    /// Adds how many of several changes were made before this failure.
    pub(crate) fn after(self, done: usize, total: usize) -> Self {
        if done == 0 {
            return self;
        }
        // `Refused` would promise that nothing has changed.
        Code::Unavailable.with(format!("stopped after {done} of {total}: {}", self.text))
    }
}

impl From<hamok::Failure> for Failure {
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "the command's calls have no other failures"
    )]
    fn from(failure: hamok::Failure) -> Self {
        use hamok::Failure::{NotExecuted, Refused, Unknown};
        match failure {
            Refused(Refusal::OtherShape) => Code::Refused.with(OTHER_TYPES),
            hamok::Failure::NeedsCodec(_) => Code::Refused.with(NOT_RECORDED),
            Refused(_) | NotExecuted(_) => Code::Refused.with(failure),
            Unknown(_) => Code::Unavailable.with(failure),
            other => Code::Failed.with(other),
        }
    }
}

impl From<ViewError> for Failure {
    fn from(error: ViewError) -> Self {
        if matches!(error, ViewError::Value(ValueError::NeedsCodec(_))) {
            return Code::Refused.with(NOT_RECORDED);
        }
        let has_other_types = matches!(error, ViewError::Value(ValueError::OtherShape { .. }));
        if has_other_types { Code::Refused.with(OTHER_TYPES) } else { Code::Refused.with(error) }
    }
}

impl From<NameTooLong> for Failure {
    fn from(error: NameTooLong) -> Self {
        Code::Usage.with(error)
    }
}

impl From<AdminError> for Failure {
    fn from(error: AdminError) -> Self {
        let (code, advice) = match &error {
            AdminError::File { fault, .. } => (Code::of_fault(fault), ""),
            AdminError::NoSurvivor | AdminError::NothingBeforeDamage(_) => (Code::BadFile, ""),
            AdminError::Connection { .. }
            | AdminError::Rejected(Rejection::Unavailable(_) | Rejection::Busy) => {
                (Code::Unavailable, "")
            }
            AdminError::FolderHasData(_) => (Code::Refused, "; pass --replace to set it aside"),
            AdminError::Rejected(Rejection::MemberIsAlive(_)) => {
                (Code::Refused, ", or pass --alive")
            }
            AdminError::FolderInUse(_)
            | AdminError::WouldOverwrite(_)
            | AdminError::NoCollection(_)
            | AdminError::DifferentGroups(_)
            | AdminError::MemberAnswers(_)
            | AdminError::OtherVersion(_)
            | AdminError::Rejected(_) => (Code::Refused, ""),
            AdminError::System(_) => (Code::Failed, ""),
            // The errors of later versions of the library.
            _ => (Code::Failed, ""),
        };
        code.with(format!("{error}{advice}"))
    }
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        Code::Failed.with(error)
    }
}
