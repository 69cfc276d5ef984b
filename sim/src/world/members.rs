//! What the simulator knows about the members of the group over time.

use std::sync::Arc;

use hamok::NodeId;
use hamok::embedding::{Peer, RequestId};
use hamok::internal::{SortedMap, SortedSet};
use hamok::operating::{Configuration, GroupId, Index, Role, Status, Term};

use crate::observation::{Invariant, Violation};
use crate::setup::SimTime;

/// The past and present members of the group.
#[derive(Debug, Default)]
pub(crate) struct GroupHistory {
    removals: Vec<Removal>,
    /// The members, with the time when they were last added.
    added: SortedMap<NodeId, SimTime>,
    /// The latest committed configuration that any node had, and its index.
    latest: Option<(GroupId, Index, Arc<Configuration>)>,
    /// All incarnations that were members in a committed configuration, and the index of the last one.
    members: SortedMap<Peer, Index>,
    /// The last configuration that the leader of each term has appended, and its index.
    appended: SortedMap<Term, (Index, Arc<Configuration>)>,
    /// The incarnations that were asked to leave by themselves. They need not have succeeded.
    leavers: SortedSet<Peer>,
    /// The highest format version of the group.
    version: u8,
}

/// A voter that was asked to leave.
#[derive(Debug)]
struct Removal {
    at: SimTime,
    id: NodeId,
    /// The request, and the node that got it. `None` until it is sent.
    request: Option<(NodeId, RequestId)>,
    /// The time when the request was completed. It must not be executed again then.
    completed: Option<SimTime>,
}

impl GroupHistory {
    /// Updates the members and the version from a node's status. Returns true if the group was
    /// upgraded.
    pub(crate) fn update(&mut self, status: &Status) -> bool {
        // A leader may append the next configuration in the step that commits the former one.
        if let Some((index, former)) = self.appended.get(&status.term).cloned()
            && index <= status.committed
        {
            self.add_members(index, &former);
        }
        if is_configuration_committed(status) {
            self.add_members(status.configuration_index, &status.configuration);
        } else if status.role == Role::Leader {
            let latest = (status.configuration_index, Arc::clone(&status.configuration));
            self.appended.insert(status.term, latest);
        }
        let upgraded = self.version > 0 && status.version > self.version;
        self.version = self.version.max(status.version);
        upgraded
    }

    fn add_members(&mut self, index: Index, committed: &Configuration) {
        for peer in committed.peers() {
            let last = self.members.entry(peer).or_insert(index);
            *last = index.max(*last);
        }
    }

    /// Checks that a member is only removed while a request for this is pending.
    pub(crate) fn check_removals(
        &mut self,
        now: SimTime,
        status: &Status,
    ) -> Result<(), Violation> {
        let Some(removed) = self.removed_without_request(now, status) else { return Ok(()) };
        let text = format!("{removed} was removed, but no request for this was pending");
        Err(REMOVED_ONCE.violated(Some(status.identity.peer.id), text))
    }

    /// Returns a member that was removed although all requests to remove it had been completed before
    /// it was last added. Nodes repeat requests only until they are completed.
    fn removed_without_request(&mut self, now: SimTime, status: &Status) -> Option<NodeId> {
        let (group, index) = (status.group?, status.configuration_index);
        let configuration = &status.configuration;
        let previous = match &self.latest {
            Some((known, latest, _)) if *known == group && *latest >= index => return None,
            latest => latest.as_ref().filter(|(known, ..)| *known == group),
        };
        for peer in configuration.peers() {
            self.added.entry(peer.id).or_insert(now);
        }
        if !is_configuration_committed(status) {
            return None;
        }
        // The group replaces incarnations by later ones, and removes silent members. A node repeats its
        // own request to leave until it is no member.
        let is_removed = |peer: &Peer| {
            let mut remaining = configuration.peers().chain(configuration.absent());
            !remaining.any(|other| other.id == peer.id) && !self.leavers.contains(peer)
        };
        let gone = previous.into_iter().flat_map(|(.., previous)| previous.peers());
        let gone: SortedSet<NodeId> = gone.filter(is_removed).map(|peer| peer.id).collect();
        self.latest = Some((group, index, Arc::clone(configuration)));
        gone.into_iter().find(|id| {
            let added = self.added.remove(id).unwrap_or_default();
            let mut requests = self.removals.iter().filter(|removal| removal.id == *id);
            requests.all(|removal| removal.completed.is_some_and(|at| at < added))
        })
    }

    /// Returns whether this incarnation was ever a member in a committed configuration.
    pub(crate) fn was_member(&self, peer: Peer) -> bool {
        self.members.contains_key(&peer)
    }

    /// Returns whether this incarnation was a member in a committed configuration after this index.
    pub(crate) fn was_member_after(&self, peer: Peer, index: Index) -> bool {
        self.members.get(&peer).is_some_and(|last| *last > index)
    }

    /// Records that a node is asked to leave by itself.
    pub(crate) fn add_leaver(&mut self, peer: Peer) {
        self.leavers.insert(peer);
    }

