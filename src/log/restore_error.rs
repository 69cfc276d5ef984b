//! Errors of restoring a node.

use core::fmt;

use crate::types::FILE_VERSION;
use crate::types::{EntryId, Peer, Term};

/// A node could not be restored from its stored data.
///
/// If the data is damaged or lost, keep the file, since it may be the only copy. While the other nodes have a
/// majority, move it aside and start the node with [`Node::new`](crate::Node::new), as a new incarnation. It then
/// receives the data from the group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum RestoreError {
    /// There is no stored data. Start the node with [`Node::new`](crate::Node::new).
    Empty,
    /// The data is damaged, or has a gap that the file does not show as unconfirmed.
    ///
    /// To ignore it could lose acknowledged changes. See [`Write::encode_append`](crate::embedding::Write::encode_append).
    Damaged {
        /// The offset of the damaged frame in the file.
        offset: u64,
    },
    /// This library does not support the format version.
    Version {
        /// The offset of the frame in the file.
        offset: u64,
        /// The format version of the frame.
        found: u8,
    },
    /// A record does not match the records before it. Writes were lost or performed out of order.
    OutOfOrder {
        /// The position of the record, starting from 0.
        record: u64,
    },
    /// The log contradicts the stored term or group.
    Inconsistent {
        /// The last entry of the log.
        last: EntryId,
        /// The stored term.
        term: Term,
    },
    /// The snapshot is incomplete. The image was renamed before it was completely written.
    IncompleteSnapshot,
    /// The disk has lost data of this incarnation. See
    /// [`Event::StorageLost`](crate::events::Event::StorageLost) and
    /// [`Event::StorageOutdated`](crate::events::Event::StorageOutdated).
    DataLost,
    /// The members passed to [`Node::recover`](crate::Node::recover) do not include this node, or
    /// there are too many.
    InvalidMembers,
    /// The data belongs to another node than [`Config::id`](crate::Config::id).
    WrongNode {
        /// The node to which the data belongs.
        stored: Peer,
    },
    /// The configuration is not valid.
    Config(crate::config::ConfigError),
    /// This incarnation has already started 2³² times.
    TooManyLives,
    /// The embedder has appended a write that [must replace the file](crate::embedding::Write::starts_file).
    AppendedImage {
        /// The offset of that write in the file.
        offset: u64,
    },
    /// [`Config::incarnation`](crate::Config::incarnation) is the same as at the node's first start. The data is intact.
    ///
    /// If such a program ever started without its file, the group would mistake it for the member that has acknowledged
    /// earlier writes, and could lose them.
    SameIncarnation,
}

impl core::error::Error for RestoreError {}

impl fmt::Display for RestoreError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Empty => f.write_str("no stored data"),
            Self::Damaged { offset } => write!(f, "file damaged at byte {offset}; {KEEP_FILE}"),
            Self::Version { offset, found } => write!(
                f,
                "format version {found} at byte {offset} is not supported, expected \
                 {FILE_VERSION}; use the version of hamok that wrote the file"
            ),
            Self::OutOfOrder { record } => {
                write!(f, "record {record} does not match earlier ones; {KEEP_FILE}")
            }
            Self::AppendedImage { offset } => write!(
                f,
                "the write at byte {offset} was appended, but a write that `starts_file` must replace the \
                 file; correct the host, and {KEEP_FILE}"
            ),
            Self::Inconsistent { last, term } => {
                write!(f, "log up to {last} contradicts the stored {term} or group; {KEEP_FILE}")
            }
            Self::IncompleteSnapshot => write!(f, "incomplete snapshot; {KEEP_FILE}"),
            Self::DataLost => write!(f, "disk lost data; {KEEP_FILE}"),
            Self::InvalidMembers => {
                f.write_str("the members do not include this node, or are too many")
            }
            Self::WrongNode { stored } => write!(
                f,
                "the data belongs to {stored}; start the node with that id, or with other data"
            ),
            Self::Config(error) => error.fmt(f),
            Self::SameIncarnation => f.write_str(
                "this start repeats the stored incarnation; pass a new random `Config::incarnation` at each start",
            ),
            Self::TooManyLives => write!(f, "incarnation started too often; {KEEP_FILE}"),
        }
    }
}

/// What to do if the data of a node cannot be used.
const KEEP_FILE: &str = "keep the file, which may be the only copy of its data";
