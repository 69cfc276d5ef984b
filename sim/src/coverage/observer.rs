//! Recognises situations from the steps and crashes of nodes.

use hamok::NodeId;
use hamok::embedding::{Output, Stored};
use hamok::events::{Diagnostic, Event, VoteRefusal};
use hamok::internal::{SortedMap, SortedSet};
use hamok::operating::{Index, Membership, Role, Status};

use super::mark::{Coverage, Mark};
use crate::observation::{NodeState, Step, Subject};

/// Counts the situations of one run.
#[derive(Debug, Default)]
pub(crate) struct Observer {
    coverage: Coverage,
    /// The leader that appended the joint configuration at each index.
    joint: SortedMap<Index, NodeId>,
    /// The leader that last sent a snapshot to each node.
    snapshots: SortedMap<NodeId, NodeId>,
    /// The nodes that were removed and are not members again.
    removed: SortedSet<NodeId>,
    /// The nodes whose file was damaged and that have not joined again.
    damaged: SortedSet<NodeId>,
}

impl Observer {
    pub(crate) fn coverage(self) -> Coverage {
        self.coverage
    }

    pub(crate) fn count(&mut self, mark: Mark) {
        self.coverage.count(mark, 1);
    }

    pub(crate) fn on_step(&mut self, step: &Step<'_>, kinds: Subject) {
        if kinds.overlaps(Subject::UNUSUAL) {
            for output in step.outputs {
                if let Output::Event(event) = output {
                    self.on_event(step, event);
                }
            }
            self.compare_counters(step);
            self.compare_configurations(step);
        }
        let is_member = matches!(step.after.membership, Membership::Voter | Membership::Learner);
        if is_member && self.removed.remove(&step.node) {
            self.count(Mark::RemovedMemberReturns);
        }
        let reads = |status: &Status| status.load.pending_reads;
        let transfers = step.before.transferring_to.is_some() && step.after.role == Role::Leader;
        if transfers && reads(step.after) > reads(step.before) {
            self.count(Mark::ReadDuringTransfer);
        }
    }

    /// A node crashes. `left` is what remains on its disk, and `is_damaged` whether the file was
    /// damaged, so that nothing remains.
    pub(crate) fn on_crash(&mut self, state: &NodeState, left: &Stored, is_damaged: bool) {
        let received = state.status.as_ref().map_or(0, |it| it.load.incoming_snapshot_bytes);
        if received > 0 {
            self.count(Mark::CrashDuringSnapshot);
        }
        if is_damaged {
            self.damaged.insert(state.id);
        } else if left.last() != state.issued.last() {
            self.count(Mark::WritesLost);
        }
    }

    fn on_event(&mut self, step: &Step<'_>, event: &Event) {
        let Step { node, before, .. } = *step;
        if let Event::Diagnostic(Diagnostic::VoteRefused { pre_vote: false, reason, .. }) = event {
            let is_behind = matches!(reason, VoteRefusal::LogBehind { .. });
            self.coverage.count(Mark::VoteLogBehind, is_behind.into());
            let has_voted = matches!(reason, VoteRefusal::AlreadyVoted { .. });
            self.coverage.count(Mark::VoteAlreadyGiven, has_voted.into());
        }
        let has_uncommitted = before.last.index > before.committed;
        for (mark, is_reached) in [
            (Mark::LeaderWithUncommittedEntries, becomes(event, Role::Leader) && has_uncommitted),
            (Mark::LeaderWithoutQuorum, becomes(event, Role::Follower) && steps_down_alone(step)),
            (
                Mark::LogTruncated,
                matches!(event, Event::Diagnostic(Diagnostic::LogTruncated { .. })),
            ),
            (
                Mark::ConfigurationReverted,
                matches!(event, Event::Diagnostic(Diagnostic::LogTruncated { kept }) if *kept < before.configuration_index),
            ),
            (
                Mark::SessionExpired,
                matches!(event, Event::Diagnostic(Diagnostic::SessionExpired { .. })),
            ),
            (Mark::LocksUncertain, matches!(event, Event::LocksUncertain)),
            (Mark::OldCopyDetected, matches!(event, Event::StorageOutdated { .. })),
        ] {
            self.coverage.count(mark, u64::from(is_reached));
        }
        if let Event::Diagnostic(Diagnostic::SnapshotSent { to, resumed_at, .. }) = event {
            let previous = self.snapshots.insert(*to, node);
            if *resumed_at > 0 && previous.is_some_and(|previous| previous != node) {
                self.count(Mark::SnapshotFromAnotherLeader);
            }
        }
        if matches!(event, Event::Removed { .. }) {
            self.removed.insert(node);
        }
        if matches!(event, Event::GroupJoined { .. }) && self.damaged.remove(&node) {
            self.count(Mark::DamagedNodeRejoins);
        }
    }

    fn compare_counters(&mut self, step: &Step<'_>) {
        let (before, after) = (&step.before.counters, &step.after.counters);
        for (mark, before, after) in [
            (Mark::SnapshotResumed, before.snapshots_resumed, after.snapshots_resumed),
            (Mark::SilentMemberRemoved, before.silent_removals, after.silent_removals),
            (Mark::TransferFailed, before.transfers_failed, after.transfers_failed),
            (Mark::DuplicateAnswered, before.duplicates_suppressed, after.duplicates_suppressed),
            (Mark::Busy, before.refused_busy, after.refused_busy),
            (Mark::RemoteCallRepeated, before.remote_calls_retried, after.remote_calls_retried),
        ] {
            self.coverage.count(mark, after - before);
        }
    }

    /// Examines a configuration that a leader appends.
    fn compare_configurations(&mut self, step: &Step<'_>) {
        let Step { node, before, after, .. } = *step;
        let appends = after.configuration_index > before.configuration_index;
        if !appends || after.role != Role::Leader {
            return;
        }
        let peer = after.identity.peer;
        if before.configuration.is_voter(peer) && !after.configuration.is_voter(peer) {
            self.count(Mark::LeaderRemovesItself);
        }
        if after.configuration.is_joint() {
            self.joint.insert(after.configuration_index, node);
        } else if before.configuration.is_joint()
            && self.joint.get(&before.configuration_index).is_some_and(|leader| *leader != node)
        {
            self.count(Mark::JointByAnotherLeader);
        }
    }
}

fn becomes(event: &Event, expected: Role) -> bool {
    matches!(event, Event::RoleChanged { role, .. } if *role == expected)
}

/// Returns whether a leader steps down although it is a voter, continues to run, and has not met a
/// later term.
fn steps_down_alone(step: &Step<'_>) -> bool {
    let Step { before, after, outputs, .. } = step;
    let is_voter = after.membership == Membership::Voter;
    let stops = outputs.contains(&Output::Event(Event::Stopped));
    before.role == Role::Leader && before.term == after.term && is_voter && !stops
}
