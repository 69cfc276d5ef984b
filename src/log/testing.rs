//! Snapshots and configurations for unit tests.

use alloc::vec::Vec;

use super::snapshot::{ChunkSum, Snapshot, SnapshotHead};
use crate::config::Config;
use crate::types::{
    Bytes, Configuration, EntryId, GroupId, Incarnation, Index, NodeId, Peer, Term, Versions,
};

impl Configuration {
    /// The voters of a group that has switched to the latest format version.
    pub(crate) fn latest(voters: impl IntoIterator<Item = Peer>) -> Self {
        let versions = Versions { format: Config::LATEST_VERSION, schema: 0 };
        Self::from_voters(voters).with_versions(versions)
    }
}

/// Creates a snapshot of `group` up to `last` with these chunks.
pub(crate) fn snapshot(group: GroupId, last: EntryId, chunks: &[&[u8]]) -> Snapshot {
    let chunks: Vec<Bytes> = chunks.iter().map(|&chunk| chunk.into()).collect();
    let mut sum = ChunkSum::default();
    chunks.iter().for_each(|chunk| sum.add(chunk));
    let voter = Peer { id: NodeId::new(1), incarnation: Incarnation::new(1) };
    let head = SnapshotHead {
        last,
        group,
        configuration_index: Index::new(1),
        // Tests pin the bytes of this snapshot, so its version must stay the same.
        configuration: Configuration::from_voters([voter]),
        chunks: sum.chunks,
        bytes: sum.bytes,
        checksum: sum.checksum,
        digest: 0,
    };
    Snapshot { head, chunks }
}

pub(crate) fn at(index: u64, term: u64) -> EntryId {
    EntryId::new(Index::new(index), Term::new(term))
}

impl crate::log::Write {
    /// Returns the frames of an image, or those of an append of a release without sync marks.
    pub(crate) fn encode(&self) -> alloc::vec::Vec<u8> {
        self.clone().into_frames().flatten().collect()
    }
}
