//! Gives the terminal to the command, as far as the other processes of the shell's job allow.
//!
//! Only the foreground process group can use a terminal, and only it gets Ctrl-C and Ctrl-Z. A program such as OpenSSL
//! fails at its first attempt from another group, so the command must be in the foreground from its start.

use std::fs::File;
use std::io::{self, IsTerminal, stderr, stdin, stdout};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use nix::sys::signal::{SigSet, SigmaskHow, Signal as NixSignal};
use rustix::process::{Pid, Signal, getpid};
use rustix::process::{kill_current_process_group, kill_process_group, test_kill_process_group};
use rustix::termios::{tcgetpgrp, tcsetpgrp};
use signal_hook::consts::{SIGTSTP, SIGTTIN, SIGTTOU};

use super::tree::has_tree;
use crate::console::is_pipe;

/// The process group in which the command starts.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Place {
    /// `lock` was typed at a prompt. Without it, the command would lead a group, too.
    OwnGroup,
    /// `lock` shares the terminal, for example with a pager. Only one group can have it.
    WithLock,
    /// Signals for the command's group do not reach the caller of `lock`.
    WithWatchdog,
}

/// The controlling terminal of `lock`.
pub(super) struct Terminal {
    device: File,
    /// Whether no other process seems to need it.
    is_free: bool,
    /// Whether the command has stopped because it needs it.
    is_wanted: bool,
    /// The group of the command that has it.
    lent_to: Option<Pid>,
    requests: Requests,
    last_suspension: Option<Instant>,
}

/// The signals that would stop `lock`. The command would then continue without the lock.
#[derive(Clone, Default)]
pub(super) struct Requests {
    /// Ctrl-Z.
    suspension: Arc<AtomicBool>,
    /// Another process in the group of `lock` needs the terminal.
    access: Arc<AtomicBool>,
}

/// A pager catches Ctrl-Z, and stops itself a moment later.
const TIME_TO_STOP: Duration = Duration::from_millis(300);

impl Requests {
    pub(super) fn catch() -> io::Result<Self> {
        let requests = Self::default();
        signal_hook::flag::register(SIGTSTP, Arc::clone(&requests.suspension))?;
        for number in [SIGTTIN, SIGTTOU] {
            signal_hook::flag::register(number, Arc::clone(&requests.access))?;
        }
        Ok(requests)
    }
}

impl Terminal {
    pub(super) fn open(requests: Requests) -> Option<Self> {
        // A script gives a command in the background no input.
        let is_free = stdin().is_terminal() && !is_pipe(stdout()) && !is_pipe(stderr());
        let device = File::open("/dev/tty").ok()?;
        Some(Self {
            device,
            is_free,
            is_wanted: false,
            lent_to: None,
            requests,
            last_suspension: None,
        })
    }

    pub(super) fn place(&self) -> Place {
        // A foreground group outside the namespace has no id, and so could not get the terminal back.
        let is_outside = own_group().is_none();
        if !self.is_ours() && !is_outside {
            Place::WithWatchdog
        } else if self.is_free && own_group() == Some(getpid()) {
            Place::OwnGroup
        } else if (!self.is_free || is_outside) && has_tree() {
            Place::WithLock
        } else {
            Place::WithWatchdog
        }
    }

    /// Records that the command of [`Place::OwnGroup`] takes the terminal itself.
    pub(super) fn is_taken_by(&mut self, group: Pid) {
        self.lent_to = Some(group);
    }

    /// Returns the group of the command that is in the foreground.
    pub(super) fn borrower(&self) -> Option<Pid> {
        self.lent_to.filter(|group| self.foreground() == Some(*group))
    }

    /// Handles the signal that has stopped a process of the command.
    pub(super) fn on_stop(&mut self, signal: i32) {
        match signal {
            SIGTTIN | SIGTTOU => self.is_wanted = true,
            SIGTSTP => self.last_suspension = Some(Instant::now()),
            _ => {}
        }
    }

    /// Is called regularly with the present group of the command.
    pub(super) fn poll(&mut self, group: Pid) {
        if self.requests.access.swap(false, Ordering::Relaxed) && self.is_lent() {
            self.is_free = false;
            self.take_back();
            let _ = kill_current_process_group(Signal::CONT);
        }
        if self.requests.suspension.swap(false, Ordering::Relaxed) {
            self.last_suspension = Some(Instant::now());
        }
        if self.last_suspension.is_some_and(|time| time.elapsed() < TIME_TO_STOP) {
            resume(group);
            let _ = kill_current_process_group(Signal::CONT);
        }
        self.lend(group);
    }

    /// Moves a group to the foreground if the terminal is free, or if the group waits for it.
    pub(super) fn lend(&mut self, group: Pid) {
        let is_due = self.is_wanted || self.is_free && self.lent_to != Some(group);
        if is_due && (self.is_ours() || self.is_lent()) && move_to_foreground(&self.device, group) {
            self.is_wanted = false;
            self.lent_to = Some(group);
            resume(group);
        }
    }

    /// Leaves the terminal alone if the shell has taken it meanwhile.
    pub(super) fn take_back(&mut self) {
        let is_abandoned = self.foreground().is_none_or(|it| test_kill_process_group(it).is_err());
        if (self.is_lent() || self.lent_to.is_some() && is_abandoned)
            && let Some(group) = own_group()
        {
            move_to_foreground(&self.device, group);
        }
        self.lent_to = None;
    }

    fn is_lent(&self) -> bool {
        self.borrower().is_some()
    }

    fn is_ours(&self) -> bool {
        own_group().is_some() && self.foreground() == own_group()
    }

    fn foreground(&self) -> Option<Pid> {
        tcgetpgrp(&self.device).ok()
    }
}

/// Also works from the background. Fails for a group in another session.
pub(super) fn move_to_foreground(device: &File, group: Pid) -> bool {
    in_background(|| tcsetpgrp(device, group).is_ok())
}

/// Lets an action change the terminal, or write to it, from any process group.
pub(super) fn in_background<T>(action: impl FnOnce() -> T) -> T {
    let former = SigSet::from(NixSignal::SIGTTOU).thread_swap_mask(SigmaskHow::SIG_BLOCK);
    let result = action();
    let _ = former.and_then(|mask| mask.thread_set_mask());
    result
}

/// In a container, the group may be outside the namespace. Its id is then 0, which a `Pid` cannot hold.
pub(super) fn own_group() -> Option<Pid> {
    Pid::from_raw(nix::unistd::getpgrp().as_raw())
}

pub(super) fn resume(group: Pid) {
    // The id 1 would address all processes.
    if !group.is_init() {
        let _ = kill_process_group(group, Signal::CONT);
    }
}
