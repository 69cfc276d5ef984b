//! How nodes start, stop, crash and pause.

use hamok::embedding::{Input, Stored, Write, stop};
use hamok::internal::{Entry, SnapshotHead, SortedSet};
use hamok::{Node, NodeId, Ticks};

use super::disk::{DiskError, content_of};
use super::events::SimEvent;
use super::external_store::ExternalStore;
use super::fault::PauseKind;
use super::panics::catch_panic;
use super::state::World;
use crate::observation::{Cluster, Invariant, NodeState, Violation};
use crate::recording::PeriodKind;
use crate::setup::{Fault, PastRuns, Stream, request_of};

impl World {
    /// Starts a node from its disk, unless it has started since this was scheduled.
    pub(crate) fn start(&mut self, id: NodeId, start: u64) {
        let machine = self.machine(id);
        if machine.node.is_some() || machine.starts != start {
            return;
        }
        let past = machine.past;
        let image = self.node_mut(id).confirmed.clone();
        let past = PastRuns { grouped: image.group().is_some(), ..past };
        let config = self.plan.config(&self.draws, (id, start), past);
        let made = catch_panic(|| match image.peer() {
            None => Node::new(config.clone()).map_err(|it| it.to_string()),
            Some(_) => Node::restore(config.clone(), image.clone()).map_err(|it| it.to_string()),
        });
        let node = match made {
            Ok(Ok(node)) => node,
            // Forged messages can corrupt the state of a node. It then starts without its disk.
            Ok(Err(_)) if self.plan.is_hostile() => {
                self.erase(id);
                return self.start(id, start);
            }
            Ok(Err(text)) => {
                return self.report(Err(Invariant::DISK_READABLE.violated(Some(id), text)));
            }
            Err(panic) => return self.report(Err(Violation::panic(id, &panic))),
        };
        self.counts.starts += 1;
        let now = self.now;
        self.machine(id).rejoins = false;
        let state = self.node_mut(id);
        (state.up, state.ticks) = (true, 0);
        state.config = config;
        state.status = Some(node.status());
        state.issued = image;
        self.machine(id).run(now, node);
        self.record_end(id, PeriodKind::Down, "starts");
        self.record_state(id);
        let cluster = Cluster { nodes: &self.nodes };
        let result =
            self.checkers.iter_mut().try_for_each(|checker| checker.on_start(&cluster, id));
        self.report(result);
        self.feed(id, Input::Tick(Ticks::ZERO));
    }

    fn erase(&mut self, id: NodeId) {
        let machine = self.machine(id);
        machine.past.wiped = true;
        machine.disk.erase();
        let state = self.node_mut(id);
        (state.issued, state.confirmed) = (Stored::new(), Stored::new());
        self.record_disk(id, None);
    }

    /// Crashes a node and erases its disk. It restarts after `downtime` as a new incarnation.
    pub(crate) fn wipe(&mut self, id: NodeId, downtime: u64) {
        self.crash(id, Some(downtime));
        if self.machine(id).node.is_none() {
            self.erase(id);
        }
    }

    /// Replaces the machine of a node by an empty one, if the group can lose the disk. Returns
    /// whether it did.
    pub(crate) fn replace(&mut self, id: NodeId, downtime: u64) -> bool {
        if self.healed || !self.can_lose(&[id].into()) {
            return false;
        }
        self.counts.count_fault(Fault::Wipe);
        self.machine(id).past.replaced = true;
        self.wipe(id, downtime);
        // If the node was down already, its restart is scheduled for another time.
        let (back, start) = (self.now.plus(downtime), self.machines[id].starts);
        self.queue.push(back, SimEvent::Start { node: id, start });
        true
    }

