//! The records that a node writes to disk, and the frames that contain them.
//!
//! A file is a sequence of frames. A frame is a header of 13 bytes, a body and a last byte:
//!
//! | bytes | what |
//! |---|---|
//! | 1 | the kind of the frame |
//! | 4 | length of the body, little-endian |
//! | 4 | checksum of the body |
//! | 4 | checksum of the nine bytes before it |
//! | … | the body: one record |
//! | 1 | 255 |
//!
//! The last byte is never zero. So zeros at the end of a frame show that its end was not written.
//!
//! | kind | meaning |
//! |---|---|
//! | 1 | *Unmarked.* Images have only this kind, and so have the appends of releases up to 0.1.6 below format version 6. |
//! | 6 | *Marked.* All bytes before the frame were durable when it was appended. |
//! | 7 | *Marked.* The frame shares its sync with the frame before it. |
//! | 14, 15 | Like 6 and 7, but the body is *padded*: the byte 255 follows each 128 bytes, and the rest. |
//!
//! A marked frame is padded if its record has a long run of zeros, and its first byte has several set bits. So no
//! flipped bit turns its part of a sector into zeros, and such zeros prove that the sector was lost.
//!
//! A snapshot consists of a frame for its head and one per chunk. Only images contain snapshots. An
//! image is written to a new file, so a crash never leaves an incomplete snapshot.
//!
//! A node can be restored from every prefix of its frames that contains all confirmed ones. `scanner.rs`
//! decides whether the bytes after an invalid frame can be ignored.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::fmt;
use core::ops::Range;

use serde::{Deserialize, Serialize};

use super::entries::LogSlice;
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

/// Whether the bytes before an append are durable. See [`Write::encode_append`](crate::embedding::Write::encode_append).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Preceding {
    /// The file was synced after its last append.
    Synced,
    /// The append shares its sync with the append before it.
    Unsynced,
}

/// The result of reading a frame.
pub(super) enum Frame {
    Complete {
        record: Record,
        end: usize,
    },
    /// The bytes end before the frame does.
    End,
    /// The frame is invalid, and the bytes end within a sector of it that has only zeros so far.
    EndsWithZeros,
    /// The frame is invalid, and has only zeros in a sector.
    Zeroed {
        part: ZeroedPart,
        /// The end of the last such sector.
        sector_end: usize,
    },
    Damaged,
    Unsupported {
        kind: u8,
    },
}

/// The part of a frame that a sector of zeros has made invalid.
pub(super) enum ZeroedPart {
    Header,
    MarkedBody {
        end: usize,
    },
    /// The zeros may also belong to its record, beside other damage.
    UnmarkedBody,
}

/// A header with a valid checksum.
pub(super) struct Header {
    kind: Kind,
    length: usize,
    body_sum: [u8; 4],
}

/// The first byte of a frame.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Kind(u8);

impl Frame {
    /// Reads the frame at `offset`. `bytes` must begin at a sector boundary of the file.
    pub(super) fn read(bytes: &[u8], offset: usize) -> Self {
        let rest = &bytes[offset..];
        let Some(first) = rest.first_chunk() else { return Self::End };
        let Some(Header { kind, length, body_sum }) = Header::read(first) else {
            if has_flipped_kind(*first) {
                return Self::Damaged;
            }
            return Self::invalid(bytes, offset..offset + HEADER, ZeroedPart::Header);
        };
        if !kind.is_supported() {
            return Self::Unsupported { kind: kind.0 };
        }

        let Some((last, body)) = rest[HEADER..].get(..=length).and_then(<[u8]>::split_last) else {
            return Self::End;
        };
        let end = offset + HEADER + length + 1;
        if *last != LAST || checksum(kind.0, body) != body_sum {
            let part = if kind == Kind::UNMARKED {
                ZeroedPart::UnmarkedBody
            } else {
                ZeroedPart::MarkedBody { end }
            };
            return Self::invalid(bytes, offset..end, part);
        }

        let unpadded = kind.is_padded().then(|| without_padding(body));
        match postcard::take_from_bytes(unpadded.as_deref().unwrap_or(body)) {
            Ok((record, [])) => Self::Complete { record, end },
            Ok(_) | Err(_) => Self::Damaged,
        }
    }

    /// Looks for the last sector of an invalid part that has only zeros. A sector that the disk has not written
    /// keeps its former bytes, so those before the frame do not count.
    fn invalid(bytes: &[u8], range: Range<usize>, part: ZeroedPart) -> Self {
        for sector in (range.start / SECTOR..range.end.div_ceil(SECTOR)).rev() {
            let start = range.start.max(sector * SECTOR);
            let sector_end = (sector + 1) * SECTOR;

            if is_zero(&bytes[start..sector_end.min(bytes.len())]) {
                if sector_end > bytes.len() {
                    return Self::EndsWithZeros;
                }
                return Self::Zeroed { part, sector_end };
            }
        }
        Self::Damaged
    }
}

