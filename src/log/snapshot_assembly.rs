//! Numbers the chunks of a snapshot for transfer, and assembles them on the receiver.
//!
//! Chunk 0 is the encoded [`SnapshotHead`]. Chunks `1..=head.chunks` contain the state.

use alloc::sync::Arc;
use alloc::vec::Vec;

use super::snapshot::{ChunkSum, Snapshot, SnapshotHead, SnapshotId};
use crate::types::{Bytes, EntryId, SortedMap};

/// A snapshot that a leader sends.
#[derive(Clone, Debug)]
pub(crate) struct OutgoingSnapshot {
    snapshot: Arc<Snapshot>,
    head: Bytes,
    id: SnapshotId,
}

/// A snapshot that a follower has only partly received.
#[derive(Debug)]
pub(crate) struct IncomingSnapshot {
    id: SnapshotId,
    head: SnapshotHead,
    /// The chunks received without a gap.
    chunks: Vec<Bytes>,
    sum: ChunkSum,
    /// Chunks received out of order, by number.
    ahead: SortedMap<u64, Bytes>,
    ahead_bytes: u64,
}

/// The result of receiving a chunk.
#[derive(Debug, PartialEq)]
pub(crate) enum ChunkOutcome {
    /// More chunks are needed. Contains the number received without a gap, including the head.
    Incomplete(u64),
    Complete(Snapshot),
    /// The chunks do not match the head. The transfer must start again.
    Corrupt,
}

impl OutgoingSnapshot {
    pub(crate) fn new(snapshot: Arc<Snapshot>) -> Self {
        let head = snapshot.head.encode();
        let id = SnapshotId::of(snapshot.last(), &head);
        Self { snapshot, head, id }
    }

    pub(crate) fn id(&self) -> SnapshotId {
        self.id
    }

    pub(crate) fn last(&self) -> EntryId {
        self.id.last
    }

    /// Returns the number of chunks, including the head.
    pub(crate) fn chunk_count(&self) -> u64 {
        1 + self.snapshot.chunks.len() as u64
    }

    pub(crate) fn chunk(&self, number: u64) -> Option<Bytes> {
        match usize::try_from(number).ok()? {
            0 => Some(self.head.clone()),
            number => self.snapshot.chunks.get(number - 1).cloned(),
        }
    }
}

impl IncomingSnapshot {
    /// Starts a transfer from chunk 0. Returns `None` if it is not the head of `id`, or if the
    /// snapshot is larger than `limit` bytes.
    pub(crate) fn begin(id: SnapshotId, chunk: &[u8], limit: u64) -> Option<Self> {
        let head = SnapshotHead::decode(chunk)?;
        let is_valid = SnapshotId::of(head.last, chunk) == id
            && head.bytes <= limit
            && (1..=head.bytes).contains(&head.chunks)
            && head.is_possible();
        is_valid.then(|| Self {
            id,
            head,
            chunks: Vec::new(),
            sum: ChunkSum::default(),
            ahead: SortedMap::new(),
            ahead_bytes: 0,
        })
    }

    pub(crate) fn id(&self) -> SnapshotId {
        self.id
    }

    pub(crate) fn head(&self) -> &SnapshotHead {
        &self.head
    }

    /// Returns the number of bytes received.
    pub(crate) fn bytes(&self) -> u64 {
        self.sum.bytes + self.ahead_bytes
    }

    /// Adds a chunk. Ignores duplicates and chunks more than [`MAX_AHEAD`] after the first gap.
    pub(crate) fn receive(&mut self, number: u64, chunk: &Bytes) -> ChunkOutcome {
        let next = self.received();
        let expected = next..(next + MAX_AHEAD).min(self.head.chunks + 1);
        if expected.contains(&number) && self.bytes() + chunk.len_u64() <= self.head.bytes {
            let previous = self.ahead.insert(number, chunk.clone());
            self.ahead_bytes += chunk.len_u64();
            self.ahead_bytes -= previous.map_or(0, |previous| previous.len_u64());
        }
        while let Some(chunk) = self.ahead.remove(&self.received()) {
            self.ahead_bytes -= chunk.len_u64();
            self.sum.add(&chunk);
            self.chunks.push(chunk);
        }
        if self.sum.chunks < self.head.chunks {
            return ChunkOutcome::Incomplete(self.received());
        }
        if !self.head.describes(self.sum) {
            return ChunkOutcome::Corrupt;
        }
        let chunks = core::mem::take(&mut self.chunks);
        ChunkOutcome::Complete(Snapshot { head: self.head.clone(), chunks })
    }