    /// Crashes nodes and erases their disks, even if the group cannot recover. They restart after
    /// `downtime` as in their first start. Returns false once the faults have ended.
    pub(crate) fn lose(&mut self, ids: &SortedSet<NodeId>, downtime: u64) -> bool {
        if self.healed {
            return false;
        }
        for &id in ids {
            self.take_down(id, Some(downtime));
            self.erase(id);
            let machine = self.machine(id);
            machine.past = PastRuns { upgraded: machine.past.upgraded, ..PastRuns::default() };
            self.counts.count_fault(Fault::Wipe);
            let (back, start) = (self.now.plus(downtime), self.machines[id].starts);
            self.queue.push(back, SimEvent::Start { node: id, start });
        }
        let has_log = |node: &NodeState| {
            let memory = node.issued.last().index;
            node.confirmed.last().index.get() > 0 || node.up && memory.get() > 0
        };
        if !self.nodes.values().any(has_log) {
            self.checkers.iter_mut().for_each(|checker| checker.on_group_lost());
            self.selection.on_group_lost();
            // A new group would have to adopt the maps of the old one, so it gets an empty store.
            self.external_store = ExternalStore::default();
        }
        true
    }

    /// Crashes a node and replaces its disk by the copy from its last start, if there is one.
    ///
    /// Not if the node was the only voter at that time. It would become leader before another node
    /// can inform it.
    pub(crate) fn restore_old_copy(&mut self, id: NodeId) -> bool {
        let copy = self.machine(id).disk.old_copy().filter(|copy| !has_one_voter(copy));
        let Some(copy) = copy else { return false };
        if !self.crash(id, None) {
            return false;
        }
        let confirmed = self.machine(id).disk.restore(copy);
        self.node_mut(id).confirmed = confirmed;
        self.checkers.iter_mut().for_each(|checker| checker.on_old_copy(id));
        true
    }

    /// Stops a node like a program that exits regularly, if the group can continue. It restarts
    /// after `downtime`.
    pub(crate) fn stop(&mut self, id: NodeId, downtime: u64) {
        if self.plan.diskless && !self.can_lose(&[id].into()) {
            return;
        }
        if self.machine(id).pause.is_none() {
            self.request_as_admin(id, request_of(stop()));
        }
        self.crash(id, Some(downtime));
    }

    /// Crashes a node, if it is up and the group can continue. It restarts after `downtime`, or
    /// after a drawn time. Returns whether it crashed.
    pub(crate) fn crash(&mut self, id: NodeId, downtime: Option<u64>) -> bool {
        // Without a disk, a crash erases everything.
        let diskless = self.plan.diskless;
        if self.machine(id).node.is_none() || diskless && !self.can_lose(&[id].into()) {
            return false;
        }
        self.take_down(id, downtime);
        if diskless {
            self.erase(id);
        }
        true
    }

    /// Crashes a node, if it is up, even if the group cannot continue.
    fn take_down(&mut self, id: NodeId, downtime: Option<u64>) {
        if self.machine(id).node.is_none() {
            return;
        }
        self.record_crash(id);
        self.group.on_crash(id);
        let cluster = Cluster { nodes: &self.nodes };
        for checker in &mut self.checkers {
            checker.on_crash(&cluster, id);
        }
        let may_lose = !self.healed && self.can_lose(&[id].into());
        let machine = &mut self.machines[id];
        machine.crash();
        let start = machine.starts;
        let key = (id.get(), start);
        let left = catch_panic(|| machine.disk.crash(&self.plan, &self.draws, key, may_lose));
        let left = match left {
            Ok(Ok(left)) => left,
            Ok(Err(error)) => {
                let text = match error {
                    DiskError::Unreadable(error) => format!("the file after a crash: {error}"),
                    DiskError::Differs => "the decoded file differs from its writes".to_owned(),
                    DiskError::UndetectedDamage => "a damaged file was decoded".to_owned(),
                };
                return self.report(Err(Invariant::DISK_READABLE.violated(Some(id), text)));
            }
            Err(panic) => return self.report(Err(Violation::panic(id, &panic))),
        };
        let is_damaged = left.fault.is_some() && left.image.peer().is_none();
        self.observer.on_crash(&self.nodes[&id], &left.image, is_damaged);
        if let Some(fault) = left.fault {
            self.counts.count_fault(fault);
            self.machine(id).past.wiped |= is_damaged;
        }
        if self.reports_ends {
            self.report_end(id, start);
        }
        let state = self.node_mut(id);
        state.up = false;
        state.confirmed = left.image;
        self.record_disk(id, left.fault);
        let longest = self.plan.longest_fault;
        let drawn = || self.draws.rng(Stream::Downtime, id.get(), start).magnitude(20_000, longest);
        let back = self.now.plus(downtime.unwrap_or_else(drawn));
        if !self.healed {
            self.queue.push(back, SimEvent::Start { node: id, start });
        }
    }

