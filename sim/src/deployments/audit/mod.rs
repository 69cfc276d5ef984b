//! Passes the steps of the servers' nodes to the [checkers](crate::checkers) that the world of nodes has.
//!
//! A deployment can have several groups: strangers, a second group after a mistake, and recovered ones. Each has
//! its own checkers. A node without a group is checked, from its start, by each group that gets its request to join,
//! or that lists it and gets a message from it.
//!
//! Raft assumes that a member exists once. A *twin* is a node that runs from a copied folder, or with the id of a
//! node that still runs. Its steps are not checked, and it changes nothing for the checkers of the original. Only if
//! it exchanges a message with the group do their checks end.
//!
//! `group.rs` has the nodes of one group, as the checkers see them. `durability.rs` finds the entries that a node must
//! have after a restart. `lateness.rs` excuses the handover of a leader whose steps are late.

mod durability;
mod group;
mod lateness;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use hamok::embedding::{Envelope, Identity, Input};
use hamok::internal::{SortedMap, SortedSet};
use hamok::operating::GroupId;
use hamok::stores::{RemoteCall, RemoteResult};
use hamok_server::internal::{NodeStart, NodeStep, Trace};

use self::group::Group;
use super::pid::Pid;
use crate::history::History;
use crate::observation::Violation;
use crate::setup::Moment;

#[derive(Default)]
pub(super) struct Audit {
    /// `None` for a group that is not checked.
    groups: SortedMap<GroupId, Option<Group>>,
    /// The node of each process that has one.
    nodes: SortedMap<Pid, Node>,
    /// They remain after their end, since their messages may still arrive.
    twins: Vec<Identity>,
    /// The nodes that each group has had.
    settled: SortedMap<GroupId, Vec<Identity>>,
    /// The groups that have exchanged a message with a twin.
    pub(super) forked_groups: SortedSet<GroupId>,
    /// The first process of each group.
    pub(super) founders: SortedMap<GroupId, Pid>,
    /// The processes that host or join a lobby.
    pub(super) players: SortedSet<Pid>,
    /// Lines for the trace of the run.
    pub(super) notes: Vec<String>,
    /// The codes of the invariants that are switched off.
    pub(super) unchecked: BTreeSet<String>,
}

struct Node {
    identity: Identity,
    is_copy: bool,
    /// The groups that get its steps. Once it has a group, that is the only one.
    groups: Vec<GroupId>,
    /// All that it has done, while it has no group.
    past: Option<Past>,
}

#[derive(Clone)]
struct Past {
    start: NodeStart,
    traces: Vec<(Moment, Trace)>,
}

impl Audit {
    /// A process has a new node. `is_copy` is whether its folder is a copy of another one.
    pub(super) fn on_start(
        &mut self,
        pid: Pid,
        start: NodeStart,
        is_copy: bool,
    ) -> Result<(), Violation> {
        // After the recovery of a lobby, it has had another one.
        self.on_end(pid);

        let identity = start.status.identity;
        let group = start.status.group;
        let past = Some(Past { start, traces: Vec::new() });
        self.nodes.insert(pid, Node { identity, is_copy, groups: Vec::new(), past });
        group.map_or(Ok(()), |group| self.settle(pid, group))
    }

    /// The node of a process has made a step, or has got new marks.
    pub(super) fn on_trace(
        &mut self,
        pid: Pid,
        moment: Moment,
        trace: Trace,
    ) -> Result<(), Violation> {
        if let Trace::Stepped(step) = &trace
            && let Some(group) = step.after.group
        {
            if self.nodes[&pid].past.is_some() {
                self.settle(pid, group)?;
            }
            self.admit_applicants(group, step)?;
            self.show_foreign_senders(group, step);
        }

        let node = self.nodes.get_mut(&pid).expect("a node starts before it steps");
        let identity = node.identity;
        let Some(past) = &mut node.past else {
            let group = node.groups[0];
            return self.pass(group, identity, moment, trace);
        };

        past.traces.push((moment, trace.clone()));
        for group in node.groups.clone() {
            self.pass(group, identity, moment, trace.clone())?;
        }
        Ok(())
    }

    /// Returns the group whose checkers see the calls of a process on the external store.
    pub(super) fn group_of_caller(&self, pid: Pid) -> Option<GroupId> {
        let node = &self.nodes[&pid];
        node.groups.first().copied().filter(|_| !self.twins.contains(&node.identity))
    }

    pub(super) fn on_remote_call(
        &mut self,
        group: Option<GroupId>,
        call: &RemoteCall,
        result: &RemoteResult,
    ) -> Result<(), Violation> {
        let Some(group) = group else { return Ok(()) };
        self.group(group).map_or(Ok(()), |group| group.on_remote_call(call, result))
    }

