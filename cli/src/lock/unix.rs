//! The command of `lock` and its children, as a process group.
//!
//! The leader of that group is the *watchdog*, a second process of this program. Its standard input is a
//! pipe from `lock`. The first line on it is the process id of the command, and the second one dismisses the
//! watchdog. If the pipe closes between them, `lock` was killed, and the watchdog ends the command.

use std::env;
use std::fs::{self, File};
use std::io::{self, Read, Write, stdin, stdout};
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::process::{self, Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal as OsSignal, WaitId, WaitIdOptions};
use rustix::process::{getpgrp, getpid, kill_process_group, waitid};
use rustix::termios::{tcgetpgrp, tcsetpgrp};
use signal_hook::consts::{SIGTSTP, SIGTTIN, SIGTTOU};
use tokio::time::sleep;

use super::groups::{Groups, parse_id};
use crate::exit::{Code, Failure, Result};
use crate::signals::{Signal, Signals};

pub(super) struct Processes {
    watchdog: Child,
    groups: Groups,
}

/// How often the state of the command is checked.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The time between SIGTERM and SIGKILL. By default, a guard ends about 7 s before its lock passes on.
const GRACE: Duration = Duration::from_secs(2);
/// The variable with the group to which the watchdog returns the terminal, or 0.
const PARENT_GROUP: &str = "HAMOK_PARENT_GROUP";

impl Processes {
    pub(super) fn new() -> Result<Self> {
        let watchdog = start_watchdog()
            .map_err(|error| Failure::from(error).at("cannot start the watchdog"))?;
        Ok(Self { groups: Groups::new(Pid::from_child(&watchdog)), watchdog })
    }

    pub(super) fn spawn(&mut self, command: &mut Command) -> io::Result<Child> {
        // If a terminal stopped this process, the command would continue without the lock.
        for number in [SIGTSTP, SIGTTIN] {
            drop(tokio::signal::unix::signal(number.into())?);
        }

        let child = command.process_group(self.groups.first.as_raw_pid()).spawn()?;
        self.groups.command = Some(Pid::from_child(&child));
        self.write_to_watchdog(&format!("{}\n", child.id()));
        Ok(child)
    }

    pub(super) fn forward(&mut self, signal: Signal) {
        if let Some(signal) = OsSignal::from_named_raw(signal.0) {
            self.groups.send(signal);
        }
    }

    /// Is called regularly while the command runs.
    pub(super) fn poll(&mut self) {
        self.groups.forget_empty();
        self.resume();
    }

    /// Ends all processes that still run.
    pub(super) async fn end(mut self, child: &mut Child) {
        self.groups.send(OsSignal::TERM);
        self.write_to_watchdog("\n");

        let deadline = Instant::now() + GRACE;
        while Instant::now() < deadline {
            // An ended process stays in its group until its parent has waited for it.
            let _ = self.watchdog.try_wait();
            let _ = child.try_wait();
            if self.groups.are_empty() {
                return;
            }
            sleep(POLL_INTERVAL).await;
        }

        self.groups.send(OsSignal::KILL);
        let _ = child.wait();
    }

    /// Continues the group if its terminal has stopped it.
    ///
    /// The group gets the terminal only when it uses it, since a pager in the same pipeline may need it.
    fn resume(&self) {
        let options = WaitIdOptions::STOPPED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
        let Ok(Some(status)) = waitid(WaitId::Pid(self.groups.first), options) else { return };
        let can_continue = match status.stopping_signal() {
            Some(SIGTTIN | SIGTTOU) => pass_terminal(self.groups.first),
            Some(SIGTSTP) => true,
            Some(_) | None => false,
        };
        if can_continue {
            let _ = kill_process_group(self.groups.first, OsSignal::CONT);
        }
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
    let parent_group = env::var(PARENT_GROUP).ok().and_then(|id| Pid::from_raw(id.parse().ok()?));
    // The signals that the group gets are for the command.
    let _signals = Signals::catch()?;
    writeln!(stdout())?;

    let mut lines = stdin().lines().map_while(io::Result::ok);
    let mut groups = Groups::new(getpid());
    groups.command = lines.next().and_then(|line| parse_id(&line));
    let is_dismissed = lines.next().is_some();
    if let Some(group) = parent_group {
        pass_terminal(group);
    }

    if is_dismissed {
        return Ok(Code::Done);
    }

    // Without the first line, the command has at most just started.
    if groups.command.is_some() {
        groups.send(OsSignal::TERM);
        sleep(GRACE).await;
    }
    groups.send(OsSignal::KILL);
    Ok(Code::Done)
}

fn start_watchdog() -> io::Result<Child> {
    let mut command = Command::new(env::current_exe()?);
    command.arg("lock-watchdog").process_group(0);
    command.env(PARENT_GROUP, Pid::as_raw(own_group()).to_string());
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut watchdog = command.spawn()?;

    // It writes a line once it catches signals.
    watchdog.stdout.take().expect("it is piped").read_exact(&mut [0])?;
    Ok(watchdog)
}

/// Moves a group to the foreground, if this process is in the foreground. Returns whether it did.
fn pass_terminal(group: Pid) -> bool {
    let Ok(terminal) = File::open("/dev/tty") else { return false };
    let is_in_foreground = own_group().is_some_and(|own| tcgetpgrp(&terminal) == Ok(own));
    is_in_foreground && tcsetpgrp(&terminal, group).is_ok()
}

/// In a container, the group may be outside the namespace. Its id is then 0, which a `Pid` cannot hold.
fn own_group() -> Option<Pid> {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let is_outside =
        status.lines().any(|line| line.starts_with("NSpgid:") && line.ends_with("\t0"));
    if is_outside { None } else { Some(getpgrp()) }
}
