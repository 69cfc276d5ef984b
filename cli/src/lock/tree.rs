//! Reads the processes of the system, and signals them.

use std::{fmt, fs, process};

use nix::unistd::{Pid as NixPid, getpgid, getsid};
use rustix::io::Errno;
use rustix::process::{
    Pid, Signal, getpid, kill_process, kill_process_group, test_kill_process_group,
};

#[derive(Clone)]
pub(super) struct Process {
    pub(super) id: Pid,
    pub(super) parent: Option<Pid>,
    pub(super) group: Option<Pid>,
    /// Whether its session is not that of `lock`.
    pub(super) is_detached: bool,
    pub(super) kind: Kind,
    /// The time of its start, in ticks of the system.
    pub(super) started: u64,
    /// It has a bit for each signal that it ignores.
    pub(super) ignored: u64,
}

#[derive(Clone, PartialEq)]
pub(super) enum Kind {
    Named(String),
    /// It runs, but `/proc` does not show it, as with the option `hidepid`.
    Hidden,
    /// It has ended, and its parent has not collected it.
    Zombie,
    /// A whole process group, on a system whose processes cannot be listed.
    Group,
}

/// Positions in `/proc/ID/stat`, counted from the state.
const THREADS_FIELD: usize = 17;
const START_FIELD: usize = 19;
const IGNORED_FIELD: usize = 30;

impl Process {
    pub(super) fn new(id: Pid, group: Option<Pid>, kind: Kind) -> Self {
        Self { id, parent: None, group, is_detached: false, kind, started: 0, ignored: 0 }
    }

    pub(super) fn group(id: Pid) -> Option<Self> {
        group_exists(id).then(|| Self::new(id, Some(id), Kind::Group))
    }

    pub(super) fn read(id: Pid) -> Option<Self> {
        // In a container, a group or a session outside the namespace has the id 0, which only nix accepts.
        let raw = Some(NixPid::from_raw(id.as_raw_pid()));
        let mut process = Self::new(id, Pid::from_raw(getpgid(raw).ok()?.as_raw()), Kind::Hidden);
        process.is_detached = getsid(raw).ok()? != getsid(None).ok()?;
        let Ok(bytes) = fs::read(format!("/proc/{id}/stat")) else {
            process.parent = children().contains(&id).then(getpid);
            return Some(process);
        };

        // The form is `ID (PROGRAM) STATE PARENT …`, and the program can have any name.
        let line = String::from_utf8_lossy(&bytes);
        let (name, rest) = line.split_once('(')?.1.rsplit_once(") ")?;
        let fields: Vec<&str> = rest.split(' ').collect();
        let number =
            |position: usize| fields.get(position).and_then(|it| it.parse().ok()).unwrap_or(0);
        process.parent = Pid::from_raw(fields.get(1)?.parse().ok()?);
        process.started = number(START_FIELD);
        process.ignored = number(IGNORED_FIELD);

        // The first thread of a process can end before the others.
        let is_zombie = fields[0] == "Z" && number(THREADS_FIELD) == 1;
        process.kind = if is_zombie { Kind::Zombie } else { Kind::Named(name.into()) };
        Some(process)
    }

    /// Sends a signal, and continues the process if it is stopped.
    pub(super) fn send(&self, signal: Signal) -> Result<(), Errno> {
        let kill = if self.kind == Kind::Group { kill_process_group } else { kill_process };
        kill(self.id, signal)?;
        let _ = kill(self.id, Signal::CONT);
        Ok(())
    }

    pub(super) fn has_first_argument(&self, argument: &str) -> bool {
        let line = fs::read(format!("/proc/{}/cmdline", self.id)).unwrap_or_default();
        line.split(|byte| *byte == 0).nth(1) == Some(argument.as_bytes())
    }
}

impl fmt::Display for Process {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.kind {
            Kind::Named(name) => write!(f, "{name:?} (process {})", self.id),
            Kind::Hidden | Kind::Zombie => write!(f, "process {}", self.id),
            Kind::Group => write!(f, "the process group {}", self.id),
        }
    }
}

/// Returns the processes that `/proc` shows. It adds those that it hides, if they are children or `known`.
pub(super) fn processes(known: &[Pid]) -> Option<Vec<Process>> {
    let entries = fs::read_dir("/proc").ok().filter(|_| has_tree())?.flatten();
    let mut ids: Vec<Pid> =
        entries.filter_map(|entry| parse_id(entry.file_name().to_str()?)).collect();
    for id in children().iter().chain(known) {
        if !ids.contains(id) {
            ids.push(*id);
        }
    }
    Some(ids.into_iter().filter_map(Process::read).collect())
}

/// Returns the children of the main thread, without reading the whole tree.
pub(super) fn children() -> Vec<Pid> {
    let text = fs::read_to_string(format!("/proc/self/task/{}/children", process::id()));
    text.ok().filter(|_| has_tree()).unwrap_or_default().split(' ').filter_map(parse_id).collect()
}

/// Whether the processes can be listed. `/proc` may belong to another namespace, whose ids mean other processes.
pub(super) fn has_tree() -> bool {
    let own = fs::read_link("/proc/self");
    cfg!(target_os = "linux") && own.is_ok_and(|own| own.as_os_str() == &*process::id().to_string())
}

pub(super) fn group_exists(id: Pid) -> bool {
    test_kill_process_group(id) != Err(Errno::SRCH)
}

/// Parses the id of a process. It refuses 1, since a signal to that group would reach all processes.
pub(super) fn parse_id(text: &str) -> Option<Pid> {
    Pid::from_raw(text.parse().ok().filter(|id| *id > 1)?)
}
