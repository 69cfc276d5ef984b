//! The command of `lock` and its descendants.

use std::ffi::OsString;
use std::fs::File;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::process::{self, Command, ExitStatus};
use std::time::{Duration, Instant};
use std::{env, io};

use rustix::io::Errno;
use rustix::process::{Pid, Signal as OsSignal, WaitOptions};
use rustix::process::{getpid, kill_current_process_group, test_kill_process_group, wait};
use serde_json::Value;
use tokio::time::sleep;

use super::family::{self, Family, Found, Member, Process, has_tree};
use super::outcome::{Ending, Remains, not_started};
use super::terminal::{Place, Requests, Terminal};
use super::terminal::{in_background, move_to_foreground, own_group};
pub(super) use super::watchdog::POLL_INTERVAL;
use super::watchdog::{self, GRACE, Ids, Watchdog};
use crate::console::{Console, note};
use crate::exit::{Code, Failure, Result};
use crate::signals::Signal;

pub(super) struct Processes {
    watchdog: Watchdog,
    family: Family,
    /// The children that are not from the command. A shell passes its own on with `exec`.
    strangers: Vec<Pid>,
    terminal: Option<Terminal>,
    place: Place,
    command: Option<Pid>,
    status: Option<ExitStatus>,
    /// The SIGINTs that `lock` has sent to the watchdog, and that it has not reported yet.
    sent_to_watchdog: usize,
    /// Whether `lock` has sent SIGINT to its own group, and has not received it yet.
    has_passed_on: bool,
}

/// The first argument of the process that takes the terminal, and then becomes the command.
const STARTER: &str = "lock-start";
/// A killed process with much memory, or one that waits for a disk, does not end at once.
const TIME_TO_DIE: Duration = Duration::from_secs(10);

impl Processes {
    pub(super) fn new(includes_daemons: bool) -> Result<Self> {
        let watchdog = Watchdog::start(includes_daemons)
            .map_err(|error| Failure::from(error).at("cannot start the watchdog"))?;
        Ok(Self {
            family: Family::new(watchdog.id, own_group(), includes_daemons),
            watchdog,
            strangers: Vec::new(),
            terminal: None,
            place: Place::WithWatchdog,
            command: None,
            status: None,
            sent_to_watchdog: 0,
            has_passed_on: false,
        })
    }

    pub(super) fn spawn(&mut self, console: Console, mut command: Command) -> io::Result<()> {
        // Without it, only the descendants that have left their group and their parent are missed.
        #[cfg(target_os = "linux")]
        let _ = rustix::process::set_child_subreaper(Some(getpid()));
        let all = family::processes().unwrap_or_default();
        self.strangers = all.iter().filter(|it| is_child(it)).map(|it| it.id).collect();

        self.terminal = Terminal::open(Requests::catch()?);
        self.place = self.terminal.as_ref().map_or(Place::WithWatchdog, Terminal::place);
        match self.place {
            Place::OwnGroup => command = with_starter(console, &command)?,
            Place::WithLock => {}
            Place::WithWatchdog => {
                command.process_group(self.watchdog.id.as_raw_pid());
                if let Some(terminal) = &mut self.terminal {
                    terminal.lend(self.watchdog.id);
                }
            }
        }

        let child = command.spawn().inspect_err(|_| self.return_terminal())?;
        let id = Pid::from_child(&child);
        self.command = Some(id);
        self.family.add_command(id);
        if let (Place::OwnGroup, Some(terminal)) = (self.place, &mut self.terminal) {
            terminal.is_taken_by(id);
        }
        self.poll();
        Ok(())
    }

