//! Portable copies of single collections.
//!
//! An encoded export is `hamok`, a version, a postcard body, and a checksum of everything before
//! it. It contains no data of its group: no positions, entry versions or sessions.

use alloc::vec::Vec;
use core::fmt;

use xxhash_rust::xxh3::xxh3_64;

use crate::commands::{CollectionKind, Contents, Expiry};
use crate::types::{Fit, HandleTypes, Shape, Writer};

/// A copy of the contents of one map, queue or record.
///
/// `export` of a view returns it, and `import` of a handle accepts it, also under another name or
/// in another group. An export is a local read, so it may lag behind the group; call
/// [`sync`](crate::sync) first to avoid that. An import is one command, so an export larger than
/// [`Config::max_entry_bytes`](crate::Config) fails with
/// [`NotExecuted::TooLarge`](crate::NotExecuted).
///
/// An export shares the memory of the node's state, which is not released before the export is
/// dropped.
#[derive(Clone, Debug)]
pub struct Export {
    contents: Contents,
    shape: Option<Shape>,
}

/// Why an export cannot be decoded or imported.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ImportError {
    /// The bytes do not begin like an export.
    NotAnExport,
    /// The export was written by a later version of this library.
    Version {
        /// The version of its format.
        found: u8,
    },
    /// The bytes are truncated or changed, or bytes remain after the export.
    Damaged,
    /// The export is of a collection of another kind.
    WrongKind {
        /// The kind of the exported collection.
        actual: CollectionKind,
    },
    /// The export contains other types than the handle.
    OtherShape,
    /// The handle names no codec, and the export has another one, or has recorded none. See
    /// [`DefaultCodec`](crate::codecs::DefaultCodec).
    NeedsCodec,
}

impl Export {
    /// Creates an export of a collection whose contents have this shape, if it is known.
    pub(super) fn new(contents: Contents, shape: Option<&Shape>) -> Self {
        Self { contents, shape: shape.cloned() }
    }

    /// Returns the kind of the exported collection.
    #[must_use]
    pub fn kind(&self) -> CollectionKind {
        self.contents.kind()
    }

    /// Encodes the export for storage or transport. O(n).
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::from(MAGIC);
        bytes.push(VERSION);
        Writer(&mut bytes).data(&(&self.contents, &self.shape));
        let sum = xxh3_64(&bytes);
        bytes.extend(sum.to_le_bytes());
        bytes
    }

    /// Decodes an export. O(n).
    ///
    /// # Errors
    /// If the bytes are not a valid export.
    pub fn decode(bytes: &[u8]) -> Result<Self, ImportError> {
        let rest = bytes.strip_prefix(&MAGIC).ok_or(ImportError::NotAnExport)?;
        let (&found, _) = rest.split_first().ok_or(ImportError::Damaged)?;
        if found > VERSION {
            return Err(ImportError::Version { found });
        }
        let (summed, sum) = bytes.split_last_chunk::<8>().ok_or(ImportError::Damaged)?;
        if xxh3_64(summed) != u64::from_le_bytes(*sum) || found != VERSION {
            return Err(ImportError::Damaged);
        }
        match postcard::take_from_bytes(&summed[MAGIC.len() + 1..]) {
            // Their owners may not exist.
            Ok(((Contents::ExpiringMap(entries), _), _))
                if entries.iter().any(|(_, expiry)| matches!(expiry, Expiry::WithOwner(_))) =>
            {
                Err(ImportError::Damaged)
            }
            Ok(((contents, shape), [])) => Ok(Self { contents, shape }),
            Ok(_) | Err(_) => Err(ImportError::Damaged),
        }
    }

    /// Returns the contents for a collection of this kind with these types.
    pub(super) fn contents(
        &self,
        kind: CollectionKind,
        types: HandleTypes,
    ) -> Result<Contents, ImportError> {
        let contents = self.contents_for_codec(kind, types)?;
        let fit = self.shape.as_ref().and_then(|exported| exported.fit_of(types.shape));
        if fit.is_some_and(Fit::differs) { Err(ImportError::OtherShape) } else { Ok(contents) }
    }

    /// Like `contents`, but compares no types.
    pub(super) fn contents_for_codec(
        &self,
        kind: CollectionKind,
        types: HandleTypes,
    ) -> Result<Contents, ImportError> {
        if self.kind() != kind {
            return Err(ImportError::WrongKind { actual: self.kind() });
        }
        let is_cbor = self.shape.as_ref().map_or(self.contents.is_empty(), Shape::is_cbor);
        if types.codec.is_default && !is_cbor {
            return Err(ImportError::NeedsCodec);
        }
        Ok(self.contents.clone())
    }

    pub(super) fn shape(&self) -> Option<&Shape> {
        self.shape.as_ref()
    }
}

