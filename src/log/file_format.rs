//! The records that a node writes to disk, and the format of the file that contains them.
//!
//! A file is a sequence of frames. A frame is a header of 13 bytes, a body and a last byte:
//!
//! | bytes | what |
//! |---|---|
//! | 1 | format version |
//! | 4 | length of the body, little-endian |
//! | 4 | checksum of the body |
//! | 4 | checksum of the nine bytes before it |
//! | … | the body: one record |
//! | 1 | 255 |
//!
//! The last byte is never zero. So zeros at the end of a frame show that its end was not written.
//!
//! A snapshot consists of a frame for its head and one per chunk. Only images contain snapshots. An
//! image is written to a new file, so a crash never leaves an incomplete snapshot.
//!
//! A node can be restored from every prefix of its frames that contains all confirmed ones.
//! [`Stored::decode`](crate::Stored::decode) ignores an invalid frame, and all bytes after it, only
//! in two cases: the file ends within the frame, or it only contains zeros from the start of the
//! frame on, or from a sector boundary in it on. Most interrupted appends leave such a frame.
//!
//! Any other invalid frame is damage, and the node must start as a new incarnation. An interrupted
//! append can cause this, too: a file system may write its pages in any order, so that one is
//! missing before others that are complete. That cannot be distinguished from the damage of a
//! confirmed frame, which must not be ignored.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::fmt;

use serde::{Deserialize, Serialize};

use super::entries::LogSlice;
use super::restore_error::RestoreError;
use super::snapshot::SnapshotHead;
use crate::types::{Bytes, EntryId, FILE_VERSION, GroupId, Index, Peer, Term, Writer, checksum};

/// The content of a frame. Append-only: the position of a variant is its code on disk.
///
/// A write contains its records in the order identity, hard state, snapshot, truncation, entries.
/// So every prefix of it is safe.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Record {
    /// The first record of every file.
    Identity(Peer),
    /// It is rare, and would make every write larger.
    HardState(Box<HardState>),
    /// Removes the entries after this index.
    Truncate(Index),
    Append(LogSlice),
    /// Replaces the log up to the snapshot's last entry. All its chunks follow.
    Snapshot(Box<SnapshotHead>),
    SnapshotChunk(Bytes),
}

/// The persistent state without the log (Raft Figure 2). It must be durable before a node sends
/// messages that depend on it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct HardState {
    pub(crate) group: Option<GroupId>,
    /// The latest life of this incarnation, or 0 if it has not started.
    pub(crate) life: u32,
    pub(crate) term: Term,
    pub(crate) vote: Option<Peer>,
    /// Whether the disk has lost data of this incarnation. If so, this incarnation must not start
    /// again.
    pub(crate) lost: bool,
    /// The entry with the committed configuration that removed this node.
    pub(crate) removed: Option<EntryId>,
    /// Whether this node has requested to join and no committed configuration contains it yet. It
    /// may be added at any time, even if it no longer repeats the request.
    pub(crate) join_requested: bool,
    pub(crate) automatic_return: AutomaticReturn,
}

impl HardState {
    /// See [`Node::forbid_founding`](crate::Node::forbid_founding).
    pub(crate) fn forbids_founding(&self) -> bool {
        self.group.is_none() && self.automatic_return == AutomaticReturn::Active
    }
}

/// Whether a removed node joins again by itself. Append-only, like [`Record`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum AutomaticReturn {
    #[default]
    No,
    /// The group removed this node because it did not respond.
    ///
    /// Without a group: the node has begun to join one, and founds none. Releases up to 0.1.2 ignore
    /// the value until a removal overwrites it, so they can use such a file.
    Active,
    /// The application left while this node was joining. The node stays outside, whatever the
    /// reason for its removal.
    Stopped,
}

impl fmt::Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Identity(peer) => write!(f, "identity {peer}"),
            Self::HardState(hard) => {
                let HardState {
                    group,
                    life,
                    term,
                    vote,
                    lost,
                    removed,
                    join_requested,
                    automatic_return,
                } = &**hard;
                write!(f, "life {life} {term}")?;
                match vote {
                    Some(candidate) => write!(f, " vote {}", candidate.id)?,
                    None => f.write_str(" no vote")?,
                }
                if group.is_none() {
                    f.write_str(" no group")?;
                }
                if let Some(removed) = removed {
                    write!(f, " removed at {removed}")?;
                }
                if *join_requested {
                    f.write_str(" join requested")?;
                }
                match automatic_return {
                    AutomaticReturn::No => {}
                    AutomaticReturn::Active => f.write_str(" rejoins")?,
                    AutomaticReturn::Stopped => f.write_str(" stays outside")?,
                }
                if *lost { f.write_str(" storage lost") } else { Ok(()) }
            }
            Self::Truncate(kept) => write!(f, "truncate after {kept}"),
            Self::Append(slice) => write!(f, "append {slice}"),
            Self::Snapshot(head) => write!(f, "snapshot {head}"),
            Self::SnapshotChunk(chunk) => write!(f, "chunk of {} bytes", chunk.len()),
        }
    }
}

