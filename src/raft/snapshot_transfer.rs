//! Sending a snapshot in chunks to a follower whose missing entries are compacted, and installing
//! it there (Raft §7, `InstallSnapshot`).

use alloc::sync::Arc;

use super::outbox::DeferredAcknowledgement;
use super::parts::Notice;
use super::roles::Leader;
use super::state::{Core, Raft};
use crate::interface::{Diagnostic, DropReason, Event};
use crate::log::{
    ChunkOutcome, IncomingSnapshot, OutgoingSnapshot, Snapshot, SnapshotHead, SnapshotId,
};
use crate::types::{Bytes, Identity, Index};
use crate::wire::Message;

/// The leader's side.
impl Leader {
    /// Sends a member the next chunks of the snapshot, as far as the window allows.
    pub(super) fn send_snapshot(&mut self, core: &mut Core, to: Identity) {
        let Some(progress) = self.progress.get_mut(&to.peer) else { return };
        let latest = core.snapshot_last().index;
        if !progress.is_sending_snapshot()
            || progress.refused_snapshot().is_some_and(|it| it < latest)
        {
            let snapshot =
                core.snapshots.latest.clone().expect("a snapshot covers the compacted entries");
            progress.begin_snapshot(OutgoingSnapshot::new(snapshot), self.round);
        }
        let limits = (core.config.max_inflight_messages, core.config.max_inflight_bytes);
        let round = self.round;
        let term = core.hard.term;
        while let Some((snapshot, chunk, bytes)) = progress.next_chunk(round, limits.0, limits.1) {
            progress.last_sent_at = core.clock.now;
            core.counters.snapshot_chunks_sent += 1;
            core.send_in_group(
                to,
                Message::InstallSnapshot { term, snapshot: snapshot.into(), chunk, bytes },
            );
        }
    }

    /// Handles a reply: the follower has stored the first `chunks` chunks of the snapshot.
    pub(super) fn on_install_snapshot_reply(
        &mut self,
        core: &mut Core,
        from: Identity,
        id: SnapshotId,
        chunks: u64,
    ) {
        let Some(progress) = self.progress.get_mut(&from.peer) else {
            return core.drop_envelope(from, DropReason::Unexpected);
        };
        progress.on_reply(core.clock.elapsed);
        let first_reply = progress.on_chunks_stored(id, chunks, self.round);
        if progress.refused_snapshot() == Some(core.snapshot_last().index) {
            core.outgoing.notify(Notice::SnapshotRefused);
        }
        let Some(stored) = first_reply else { return };
        // The first chunk was sent before this reply; any others are from an earlier attempt.
        let resumed_at = if stored > 1 { stored } else { 0 };
        core.counters.snapshots_sent += 1;
        core.counters.snapshots_resumed += u64::from(resumed_at > 0);
        core.emit(Event::Diagnostic(Diagnostic::SnapshotSent {
            to: from.peer.id,
            last: id.last,
            resumed_at,
        }));
    }
}

/// The follower's side.
impl Raft {
    pub(crate) fn has_installed_snapshot(&self) -> bool {
        self.core.snapshots.installed.is_some()
    }

    /// Takes the installed snapshot, for the replicated state to load.
    pub(crate) fn take_installed_snapshot(&mut self) -> Option<Arc<Snapshot>> {
        self.core.snapshots.installed.take()
    }
}

impl Core {
    pub(super) fn on_install_snapshot(
        &mut self,
        from: Identity,
        id: SnapshotId,
        number: u64,
        chunk: &Bytes,
    ) {
        if id.last.index <= self.commit_index || self.log.holds(id.last) {
            // The log contains all entries that the snapshot covers, and they are committed.
            self.matched = self.matched.max(id.last.index);
            // The leader may have committed much more, so this node has not caught up.
            self.commit_to(id.last.index);
            return self.acknowledge(from, id.last.index);
        }
        let term = self.hard.term;
        let taken = match &mut self.snapshots.incoming {
            Some(incoming) if incoming.id() == id => incoming.receive(number, chunk),
            Some(_) | None if number == 0 => self.begin_incoming(id, chunk),
            // Another snapshot than the one being received: the leader must start with chunk 0.
            Some(_) | None => ChunkOutcome::Incomplete(0),
        };
        let chunks = match taken {
            ChunkOutcome::Incomplete(chunks) => chunks,
            ChunkOutcome::Complete(snapshot) => return self.install(from, snapshot),
            ChunkOutcome::Corrupt => {
                self.snapshots.incoming = None;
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
        self.snapshots.oversized = oversized.map(|head| (head.last.index, head.bytes));
        if incoming.is_none() {
            return ChunkOutcome::Corrupt;
        }
        self.snapshots.incoming = incoming;
        ChunkOutcome::Incomplete(1)
    }

    /// Replaces the whole log by the snapshot.
    ///
    /// Raft §7: the log lacks the snapshot's last entry or has a conflicting one, so none of it is
    /// needed.
    fn install(&mut self, leader: Identity, snapshot: Snapshot) {
        let last = snapshot.last();
        self.snapshots.incoming = None;
        self.counters.snapshots_installed += 1;
        self.emit(Event::Diagnostic(Diagnostic::SnapshotInstalled { last }));
        let (index, configuration) =
            (snapshot.head.configuration_index, snapshot.head.configuration.clone());
        self.restart_clock();
        let earlier = core::mem::replace(&mut self.snapshots.discarded, self.log.reset(last));
        earlier.iter_from(0).for_each(|entry| self.snapshots.discarded.push(entry.clone()));
        self.configurations.reset(index, configuration);
        self.on_members_changed();
        let snapshot = Arc::new(snapshot);
        self.snapshots.latest = Some(Arc::clone(&snapshot));
        self.snapshots.installed = Some(snapshot);
        self.snapshots.compact_to = Index::ZERO;
        self.matched = self.matched.max(last.index);
        self.commit_to(last.index);
        if self.configurations.configuration().remains_member(self.me.peer) {
            self.record_admission(index);
        }
        self.outgoing.notify(Notice::MembersChanged);
        self.outbox.replace_all(last.index);
        self.outbox.deferred_acknowledgement = Some(DeferredAcknowledgement {
            leader,
            matched: last.index,
            acknowledged: Index::ZERO,
        });
    }
}
