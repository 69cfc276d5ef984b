//! What the processes of a command report to `lock`, on all systems.

use std::ffi::OsStr;
use std::io::{self, ErrorKind};

use crate::exit::{Code, Failure};

/// What still runs after the command has exited.
#[derive(Clone, Copy, PartialEq)]
#[cfg_attr(windows, expect(dead_code, reason = "Windows does not find the descendants"))]
pub(super) enum Remains {
    Nothing,
    /// At least one process in another session.
    Daemons,
    Others,
}

/// The result of ending the command and its descendants.
#[derive(Clone, Copy)]
pub(super) enum Ending {
    Complete,
    /// All have exited, but some could not be signalled.
    #[cfg_attr(windows, expect(dead_code, reason = "`taskkill` ends all or fails"))]
    NotPermitted,
    Incomplete,
}

pub(super) fn not_started(program: &OsStr, error: &io::Error) -> Failure {
    let is_missing = error.kind() == ErrorKind::NotFound;
    let code = if is_missing { Code::NoProgram } else { Code::NotExecutable };
    code.with(format!("cannot run {program:?}: {error}"))
}