/// The result of reading a frame.
pub(crate) enum Frame {
    Complete {
        record: Record,
        end: usize,
    },
    /// The file ends before the frame does.
    End,
    /// An interrupted append has left zeros up to the end of the file.
    Zeros,
}

impl Frame {
    pub(crate) fn read(bytes: &[u8], offset: usize) -> Result<Self, RestoreError> {
        let damaged = RestoreError::Damaged { offset: offset as u64 };
        let rest = &bytes[offset..];
        let Some(header) = rest.first_chunk::<HEADER>() else { return Ok(Self::End) };
        let Some((length, body_sum)) = read_header(header) else {
            let torn = may_be_interrupted(bytes, offset, offset + HEADER);
            return if torn { Ok(Self::Zeros) } else { Err(damaged) };
        };
        if header[0] != FILE_VERSION {
            return Err(RestoreError::Version { offset: offset as u64, found: header[0] });
        }
        let Some((last, body)) = rest[HEADER..].get(..=length).and_then(<[u8]>::split_last) else {
            return Ok(Self::End);
        };
        let end = offset + HEADER + length + 1;
        if *last != LAST || checksum(FILE_VERSION, body) != body_sum {
            let torn = may_be_interrupted(bytes, offset, end);
            return if torn { Ok(Self::Zeros) } else { Err(damaged) };
        }
        match postcard::take_from_bytes(body) {
            Ok((record, [])) => Ok(Self::Complete { record, end }),
            Ok(_) | Err(_) => Err(damaged),
        }
    }
}

/// Returns the length and checksum of the body, if the header is valid.
fn read_header(header: &[u8; HEADER]) -> Option<(usize, [u8; 4])> {
    let word = |at: usize| [header[at], header[at + 1], header[at + 2], header[at + 3]];
    if checksum(header[0], &header[..9]) != word(9) {
        return None;
    }
    Some((usize::try_from(u32::from_le_bytes(word(1))).ok()?, word(5)))
}

/// Whether an interrupted append may have left the frame from `start` to `end`: the file only
/// contains zeros from `start` on, or from a sector boundary before `end` on.
fn may_be_interrupted(bytes: &[u8], start: usize, end: usize) -> bool {
    let last = bytes[start..].iter().rposition(|&byte| byte != 0);
    let boundary = match last {
        Some(last) => (start + last + 1).next_multiple_of(SECTOR),
        None => start,
    };
    boundary < end.min(bytes.len())
}

/// Appends `record` as a frame to `bytes`.
pub(crate) fn frame(record: &Record, mut bytes: Vec<u8>) -> Vec<u8> {
    let start = bytes.len();
    if let Record::Append(entries) = record {
        bytes.reserve(3 * HEADER + entries.encoded_bytes());
    } else if let Record::SnapshotChunk(chunk) = record {
        bytes.reserve(2 * HEADER + chunk.len());
    }
    bytes.resize(start + HEADER, 0);
    Writer(&mut bytes).data(record);
    let length =
        u32::try_from(bytes.len() - start - HEADER).expect("a record is smaller than 4 GiB");
    let body_sum = checksum(FILE_VERSION, &bytes[start + HEADER..]);
    let header = &mut bytes[start..start + HEADER];
    header[0] = FILE_VERSION;
    header[1..5].copy_from_slice(&length.to_le_bytes());
    header[5..9].copy_from_slice(&body_sum);
    let header_sum = checksum(FILE_VERSION, &header[..9]);
    header[9..].copy_from_slice(&header_sum);
    bytes.push(LAST);
    bytes
}

/// The size of a frame's header.
const HEADER: usize = 13;
/// The last byte of a frame. A single flipped bit does not make it zero.
const LAST: u8 = u8::MAX;
/// The smallest unit that a disk writes completely or not at all.
pub(super) const SECTOR: usize = 512;
