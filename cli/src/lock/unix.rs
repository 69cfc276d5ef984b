//! The command of `lock` and its descendants.

use std::ffi::OsString;
use std::io;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::process::{self, ExitStatus};
use std::sync::Arc;

use rustix::io::Errno;
use rustix::process::{
    Pid, Signal as OsSignal, WaitOptions, getpid, kill_current_process_group, wait,
};
use serde_json::Value;

use super::family::{Family, Found, recipients};
use super::starter;
use super::supervisor::Remains;
use super::terminal::{Place, Requests, Terminal, in_background, own_group};
use super::tree::{self, Kind, Process, group_exists, has_tree};
use super::watchdog::{self, Ids, Watchdog, is_watchdog};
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
    /// The status of the command, once it has exited.
    pub(super) status: Option<ExitStatus>,
    signals_only_command: bool,
    /// Once the processes must end: those that `lock` may signal.
    ended: Option<Vec<Process>>,
    /// Those that have got SIGTERM from `lock`. Many programs take a second one as the order to abort.
    terminated: Vec<Pid>,
    /// Whether the last SIGKILL was refused for all processes.
    is_out_of_reach: bool,
    /// The SIGINTs that `lock` has sent to the watchdog, and that it has not reported yet.
    sent_to_watchdog: usize,
    /// Whether `lock` has sent SIGINT to its own group, and has not received it yet.
    has_passed_on: bool,
}