    /// Returns whether a node returns by itself if the group removed it because it did not respond.
    pub(crate) fn returns(&self, peer: Peer) -> bool {
        !self.leavers.contains(&peer)
    }

    /// Records that a voter is asked to leave, with the next request.
    pub(crate) fn add_removal(&mut self, now: SimTime, id: NodeId) {
        self.removals.push(Removal { at: now, id, request: None, completed: None });
    }

    /// Records a removal that may take effect at any later time, also after its request has completed.
    pub(crate) fn add_open_removal(&mut self, now: SimTime, id: NodeId) {
        let request = Some((id, RequestId::new(0)));
        self.removals.push(Removal { at: now.plus(NEVER), id, request, completed: None });
    }

    /// Records that a request of the administrator was sent to a node.
    pub(crate) fn on_request(&mut self, node: NodeId, id: RequestId) {
        let latest = self.removals.iter_mut().rev().take_while(|removal| removal.request.is_none());
        latest.for_each(|removal| removal.request = Some((node, id)));
    }

    /// Records that a request of the administrator was completed.
    pub(crate) fn on_completed(&mut self, now: SimTime, node: NodeId, id: RequestId) {
        let completed =
            self.removals.iter_mut().filter(|removal| removal.request == Some((node, id)));
        completed.for_each(|removal| removal.completed = Some(now));
    }

    /// Detaches the requests of a node that has crashed, since its next process uses their ids again.
    pub(super) fn on_crash(&mut self, node: NodeId) {
        for (receiver, id) in
            self.removals.iter_mut().filter_map(|removal| removal.request.as_mut())
        {
            if *receiver == node {
                *id = RequestId::new(0);
            }
        }
    }

    /// Returns the voters whose removal may still be pending.
    pub(crate) fn pending_removals(&self, now: SimTime) -> SortedSet<NodeId> {
        let since = SimTime::from_micros(now.micros().saturating_sub(REMOVAL_TAKES));
        self.removals.iter().filter(|removal| removal.at >= since).map(|it| it.id).collect()
    }
}

/// Returns whether the node's configuration is committed, as far as the node knows.
pub(crate) fn is_configuration_committed(status: &Status) -> bool {
    status.configuration_index <= status.committed
}

const REMOVED_ONCE: Invariant =
    Invariant::new("RO", "a completed request to remove a member is not executed again");
/// Longer than any run, in microseconds.
const NEVER: u64 = 1 << 40;
/// The maximum time until a requested removal takes effect. Messages can be delayed this long.
pub(super) const REMOVAL_TAKES: u64 = 100_000_000;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::testing::Recording;

    #[test]
    fn a_removal_needs_a_request() {
        let recording = Recording::of_removal(4);
        let last = recording.nodes().values().filter_map(|node| node.status.as_ref());
        let remaining = last.max_by_key(|status| status.configuration_index).expect("nodes run");
        let is_removed = |id: &NodeId| remaining.configuration.peers().all(|peer| peer.id != *id);
        let removed = recording.nodes().keys().copied().find(is_removed).expect("one was removed");
        let request = (NodeId::new(9), RequestId::new(1));
        for (completed, is_valid) in [(None, true), (Some(10), true), (Some(0), false)] {
            let mut group = GroupHistory::default();
            group.add_removal(SimTime::ZERO, removed);
            group.on_request(request.0, request.1);
            if let Some(at) = completed {
                group.on_completed(SimTime::from_secs(at), request.0, request.1);
            }
            let now = SimTime::from_secs(5);
            let mut steps = recording.steps();
            let found = steps.find_map(|step| group.removed_without_request(now, &step.after));
            assert_eq!(found, (!is_valid).then_some(removed), "completed at {completed:?} s");
        }
    }

    #[test]
    fn a_configuration_counts_although_the_next_one_follows_in_the_step_that_commits_it() {
        let leader = |nodes| {
            let recording = Recording::of_healthy(nodes);
            let mut all = recording.nodes().values().filter_map(|node| node.status.clone());
            all.find(|status| status.role == Role::Leader).expect("there is a leader")
        };
        let (mut group, mut status) = (GroupHistory::default(), leader(3));
        let peer = status.configuration.peers().last().expect("there are three");
        status.configuration_index = status.committed.next();
        group.update(&status);
        assert!(!group.was_member(peer));
        status.configuration = leader(1).configuration;
        status.committed = status.configuration_index;
        status.configuration_index = status.committed.next();
        group.update(&status);
        assert!(group.was_member(peer));
    }

    #[test]
    fn an_upgrade_is_reported_once() {
        let recording = Recording::of_healthy(1);
        let mut status =
            recording.nodes()[&NodeId::new(1)].status.clone().expect("node 1 was started");
        let mut group = GroupHistory::default();
        for (version, upgraded) in [(1, false), (1, false), (2, true), (1, false), (2, false)] {
            status.version = version;
            assert_eq!(group.update(&status), upgraded);
        }
        assert!(group.was_member(status.identity.peer));
    }
}
