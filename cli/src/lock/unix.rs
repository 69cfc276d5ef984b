//! The command of `lock` and its children, as a process group.
//!
//! The leader of that group is the *watchdog*, a second process of this program. Its standard input is a
//! pipe from `lock`. The first line on it is the process id of the command, and the second one dismisses the
//! watchdog. If the pipe closes between them, `lock` was killed, and the watchdog ends the command.

use std::env;
use std::fs::File;
use std::io::{self, Read, Write, stdin, stdout};
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::process::{self, Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal as OsSignal, WaitId, WaitIdOptions};
use rustix::process::{getpgid, getpgrp, getpid, getppid, waitid};
use rustix::process::{kill_process_group, test_kill_process_group};
use rustix::termios::{tcgetpgrp, tcsetpgrp};
use signal_hook::consts::{SIGTSTP, SIGTTIN, SIGTTOU};
use tokio::time::sleep;

use super::POLL_INTERVAL;
use crate::exit::{Code, Failure, Result};
use crate::signals::{Signal, Signals};

pub(super) struct Processes {
    watchdog: Child,
    group: Pid,
    /// A command such as `timeout` moves to a new group, which has the id of its process.
    command: Option<Pid>,
}

/// The time between SIGTERM and SIGKILL. By default, a guard ends about 7 s before its lock passes on.
const GRACE: Duration = Duration::from_secs(2);

impl Processes {
    pub(super) fn new() -> Result<Self> {
        let watchdog = start_watchdog()
            .map_err(|error| Failure::from(error).at("cannot start the watchdog"))?;
        Ok(Self { group: Pid::from_child(&watchdog), watchdog, command: None })
    }

    pub(super) fn spawn(&mut self, command: &mut Command) -> io::Result<Child> {
        // If a terminal stopped this process, the command would continue without the lock.
        for number in [SIGTSTP, SIGTTIN] {
            drop(tokio::signal::unix::signal(number.into())?);
        }

        let child = command.process_group(self.group.as_raw_pid()).spawn()?;
        self.command = Some(Pid::from_child(&child));
        self.write_to_watchdog(&format!("{}\n", child.id()));
        Ok(child)
    }

    pub(super) fn forward(&self, signal: Signal) {
        if let Some(signal) = OsSignal::from_named_raw(signal.0) {
            send(self.groups(), signal);
        }
    }

    /// Continues the group if its terminal has stopped it.
    ///
    /// The group gets the terminal only when it uses it, since a pager in the same pipeline may need it.
    pub(super) fn resume(&self) {
        let options = WaitIdOptions::STOPPED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
        let Ok(Some(status)) = waitid(WaitId::Pid(self.group), options) else { return };
        let can_continue = match status.stopping_signal() {
            Some(SIGTTIN | SIGTTOU) => pass_terminal(self.group),
            Some(SIGTSTP) => true,
            Some(_) | None => false,
        };
        if can_continue {
            let _ = kill_process_group(self.group, OsSignal::CONT);
        }
    }

    /// Ends all processes that still run.
    pub(super) async fn end(mut self, child: &mut Child) {
        send(self.groups(), OsSignal::TERM);
        self.write_to_watchdog("\n");

        let deadline = Instant::now() + GRACE;
        while Instant::now() < deadline {
            // An ended process stays in its group until its parent has waited for it.
            let _ = self.watchdog.try_wait();
            let _ = child.try_wait();
            if self.groups().all(|group| test_kill_process_group(group).is_err()) {
                return;
            }
            sleep(POLL_INTERVAL).await;
        }

        send(self.groups(), OsSignal::KILL);
        let _ = child.wait();
    }

    fn groups(&self) -> impl Iterator<Item = Pid> {
        [self.group].into_iter().chain(self.command)
    }

    fn write_to_watchdog(&mut self, line: &str) {
        // The command may have killed its whole group.
        let _ = self.watchdog.stdin.as_mut().expect("it is piped").write_all(line.as_bytes());
    }
}

pub(super) fn exit_like(status: ExitStatus) -> ! {
    match status.signal() {
        Some(number) => Signal(number).exit(),
        None => process::exit(status.code().unwrap_or(1)),
    }
}

/// Runs the watchdog.
pub(crate) async fn watchdog() -> Result {
    let parent_group = getpgid(getppid()).ok();
    // The signals that the group gets are for the command.
    let _signals = Signals::catch()?;
    writeln!(stdout())?;

    let mut lines = stdin().lines().map_while(io::Result::ok);
    // The group 1 would mean all processes.
    let id = lines.next().and_then(|line| line.parse().ok()).filter(|id| *id > 1);
    let command = id.and_then(Pid::from_raw);
    let is_dismissed = lines.next().is_some();
    if let Some(group) = parent_group {
        pass_terminal(group);
    }

    match command {
        _ if is_dismissed => {}
        Some(command) => {
            let groups = [command, getpid()];
            send(groups, OsSignal::TERM);
            sleep(GRACE).await;
            send(groups, OsSignal::KILL);
        }
        // `lock` may have been killed just after it started the command.
        None => send([getpid()], OsSignal::KILL),
    }
    Ok(Code::Done)
}

fn start_watchdog() -> io::Result<Child> {
    let mut command = Command::new(env::current_exe()?);
    command.arg("lock-watchdog").process_group(0);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut watchdog = command.spawn()?;

    // It writes a line once it catches signals.
    watchdog.stdout.take().expect("it is piped").read_exact(&mut [0])?;
    Ok(watchdog)
}

/// Sends a signal to groups, which may be empty or stopped.
fn send(groups: impl IntoIterator<Item = Pid>, signal: OsSignal) {
    for group in groups {
        let _ = kill_process_group(group, signal);
        let _ = kill_process_group(group, OsSignal::CONT);
    }
}

/// Moves a group to the foreground, if this process is in the foreground. Returns whether it did.
fn pass_terminal(group: Pid) -> bool {
    let Ok(terminal) = File::open("/dev/tty") else { return false };
    tcgetpgrp(&terminal) == Ok(getpgrp()) && tcsetpgrp(&terminal, group).is_ok()
}
