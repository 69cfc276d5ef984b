//! Read access to the consensus state for the rest of the node.

use alloc::sync::Arc;
use alloc::vec::Vec;

use super::parts::Notice;
use super::progress::Progress;
use super::state::{Core, Raft, Role};
use crate::interface::{Counters, Membership, Output, Role as RoleName};
use crate::log::AutomaticReturn;
use crate::types::{Configuration, EntryId, Fence, GroupId, Identity, Index, NodeId, Term};

/// How full a leader's queues are. All zero on other nodes.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LeaderLoad {
    pub(crate) pending_reads: u64,
    pub(crate) uncommitted_bytes: u64,
    /// The highest number for any follower.
    pub(crate) inflight_bytes: u64,
    /// The highest number for any follower.
    pub(crate) inflight_messages: u64,
}

impl Raft {
    pub(crate) fn identity(&self) -> Identity {
        self.core.me
    }

    pub(crate) fn group(&self) -> Option<GroupId> {
        self.core.hard.group
    }

    pub(crate) fn term(&self) -> Term {
        self.core.hard.term
    }

    pub(crate) fn role(&self) -> RoleName {
        self.role.name()
    }

    pub(crate) fn leader(&self) -> Option<NodeId> {
        match &self.role {
            Role::Follower(follower) => follower.leader.map(|leader| leader.peer.id),
            Role::PreCandidate(_) | Role::Candidate(_) => None,
            Role::Leader(_) => Some(self.core.me.peer.id),
        }
    }

    /// Returns the term that this node leads and the index of its first entry.
    pub(crate) fn leadership(&self) -> Option<(Term, Index)> {
        self.role.as_leader().map(|leader| (self.core.hard.term, leader.first_index))
    }

    /// Returns the fence of this leader, once the first entry of its term is committed.
    ///
    /// Raft §5.4: the logs of later leaders contain that entry, so their fences are later. An
    /// uncommitted entry may be lost, and have a higher index than the first one of the next leader.
    pub(crate) fn fence(&self) -> Option<Fence> {
        let (_, first) = self.leadership().filter(|(_, first)| *first <= self.core.commit_index)?;
        Some(Fence::new(self.core.hard.group?, first, 0))
    }

    pub(crate) fn configuration(&self) -> &Arc<Configuration> {
        self.core.configurations.configuration()
    }

    pub(crate) fn configuration_index(&self) -> Index {
        self.core.configurations.index()
    }

    #[inline]
    pub(crate) fn version(&self) -> u8 {
        self.core.version()
    }

    /// Returns the group's schema version, according to the applied entries.
    pub(crate) fn schema_version(&self) -> u32 {
        self.core.configurations.at(self.core.last_applied).1.schema_version()
    }

    /// Returns whether this node supports the versions that the group uses.
    pub(crate) fn supports_group(&self) -> bool {
        self.configuration().versions().unsupported_by(self.core.config.versions()).is_none()
    }

    pub(crate) fn membership(&self) -> Membership {
        let (configuration, me) = (self.core.configurations.configuration(), self.core.me.peer);
        if self.core.is_out_of_service() {
            Membership::OutOfService
        } else if self.core.hard.group.is_none() {
            Membership::NoGroup
        } else if self.core.hard.removed.is_some() {
            match self.core.hard.automatic_return {
                AutomaticReturn::Active => Membership::Returning,
                AutomaticReturn::No | AutomaticReturn::Stopped => Membership::Removed,
            }
        } else if configuration.is_voter(me) {
            Membership::Voter
        } else if configuration.contains(me) {
            Membership::Learner
        } else {
            Membership::NotInConfiguration
        }
    }

    pub(crate) fn snapshot_last(&self) -> EntryId {
        self.core.snapshot_last()
    }

    pub(crate) fn snapshot_bytes(&self) -> u64 {
        self.core.snapshot_bytes()
    }

    pub(crate) fn incoming_snapshot_bytes(&self) -> u64 {
        self.core.snapshots.incoming.as_ref().map_or(0, |incoming| incoming.bytes())
    }

    /// Returns the last entry that was removed from the log by compaction.
    pub(crate) fn compacted(&self) -> EntryId {
        self.core.log.start()
    }

    pub(crate) fn last(&self) -> EntryId {
        self.core.log.last()
    }

    /// Returns the number of entries in the log, and their bytes.
    pub(crate) fn log_size(&self) -> (u64, u64) {
        (self.core.log.len(), self.core.log.bytes())
    }

    pub(crate) fn durable(&self) -> Index {
        self.core.durable()
    }

    pub(crate) fn committed(&self) -> Index {
        self.core.commit_index
    }

    /// Returns the index that this node must apply to catch up with the first leader of this life.
    /// `None` until such a leader has committed an entry of its term.
    pub(crate) fn catch_up_index(&self) -> Option<Index> {
        self.core.catch_up_index
    }

    pub(crate) fn leader_load(&self) -> LeaderLoad {
        let Role::Leader(leader) = &self.role else { return LeaderLoad::default() };
        let inflight = leader.progress.values().map(Progress::inflight);
        let (inflight_messages, inflight_bytes) =
            inflight.fold((0, 0), |most, of| (most.0.max(of.0), most.1.max(of.1)));
        LeaderLoad {
            pending_reads: leader.reads.len(),
            uncommitted_bytes: leader.uncommitted_bytes,
            inflight_bytes,
            inflight_messages,
        }
    }

    pub(crate) fn counters(&self) -> &Counters {
        &self.core.counters
    }

    /// Returns the number of messages that are deferred until a write is durable.
    pub(crate) fn deferred_messages(&self) -> u64 {
        self.core.outbox.deferred_messages()
    }

    pub(crate) fn unconfirmed_writes(&self) -> u64 {
        self.core.outbox.unconfirmed_writes()
    }

    /// Whether the next [`flush`](Self::flush) returns a write.
    pub(crate) fn has_unwritten_changes(&self) -> bool {
        self.core.outbox.has_unwritten_changes()
    }

    /// Moves the outputs to `outputs`.
    pub(crate) fn take_outputs(&mut self, outputs: &mut Vec<Output>) {
        self.core.outgoing.take_outputs(outputs);
    }

    /// Whether there are notices or messages about emitted events.
    pub(crate) fn has_notices(&self) -> bool {
        self.core.outgoing.has_notices()
    }

    pub(crate) fn take_notices(&mut self) -> Vec<Notice> {
        self.core.outgoing.take_notices()
    }

    /// Adds an output of another part of the node, in order with those of consensus.
    pub(crate) fn output(&mut self, output: Output) {
        self.core.outgoing.push(output);
    }
}

impl Core {
    /// Returns the format version of the group's commands, according to the applied entries.
    #[inline]
    pub(super) fn version(&self) -> u8 {
        self.configurations.at(self.last_applied).1.version()
    }

    /// Returns the last entry that the latest snapshot covers.
    pub(super) fn snapshot_last(&self) -> EntryId {
        self.snapshots.latest.as_ref().map_or(EntryId::ZERO, |snapshot| snapshot.last())
    }

    pub(super) fn snapshot_bytes(&self) -> u64 {
        self.snapshots.latest.as_ref().map_or(0, |snapshot| snapshot.bytes())
    }

    pub(super) fn durable(&self) -> Index {
        self.outbox.durable(self.log.last().index)
    }
}