    /// The node of a process has ended, if it had one.
    pub(super) fn on_end(&mut self, pid: Pid) {
        let Some(node) = self.nodes.remove(&pid) else { return };
        for group in node.groups {
            self.leave(group, node.identity);
        }
    }

    /// Checks the calls in each group.
    pub(super) fn finish(
        &mut self,
        moment: Moment,
        histories: &SortedMap<GroupId, History>,
    ) -> Result<(), Violation> {
        let empty = History::new();
        for (id, group) in self.groups.iter_mut() {
            let Some(group) = group else { continue };
            group.finish(moment, histories.get(id).unwrap_or(&empty))?;
        }
        Ok(())
    }

    /// Shows a group the nodes without a group from which it receives a message in this step, if they ask to
    /// join or are its members. A member has no group if it has crashed before its disk stored that.
    fn admit_applicants(&mut self, group: GroupId, step: &NodeStep) -> Result<(), Violation> {
        for envelope in received(step) {
            let is_member = step.after.configuration.contains(envelope.from().peer);
            if !is_member && envelope.kind() != "Join" {
                continue;
            }

            let sender = self.nodes.iter().find(|(_, node)| node.identity == envelope.from());
            if let Some((&pid, node)) = sender
                && node.past.is_some()
            {
                self.admit(pid, group)?;
            }
        }
        Ok(())
    }

    /// Two servers can connect before they have groups, and then get different ones.
    fn show_foreign_senders(&mut self, id: GroupId, step: &NodeStep) {
        let Some(Some(group)) = self.groups.get_mut(&id) else { return };
        for envelope in received(step) {
            let sender = envelope.from();
            if self.settled.iter().any(|(other, nodes)| *other != id && nodes.contains(&sender)) {
                group.on_foreign_sender(sender);
            }
        }
    }

    /// A node has got its group, and leaves those that it has only asked.
    fn settle(&mut self, pid: Pid, group: GroupId) -> Result<(), Violation> {
        self.admit(pid, group)?;

        let node = self.nodes.get_mut(&pid).expect("the process has a node");
        node.past = None;
        let identity = node.identity;
        self.settled.entry(group).or_default().push(identity);
        for other in std::mem::replace(&mut node.groups, vec![group]) {
            if other != group {
                self.leave(other, identity);
            }
        }
        Ok(())
    }

    /// Passes the past of a node to a group, unless the group has it.
    fn admit(&mut self, pid: Pid, id: GroupId) -> Result<(), Violation> {
        let node = self.nodes.get_mut(&pid).expect("the process has a node");
        if node.groups.contains(&id) {
            return Ok(());
        }
        node.groups.push(id);
        let Node { identity, is_copy, .. } = *node;
        let Past { start, traces } = node.past.clone().expect("it has no group yet");

        self.founders.entry(id).or_insert(pid);
        self.groups.entry(id).or_insert_with(|| Some(Group::new(&start, &self.unchecked)));

        let is_player = self.players.contains(&pid);
        let Some(group) = self.group(id) else { return Ok(()) };
        if is_player {
            group.on_lobby();
        }
        if is_copy || group.is_up(identity.peer.id) {
            self.twins.push(identity);
        } else {
            group.on_start(start)?;
        }

        for (moment, trace) in traces {
            self.pass(id, identity, moment, trace)?;
        }
        Ok(())
    }

    /// Passes what a node has done to the checkers of a group.
    fn pass(
        &mut self,
        id: GroupId,
        node: Identity,
        moment: Moment,
        trace: Trace,
    ) -> Result<(), Violation> {
        let is_twin = self.twins.contains(&node);
        if let Trace::Stepped(step) = &trace
            && received(step).any(|envelope| is_twin || self.twins.contains(&envelope.from()))
            && let Some(Some(_)) = self.groups.insert(id, None)
        {
            self.forked_groups.insert(id);
            self.notes
                .push(format!("a member of group {id} exists twice, so it is no longer checked"));
        }

        let Some(group) = self.group(id).filter(|_| !is_twin) else { return Ok(()) };
        match trace {
            Trace::Stepped(step) => return group.on_step(moment, *step),
            Trace::Replaceable(marks) => group.on_replaceable(node.peer.id, &marks),
            Trace::Sent(_) | Trace::Received(_) | Trace::Started(_) => {}
        }
        Ok(())
    }

    fn leave(&mut self, group: GroupId, node: Identity) {
        if !self.twins.contains(&node)
            && let Some(group) = self.group(group)
        {
            group.on_end(node.peer.id);
        }
    }

    fn group(&mut self, id: GroupId) -> Option<&mut Group> {
        self.groups.get_mut(&id)?.as_mut()
    }
}

fn received(step: &NodeStep) -> impl Iterator<Item = &Envelope> {
    step.inputs.iter().filter_map(|input| {
        let Input::Receive(envelope) = input else { return None };
        Some(envelope)
    })
}
