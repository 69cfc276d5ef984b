//! Snapshots as opaque chunks of the replicated state.
//!
//! A snapshot replaces the log up to its last entry. Each chunk is sent with the [`SnapshotId`] it
//! belongs to, so chunks of different snapshots are never combined. Nodes with equal states produce
//! equal chunks, so a new leader can resume a transfer.

use alloc::vec::Vec;
use core::fmt;

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use crate::types::{Bytes, Configuration, EntryId, GroupId, Index, Term};

/// The metadata of a snapshot.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SnapshotHead {
    pub(crate) last: EntryId,
    pub(crate) group: GroupId,
    pub(crate) configuration_index: Index,
    pub(crate) configuration: Configuration,
    pub(crate) chunks: u64,
    pub(crate) bytes: u64,
    /// See [`ChunkSum::checksum`].
    pub(crate) checksum: u64,
    pub(crate) digest: u64,
}

/// A complete snapshot in memory.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Snapshot {
    pub(crate) head: SnapshotHead,
    pub(crate) chunks: Vec<Bytes>,
}

/// Identifies a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SnapshotId {
    pub(crate) last: EntryId,
    /// The checksum of the encoded head, which contains the checksum of the chunks.
    pub(crate) checksum: u64,
}

/// The number, total size and checksum of consecutive chunks.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct ChunkSum {
    pub(crate) chunks: u64,
    pub(crate) bytes: u64,
    pub(crate) checksum: u64,
}

impl SnapshotHead {
    /// Creates the head of a snapshot whose configuration is that of its last entry.
    pub(crate) fn new(
        last: EntryId,
        group: GroupId,
        configuration: Configuration,
        sum: ChunkSum,
        digest: u64,
    ) -> Self {
        let ChunkSum { chunks, bytes, checksum } = sum;
        let configuration_index = last.index;
        Self { last, group, configuration_index, configuration, chunks, bytes, checksum, digest }
    }

    /// Returns the last entry that the snapshot covers.
    #[must_use]
    pub fn last(&self) -> EntryId {
        self.last
    }

    /// Returns the configuration that was in effect at that entry.
    #[must_use]
    pub fn configuration(&self) -> &Configuration {
        &self.configuration
    }

    /// Returns the log index of that configuration.
    #[must_use]
    pub fn configuration_index(&self) -> Index {
        self.configuration_index
    }

    /// Returns the size of the state in bytes.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Returns the digest of the state. See [`Status::digest`](crate::operating::Status::digest).
    #[must_use]
    pub fn digest(&self) -> u64 {
        self.digest
    }

    /// Whether the indexes and terms are plausible. This leaves room for later additions.
    pub(crate) fn is_possible(&self) -> bool {
        let (index, term) = (self.last.index, self.last.term);
        index.get() <= Index::MAX.get() / 2
            && term.get() <= Term::MAX.get() / 2
            && self.configuration_index <= index
    }

    pub(crate) fn encode(&self) -> Bytes {
        postcard::to_vec(self).expect("serialization into memory does not fail").into()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        match postcard::take_from_bytes(bytes) {
            Ok((head, [])) => Some(head),
            Ok(_) | Err(_) => None,
        }
    }

    /// Whether `sum` is the sum of the snapshot's chunks.
    pub(crate) fn describes(&self, sum: ChunkSum) -> bool {
        (self.chunks, self.bytes, self.checksum) == (sum.chunks, sum.bytes, sum.checksum)
    }
}

impl Snapshot {
    pub(crate) fn last(&self) -> EntryId {
        self.head.last
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.head.bytes
    }
}

impl SnapshotId {
    pub(crate) fn of(last: EntryId, head: &[u8]) -> Self {
        Self { last, checksum: xxh3_64(head) }
    }
}

impl ChunkSum {
    pub(crate) fn add(&mut self, chunk: &[u8]) {
        self.chunks += 1;
        self.bytes += chunk.len() as u64;
        let digests = [self.checksum.to_le_bytes(), xxh3_64(chunk).to_le_bytes()];
        self.checksum = xxh3_64(digests.as_flattened());
    }
}

impl fmt::Display for SnapshotHead {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {} bytes", self.last, self.bytes)
    }
}
