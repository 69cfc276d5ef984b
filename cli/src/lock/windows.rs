//! The command of `lock` and its children, as a tree of processes.

use std::ffi::OsString;
use std::io;
use std::process::{self, Child, Command, ExitStatus};

use super::supervisor::Remains;
use crate::console::Console;
use crate::exit::Result;
use crate::signals::Signal;

pub(super) struct Processes {
    command: Option<Child>,
    /// The status of the command, once it has exited.
    pub(super) status: Option<ExitStatus>,
    is_out_of_reach: bool,
}

impl Processes {
    pub(super) fn new(_includes_daemons: bool, _signals_only_command: bool) -> Result<Self> {
        Ok(Self { command: None, status: None, is_out_of_reach: false })
    }

    pub(super) fn spawn(
        &mut self,
        _: Console,
        words: &[OsString],
        variables: &[(&str, String)],
    ) -> io::Result<()> {
        self.command =
            Some(Command::new(&words[0]).args(&words[1..]).envs(variables.to_vec()).spawn()?);
        Ok(())
    }

    /// The children of an ended process cannot be found.
    pub(super) fn poll(&mut self) -> Remains {
        self.status = self.command.as_mut().and_then(|child| child.try_wait().ok()?);
        match self.status {
            _ if self.is_out_of_reach => Remains::OutOfReach,
            Some(_) => Remains::Nothing,
            None => Remains::Command,
        }
    }

    /// The console sends Ctrl-C to all of its processes.
    pub(super) fn forward(&mut self, _: Signal) {}

    /// Windows has no signal that asks a process to end.
    pub(super) fn terminate(&mut self) {
        self.kill();
    }

    pub(super) fn kill(&mut self) {
        let Some(child) = &mut self.command else { return };
        let killed =
            Command::new("taskkill").args(["/F", "/T", "/PID", &child.id().to_string()]).output();
        let _ = child.kill().and_then(|()| child.wait());
        self.is_out_of_reach = !killed.is_ok_and(|killed| killed.status.success());
    }

    /// Returns whether all processes have ended.
    pub(super) fn finish(&mut self) -> bool {
        self.poll() == Remains::Nothing
    }
}

pub(super) fn exit_like(status: ExitStatus) -> ! {
    process::exit(status.code().unwrap_or(1))
}
