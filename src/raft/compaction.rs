//! Log compaction (Raft §7): a snapshot of the replicated state replaces the log entries that it
//! covers.

use alloc::sync::Arc;

use super::progress::Progress;
use super::roles::Leader;
use super::state::{Core, Raft};
use crate::interface::{Diagnostic, Event};
use crate::log::{ChunkSum, EntryList, Snapshot, SnapshotHead};
use crate::types::{EntryId, Index};

impl Raft {
    /// Returns the head of a snapshot that covers the log up to `last`.
    pub(crate) fn snapshot_head(&self, last: EntryId, sum: ChunkSum, digest: u64) -> SnapshotHead {
        let (configuration_index, configuration) = self.core.configurations.at(last.index);
        let group = self.core.hard.group.expect("a node that has applied entries has a group");
        let head = SnapshotHead::new(last, group, (**configuration).clone(), sum, digest);
        SnapshotHead { configuration_index, ..head }
    }

    /// Stores a snapshot that this node has written, and starts to compact the log.
    pub(crate) fn adopt_snapshot(&mut self, snapshot: Snapshot) {
        let last = snapshot.last();
        if last.index <= self.core.snapshot_last().index || self.core.is_out_of_service() {
            return; // Superseded by a snapshot from the leader, or nothing can be stored.
        }
        assert!(self.core.log.holds(last), "snapshot {last} does not end with an entry of the log");
        self.core.counters.snapshots_taken += 1;
        self.core
            .emit(Event::Diagnostic(Diagnostic::SnapshotTaken { last, bytes: snapshot.bytes() }));
        self.core.snapshots.latest = Some(Arc::new(snapshot));
        self.core.configurations.on_compact(last.index);
        self.core.outbox.save_snapshot();
        self.core.snapshots.compact_to = self.core.first_to_keep(last.index).previous();
    }

    /// Whether [`compact`](Core::compact) has work left.
    #[inline]
    pub(crate) fn has_entries_to_discard(&self) -> bool {
        !self.core.snapshots.discarded.is_empty()
            || self.core.compaction_target(self.role.as_leader()).is_some()
    }
}

impl Leader {
    /// Returns the last entry of the oldest snapshot that is being sent: its receiver needs the
    /// entries after it. They are kept until they are sent, or the log exceeds twice its limit.
    fn needed_after(&self, core: &Core) -> Index {
        if core.log.bytes() > core.log_limit().saturating_mul(2) {
            return Index::MAX;
        }
        let snapshots = self.progress.values().filter_map(Progress::needed_after);
        snapshots.min().unwrap_or(Index::MAX)
    }
}

impl Core {
    /// Returns the first entry to keep for followers that are slightly behind, although a snapshot
    /// covers the log up to `covered`.
    fn first_to_keep(&self, covered: Index) -> Index {
        let mut budget = self.config.trailing_log_bytes.min(self.config.max_log_bytes);
        let mut first = covered.next();
        while let Some(entry) = self.log.entry(first.previous()) {
            if entry.size() > budget {
                break;
            }
            budget -= entry.size();
            first = first.previous();
        }
        first
    }

    /// Discards log entries that a snapshot covers, a bounded number per step.
    #[inline(always)]
    pub(super) fn compact(&mut self, leader: Option<&Leader>) {
        if !self.snapshots.discarded.is_empty() {
            let left = self.snapshots.discarded.len().saturating_sub(MAX_DISCARDED_PER_STEP);
            self.snapshots.discarded.truncate(left);
            if left == 0 {
                self.snapshots.discarded = EntryList::default();
            }
        }
        if let Some(compact_to) = self.compaction_target(leader) {
            self.log.compact(compact_to, MAX_DISCARDED_PER_STEP);
        }
    }

    /// Returns the last entry to discard, if the log contains any.
    #[inline]
    fn compaction_target(&self, leader: Option<&Leader>) -> Option<Index> {
        let start = self.log.start().index;
        if start >= self.snapshots.compact_to {
            return None;
        }
        let needed_after = leader.map_or(Index::MAX, |leader| leader.needed_after(self));
        (start < needed_after).then_some(self.snapshots.compact_to.min(needed_after))
    }

    /// Returns the size at which a snapshot replaces the log.
    fn log_limit(&self) -> u64 {
        self.config.max_log_bytes.max(self.snapshot_bytes())
    }

    /// Whether the log exceeds its limits because it cannot be compacted yet: committed entries are
    /// not applied, or a snapshot is being written.
    ///
    /// A [halted](crate::operating::Status::halted) node stays in this state until it runs a newer version.
    pub(super) fn is_overloaded(&self) -> bool {
        let limit = self.log_limit().saturating_mul(OVERLOAD_FACTOR);
        let must_wait = self.snapshots.is_taking || self.last_applied < self.commit_index;
        must_wait && self.log.bytes() > limit.saturating_add(self.config.max_uncommitted_bytes)
    }
}

const MAX_DISCARDED_PER_STEP: usize = 1024;
/// A log of this many times its size limit accepts no more entries.
const OVERLOAD_FACTOR: u64 = 3;
