//! Decides which processes belong to a command, and which of them get a signal.
//!
//! On Linux, `lock` is a subreaper: a descendant whose parent ends becomes a child of `lock`. So the tree in `/proc`
//! contains all of them. Elsewhere, only the process groups of the command are known.

use rustix::process::{Pid, Signal};

use super::tree::{self, Kind, Process, group_exists};

/// The processes that belong to a command. Their descendants belong to it, too.
pub(super) struct Family {
    /// The command, and the other processes that remain members when their parent ends.
    processes: Vec<Pid>,
    /// The groups that contain no other processes. That of the watchdog is last.
    groups: Vec<Pid>,
    watchdog: Pid,
    /// The group of `lock`, which may contain its caller.
    outer_group: Option<Pid>,
    includes_daemons: bool,
}

pub(super) struct Found {
    pub(super) members: Vec<Process>,
    /// The orphans in another session that are no members.
    pub(super) daemons: Vec<Process>,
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
        if let Some(all) = tree::processes(&self.processes) {
            return self.select(all, is_orphan);
        }
        let members = self.groups.iter().copied().filter_map(Process::group).collect();
        Found { members, daemons: Vec::new() }
    }

    fn select(&self, mut others: Vec<Process>, is_orphan: impl Fn(&Process) -> bool) -> Found {
        others.retain(|process| process.id != self.watchdog && process.kind != Kind::Zombie);
        let members = extract_with_descendants(&mut others, |process| {
            self.processes.contains(&process.id)
                || process.group.is_some_and(|group| self.groups.contains(&group))
                || is_orphan(process) && (self.includes_daemons || !process.is_detached)
        });

        others.retain(is_orphan);
        Found { members, daemons: others }
    }

    /// Keeps processes as members after a signal has ended their parents.
    pub(super) fn keep(&mut self, members: &[Process]) {
        for Process { id, group, .. } in members {
            if !self.processes.contains(id) {
                self.processes.push(*id);
            }
            if *group == Some(*id) && *group != self.outer_group && !self.groups.contains(id) {
                self.groups.insert(0, *id);
            }
        }
    }

    /// The system can give the id of a collected process to an unrelated one.
    pub(super) fn forget(&mut self, ended: Pid) {
        self.processes.retain(|id| *id != ended);
    }

    /// The same holds for the id of an empty group.
    pub(super) fn forget_empty_groups(&mut self) {
        self.groups.retain(|group| self.processes.contains(group) || group_exists(*group));
    }
}

/// Leaves out the processes to which a nested `lock` passes a signal on. Its watchdog reveals it.
pub(super) fn recipients(
    mut members: Vec<Process>,
    signal: Signal,
    is_watchdog: impl Fn(&Process) -> bool,
) -> Vec<Process> {
    let heeds = |lock: &Process| lock.ignored & (1 << (signal.as_raw() - 1)) == 0;
    let has_lock =
        |it: &&Process| members.iter().any(|lock| Some(lock.id) == it.parent && heeds(lock));
    let watchdogs: Vec<Process> =
        members.iter().filter(|it| is_watchdog(it)).filter(has_lock).cloned().collect();

    // An older child is from a shell that has become the nested `lock`.
    extract_with_descendants(&mut members, |it| {
        watchdogs
            .iter()
            .any(|watchdog| it.parent == watchdog.parent && it.started >= watchdog.started)
    });
    members
}

fn extract_with_descendants(
    all: &mut Vec<Process>,
    is_root: impl Fn(&Process) -> bool,
) -> Vec<Process> {
    let mut extracted: Vec<Process> = all.extract_if(.., |process| is_root(process)).collect();
    let mut next = 0;
    while let Some(parent) = extracted.get(next).map(|process| process.id) {
        extracted.extend(all.extract_if(.., |process| process.parent == Some(parent)));
        next += 1;
    }
    extracted
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOCK: i32 = 10;

    fn pid(id: i32) -> Pid {
        Pid::from_raw(id).unwrap()
    }

    /// Takes the id, the parent and the group of each. A group above 90 is in another session.
    fn table(rows: &[(i32, i32, i32)]) -> Vec<Process> {
        let process = |&(id, parent, group)| Process {
            parent: Some(pid(parent)),
            is_detached: group > 90,
            started: u64::try_from(id).unwrap(),
            ..Process::new(pid(id), Some(pid(group)), Kind::Hidden)
        };
        rows.iter().map(process).collect()
    }

    fn ids(processes: &[Process]) -> Vec<i32> {
        processes.iter().map(|process| process.id.as_raw_pid()).collect()
    }

    #[test]
    fn a_process_in_another_session_is_a_member_until_its_parent_ends_by_itself() {
        let mut family = Family::new(pid(11), Some(pid(LOCK)), false);
        family.add_command(pid(12));
        let is_orphan = |process: &Process| process.parent == Some(pid(LOCK));

        let all = table(&[(11, LOCK, 11), (12, LOCK, 11), (91, 12, 91), (92, LOCK, 92), (7, 2, 7)]);
        let found = family.select(all, is_orphan);
        assert_eq!((ids(&found.members), ids(&found.daemons)), (vec![12, 91], vec![92]));

        let later = table(&[(91, LOCK, 91), (93, LOCK, 91)]);
        assert_eq!(ids(&family.select(later.clone(), is_orphan).daemons), [91, 93]);
        family.keep(&found.members);
        assert_eq!(ids(&family.select(later, is_orphan).members), [91, 93]);
    }

    #[test]
    fn a_nested_lock_gets_a_signal_in_place_of_the_processes_to_which_it_passes_it_on() {
        let signalled = |members| ids(&recipients(members, Signal::TERM, |it| it.id == pid(14)));
        let mut members =
            table(&[(12, LOCK, 11), (13, 12, 11), (14, 12, 14), (15, 12, 14), (16, 15, 16)]);
        assert_eq!(signalled(members.clone()), [12, 13]);

        members[0].ignored = 1 << 14;
        assert_eq!(signalled(members), [12, 13, 14, 15, 16]);

        // The nested `lock` was killed, so this one has adopted its watchdog and its command.
        assert_eq!(signalled(table(&[(14, LOCK, 14), (15, LOCK, 14)])), [14, 15]);
    }
}