// Only the contents count: the shape of a collection is not known before a command has stated it.
impl PartialEq for Export {
    fn eq(&self, other: &Self) -> bool {
        self.contents == other.contents
    }
}

impl fmt::Display for ImportError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotAnExport => f.write_str("not an export of a collection"),
            Self::Version { found } => write!(
                f,
                "export version {found} is not supported; the latest supported version is {VERSION}"
            ),
            Self::Damaged => f.write_str("the export is damaged"),
            Self::WrongKind { actual } => write!(f, "the export is of another kind: {actual}"),
            Self::OtherShape => f.write_str("the export contains other types"),
            Self::NeedsCodec => f.write_str(
                "the export is not recorded as CBOR; add `Postcard` to the handle as the last type, \
                 which was the default up to hamok 0.1.6, or `Cbor` if its data is CBOR",
            ),
        }
    }
}

impl core::error::Error for ImportError {}

const MAGIC: [u8; 5] = *b"hamok";
const VERSION: u8 = 1;

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;
    use crate::collections::shapes::types_of_value;
    use crate::collections::{DefaultCodec, Postcard};
    use crate::types::{Bytes, KeyValue};

    fn exports() -> [Export; 3] {
        let bytes = |text: &str| Bytes::from(text.as_bytes());
        let entries = || vec![KeyValue::new(b"k", b"v"), KeyValue::new(b"", b"")];
        [
            Export::new(Contents::Map(entries()), None),
            Export::new(Contents::Record(entries()), None),
            Export::new(Contents::Queue(vec![bytes(""), bytes("a")]), Some(&Shape::new("u8"))),
        ]
    }

    #[test]
    fn exports_keep_their_bytes() {
        let encoded = exports()[0].encode();
        let (body, sum) = encoded.split_last_chunk::<8>().unwrap();
        assert_eq!(body, b"hamok\x01\x00\x02\x01k\x01v\x00\x00\x00");
        assert_eq!(u64::from_le_bytes(*sum), xxh3_64(body));
        for export in exports() {
            let decoded = Export::decode(&export.encode());
            assert_eq!(decoded.as_ref().map(|it| &it.shape), Ok(&export.shape));
            assert_eq!(decoded, Ok(export));
        }
    }

    #[test]
    fn every_single_change_of_an_export_is_found() {
        for export in exports() {
            let bytes = export.encode();
            for at in 0..bytes.len() {
                assert!(Export::decode(&bytes[..at]).is_err(), "{at} bytes");
                for flip in [1, 0x80] {
                    let mut damaged = bytes.clone();
                    damaged[at] ^= flip;
                    assert!(Export::decode(&damaged).is_err(), "byte {at}");
                }
            }
            let longer = [&bytes[..], &[0]].concat();
            assert_eq!(Export::decode(&longer), Err(ImportError::Damaged));
        }
    }

    #[test]
    fn what_is_wrong_is_told() {
        let [map, _, queue] = exports();
        let actual = CollectionKind::Map;
        let other = types_of_value::<u16, Postcard>();
        let unchecked = HandleTypes { shape: || None, ..other };
        let wrong = map.contents(CollectionKind::Queue, unchecked);
        assert_eq!(wrong, Err(ImportError::WrongKind { actual }));
        assert!(map.contents(actual, unchecked).is_ok());
        assert!(map.contents(actual, other).is_ok(), "the shape of its contents is not known");
        let queued = queue.contents(CollectionKind::Queue, other);
        assert_eq!(queued, Err(ImportError::OtherShape));
        let by_default = types_of_value::<u8, DefaultCodec>();
        assert_eq!(map.contents(actual, by_default), Err(ImportError::NeedsCodec));
        assert_eq!(queue.contents(CollectionKind::Queue, by_default), Err(ImportError::NeedsCodec));
        assert_eq!(Export::decode(b"JSON"), Err(ImportError::NotAnExport));
        assert_eq!(Export::decode(b""), Err(ImportError::NotAnExport));
        assert_eq!(Export::decode(b"hamok\x07later"), Err(ImportError::Version { found: 7 }));
    }
}