    /// Restarts a node with the next versions, or with its former ones. The manual allows the latter while the
    /// group has not changed to the next ones.
    pub(crate) fn change_version(&mut self, id: NodeId, upgraded: bool, downtime: u64) {
        let mut statuses = self.nodes.values().filter_map(|node| node.status.as_ref());
        let is_allowed = upgraded || statuses.all(|it| it.configuration.schema_version() == 0);
        // A node that cannot be restarted now is upgraded when the faults end.
        if is_allowed && self.crash(id, Some(downtime)) {
            self.machine(id).past.upgraded = upgraded;
        }
    }

    /// Suspends a node, if it is up.
    pub(crate) fn pause(&mut self, id: NodeId, kind: PauseKind) {
        let machine = self.machine(id);
        if machine.node.is_some() {
            machine.pause(kind);
            self.record_begin(id, PeriodKind::Paused, "is suspended");
        }
    }

    /// Lets some of the other nodes detect that the process of a node has ended. A few of them take it
    /// for another one.
    fn report_end(&mut self, id: NodeId, start: u64) {
        let ids: Vec<NodeId> = self.plan.node_ids().collect();
        for &node in ids.iter().filter(|node| **node != id) {
            let mut rng = self.draws.rng(Stream::PeerEnded, node.get(), id.get() << 32 | start);
            if rng.chance(500_000) {
                let at = self.now.plus(rng.magnitude(100, 1_000_000));
                let ended = if rng.chance(100_000) { *rng.pick(&ids) } else { id };
                self.queue.push(at, SimEvent::PeerEnded { node, ended });
            }
        }
    }

    /// Ends one pause of a node, and passes the held inputs to it.
    pub(crate) fn resume(&mut self, id: NodeId) {
        let now = self.now;
        let held = self.machine(id).resume(now);
        if self.machine(id).pause.is_none() {
            self.record_end(id, PeriodKind::Paused, "continues");
        }
        for input in held {
            self.feed(id, input);
        }
        if self.machine(id).pause.is_none() {
            self.schedule_wake(id);
        }
    }
}

/// Whether the latest configuration in a file has a single voter.
fn has_one_voter(file: &[Write]) -> bool {
    let stored = content_of(file).expect("the copy was a valid file");
    let in_log = stored.entries().iter().rev().find_map(Entry::configuration);
    let latest = in_log.or(stored.snapshot().map(SnapshotHead::configuration));
    latest.is_some_and(|latest| latest.voters().count() == 1)
}

#[cfg(test)]
mod tests {
    use hamok::embedding::Output;

    use super::*;
    use crate::checkers::testing::Recording;

    /// Returns the writes of the first node.
    fn file_of(recording: &Recording) -> Vec<Write> {
        let steps = recording.steps().filter(|step| step.node == NodeId::new(1));
        let write =
            |it: &Output| if let Output::Persist(it) = it { Some(it.clone()) } else { None };
        steps.flat_map(|step| &step.outputs).filter_map(write).collect()
    }

    /// In seed 51118, the disk of an only voter was replaced by an old copy. The node led the group
    /// from it, and nobody could object.
    #[test]
    fn the_only_voter_of_a_group_is_recognised_by_its_disk() {
        assert!(has_one_voter(&file_of(&Recording::of_healthy(1))));
        assert!(!has_one_voter(&file_of(&Recording::correct())));
    }
}
