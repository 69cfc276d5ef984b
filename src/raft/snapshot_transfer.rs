//! Sending a snapshot in chunks to a follower whose missing entries are compacted, and installing
//! it there (Raft §7, `InstallSnapshot`).

use alloc::sync::Arc;
use alloc::vec::Vec;

use super::outbox::DeferredAcknowledgement;
use super::state::{Notice, Raft, Role};
use crate::interface::{DropReason, Event};
use crate::log::{
    ChunkOutcome, IncomingSnapshot, OutgoingSnapshot, Snapshot, SnapshotHead, SnapshotId,
};
use crate::types::{Bytes, Identity, Index};
use crate::wire::Message;

/// The leader's side.
impl Raft {
    /// Sends a member the next chunks of the snapshot, as far as the window allows.
    pub(super) fn send_snapshot(&mut self, to: Identity) {
        let Role::Leader(leader) = &mut self.role else { return };
        let Some(progress) = leader.progress.get_mut(&to.peer) else { return };
        if !progress.is_sending_snapshot() {
            let snapshot = self.snapshot.clone().expect("a snapshot covers the compacted entries");
            progress.begin_snapshot(OutgoingSnapshot::new(snapshot), leader.round);
        }
        let limits = (self.config.max_inflight_messages, self.config.max_inflight_bytes);
        let round = leader.round;
        let mut chunks = Vec::new();
        while let Some(chunk) = progress.next_chunk(round, limits.0, limits.1) {
            chunks.push(chunk);
            progress.last_sent_at = self.now;
        }
        let term = self.hard.term;
        for (snapshot, chunk, bytes) in chunks {
            self.counters.snapshot_chunks_sent += 1;
            self.send_in_group(to, Message::InstallSnapshot { term, snapshot, chunk, bytes });
        }
    }

    /// Handles a reply: the follower has stored the first `chunks` chunks of the snapshot.
    pub(super) fn on_install_snapshot_reply(
        &mut self,
        from: Identity,
        id: SnapshotId,
        chunks: u64,
    ) {
        let Role::Leader(leader) = &mut self.role else {
            return self.drop_envelope(from, DropReason::Unexpected);
        };
        let Some(progress) = leader.progress.get_mut(&from.peer) else {
            return self.drop_envelope(from, DropReason::Unexpected);
        };
        progress.on_reply(self.elapsed);
        let Some(stored) = progress.on_chunks_stored(id, chunks, leader.round) else { return };
        // The first chunk was sent before this reply; any others are from an earlier attempt.
        let resumed_at = if stored > 1 { stored } else { 0 };
        self.counters.snapshots_sent += 1;
        self.counters.snapshots_resumed += u64::from(resumed_at > 0);
        self.emit(Event::SnapshotSent { to: from.peer.id, last: id.last, resumed_at });
    }
}

/// The follower's side.
impl Raft {
    pub(super) fn on_install_snapshot(
        &mut self,
        from: Identity,
        id: SnapshotId,
        number: u64,
        chunk: &Bytes,
    ) {
        if !self.accept_leader(from) {
            return;
        }
        if id.last.index <= self.commit_index || self.log.holds(id.last) {
            // The log contains all entries that the snapshot covers, and they are committed.
            self.matched = self.matched.max(id.last.index);
            // The leader may have committed much more, so this node has not caught up.
            self.commit_to(id.last.index);
            return self.acknowledge(from, id.last.index);
        }
        let term = self.hard.term;
        let taken = match &mut self.incoming {
            Some(incoming) if incoming.id() == id => incoming.receive(number, chunk),
            Some(_) | None if number == 0 => self.begin_incoming(id, chunk),
            // Another snapshot than the one being received: the leader must start with chunk 0.
            Some(_) | None => ChunkOutcome::Incomplete(0),
        };
        let chunks = match taken {
            ChunkOutcome::Incomplete(chunks) => chunks,
            ChunkOutcome::Complete(snapshot) => return self.install(from, snapshot),
            ChunkOutcome::Corrupt => {
                self.incoming = None;
                self.emit(Event::SnapshotRefused { last: id.last });
                0
            }
        };
        let snapshot = id;
        self.send_in_group(from, Message::InstallSnapshotReply { term, snapshot, chunks });
    }

    /// Starts to receive a snapshot with its first chunk, which contains the head.
    fn begin_incoming(&mut self, id: SnapshotId, chunk: &Bytes) -> ChunkOutcome {
        let (term, limit) = (self.hard.term, self.config.max_snapshot_bytes);
        let incoming = IncomingSnapshot::begin(id, chunk, limit).filter(|incoming| {
            Some(incoming.head().group) == self.hard.group && id.last.term <= term
        });
        let oversized = SnapshotHead::decode(chunk).filter(|head| head.bytes > limit);
        self.oversized_snapshot = oversized.map(|head| (head.last.index, head.bytes));
        if incoming.is_none() {
            return ChunkOutcome::Corrupt;
        }
        self.incoming = incoming;
        ChunkOutcome::Incomplete(1)
    }

    /// Replaces the whole log by the snapshot.
    ///
    /// Raft §7: the log lacks the snapshot's last entry or has a conflicting one, so none of it is
    /// needed.
    fn install(&mut self, leader: Identity, snapshot: Snapshot) {
        let last = snapshot.last();
        self.incoming = None;
        self.counters.snapshots_installed += 1;
        self.emit(Event::SnapshotInstalled { last });
        let (index, configuration) =
            (snapshot.head.configuration_index, snapshot.head.configuration.clone());
        self.restart_clock();
        let replaced = self.log.reset(last);
        self.discarded.extend(replaced);
        self.configurations.reset(index, configuration);
        self.on_members_changed();
        let snapshot = Arc::new(snapshot);
        self.snapshot = Some(Arc::clone(&snapshot));
        self.installed = Some(snapshot);
        self.compact_to = Index::ZERO;
        self.matched = self.matched.max(last.index);
        self.commit_to(last.index);
        if self.configurations.configuration().remains_member(self.me.peer) {
            self.record_admission(index);
        }
        self.notices.push(Notice::MembersChanged);
        self.outbox.replace_all(last.index);
        self.outbox.deferred_acknowledgement = Some(DeferredAcknowledgement {
            leader,
            matched: last.index,
            acknowledged: Index::ZERO,
        });
    }

    pub(crate) fn has_installed_snapshot(&self) -> bool {
        self.installed.is_some()
    }

    /// Takes the installed snapshot, for the replicated state to load.
    pub(crate) fn take_installed_snapshot(&mut self) -> Option<Arc<Snapshot>> {
        self.installed.take()
    }
}