impl Processes {
    pub(super) fn new(includes_daemons: bool, signals_only_command: bool) -> Result<Self> {
        // If the caller ignores this signal, the system would discard the status of each child.
        signal_hook::flag::register(signal_hook::consts::SIGCHLD, Arc::default())?;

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
            signals_only_command,
            ended: None,
            terminated: Vec::new(),
            is_out_of_reach: false,
            sent_to_watchdog: 0,
            has_passed_on: false,
        })
    }

    pub(super) fn spawn(
        &mut self,
        console: Console,
        words: &[OsString],
        variables: &[(&str, String)],
    ) -> io::Result<()> {
        // Without it, only the descendants that have left their group and their parent are missed.
        #[cfg(target_os = "linux")]
        let _ = rustix::process::set_child_subreaper(Some(getpid()));
        let all = tree::processes(&[]).unwrap_or_default();
        self.strangers = all.iter().filter(|it| is_child(it)).map(|it| it.id).collect();

        let mut command = starter::own_program()?;
        command
            .args([starter::NAME, &console.json.to_string()])
            .args(words)
            .envs(variables.to_vec());

        self.terminal = Terminal::open(Requests::catch()?);
        self.place = self.terminal.as_ref().map_or(Place::WithWatchdog, Terminal::place);
        match self.place {
            Place::OwnGroup => _ = command.process_group(0),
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
        Ok(())
    }

    /// Is called regularly, and at once after the start.
    pub(super) fn poll(&mut self) -> Remains {
        self.collect();
        self.family.forget_empty_groups();
        let interrupts = self.watchdog.interrupts();
        self.pass_on_interrupt(interrupts);
        self.follow_group();

        if self.status.is_none() && self.ended.is_none() {
            return Remains::Command;
        }
        let members = self.members();
        match self.status {
            _ if self.is_out_of_reach => Remains::OutOfReach,
            None => Remains::Command,
            Some(_) if members.is_empty() => Remains::Nothing,
            Some(_) if members.iter().any(|member| member.is_detached) => Remains::Daemons,
            Some(_) => Remains::Others,
        }
    }

    pub(super) fn forward(&mut self, signal: Signal) {
        let Some(os_signal) = OsSignal::from_named_raw(signal.number) else { return };
        if os_signal == OsSignal::INT && std::mem::take(&mut self.has_passed_on) {
            return;
        }

        // A nested `lock` may lose its lock together with the outer one.
        if os_signal == OsSignal::TERM && self.ended.is_some() {
            return;
        }

        let recipients = self.recipients(os_signal);
        if os_signal == OsSignal::TERM {
            self.terminated = recipients.iter().map(|member| member.id).collect();
        }
        for member in &recipients {
            // The terminal has signalled the whole group of `lock`.
            if !(signal.is_from_terminal && member.group == own_group()) {
                let _ = member.send(os_signal);
            }
        }
        // One of the groups contains the watchdog.
        if os_signal == OsSignal::INT && recipients.iter().any(|it| it.kind == Kind::Group) {
            self.sent_to_watchdog += 1;
        }
    }

    pub(super) fn terminate(&mut self) {
        self.ended = Some(Vec::new());
        let members = recipients(self.members(), OsSignal::TERM, is_watchdog);
        self.end(members, OsSignal::TERM);
    }

    pub(super) fn kill(&mut self) {
        let members = self.members();
        self.is_out_of_reach = !members.is_empty() && !self.end(members, OsSignal::KILL);
    }

    /// Reports what was ended and what remains. Returns whether all members have ended.
    pub(super) fn finish(&mut self) -> bool {
        let found = self.find();
        self.dismiss_watchdog();
        self.collect();
        self.return_terminal();

        let mut ended = self.ended.take().unwrap_or_default();
        ended.retain(|it| !found.members.iter().any(|member| member.id == it.id));
        ended.retain(|it| it.kind == Kind::Group || Some(it.id) != self.command);
        in_background(|| report(&ended, &found));
        found.members.is_empty()
    }

    /// Returns false if the system refuses the signal for all of these members.
    fn end(&mut self, members: Vec<Process>, signal: OsSignal) -> bool {
        let ended = self.ended.get_or_insert_default();
        let mut is_permitted = false;
        for member in members {
            let has_it = signal == OsSignal::TERM && self.terminated.contains(&member.id);
            let result = if has_it { Ok(()) } else { member.send(signal) };
            is_permitted |= result != Err(Errno::PERM);
            if result.is_ok() && !ended.iter().any(|it| it.id == member.id) {
                ended.push(member);
            }
        }
        is_permitted
    }

    /// Tells the watchdog and the terminal in which group the command is now.
    fn follow_group(&mut self) {
        let command = self.command.expect("the command has started");
        let has_own_group = self.place == Place::OwnGroup || group_exists(command);
        let group = if has_own_group { command } else { self.watchdog.id };
        let mut orphans = tree::children();
        orphans.retain(|id| !self.strangers.contains(id));
        self.watchdog.send(&Ids { command, group, orphans });

        if let Some(terminal) = &mut self.terminal {
            let shares_group = self.place == Place::WithLock && !has_own_group;
            terminal.poll(own_group().filter(|_| shares_group).unwrap_or(group));
        }
    }

    /// Returns who gets a signal that is passed on.
    fn recipients(&mut self, signal: OsSignal) -> Vec<Process> {
        if self.signals_only_command && self.status.is_none() {
            return self.command.and_then(Process::read).into_iter().collect();
        }
        recipients(self.find().members, signal, is_watchdog)
    }

    /// Returns the members after the command has exited, or once it must end.
    fn members(&mut self) -> Vec<Process> {
        // Without the tree, a group only shows that its processes have ended once the watchdog has left it.
        if !has_tree() {
            self.dismiss_watchdog();
        }

        let members = self.find().members;
        if self.ended.is_some() {
            self.family.keep(&members);
        }
        members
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
        for member in self.recipients(OsSignal::INT) {
            if member.group != Some(foreground) {
                let _ = member.send(OsSignal::INT);
            }
        }
    }

    fn dismiss_watchdog(&mut self) {
        let interrupts = self.watchdog.dismiss();
        self.pass_on_interrupt(interrupts);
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
        [_, name, json, program, arguments @ ..] if name == starter::NAME => {
            console.json = json == "true";
            starter::run(program, arguments)
        }
        _ => return None,
    };
    Some(console.fail(&failure))
}

fn is_child(process: &Process) -> bool {
    process.parent == Some(getpid())
}

fn report(ended: &[Process], found: &Found) {
    for (members, text) in [
        (ended, "note: ended what the command had left running"),
        (&found.members, "warning: cannot end what may now run beside the next holder"),
        (&found.daemons, "note: a daemon continues without the lock (see --daemons)"),
    ] {
        if !members.is_empty() {
            let names: Vec<String> = members.iter().map(Process::to_string).collect();
            note(format_args!("{text}: {}", names.join(", ")));
        }
    }
}
