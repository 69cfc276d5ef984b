//! Checks that an entry is durable on a quorum when a leader commits it, or any node as the first one. That
//! holds on both sides of a joint configuration. The node's own copy need not be durable (Raft thesis §10.2.1).

use std::hash::{Hash, Hasher};

use hamok::NodeId;
use hamok::embedding::{Peer, Stored};
use hamok::events::Event;
use hamok::internal::{Entry, SortedMap};
use hamok::operating::{Configuration, EntryId, Index, Role};

use super::committed_log::CommittedLog;
use super::rule::Rule;
use super::steps::{events, is_quorum};
use crate::observation::{Cluster, Invariant, Step, Subject};

/// Examines the disk of each member. Only the incarnation in the configuration counts.
///
/// A step may commit one configuration and start to use the next. The order of the events
/// determines which one applies to a commit.
#[derive(Clone, Debug, Default)]
pub(super) struct CommitQuorum {
    committed_log: CommittedLog,
    /// The disk of each incarnation before its last crash. If the disk was lost since, the
    /// incarnation never votes again, so its copies still count.
    before_crash: SortedMap<Peer, Stored>,
}

impl Hash for CommitQuorum {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.committed_log.hash(hasher);
        // Logs with the same last entry are equal.
        self.before_crash.iter().for_each(|(peer, disk)| (peer, disk.last()).hash(hasher));
    }
}

impl CommitQuorum {
    fn check(
        &self,
        cluster: &Cluster<'_>,
        step: &Step<'_>,
        (index, configuration): (Index, &Configuration),
    ) -> Result<(), String> {
        let Some(entry) = self.committed_log.entry_at(&cluster.node(step.node).issued, index)
        else {
            return Ok(()); // Other checkers report this.
        };
        let durable = |peer: Peer| self.is_durable(cluster, peer, entry);
        if is_quorum(configuration, durable) {
            return Ok(());
        }
        let holders = configuration.voters().filter(|peer| durable(*peer));
        let holders: Vec<String> = holders.map(|peer| peer.to_string()).collect();
        Err(format!(
            "committed {entry} in {configuration}, but it is only durable on [{}]",
            holders.join(", ")
        ))
    }

    /// A later configuration in the follower's log does not concern the entry.
    fn check_follower(&self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        let index = step.after.committed;
        let log = &cluster.node(step.node).issued;
        let mut earlier = log.entries().iter().rev().filter(|entry| entry.id().index <= index);
        let in_snapshot = log.snapshot().map(|snapshot| snapshot.configuration());

        match earlier.find_map(Entry::configuration).or(in_snapshot) {
            Some(configuration) => self.check(cluster, step, (index, configuration)),
            None => Ok(()),
        }
    }

    fn is_durable(&self, cluster: &Cluster<'_>, peer: Peer, entry: EntryId) -> bool {
        let disk = cluster.nodes.get(&peer.id).map(|node| &node.confirmed);
        let disk =
            disk.filter(|disk| disk.peer() == Some(peer)).or_else(|| self.before_crash.get(&peer));
        disk.is_some_and(|disk| self.committed_log.contains(disk, entry))
    }
}

fn commits_before_new_role(step: &Step<'_>) -> bool {
    let mut earlier = events(step).take_while(|event| !matches!(event, Event::RoleChanged { .. }));
    earlier.any(|event| *event == Event::Committed { index: step.after.committed })
}

impl Rule for CommitQuorum {
    const INVARIANT: Invariant = Invariant::new("CQ", "a committed entry is durable on a quorum");
    const SUBJECTS: &[Subject] = &[Subject::COMMIT];
    const IS_PER_GROUP: bool = true;

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        let (before, after) = (step.before, step.after);
        let is_first = self.committed_log.committed(after.committed).is_none();
        self.committed_log.update(cluster, step);
        if after.committed <= before.committed {
            return Ok(());
        }

        // A leader may commit and step down in the same step: after its own removal, or when it learns of a later term.
        let led = before.role == Role::Leader
            && (before.term == after.term || commits_before_new_role(step));
        if !(led || after.role == Role::Leader) {
            return if is_first { self.check_follower(cluster, step) } else { Ok(()) };
        }

        let mut configuration = &*before.configuration;
        let mut checked = before.committed;
        for event in events(step) {
            if let Event::MembersChanged { configuration: next } = event {
                configuration = next;
            } else if let Event::Committed { index } = event {
                self.check(cluster, step, (*index, configuration))?;
                checked = *index;
            }
        }
        if checked == after.committed {
            return Ok(());
        }
        self.check(cluster, step, (after.committed, &after.configuration))
    }

    fn on_crash(&mut self, cluster: &Cluster<'_>, node: NodeId) {
        let disk = &cluster.node(node).confirmed;
        if let Some(peer) = disk.peer() {
            self.before_crash.insert(peer, disk.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use hamok::embedding::{Incarnation, Stored};

    use super::*;
    use crate::checkers::testing::{RecordedStep, Recording, assert_reports};

    #[test]
    fn a_commit_on_a_minority_is_reported() {
        let mut recording = Recording::correct();
        let step = recording.find_step(RecordedStep::commits_as_leader);
        for node in step.nodes.values_mut().filter(|node| node.id != step.node) {
            node.confirmed = Stored::new();
        }
        assert_reports::<CommitQuorum>(&recording, "in {n1 n2 n3} v9, but it is only durable on");
    }

    /// A correct leader can commit before its own copy is durable, but then it needs both other
    /// ones.
    #[test]
    fn a_commit_that_counts_a_volatile_copy_is_reported() {
        let early = |step: &RecordedStep| {
            let own = &step.nodes[&step.node];
            step.commits_as_leader() && own.confirmed.entry(step.after.committed).is_none()
        };
        let mut recording = Recording::correct();
        let step = recording.find_step(early);
        let other = step.nodes.values_mut().find(|node| node.id != step.node);
        other.expect("there are three nodes").confirmed = Stored::new();
        assert_reports::<CommitQuorum>(&recording, "but it is only durable on");
    }

    #[test]
    fn a_follower_that_commits_first_needs_both_its_own_copy_and_the_leaders() {
        let is_own_commit = |step: &RecordedStep| {
            step.after.counters.commits_as_follower > step.before.counters.commits_as_follower
        };
        for loses_own_copy in [true, false] {
            let mut recording = Recording::of_follower_commit();
            let step = recording.find_step(is_own_commit);
            let loser = if loses_own_copy { Some(step.node) } else { step.after.leader };
            step.nodes.get_mut(&loser.unwrap()).unwrap().confirmed = Stored::new();
            assert_reports::<CommitQuorum>(&recording, "but it is only durable on");
        }
    }

    #[test]
    fn a_copy_of_another_incarnation_does_not_count() {
        let recording = Recording::correct();
        let last = recording.steps().last().expect("the recording has steps");
        let peer = last.after.identity.peer;
        let (cluster, entry) =
            (Cluster { nodes: &last.nodes }, last.nodes[&peer.id].confirmed.last());
        let is_durable = |peer| CommitQuorum::default().is_durable(&cluster, peer, entry);
        assert!(is_durable(peer));
        assert!(!is_durable(Peer { incarnation: Incarnation::new(7), ..peer }));
    }
}
