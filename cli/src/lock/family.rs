//! Finds the processes that a command has started, and signals them.
//!
//! On Linux, `lock` is a subreaper: a descendant whose parent ends becomes a child of `lock`. So the tree in `/proc`
//! contains all of them. Elsewhere, only the process groups of the command are known.

use std::{fmt, fs, process};

use rustix::io::Errno;
use rustix::process::{Pid, Signal, getpid};
use rustix::process::{kill_process, kill_process_group, test_kill_process_group};

/// The processes that belong to a command. Their descendants belong to it, too.
pub(super) struct Family {
    /// The command, and the other processes that remain members when their parent ends.
    processes: Vec<Pid>,
    /// The groups that contain no other processes.
    groups: Vec<Pid>,
    watchdog: Pid,
    /// The group of `lock`, which may contain its caller.
    outer_group: Option<Pid>,
    includes_daemons: bool,
}

#[derive(Default)]
pub(super) struct Found {
    pub(super) members: Vec<Member>,
    /// The orphans in another session that are no members.
    pub(super) daemons: Vec<Member>,
}

#[derive(Clone)]
pub(super) enum Member {
    Process(Process),
    Group(Pid),
}

#[derive(Clone)]
pub(super) struct Process {
    pub(super) id: Pid,
    pub(super) parent: Option<Pid>,
    pub(super) group: Option<Pid>,
    session: Option<Pid>,
    name: String,
    /// It has ended, and its parent has not collected it.
    is_zombie: bool,
}

impl Family {
    pub(super) fn new(watchdog: Pid, outer_group: Option<Pid>, includes_daemons: bool) -> Self {
        Self { processes: vec![], groups: vec![watchdog], watchdog, outer_group, includes_daemons }
    }

    pub(super) fn add_command(&mut self, command: Pid) {
        self.processes.push(command);
        // A program such as `timeout` creates a group with its own id.
        self.groups.insert(0, command);
    }

    /// Returns the members that run. `is_orphan` selects the descendants that `lock` has adopted.
    pub(super) fn find(&self, is_orphan: impl Fn(&Process) -> bool) -> Found {
        let Some(mut others) = processes() else {
            let exists = |group: &Pid| test_kill_process_group(*group) != Err(Errno::SRCH);
            let members = self.groups.iter().copied().filter(exists).map(Member::Group).collect();
            return Found { members, daemons: Vec::new() };
        };
        let session = own_session();
        others.retain(|process| process.id != self.watchdog);

        let is_root = |process: &mut Process| {
            self.processes.contains(&process.id)
                || process.group.is_some_and(|group| self.groups.contains(&group))
                || is_orphan(process) && (self.includes_daemons || process.session == session)
        };
        let mut members: Vec<Process> = others.extract_if(.., is_root).collect();
        let mut next = 0;
        while let Some(parent) = members.get(next).map(|member| member.id) {
            members.extend(others.extract_if(.., |process| process.parent == Some(parent)));
            next += 1;
        }

        others.retain(is_orphan);
        Found { members: running(members), daemons: running(others) }
    }

    /// Keeps processes as members after a signal has ended their parents.
    pub(super) fn keep(&mut self, members: &[Member]) {
        for member in members {
            let Member::Process(process) = member else { continue };
            if !self.processes.contains(&process.id) {
                self.processes.push(process.id);
            }
            if process.group == Some(process.id)
                && process.group != self.outer_group
                && !self.groups.contains(&process.id)
            {
                self.groups.insert(0, process.id);
            }
        }
    }

    /// The system can give the id of a collected process to an unrelated one.
    pub(super) fn forget(&mut self, ended: Pid) {
        self.processes.retain(|id| *id != ended);
    }

    /// The same holds for the id of an empty group.
    pub(super) fn forget_empty_groups(&mut self) {
        let processes = &self.processes;
        self.groups.retain(|group| {
            processes.contains(group) || test_kill_process_group(*group) != Err(Errno::SRCH)
        });
    }
}

impl Member {
    /// Sends a signal, and continues the member if it is stopped.
    pub(super) fn send(&self, signal: Signal) -> Result<(), Errno> {
        let send = |signal| match self {
            Self::Process(process) => kill_process(process.id, signal),
            Self::Group(group) => kill_process_group(*group, signal),
        };
        send(signal)?;
        let _ = send(Signal::CONT);
        Ok(())
    }

    pub(super) fn id(&self) -> Pid {
        match self {
            Self::Process(process) => process.id,
            Self::Group(group) => *group,
        }
    }

    pub(super) fn is_in_other_session(&self) -> bool {
        matches!(self, Self::Process(process) if process.session != own_session())
    }

    pub(super) fn group(&self) -> Option<Pid> {
        match self {
            Self::Process(process) => process.group,
            Self::Group(group) => Some(*group),
        }
    }
}

impl fmt::Display for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Process(Process { id, name, .. }) => write!(f, "{name:?} (process {id})"),
            Self::Group(group) => write!(f, "the process group {group}"),
        }
    }
}

/// Parses the id of a process. It refuses 1, since a signal to that group would reach all processes.
pub(super) fn parse_id(text: &str) -> Option<Pid> {
    Pid::from_raw(text.parse().ok().filter(|id| *id > 1)?)
}

/// Whether the processes can be listed. `/proc` may belong to another namespace, whose ids mean other processes.
pub(super) fn has_tree() -> bool {
    let own = fs::read_link("/proc/self");
    cfg!(target_os = "linux") && own.is_ok_and(|own| own.as_os_str() == &*process::id().to_string())
}

/// Returns the children of the main thread, without reading the whole tree.
pub(super) fn children() -> Vec<Pid> {
    let id = process::id();
    let text = fs::read_to_string(format!("/proc/{id}/task/{id}/children")).unwrap_or_default();
    text.split(' ').filter_map(parse_id).collect()
}

pub(super) fn processes() -> Option<Vec<Process>> {
    if !has_tree() {
        return None;
    }

    let mut processes = Vec::new();
    for entry in fs::read_dir("/proc").ok()?.flatten() {
        processes.extend(entry.file_name().to_str().and_then(parse_id).and_then(read_process));
    }
    Some(processes)
}

fn own_session() -> Option<Pid> {
    read_process(getpid())?.session
}

fn running(processes: Vec<Process>) -> Vec<Member> {
    processes.into_iter().filter(|process| !process.is_zombie).map(Member::Process).collect()
}

fn read_process(id: Pid) -> Option<Process> {
    let bytes = fs::read(format!("/proc/{id}/stat")).ok()?;

    // The form is `ID (PROGRAM) STATE PARENT GROUP SESSION …`, and the program can have any name.
    let line = String::from_utf8_lossy(&bytes);
    let (name, rest) = line.split_once('(')?.1.rsplit_once(") ")?;
    let fields: Vec<&str> = rest.split(' ').collect();
    let id_at = |position: usize| Pid::from_raw(fields.get(position)?.parse().ok()?);

    // The first thread of a process can end before the others.
    let is_zombie = fields[0] == "Z" && fields.get(THREADS_FIELD) == Some(&"1");
    Some(Process {
        id,
        parent: id_at(1),
        group: id_at(2),
        session: id_at(3),
        name: name.into(),
        is_zombie,
    })
}

/// The position of the number of threads, counted from the state.
const THREADS_FIELD: usize = 17;
