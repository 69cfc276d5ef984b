//! Runs other programs, so that none outlasts its time or an interruption.

use std::fs::File;
use std::io::{self, Seek};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

use hamok_sim::searches::Stopwatch;

use crate::command::output::{Error, RealTime};
use crate::command::signals::{catch, is_interrupted};

/// How a program has ended.
pub(super) struct Ended {
    /// `None` if it was killed at its time limit.
    pub(super) status: Option<ExitStatus>,
    pub(super) output: String,
    pub(super) errors: String,
    pub(super) micros: u64,
}

/// From now on, a signal lets [`run`] fail, so that its callers can remove their files.
pub(super) fn catch_signals() -> Result<(), Error> {
    #[cfg_attr(not(unix), expect(unused_mut))]
    let mut signals = signal_hook::consts::TERM_SIGNALS.to_vec();
    #[cfg(unix)]
    signals.push(signal_hook::consts::SIGHUP);
    catch(&signals)
}

/// Runs a program for at most `limit` microseconds.
pub(super) fn run(command: &mut Command, limit: u64) -> Result<Ended, Error> {
    let ended = wait(command, limit);
    if is_interrupted() {
        return Err(Error::interrupted());
    }
    ended.map_err(|error| Error::internal(&command.get_program().display(), &error))
}

fn wait(command: &mut Command, limit: u64) -> io::Result<Ended> {
    let (output, errors) = (tempfile::tempfile()?, tempfile::tempfile()?);
    #[cfg(unix)]
    std::os::unix::process::CommandExt::process_group(command, 0);
    command.stdin(Stdio::null()).stdout(output.try_clone()?).stderr(errors.try_clone()?);
    let (mut child, time) = (command.spawn()?, RealTime::start());
    let status = loop {
        if let Some(status) = child.try_wait()? {
            break Some(status);
        }
        if time.micros() > limit || is_interrupted() {
            kill(&mut child)?;
            break None;
        }
        #[expect(clippy::disallowed_methods, reason = "it waits for another program")]
        std::thread::sleep(Duration::from_millis(5));
    };
    let read = |mut file: File| file.rewind().and_then(|()| io::read_to_string(file));
    Ok(Ended { status, output: read(output)?, errors: read(errors)?, micros: time.micros() })
}

/// Kills a program and those that it has started.
fn kill(child: &mut Child) -> io::Result<()> {
    #[cfg(unix)]
    {
        use rustix::process::{Pid, Signal, kill_process_group};
        kill_process_group(Pid::from_child(child), Signal::KILL)?;
    }
    child.kill().and_then(|()| child.wait()).map(drop)
}

/// Creates a shell script in a folder, and returns its path.
#[cfg(all(test, unix))]
pub(super) fn script(folder: &std::path::Path, text: &str) -> std::path::PathBuf {
    let program = folder.join("program");
    // Written by another process, so that no child of another test inherits the open file.
    let mut shell = Command::new("sh");
    shell.args(["-c", r#"printf '#!/bin/sh\n%s' "$1" >"$0"; chmod +x "$0""#]);
    assert!(shell.arg(&program).arg(text).status().is_ok_and(|status| status.success()));
    program
}
