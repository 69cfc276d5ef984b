//! The *starter*, a process of this program that becomes the command.
//!
//! A group exists only once its leader runs, so `lock` could not give it the terminal in time. And only `exec` runs a
//! script without `#!`, as `flock` and `timeout` do.

use std::ffi::{CString, OsStr, OsString};
use std::fs::File;
use std::io::Read;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::{env, io, iter};

use nix::unistd::{AccessFlags, access, execv};
use rustix::process::getpid;

use super::terminal::{move_to_foreground, own_group};
use crate::exit::Failure;

/// The first argument of the starter.
pub(super) const NAME: &str = "lock-start";

/// Returns a command for this program. On Linux, it also works after an upgrade has replaced the file.
pub(super) fn own_program() -> io::Result<Command> {
    let path = env::current_exe()?;
    Ok(Command::new(if path.exists() { path } else { "/proc/self/exe".into() }))
}

/// Returns only if the program cannot be executed.
pub(super) fn run(program: &OsStr, arguments: &[OsString]) -> Failure {
    if own_group() == Some(getpid())
        && let Ok(device) = File::open("/dev/tty")
    {
        move_to_foreground(&device, getpid());
    }

    let error = match find(program).filter(|path| is_binary(path)) {
        Some(path) => execute_binary(&path, program, arguments),
        None => Command::new(program).args(arguments).exec(),
    };
    Failure::not_started(program, &error)
}

fn find(program: &OsStr) -> Option<PathBuf> {
    if program.as_bytes().contains(&b'/') {
        return Some(program.into());
    }
    env::split_paths(&env::var_os("PATH")?)
        .map(|folder| folder.join(program))
        .find(|path| path.is_file())
}

/// Whether a file may be executed, and is no script.
fn is_binary(path: &Path) -> bool {
    let mut start = Vec::new();
    let is_executable = access(path, AccessFlags::X_OK).is_ok() && path.is_file();
    is_executable
        && File::open(path).and_then(|file| file.take(16).read_to_end(&mut start)).is_ok()
        && start.contains(&0)
}

/// Unlike `exec`, it does not pass a program for another processor to a shell, whose exit code would not be 126.
fn execute_binary(path: &Path, program: &OsStr, arguments: &[OsString]) -> io::Error {
    // Rust ignores this signal. The command would inherit that, but not a handler.
    let _ = signal_hook::flag::register(signal_hook::consts::SIGPIPE, Arc::default());

    let text = |word: &OsStr| CString::new(word.as_bytes()).expect("an argument has no zero byte");
    let words: Vec<CString> =
        iter::once(text(program)).chain(arguments.iter().map(|word| text(word))).collect();
    let Err(error) = execv(&text(path.as_os_str()), &words);
    error.into()
}
