//! The command of `lock` and its children, as a tree of processes.

use std::io;
use std::process::{self, Child, Command, ExitStatus};
use std::time::Duration;

use crate::exit::Result;
use crate::signals::Signal;

pub(super) struct Processes;

/// How often the state of the command is checked.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(20);

impl Processes {
    pub(super) fn new() -> Result<Self> {
        Ok(Self)
    }

    pub(super) fn spawn(&mut self, command: &mut Command) -> io::Result<Child> {
        command.spawn()
    }

    /// The console sends Ctrl-C to all of its processes.
    pub(super) fn forward(&mut self, _: Signal) {}

    /// The console stops no process.
    pub(super) fn poll(&mut self) {}

    /// Ends the command with its children, if it still runs.
    pub(super) async fn end(self, child: &mut Child) {
        if let Ok(Some(_)) = child.try_wait() {
            return;
        }

        let id = child.id().to_string();
        let _ = Command::new("taskkill").args(["/F", "/T", "/PID", &id]).output();
        let _ = child.kill();
        let _ = child.wait();
    }
}

pub(super) fn exit_like(status: ExitStatus) -> ! {
    process::exit(status.code().unwrap_or(1))
}
