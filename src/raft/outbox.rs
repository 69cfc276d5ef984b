//! The write that a step builds up, and the messages that are deferred until a write is durable.
//!
//! Raft Figure 2 requires that a server updates its persistent state before it responds. Only these
//! messages promise something about the disk, so only they are deferred:
//!
//! - a granted vote, and a candidate's vote requests, until the hard state with the vote is
//!   durable;
//! - the acknowledgement that the log matches up to some index, until the term and the entries up
//!   to there, or a snapshot that covers them, are durable.
//!
//! All other messages are sent at once: a leader's entries and heartbeats (Raft thesis §10.2.1: the
//! leader writes in parallel with its followers), heartbeat replies and refusals. At most one vote
//! and one acknowledgement are deferred, since a later one includes the earlier.
//!
//! A snapshot is written as an image, which replaces the whole file atomically. A crash therefore
//! never loses log entries without leaving the snapshot that covers them. The image of a snapshot
//! that this node has taken only makes the file smaller, so nothing needs to wait for it.

use alloc::boxed::Box;
use alloc::collections::VecDeque;

use crate::log::{HardState, Log, Record, Snapshot, Write};
use crate::types::{Identity, Index, Life, List, Peer, WriteId};

#[derive(Debug)]
pub(super) struct Outbox {
    life: Life,
    /// The next write. Its number will be `issued + 1`.
    draft: Draft,
    /// The number of the last write that was requested.
    issued: u64,
    /// The number of the last write that is durable.
    confirmed: u64,
    /// The number of the write that contains the latest hard state.
    hard_state_write: u64,
    /// The entries in unconfirmed writes, in ascending order of writes and indexes.
    unconfirmed: VecDeque<UnconfirmedEntries>,
    unconfirmed_bytes: u64,
    /// The candidate that was granted a vote.
    pub(super) deferred_vote: Option<Identity>,
    pub(super) deferred_acknowledgement: Option<DeferredAcknowledgement>,
    /// Whether a write has failed. No more writes are requested then.
    failed: bool,
}

/// An acknowledgement to the leader that waits for the disk.
#[derive(Debug)]
pub(super) struct DeferredAcknowledgement {
    pub(super) leader: Identity,
    /// The log matches the leader's up to here.
    pub(super) matched: Index,
    /// The part that is durable and already acknowledged.
    pub(super) acknowledged: Index,
}

/// What a write contains.
#[derive(Clone, Copy, Debug, Default)]
struct Draft {
    /// Whether the write must be an image, which includes everything else.
    image: bool,
    /// Whether an image would make the file smaller.
    compacts: bool,
    hard_state: bool,
    /// The last entry that a truncation keeps.
    kept: Option<Index>,
    /// The last entry that earlier writes contain, if there are later ones.
    written: Option<Index>,
}

#[derive(Debug)]
struct UnconfirmedEntries {
    write: u64,
    first: Index,
    last: Index,
    bytes: u64,
}

/// The complete persistent state of a node.
pub(super) struct PersistentState<'a> {
    pub(super) peer: Peer,
    pub(super) hard: HardState,
    pub(super) snapshot: Option<&'a Snapshot>,
    pub(super) log: &'a Log,
}

impl Outbox {
    pub(super) fn new(life: Life) -> Self {
        Self {
            life,
            draft: Draft::default(),
            issued: 0,
            confirmed: 0,
            hard_state_write: 0,
            unconfirmed: VecDeque::new(),
            unconfirmed_bytes: 0,
            deferred_vote: None,
            deferred_acknowledgement: None,
            failed: false,
        }
    }

    pub(super) fn save_hard_state(&mut self) {
        self.draft.hard_state = true;
        self.hard_state_write = self.issued + 1;
    }

    /// Adds the entries after `previous` up to `last`, which are the last ones of the log.
    #[inline(always)]
    pub(super) fn append(&mut self, previous: Index, last: Index, bytes: u64) {
        self.unconfirmed_bytes += bytes;
        if self.draft.written.is_some()
            && let Some(entries) = self.unconfirmed.back_mut()
        {
            entries.last = last;
            entries.bytes += bytes;
            return;
        }
        self.draft.written = Some(previous);
        let (write, first) = (self.next_write(), previous.next());
        self.unconfirmed.push_back(UnconfirmedEntries { write, first, last, bytes });
    }

    /// Removes the entries after `kept`.
    pub(super) fn truncate(&mut self, kept: Index) {
        let Draft { kept: before, written, .. } = &mut self.draft;
        if written.is_none_or(|written| kept < written) {
            *before = Some(before.map_or(kept, |before| before.min(kept)));
        }
        *written = written.filter(|written| *written < kept);
        while self.unconfirmed.back().is_some_and(|entries| entries.first > kept) {
            let dropped = self.unconfirmed.pop_back();
            self.unconfirmed_bytes -= dropped.map_or(0, |entries| entries.bytes);
        }
        if let Some(entries) = self.unconfirmed.back_mut() {
            entries.last = entries.last.min(kept);
        }
    }