    /// Is called regularly. Returns the status of the command once it has exited.
    pub(super) fn poll(&mut self) -> Option<ExitStatus> {
        self.collect();
        self.family.forget_empty_groups();
        let interrupts = self.watchdog.interrupts();
        self.pass_on_interrupt(interrupts);

        let command = self.command.expect("the command has started");
        let has_own_group = self.place == Place::OwnGroup || leads_group(command);
        let group = if has_own_group { command } else { self.watchdog.id };
        let mut orphans = if has_tree() { family::children() } else { Vec::new() };
        orphans.retain(|id| !self.strangers.contains(id));
        self.watchdog.send(&Ids { command, group, orphans });

        if let Some(terminal) = &mut self.terminal {
            let shares_group = self.place == Place::WithLock && !has_own_group;
            terminal.poll(own_group().filter(|_| shares_group).unwrap_or(group));
        }
        self.status
    }

    pub(super) fn forward(&mut self, signal: Signal) {
        let Some(os_signal) = OsSignal::from_named_raw(signal.number) else { return };
        if os_signal == OsSignal::INT && std::mem::take(&mut self.has_passed_on) {
            return;
        }

        for member in self.find().members {
            // The terminal has signalled the whole group of `lock`.
            if !(signal.is_from_terminal && member.group() == own_group()) {
                let _ = member.send(os_signal);
            }
        }
        // Without the tree, the members are groups, and one of them contains the watchdog.
        if os_signal == OsSignal::INT && !has_tree() {
            self.sent_to_watchdog += 1;
        }
    }

    /// Returns what still runs after the command has exited.
    pub(super) fn remains(&mut self) -> Remains {
        self.leave_group();
        let members = self.find().members;
        if members.iter().any(Member::is_in_other_session) {
            Remains::Daemons
        } else if members.is_empty() {
            Remains::Nothing
        } else {
            Remains::Others
        }
    }

    /// Ends all processes that still run, and reports them.
    pub(super) async fn end(mut self) -> Ending {
        self.leave_group();
        let mut signalled: Vec<Member> = Vec::new();
        let mut ending = Ending::Complete;
        let begun = Instant::now();

        let mut signal = Some(OsSignal::TERM);
        let found = loop {
            let found = self.find();
            self.family.keep(&found.members);

            let mut can_end = signal != Some(OsSignal::KILL);
            for member in &found.members {
                match signal.map(|signal| member.send(signal)) {
                    Some(Ok(())) => {
                        can_end = true;
                        if !signalled.iter().any(|it| it.id() == member.id()) {
                            signalled.push(member.clone());
                        }
                    }
                    Some(Err(Errno::PERM)) => ending = Ending::NotPermitted,
                    Some(Err(_)) => can_end = true,
                    None => {}
                }
            }
            if found.members.is_empty() || !can_end || begun.elapsed() > GRACE + TIME_TO_DIE {
                break found;
            }

            sleep(POLL_INTERVAL).await;
            self.poll();
            signal = (begun.elapsed() > GRACE).then_some(OsSignal::KILL);
        };

        let interrupts = self.watchdog.dismiss();
        self.pass_on_interrupt(interrupts);
        self.collect();
        self.return_terminal();

        signalled.retain(|it| !found.members.iter().any(|member| member.id() == it.id()));
        signalled.retain(|it| !matches!(it, Member::Process(it) if Some(it.id) == self.command));
        in_background(|| report(&signalled, &found));
        if found.members.is_empty() { ending } else { Ending::Incomplete }
    }

    fn find(&mut self) -> Found {
        loop {
            let strangers = &self.strangers;
            let has_left = self.place != Place::WithLock;
            let found = self.family.find(|process| {
                // Such an orphan is from a stranger.
                let is_beside_lock = has_left && process.group == own_group();
                is_child(process) && !strangers.contains(&process.id) && !is_beside_lock
            });
            // A process may have started another one and ended, while the tree was read.
            if !self.collect() || !found.members.is_empty() {
                return found;
            }
        }
    }