impl Header {
    /// Returns the header of a supported kind with which `bytes` begin.
    pub(super) fn at_start_of(bytes: &[u8]) -> Option<Self> {
        let first = bytes.first_chunk()?;
        if Kind(first[0]).is_supported() { Self::read(first) } else { None }
    }

    /// Whether the frame is marked as sharing its sync with the frame before it.
    pub(super) fn shares_sync(&self) -> bool {
        self.kind.shares_sync()
    }

    fn read(header: &[u8; HEADER]) -> Option<Self> {
        let word = |at: usize| [header[at], header[at + 1], header[at + 2], header[at + 3]];
        if checksum(header[0], &header[..9]) != word(9) {
            return None;
        }

        let length = usize::try_from(u32::from_le_bytes(word(1))).ok()?;
        Some(Self { kind: Kind(header[0]), length, body_sum: word(5) })
    }
}

impl Kind {
    const UNMARKED: Self = Self(FILE_VERSION);
    const MARKED: u8 = 0b0110;
    const SHARES_SYNC: u8 = 0b0001;
    const PADDED: u8 = 0b1000;

    fn marked(preceding: Preceding, is_padded: bool) -> Self {
        let mut bits = Self::MARKED;
        if preceding == Preceding::Unsynced {
            bits |= Self::SHARES_SYNC;
        }
        if is_padded {
            bits |= Self::PADDED;
        }
        Self(bits)
    }

    fn is_supported(self) -> bool {
        self == Self::UNMARKED || self.is_marked()
    }

    fn is_marked(self) -> bool {
        self.0 & !(Self::SHARES_SYNC | Self::PADDED) == Self::MARKED
    }

    fn shares_sync(self) -> bool {
        self.is_marked() && self.0 & Self::SHARES_SYNC != 0
    }

    fn is_padded(self) -> bool {
        self.is_marked() && self.0 & Self::PADDED != 0
    }
}

/// Whether an invalid header is an unmarked one with a wrong first byte. That byte has a single set bit, so at the
/// end of a sector its flip would look like the loss of the sector.
fn has_flipped_kind(mut header: [u8; HEADER]) -> bool {
    header[0] = Kind::UNMARKED.0;
    Header::read(&header).is_some()
}

/// Appends `record` as an unmarked frame to `bytes`.
pub(crate) fn frame(record: &Record, mut bytes: Vec<u8>) -> Vec<u8> {
    let start = begin_frame(record, &mut bytes);
    finish_frame(Kind::UNMARKED, start, &mut bytes);
    bytes
}

/// Appends `record` as a marked frame to `bytes`.
pub(super) fn marked_frame(record: &Record, preceding: Preceding, bytes: &mut Vec<u8>) {
    let start = begin_frame(record, bytes);

    // A sector contains at least three whole pieces. So it has several set bits unless a piece is zero.
    let is_padded =
        bytes[start + HEADER..].as_chunks::<PIECE>().0.iter().any(|piece| is_zero(piece));
    if is_padded {
        let body = bytes.split_off(start + HEADER);
        for piece in body.chunks(PIECE) {
            bytes.extend_from_slice(piece);
            bytes.push(LAST);
        }
    }

    finish_frame(Kind::marked(preceding, is_padded), start, bytes);
}

/// Appends an empty header and the record. Returns the offset of the header.
#[inline]
fn begin_frame(record: &Record, bytes: &mut Vec<u8>) -> usize {
    let start = bytes.len();
    if let Record::Append(entries) = record {
        bytes.reserve(3 * HEADER + entries.encoded_bytes());
    } else if let Record::SnapshotChunk(chunk) = record {
        bytes.reserve(2 * HEADER + chunk.len());
    }

    bytes.resize(start + HEADER, 0);
    Writer(bytes).data(record);
    start
}

/// Fills in the header at `start`, and ends its frame.
#[inline]
fn finish_frame(kind: Kind, start: usize, bytes: &mut Vec<u8>) {
    let (header, body) = bytes[start..].split_at_mut(HEADER);
    let length = u32::try_from(body.len()).expect("a record is smaller than 4 GiB");

    header[0] = kind.0;
    header[1..5].copy_from_slice(&length.to_le_bytes());
    header[5..9].copy_from_slice(&checksum(kind.0, body));
    let header_sum = checksum(kind.0, &header[..9]);
    header[9..].copy_from_slice(&header_sum);
    bytes.push(LAST);
}

fn without_padding(body: &[u8]) -> Vec<u8> {
    let mut record = Vec::with_capacity(body.len());
    for piece in body.chunks(PIECE + 1) {
        record.extend_from_slice(&piece[..piece.len() - 1]);
    }
    record
}

fn is_zero(bytes: &[u8]) -> bool {
    bytes.iter().all(|&byte| byte == 0)
}

/// The size of a frame's header.
pub(super) const HEADER: usize = 13;
/// The last byte of a frame. A single flipped bit does not make it zero.
const LAST: u8 = u8::MAX;
/// The smallest unit that a disk writes completely or not at all.
pub(super) const SECTOR: usize = 512;
/// The number of bytes before each byte of padding.
const PIECE: usize = SECTOR / 4;