    /// Makes the next write an image of the complete state, which replaces the file.
    pub(super) fn save_image(&mut self) {
        self.draft.image = true;
        self.save_hard_state();
    }

    /// Makes the next write an image, because that makes the file smaller.
    pub(super) fn save_snapshot(&mut self) {
        self.draft.compacts = true;
    }

    /// Makes the next write an image whose log up to `last` replaces the previous one. No entry counts
    /// as durable before the image is.
    pub(super) fn replace_all(&mut self, last: Index) {
        self.save_image();
        self.draft.kept = None;
        self.draft.written = None;
        self.unconfirmed.clear();
        self.unconfirmed_bytes = 0;
        if last > Index::ZERO {
            let (write, first) = (self.next_write(), Index::ZERO.next());
            self.unconfirmed.push_back(UnconfirmedEntries { write, first, last, bytes: 0 });
        }
    }

    pub(super) fn has_unwritten_changes(&self) -> bool {
        let Draft { image, compacts, hard_state, kept, written } = self.draft;
        !self.failed && (image || compacts || hard_state || kept.is_some() || written.is_some())
    }

    /// Returns the write of this step, if there are changes. `state` is that after the step.
    pub(super) fn take_write(&mut self, state: &PersistentState<'_>) -> Option<Write> {
        if !self.has_unwritten_changes() {
            return None;
        }
        let draft = core::mem::take(&mut self.draft);
        let starts_file = draft.image || draft.compacts;
        // The snapshot may cover entries that no earlier write contains.
        let holds_new_entries =
            draft.written.is_none_or(|written| written >= state.log.start().index);
        let appended = (draft.compacts && !draft.image && holds_new_entries)
            .then(|| draft.records(state).into_vec());
        let records = if starts_file { state.records() } else { draft.records(state) };
        self.issued += 1;
        let id = WriteId { life: self.life, number: self.issued };
        Some(Write { id, starts_file, records, appended })
    }

    /// Records that a write and all writes before it are durable. Returns false if no such write
    /// was requested, or if one has failed.
    #[inline(always)]
    pub(super) fn confirm(&mut self, id: WriteId) -> bool {
        if self.failed || id.life != self.life || id.number > self.issued {
            return false;
        }
        self.confirmed = self.confirmed.max(id.number);
        while self.unconfirmed.front().is_some_and(|entries| entries.write <= self.confirmed) {
            let confirmed = self.unconfirmed.pop_front();
            self.unconfirmed_bytes -= confirmed.map_or(0, |entries| entries.bytes);
        }
        // Frees the memory that a slow disk took.
        if self.unconfirmed.is_empty() && self.unconfirmed.capacity() > MAX_SPARE_WRITES {
            self.unconfirmed = VecDeque::new();
        }
        true
    }

    /// Records that a write and all writes after it have failed. Returns false if no such write is
    /// unconfirmed, or if one has failed before.
    pub(super) fn fail(&mut self, id: WriteId) -> bool {
        let is_unconfirmed = self.confirmed < id.number && id.number <= self.issued;
        if self.failed || id.life != self.life || !is_unconfirmed {
            return false;
        }
        self.failed = true;
        self.drop_deferred();
        true
    }

    /// Drops the deferred messages, whose term has ended.
    pub(super) fn drop_deferred(&mut self) {
        self.deferred_vote = None;
        self.deferred_acknowledgement = None;
    }

    pub(super) fn hard_state_durable(&self) -> bool {
        self.hard_state_write <= self.confirmed
    }

    /// Returns the index up to which the log is durable, given its last index.
    pub(super) fn durable(&self, last: Index) -> Index {
        self.unconfirmed.front().map_or(last, |entries| entries.first.previous())
    }

    /// Returns the number of the next write.
    pub(super) fn next_write(&self) -> u64 {
        self.issued + 1
    }

    pub(super) fn confirmed(&self) -> u64 {
        self.confirmed
    }

    /// Returns the size of the entries in unconfirmed writes.
    pub(super) fn unconfirmed_bytes(&self) -> u64 {
        self.unconfirmed_bytes
    }

    pub(super) fn unconfirmed_writes(&self) -> u64 {
        self.issued - self.confirmed
    }

    pub(super) fn deferred_messages(&self) -> u64 {
        u64::from(self.deferred_vote.is_some()) + u64::from(self.deferred_acknowledgement.is_some())
    }
}

impl Draft {
    /// The order keeps the file valid after each record.
    #[inline]
    fn records(self, state: &PersistentState<'_>) -> List<Record> {
        let mut records = List::new();
        if self.hard_state {
            records.push(Record::HardState(state.hard.into()));
        }
        if let Some(kept) = self.kept {
            records.push(Record::Truncate(kept));
        }
        if let Some(written) = self.written {
            append_records(state.log, written, &mut records);
        }
        records
    }
}

