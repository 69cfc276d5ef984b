//! The *watchdog*, a second process of this program. It ends the command if `lock` is killed.
//!
//! Its standard input is a socket. `lock` writes a line with the [`Ids`] whenever they change, and an empty line to
//! dismiss the watchdog. If the socket closes before that, `lock` was killed.
//!
//! With a terminal, the watchdog stays in the group of the command. It then stops whenever that group does, which
//! `lock` detects as its parent. It also writes one byte for each SIGINT.

use std::fs::File;
use std::io::{self, Read, Write, stdin};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::Stdio;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, getpid, kill_process, setpgid};
use rustix::termios::tcgetpgrp;
use signal_hook::consts::SIGINT;

use super::family::{Family, recipients};
use super::starter::own_program;
use super::supervisor::{POLL_INTERVAL, Remains, Step, Supervisor};
use super::terminal::{move_to_foreground, own_group, resume};
use super::tree::{Process, parse_id};
use crate::signals::ENDING;

/// The side of `lock`.
pub(super) struct Watchdog {
    pub(super) id: Pid,
    socket: UnixStream,
    /// The last line that the watchdog has got.
    sent: String,
}

pub(super) struct Ids {
    pub(super) command: Pid,
    /// The present group of the command, or that of the watchdog if it is that of `lock`.
    pub(super) group: Pid,
    /// The descendants that `lock` has adopted.
    pub(super) orphans: Vec<Pid>,
}

/// The first argument of the watchdog.
pub(super) const NAME: &str = "lock-watchdog";
const TIME_TO_EXIT: Duration = Duration::from_secs(1);

impl Watchdog {
    pub(super) fn start(includes_daemons: bool) -> io::Result<Self> {
        let (mut socket, other) = UnixStream::pair()?;
        let child = own_program()?
            .args([NAME.into(), Pid::as_raw(own_group()).to_string(), includes_daemons.to_string()])
            .process_group(0)
            .stdin(OwnedFd::from(other))
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()?;

        // It writes a byte once it catches signals.
        socket.read_exact(&mut [0])?;
        socket.set_nonblocking(true)?;
        Ok(Self { id: Pid::from_child(&child), socket, sent: String::new() })
    }

    pub(super) fn send(&mut self, ids: &Ids) {
        let all = [ids.command, ids.group].into_iter().chain(ids.orphans.iter().copied());
        let line = all.map(|id| id.to_string()).collect::<Vec<_>>().join(" ") + "\n";
        // The watchdog may be stopped, or the command may have killed its whole group.
        if line != self.sent && self.socket.write_all(line.as_bytes()).is_ok() {
            self.sent = line;
        }
    }

    /// Returns how often the watchdog has got SIGINT since the last call.
    pub(super) fn interrupts(&mut self) -> usize {
        self.socket.read(&mut [0; 16]).unwrap_or(0)
    }

    /// Waits until the watchdog has ended, and returns its last [`interrupts`](Self::interrupts).
    pub(super) fn dismiss(&mut self) -> usize {
        let mut bytes = Vec::new();
        if self.socket.write_all(b"\n").is_ok() {
            let _ = kill_process(self.id, Signal::CONT);
            let _ = self.socket.set_nonblocking(false);
            let _ = self.socket.set_read_timeout(Some(TIME_TO_EXIT));
            let _ = self.socket.read_to_end(&mut bytes);
            let _ = self.socket.set_nonblocking(true);
        }
        bytes.len()
    }
}

impl Ids {
    fn parse(line: &str) -> Option<Self> {
        let mut ids = line.split(' ').filter_map(parse_id);
        Some(Self { command: ids.next()?, group: ids.next()?, orphans: ids.collect() })
    }
}

pub(super) fn is_watchdog(process: &Process) -> bool {
    process.has_first_argument(NAME)
}

/// Runs the watchdog, with the arguments after its [`NAME`].
pub(super) fn run(arguments: &[String]) -> io::Result<()> {
    let [outer_group, includes_daemons] = arguments else {
        return Err(io::Error::other("only `hamok lock` starts this process"));
    };
    let outer_group = outer_group.parse().ok().and_then(Pid::from_raw);

    // The signals that the group gets are for the command.
    for number in ENDING {
        signal_hook::flag::register(number, Arc::default())?;
    }
    let mut socket = UnixStream::from(stdin().as_fd().try_clone_to_owned()?);
    socket.write_all(b"\n")?;
    signal_hook::low_level::pipe::register(SIGINT, socket)?;

    let terminal = File::open("/dev/tty").ok();
    let mut last = None;
    for line in stdin().lines().map_while(Result::ok) {
        let Some(ids) = Ids::parse(&line) else { return Ok(()) };
        if terminal.is_some() {
            join(ids.group);
        }
        last = Some(ids);
    }

    if let (Some(terminal), Some(outer_group)) = (&terminal, outer_group)
        && tcgetpgrp(terminal).ok() == own_group()
    {
        move_to_foreground(terminal, outer_group);
    }

    // Without a line, the command has at most just started.
    let mut family = Family::new(getpid(), outer_group, includes_daemons == "true");
    let mut orphans = Vec::new();
    if let Some(ids) = last {
        family.add_command(ids.command);
        orphans = ids.orphans;
    }
    end(family, &orphans);
    Ok(())
}

fn join(group: Pid) {
    // A process that has already stopped for the terminal tries again, and then stops the watchdog, too.
    if own_group() != Some(group) && setpgid(None, Some(group)).is_ok() {
        resume(group);
    }
}

fn end(mut family: Family, orphans: &[Pid]) {
    let mut supervisor = Supervisor::new(Instant::now(), false);
    loop {
        let mut members = family.find(|process| orphans.contains(&process.id)).members;
        family.keep(&members);
        // Without the tree, a signal to its own group ends the watchdog, too.
        members.sort_by_key(|member| Some(member.id) == own_group());

        let remains = if members.is_empty() { Remains::Nothing } else { Remains::Command };
        match supervisor.step(Instant::now(), remains, false) {
            Step::Wait | Step::AwaitDaemons => {}
            Step::Terminate => send(&recipients(members, Signal::TERM, is_watchdog), Signal::TERM),
            Step::Kill => send(&members, Signal::KILL),
            Step::Exit => return,
        }
        thread::sleep(POLL_INTERVAL);
    }
}

fn send(members: &[Process], signal: Signal) {
    for member in members {
        let _ = member.send(signal);
    }
}