    /// Collects the children that have ended or stopped. Returns whether one has ended.
    fn collect(&mut self) -> bool {
        let mut has_ended = false;
        while let Ok(Some((id, status))) = wait(WaitOptions::NOHANG | WaitOptions::UNTRACED) {
            if let Some(signal) = status.stopping_signal() {
                if let Some(terminal) = &mut self.terminal {
                    terminal.on_stop(signal);
                }
                continue;
            }

            has_ended = true;
            self.family.forget(id);
            self.strangers.retain(|stranger| *stranger != id);
            if Some(id) == self.command && self.status.is_none() {
                self.status = Some(ExitStatus::from_raw(status.as_raw()));
            }
        }
        has_ended
    }

    /// Passes Ctrl-C on to the caller of `lock`, and to the other groups of the command.
    fn pass_on_interrupt(&mut self, interrupts: usize) {
        let echoes = interrupts.min(self.sent_to_watchdog);
        self.sent_to_watchdog -= echoes;
        if interrupts == echoes {
            return;
        }
        let Some(foreground) = self.terminal.as_ref().and_then(Terminal::borrower) else { return };

        self.has_passed_on = kill_current_process_group(OsSignal::INT).is_ok();
        for member in self.find().members {
            if member.group() != Some(foreground) {
                let _ = member.send(OsSignal::INT);
            }
        }
    }

    /// Without the tree, a group only shows that its processes have ended once the watchdog has left it.
    fn leave_group(&mut self) {
        if !has_tree() {
            let interrupts = self.watchdog.dismiss();
            self.pass_on_interrupt(interrupts);
        }
    }

    fn return_terminal(&mut self) {
        if let Some(terminal) = &mut self.terminal {
            terminal.take_back();
        }
    }
}

pub(super) fn exit_like(status: ExitStatus) -> ! {
    match status.signal() {
        Some(number) => Signal::new(number).exit(),
        None => process::exit(status.code().unwrap_or(1)),
    }
}

/// Runs the watchdog or the starter, if the arguments name one of them.
pub(crate) fn run_helper(words: &[OsString]) -> Option<Code> {
    let mut console = Console { json: false, yes: false, pipes_backup: false };
    let failure = match words {
        [_, name, flag] if name == watchdog::NAME && flag == "--help" => {
            let text =
                "`hamok lock` starts this process, which ends its command if `lock` is killed.";
            return Some(console.result(text, &Value::Null).unwrap_or(Code::Failed));
        }
        [_, name, arguments @ ..] if name == watchdog::NAME => {
            let arguments: Vec<_> = arguments.iter().map(|it| it.display().to_string()).collect();
            match watchdog::run(&arguments) {
                Ok(()) => return Some(Code::Done),
                Err(error) => Failure::from(error),
            }
        }
        [_, name, json, program, arguments @ ..] if name == STARTER => {
            console.json = json == "true";
            if let Ok(device) = File::open("/dev/tty") {
                move_to_foreground(&device, getpid());
            }
            not_started(program, &Command::new(program).args(arguments).exec())
        }
        _ => return None,
    };
    Some(console.fail(&failure))
}

/// A group exists only once its leader runs, so `lock` could not give it the terminal in time.
fn with_starter(console: Console, command: &Command) -> io::Result<Command> {
    let mut starter = Command::new(env::current_exe()?);
    starter.args([STARTER, &console.json.to_string()]).process_group(0);
    starter.arg(command.get_program()).args(command.get_args());
    starter.envs(command.get_envs().filter_map(|(name, value)| Some((name, value?))));
    Ok(starter)
}

fn is_child(process: &Process) -> bool {
    process.parent == Some(getpid())
}

fn leads_group(id: Pid) -> bool {
    test_kill_process_group(id) != Err(Errno::SRCH)
}

fn report(ended: &[Member], found: &Found) {
    for (members, text) in [
        (ended, "note: ended what the command had left running"),
        (&found.members, "warning: cannot end what may now run beside the next holder"),
        (&found.daemons, "note: a daemon continues without the lock (see --daemons)"),
    ] {
        if !members.is_empty() {
            let names: Vec<String> = members.iter().map(Member::to_string).collect();
            note(format_args!("{text}: {}", names.join(", ")));
        }
    }
}