impl PersistentState<'_> {
    /// Returns the records of an image.
    fn records(&self) -> List<Record> {
        let mut records =
            List::from_iter([Record::Identity(self.peer), Record::HardState(self.hard.into())]);
        let mut start = Index::ZERO;
        if let Some(Snapshot { head, chunks }) = self.snapshot {
            records.push(Record::Snapshot(Box::new(head.clone())));
            records.extend(chunks.iter().cloned().map(Record::SnapshotChunk));
            start = head.last().index;
        }
        append_records(self.log, start, &mut records);
        records
    }
}

/// Adds the entries after `previous`, in records of at most [`MAX_RECORD_BYTES`] or of one larger
/// entry.
fn append_records(log: &Log, mut previous: Index, records: &mut List<Record>) {
    while previous < log.last().index {
        let entries = log.slice_after(previous, MAX_RECORD_BYTES);
        previous = entries.last().index;
        records.push(Record::Append(entries));
    }
}

const MAX_RECORD_BYTES: u64 = 1 << 20;
/// The list of unconfirmed entries keeps memory for at most this many writes when it is empty.
const MAX_SPARE_WRITES: usize = 64;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::Payload;
    use crate::types::{Incarnation, NodeId, Term};

    /// Appends entries up to `last`.
    fn append(outbox: &mut Outbox, previous: u64, last: u64) {
        outbox.append(Index::new(previous), Index::new(last), 64 * (last - previous));
    }

    fn take(outbox: &mut Outbox) -> Option<Write> {
        let peer = Peer { id: NodeId::new(1), incarnation: Incarnation::new(1) };
        let mut log = Log::default();
        for _ in 0..4 {
            log.append(Term::new(1), Payload::Noop);
        }
        let hard = HardState::default();
        outbox.take_write(&PersistentState { peer, hard, snapshot: None, log: &log })
    }

    fn write(outbox: &mut Outbox) -> WriteId {
        take(outbox).expect("a write").id()
    }

    #[test]
    fn entries_that_replace_truncated_ones_are_durable_only_with_their_own_write() {
        let mut outbox = Outbox::new(Life::FIRST);
        append(&mut outbox, 1, 4);
        let first = write(&mut outbox);
        assert_eq!(outbox.durable(Index::new(4)), Index::new(1));

        outbox.truncate(Index::new(2));
        append(&mut outbox, 2, 4);
        let second = write(&mut outbox);
        assert!(outbox.confirm(first));
        assert_eq!(outbox.durable(Index::new(4)), Index::new(2), "the second write replaces 3");
        assert!(outbox.confirm(second));
        assert_eq!(outbox.durable(Index::new(4)), Index::new(4));
    }

    #[test]
    fn confirmations_of_unknown_writes_are_ignored() {
        let mut outbox = Outbox::new(Life::new(2));
        outbox.save_hard_state();
        let id = write(&mut outbox);
        assert!(!outbox.confirm(WriteId { life: Life::FIRST, number: id.number }));
        assert!(!outbox.confirm(WriteId { number: id.number + 1, ..id }));
        assert!(!outbox.hard_state_durable());
        assert!(outbox.confirm(id));
        assert!(outbox.hard_state_durable());
    }

    #[test]
    fn a_write_orders_its_records_so_that_each_prefix_is_valid() {
        let mut outbox = Outbox::new(Life::FIRST);
        outbox.truncate(Index::new(2));
        append(&mut outbox, 2, 4);
        outbox.save_hard_state();
        let write = take(&mut outbox).unwrap();
        assert!(matches!(
            write.records.as_slice(),
            [Record::HardState(_), Record::Truncate(_), Record::Append(_)]
        ));
        assert_eq!(take(&mut outbox), None);
    }

    #[test]
    fn after_an_install_the_log_is_durable_only_with_the_image() {
        let mut outbox = Outbox::new(Life::FIRST);
        append(&mut outbox, 1, 4);
        let first = write(&mut outbox);
        outbox.replace_all(Index::new(9));
        let image = take(&mut outbox).expect("an image");
        assert!(image.starts_file());
        assert!(outbox.confirm(first));
        assert_eq!(outbox.durable(Index::new(9)), Index::ZERO);
        assert!(outbox.confirm(image.id()));
        assert_eq!(outbox.durable(Index::new(9)), Index::new(9));
    }

    #[test]
    fn after_a_failed_write_no_write_is_requested_or_confirmed() {
        let mut outbox = Outbox::new(Life::FIRST);
        append(&mut outbox, 1, 4);
        let first = write(&mut outbox);
        assert!(!outbox.fail(WriteId { number: first.number + 1, ..first }), "not requested");
        assert!(outbox.fail(first));
        assert!(!outbox.fail(first) && !outbox.confirm(first));
        outbox.save_hard_state();
        assert_eq!(take(&mut outbox), None);
        assert_eq!(outbox.durable(Index::new(4)), Index::new(1));
    }
}
