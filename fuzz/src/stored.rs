//! Bytes from the disk.

use std::collections::BTreeMap;

use hamok::backup::FileReader;
use hamok::embedding::{Bootstrap, Incarnation, Input, Output, RestoreError, Stored};
use hamok::events::{Diagnostic, Event};
use hamok::operating::{EntryId, Index};
use hamok::{Config, Map, Ticks};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::checked_nodes::CheckedNodes;
use crate::machine::request_of;

/// Reads the bytes as a file, as they are and with valid checksums. The last eight bytes choose how
/// the valid file is then damaged.
///
/// # Panics
/// If a damaged file is read as anything but an undamaged prefix of the valid one, or if a node
/// that is restored from a file violates a rule.
pub fn run(bytes: &[u8]) {
    let Some((bytes, choice)) = bytes.split_last_chunk::<8>() else { return };
    restore(decode(bytes, choice[3]));
    let file = File::with_valid_checksums(bytes);
    let digests = restore(decode(&file.bytes, choice[3]));
    let damaged = damaged(&file.bytes, u64::from_le_bytes(*choice));
    let Some(stored) = decode(&damaged, choice[3]) else { return };
    file.assert_has_prefix(&damaged, &stored);
    // The same entries lead to the same state.
    let last = stored.last().index;
    for (index, digest) in restore(Some(stored)).range(..=last) {
        assert!(digests.get(index).is_none_or(|other| other == digest), "entry {index}");
    }
}

/// Decodes a file, and checks that reading it in pieces has the same result, as a server does.
fn decode(bytes: &[u8], piece: u8) -> Option<Stored> {
    let mut reader = FileReader::new();
    let read = bytes.chunks(usize::from(piece) + 1).try_for_each(|piece| reader.push(piece));
    let read = read.and_then(|()| match reader.check_end() {
        Err(error @ RestoreError::IncompleteSnapshot) => Err(error),
        Ok(()) | Err(_) => Ok(reader.into_stored().expect("it keeps the data")),
    });
    assert_eq!(read, Stored::decode(bytes));
    read.ok()
}

/// A file, and the positions at which its frames end.
pub(crate) struct File {
    pub(crate) bytes: Vec<u8>,
    ends: Vec<usize>,
}

impl File {
    /// Reads the bytes as frames, and corrects their kinds, lengths and checksums.
    pub(crate) fn with_valid_checksums(bytes: &[u8]) -> Self {
        let mut file = Self { bytes: bytes.to_vec(), ends: vec![0] };
        let mut rest = file.bytes.as_mut_slice();
        let mut end = 0;
        while let Some((header, bodies)) = rest.split_first_chunk_mut::<HEADER>() {
            let length = u32::from_le_bytes([header[1], header[2], header[3], header[4]]);
            let Some(longest) = bodies.len().checked_sub(1) else { break };
            let length = usize::try_from(length).map_or(longest, |it| it.min(longest));
            let (body, next) = bodies.split_at_mut(length);
            let (last, next) = next.split_first_mut().expect("the body is shorter than the rest");
            *last = LAST;
            let kind = if MARKED.contains(&header[0]) { header[0] } else { UNMARKED };
            header[0] = kind;
            let length = u32::try_from(length).expect("an input is smaller than 4 GiB");
            header[1..5].copy_from_slice(&length.to_le_bytes());
            header[5..9].copy_from_slice(&checksum(kind, body));
            let sum = checksum(kind, &header[..9]);
            header[9..].copy_from_slice(&sum);
            end += HEADER + body.len() + 1;
            file.ends.push(end);
            rest = next;
        }
        file
    }

    /// Checks that `stored`, read from a damaged copy, contains all frames before the damage, and
    /// nothing but the first frames of this file.
    fn assert_has_prefix(&self, damaged: &[u8], stored: &Stored) {
        let differs = self.bytes.iter().zip(damaged).position(|(one, other)| one != other);
        let intact = differs.unwrap_or(damaged.len());
        let last = self.ends.partition_point(|end| *end <= intact) - 1;
        let is_prefix = |end: &usize| Stored::decode(&self.bytes[..*end]).as_ref() == Ok(stored);
        assert!(self.ends[last..].iter().any(is_prefix), "damage at {intact}: {stored:#?}");
    }
}

/// Returns the checksum of a part of a frame.
fn checksum(kind: u8, bytes: &[u8]) -> [u8; 4] {
    let [a, b, c, d, ..] = xxh3_64_with_seed(bytes, kind.into()).to_le_bytes();
    [a, b, c, d]
}

/// Returns a copy that is truncated, has up to 32 changed bits in a row, or contains zeros.
pub(crate) fn damaged(bytes: &[u8], choice: u64) -> Vec<u8> {
    let mut damaged = bytes.to_vec();
    let [kind, from, length, ..] = choice.to_le_bytes().map(usize::from);
    let from = (from * 257 + length) % (bytes.len() + 1);
    let bits = (choice >> 32).to_le_bytes();
    match kind % 5 {
        0 => damaged.truncate(from),
        1 => damaged[from..].iter_mut().zip(bits).for_each(|(byte, bits)| *byte ^= bits),
        2 => damaged[from..].iter_mut().take(length).for_each(|byte| *byte = 0),
        3 => damaged[from..bytes.len().min((from + 1).next_multiple_of(SECTOR))].fill(0),
        _ => damaged[from..].fill(0),
    }
    damaged
}

/// Restores a node and lets time pass. Returns the digest of its state at each index.
fn restore(stored: Option<Stored>) -> BTreeMap<Index, u64> {
    let mut digests = BTreeMap::new();
    let Some((stored, peer)) = stored.and_then(|it| Some((it.clone(), it.peer()?))) else {
        return digests;
    };
    let mut config =
        Config::latest(peer.id, Incarnation::new(!peer.incarnation.get()), Bootstrap::Found);
    config.verbose = true;
    let (last, term) = (stored.last(), stored.term());
    let (id, mut nodes) = (peer.id, CheckedNodes::new(false));
    if nodes.start(config, stored).is_err() {
        return digests;
    }
    let status = nodes.status(id);
    // A node without a group founds one.
    assert!(last == EntryId::ZERO || status.last == last, "{status:#?}");
    assert!(status.term >= term, "{status:#?}");

    let mut outputs = nodes.request(id, request_of(ENTRIES.read_len()));
    for _ in 0..TICKS {
        outputs.extend(nodes.step(id, Input::Tick(Ticks::new(1))));
        while let Some(output) = outputs.pop() {
            match output {
                Output::Persist(write) => {
                    outputs.extend(nodes.step(id, Input::Persisted(write.id())))
                }
                Output::Event(Event::Diagnostic(Diagnostic::Applied { entry, digest, .. })) => {
                    digests.insert(entry.index, digest);
                }
                _ => {}
            }
        }
    }

    nodes.finish(id);
    let status = nodes.status(id);
    assert!(status.committed == Index::ZERO || status.last.index >= last.index);
    digests
}

const ENTRIES: Map<u64, u64> = Map::new("entries");
/// A node that is alone in its group becomes leader in this time.
const TICKS: u64 = 25;
/// The size of the header of a frame.
const HEADER: usize = 13;
/// The last byte of a frame.
const LAST: u8 = 0xff;
/// The first byte of a frame that does not record whether it follows a sync.
const UNMARKED: u8 = 1;
/// Those of the other frames.
const MARKED: [u8; 4] = [6, 7, 14, 15];
/// The unit that a power cut loses.
const SECTOR: usize = 512;
