//! The metadata of a collection, as it is written to snapshots.

use serde::de::{Deserialize, Deserializer, Error, SeqAccess, Visitor};
use serde::{Deserialize as DeriveDeserialize, Serialize, Serializer};

use crate::commands::CollectionKind;
use crate::types::{Digest, Index};

/// The kind of a collection and the progress of a remote map or an index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Metadata {
    pub(crate) kind: CollectionKind,
    /// Zero for other kinds.
    pub(crate) progress: RemoteProgress,
    /// The first position that the index of a map covers, if it has one. 0 if the index is complete.
    /// Snapshots contain it as a separate item.
    pub(crate) indexed_from: Option<u64>,
}

/// The progress of a remote map through its queue of operations.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, DeriveDeserialize)]
pub(crate) struct RemoteProgress {
    /// The last operation that completed.
    pub(crate) executed: Index,
    /// Calls of operations up to this index [adopt](crate::stores::RemoteFence::adopt) the row of the
    /// external store.
    pub(crate) adopted: Index,
    /// The size of the queued operations.
    pub(crate) queued_bytes: u64,
}

impl Metadata {
    pub(crate) fn new(kind: CollectionKind) -> Self {
        Self { kind, progress: RemoteProgress::default(), indexed_from: None }
    }

    /// Adds the progress of a remote map or an index to the digest of a collection.
    pub(super) fn add_progress(&self, digest: Digest) -> Digest {
        if self.kind != CollectionKind::RemoteMap {
            return self.indexed_from.map_or(digest, |from| digest.number(from));
        }
        let RemoteProgress { executed, adopted, queued_bytes } = self.progress;
        digest.number(executed.get()).number(adopted.get()).number(queued_bytes)
    }
}

// In snapshots, only a remote map has progress after its kind.
impl Serialize for Metadata {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if self.kind == CollectionKind::RemoteMap {
            (self.kind, self.progress).serialize(serializer)
        } else {
            self.kind.serialize(serializer)
        }
    }
}

impl<'de> Deserialize<'de> for Metadata {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Parts;

        impl<'de> Visitor<'de> for Parts {
            type Value = Metadata;

            fn expecting(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
                f.write_str("the kind of a collection and, for a remote map, its progress")
            }

            fn visit_seq<A: SeqAccess<'de>>(self, mut parts: A) -> Result<Metadata, A::Error> {
                let missing = || A::Error::custom("the metadata of a collection is incomplete");
                let kind = parts.next_element()?.ok_or_else(missing)?;
                let mut metadata = Metadata::new(kind);
                if kind == CollectionKind::RemoteMap {
                    metadata.progress = parts.next_element()?.ok_or_else(missing)?;
                }
                Ok(metadata)
            }
        }

        deserializer.deserialize_tuple(2, Parts)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_encoding_is_stable() {
        let mut remote = Metadata::new(CollectionKind::RemoteMap);
        remote.progress =
            RemoteProgress { executed: Index::new(7), adopted: Index::new(3), queued_bytes: 300 };
        let golden: [(Metadata, &[u8]); 2] =
            [(Metadata::new(CollectionKind::Queue), &[1]), (remote, &[4, 7, 3, 0xac, 2])];
        for (metadata, bytes) in golden {
            assert_eq!(postcard::to_vec(&metadata).as_deref(), Ok(bytes));
            assert_eq!(postcard::from_bytes(bytes), Ok(metadata));
        }
        assert!(postcard::from_bytes::<Metadata>(&[4, 7]).is_err());
    }
}
