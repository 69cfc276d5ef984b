//! The process groups of a command. Programs such as `timeout` create further ones.

use std::fs;

use rustix::process::{Pid, Signal, kill_process_group, test_kill_process_group};

pub(super) struct Groups {
    /// The group of the watchdog, in which the command starts.
    pub(super) first: Pid,
    /// The id of the command, which is also that of a group that it creates.
    pub(super) command: Option<Pid>,
    /// The groups that its descendants have created.
    found: Vec<Pid>,
}

struct Process {
    id: Pid,
    parent: Pid,
    group: Pid,
}

impl Groups {
    pub(super) fn new(first: Pid) -> Self {
        Self { first, command: None, found: Vec::new() }
    }

    /// Sends a signal to all groups, and continues those that are stopped.
    pub(super) fn send(&mut self, signal: Signal) {
        self.find_descendants();
        for group in self.all() {
            let _ = kill_process_group(group, signal);
            let _ = kill_process_group(group, Signal::CONT);
        }
    }

    pub(super) fn are_empty(&self) -> bool {
        !self.all().any(exists)
    }

    /// The system can give the id of an empty group to an unrelated process.
    pub(super) fn forget_empty(&mut self) {
        self.found.retain(|group| exists(*group));
    }

    /// The group of the watchdog comes last, since the watchdog may be the sender.
    fn all(&self) -> impl Iterator<Item = Pid> {
        self.found.iter().copied().chain(self.command).chain([self.first])
    }

    fn contains(&self, group: Pid) -> bool {
        self.all().any(|known| known == group)
    }

    fn find_descendants(&mut self) {
        let processes = processes().unwrap_or_default();
        let members = processes.iter().filter(|process| self.contains(process.group));
        let mut parents: Vec<Pid> = members.map(|process| process.id).collect();

        while let Some(parent) = parents.pop() {
            for child in processes.iter().filter(|process| process.parent == parent) {
                if child.group == child.id && !self.contains(child.group) {
                    self.found.push(child.group);
                    let members = processes.iter().filter(|process| process.group == child.group);
                    parents.extend(members.map(|process| process.id));
                }
            }
        }
    }
}

/// Parses the id of a process. It refuses 1, since a signal to that group would reach all processes.
pub(super) fn parse_id(text: &str) -> Option<Pid> {
    Pid::from_raw(text.parse().ok().filter(|id| *id > 1)?)
}

fn exists(group: Pid) -> bool {
    test_kill_process_group(group).is_ok()
}

/// Lists the processes. Only Linux has these files.
fn processes() -> Option<Vec<Process>> {
    // The folder may belong to another namespace, whose ids mean other processes.
    if fs::read_link("/proc/self").ok()?.to_str()? != std::process::id().to_string() {
        return None;
    }

    let mut processes = Vec::new();
    for entry in fs::read_dir("/proc").ok()?.flatten() {
        processes.extend(entry.file_name().to_str().and_then(read_process));
    }
    Some(processes)
}

fn read_process(name: &str) -> Option<Process> {
    let id = parse_id(name)?;
    let bytes = fs::read(format!("/proc/{name}/stat")).ok()?;

    // The form is `ID (PROGRAM) STATE PARENT GROUP …`, and the program can have any name.
    let line = String::from_utf8_lossy(&bytes);
    let mut fields = line.rsplit_once(") ")?.1.split(' ').skip(1);
    let parent = parse_id(fields.next()?).unwrap_or(Pid::INIT);
    Some(Process { id, parent, group: parse_id(fields.next()?)? })
}