    /// Returns the number of chunks received without a gap, including the head. This is also the
    /// number of the next chunk.
    fn received(&self) -> u64 {
        1 + self.sum.chunks
    }
}

/// The number of chunks after the first gap that are kept.
const MAX_AHEAD: u64 = 64;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::testing::{at, snapshot};
    use crate::types::{GroupId, Index};

    const GROUP: GroupId = GroupId::new(7);

    fn outgoing(last: EntryId, chunks: &[&[u8]]) -> OutgoingSnapshot {
        OutgoingSnapshot::new(Arc::new(snapshot(GROUP, last, chunks)))
    }

    #[test]
    fn chunks_received_out_of_order_are_assembled() {
        let whole = snapshot(GROUP, at(9, 2), &[b"one", b"two"]);
        let outgoing = OutgoingSnapshot::new(Arc::new(whole.clone()));
        let chunks: Vec<Bytes> = (0..).map_while(|number| outgoing.chunk(number)).collect();
        assert_eq!((chunks.len(), outgoing.chunk_count()), (3, 3));
        let mut incoming = IncomingSnapshot::begin(outgoing.id(), &chunks[0], 6).unwrap();
        for (number, case) in [(9, "after the end"), (2, "out of order"), (2, "duplicate")] {
            let outcome = incoming.receive(number, &chunks[2]);
            assert_eq!(outcome, ChunkOutcome::Incomplete(1), "{case}");
        }
        assert_eq!(incoming.receive(1, &chunks[1]), ChunkOutcome::Complete(whole));
    }

    #[test]
    fn snapshots_with_an_out_of_range_index_are_refused() {
        let outgoing = outgoing(at(Index::MAX.get(), 2), &[b"one"]);
        let head = outgoing.chunk(0).unwrap();
        assert!(IncomingSnapshot::begin(outgoing.id(), &head, 9).is_none());
    }

    #[test]
    fn chunks_of_different_snapshots_are_not_combined() {
        let expected = outgoing(at(9, 2), &[b"one", b"two"]);
        let other = outgoing(at(9, 2), &[b"one", b"tvo"]);
        assert_ne!(expected.id(), other.id());
        let head = expected.chunk(0).unwrap();
        let begin = IncomingSnapshot::begin;
        assert!(begin(other.id(), &head, 100).is_none(), "head of another snapshot");
        assert!(begin(expected.id(), &head, 5).is_none(), "too large");
        assert!(begin(expected.id(), b"nonsense", 100).is_none(), "not a head");
        let mut incoming = begin(expected.id(), &head, 100).unwrap();
        incoming.receive(1, &expected.chunk(1).unwrap());
        assert_eq!(incoming.receive(2, &other.chunk(2).unwrap()), ChunkOutcome::Corrupt);
    }

    #[test]
    fn only_the_chunks_shortly_after_a_gap_are_kept() {
        let whole = outgoing(at(9, 2), &[b"chunk".as_slice(); 200]);
        let chunk = |number| whole.chunk(number).unwrap();
        let mut incoming = IncomingSnapshot::begin(whole.id(), &chunk(0), 1_000).unwrap();
        for gap in [1, 1 + MAX_AHEAD, 1 + 2 * MAX_AHEAD] {
            for number in (1..=200).rev().filter(|number| *number != gap) {
                assert_eq!(incoming.receive(number, &chunk(number)), ChunkOutcome::Incomplete(gap));
            }
            let next = gap + MAX_AHEAD;
            assert_eq!(incoming.receive(gap, &chunk(gap)), ChunkOutcome::Incomplete(next));
            assert_eq!(incoming.bytes(), 5 * (next - 1));
        }
    }
}
