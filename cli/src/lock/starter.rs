//! The *starter*, a process of this program that becomes the command.
//!
//! A group exists only once its leader runs, so `lock` could not give it the terminal in time. And only `exec` runs a
//! script without `#!`, as `flock` and `timeout` do.

use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::{env, io};

use rustix::process::getpid;

use super::terminal::{move_to_foreground, own_group};
use super::tree::has_tree;
use crate::exit::Failure;

/// The first argument of the starter.
pub(super) const NAME: &str = "lock-start";

/// Returns a command for this program. On Linux, it also works after an upgrade has replaced the file.
pub(super) fn own_program() -> io::Result<Command> {
    let mut command =
        Command::new(if has_tree() { "/proc/self/exe".into() } else { env::current_exe()? });
    command.arg0("hamok");
    Ok(command)
}

/// Returns only if the program cannot be executed.
pub(super) fn run(program: &OsStr, arguments: &[OsString]) -> Failure {
    if own_group() == Some(getpid())
        && let Ok(device) = File::open("/dev/tty")
    {
        move_to_foreground(&device, getpid());
    }
    Failure::not_started(program, &Command::new(program).args(arguments).exec())
}
