//! The command of `lock` and its children, as a tree of processes.

use std::io;
use std::process::{self, Child, Command, ExitStatus};
use std::time::Duration;

use super::outcome::{Ending, Remains};
use crate::console::Console;
use crate::exit::Result;
use crate::signals::Signal;

pub(super) struct Processes {
    command: Option<Child>,
}

/// How often the state of the command is checked.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(20);

impl Processes {
    pub(super) fn new(_includes_daemons: bool) -> Result<Self> {
        Ok(Self { command: None })
    }

    pub(super) fn spawn(&mut self, _: Console, mut command: Command) -> io::Result<()> {
        self.command = Some(command.spawn()?);
        Ok(())
    }

    /// Returns the status of the command once it has exited.
    pub(super) fn poll(&mut self) -> Option<ExitStatus> {
        self.command.as_mut()?.try_wait().ok()?
    }

    /// The console sends Ctrl-C to all of its processes.
    pub(super) fn forward(&mut self, _: Signal) {}

    /// The children of an ended process cannot be found.
    pub(super) fn remains(&mut self) -> Remains {
        Remains::Nothing
    }

    /// Ends the command with its children, if it still runs.
    pub(super) async fn end(mut self) -> Ending {
        let (None, Some(mut child)) = (self.poll(), self.command) else { return Ending::Complete };

        let id = child.id().to_string();
        let killed = Command::new("taskkill").args(["/F", "/T", "/PID", &id]).output();
        let _ = child.kill().and_then(|()| child.wait());
        let is_complete = killed.is_ok_and(|killed| killed.status.success());
        if is_complete { Ending::Complete } else { Ending::Incomplete }
    }
}

pub(super) fn exit_like(status: ExitStatus) -> ! {
    process::exit(status.code().unwrap_or(1))
}
