//! The persistent state of a node, restored from its writes.

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;

use xxhash_rust::xxh3::xxh3_64;

use super::entries::{Entry, Payload};
use super::file_format::{AutomaticReturn, HardState, Record};
use super::restore_error::RestoreError;
use super::scanner::{OutOfOrder, Scanner};
use super::snapshot::{ChunkSum, Snapshot, SnapshotHead};
use super::write::Write;
use crate::types::{Configuration, EntryId, GroupId, Index, Life, MAX_MEMBERS, Peer, Term};

/// The persistent state of a node, for [`Node::restore`](crate::Node::restore).
///
/// Read it from the file with [`decode`](Stored::decode). A simulated disk can instead pass every
/// [`Write`] to [`apply`](Stored::apply).
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Stored {
    pub(crate) peer: Option<Peer>,
    pub(crate) hard: HardState,
    pub(crate) snapshot: Option<Arc<Snapshot>>,
    /// A snapshot whose chunks have not all been read.
    incomplete: Option<IncompleteSnapshot>,
    /// The entries after the snapshot.
    pub(crate) entries: Vec<Entry>,
    /// Whether the node must replace its file, because that may not contain this state.
    pub(crate) needs_image: bool,
}

#[derive(Clone, Debug, PartialEq)]
struct IncompleteSnapshot {
    snapshot: Snapshot,
    sum: ChunkSum,
}

/// [`Stored::decode`] copies this many bytes at a time.
const PIECE_BYTES: usize = 1 << 16;

impl Stored {
    /// By how many entries a recovery advances the log. Only for `hamok-server`.
    #[doc(hidden)]
    pub const SKIPPED_ENTRIES: u64 = 1_000_000_000_000;

    /// Creates the state of an empty disk.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Applies a write.
    ///
    /// # Errors
    /// [`RestoreError::OutOfOrder`] if a record does not match the state. The records before it are
    /// applied.
    pub fn apply(&mut self, write: &Write) -> Result<(), RestoreError> {
        if write.starts_file {
            *self = Self::new();
        }
        for (position, record) in (0..).zip(&write.records) {
            self.apply_record(record)
                .map_err(|OutOfOrder| RestoreError::OutOfOrder { record: position })?;
        }
        Ok(())
    }

    /// Decodes the content of a node's file.
    ///
    /// The end of the file is ignored if a crash has interrupted its appends: it is missing, or consists
    /// of zeros from a sector boundary on. [`Write::encode_append`] explains when zeros may precede other
    /// bytes. The file need not be truncated, because the first write after
    /// [`Node::restore`](crate::Node::restore) replaces it.
    ///
    /// A [`FileReader`](crate::backup::FileReader) needs less memory for a large file.
    ///
    /// # Errors
    /// If the data is damaged, incomplete or of an unsupported version. Any input is safe to pass.
    pub fn decode(bytes: &[u8]) -> Result<Self, RestoreError> {
        let mut stored = Self::new();
        let mut scanner = Scanner::default();
        for piece in bytes.chunks(PIECE_BYTES) {
            scanner.push(piece, &mut |record| stored.apply_record(record))?;
        }

        if stored.incomplete.is_some() {
            return Err(RestoreError::IncompleteSnapshot);
        }
        Ok(stored)
    }

    /// Returns the id and incarnation of the node.
    #[must_use]
    pub fn peer(&self) -> Option<Peer> {
        self.peer
    }

    /// Returns the latest life of the node.
    #[must_use]
    pub fn life(&self) -> Life {
        Life::new(self.hard.life)
    }

    /// Returns the group of the node.
    #[must_use]
    pub fn group(&self) -> Option<GroupId> {
        self.hard.group
    }

    /// Returns whether the node has no group yet, and [must not found one](crate::Node::forbid_founding).
    #[must_use]
    pub fn forbids_founding(&self) -> bool {
        self.hard.forbids_founding()
    }

    /// Returns the latest term of the node.
    #[must_use]
    pub fn term(&self) -> Term {
        self.hard.term
    }

    /// Returns the candidate for which the node voted in [`term`](Stored::term).
    #[must_use]
    pub fn vote(&self) -> Option<Peer> {
        self.hard.vote
    }

    /// Whether the disk has lost data of this incarnation. See
    /// [`Event::StorageLost`](crate::events::Event::StorageLost) and
    /// [`Event::StorageOutdated`](crate::events::Event::StorageOutdated).
    #[must_use]
    pub fn is_lost(&self) -> bool {
        self.hard.lost
    }

    /// Accepts that the disk [has lost data](Stored::is_lost), in order to create a new group from the rest.
    ///
    /// Only use the result for [`Node::recover`](crate::Node::recover) or an [`Image`](crate::backup::Image).
    /// In its former group, the node could undo acknowledged changes.
    pub fn accept_loss(&mut self) {
        self.hard.lost = false;
    }

    /// Returns the metadata of the snapshot.
    #[doc(hidden)]
    #[must_use]
    pub fn snapshot(&self) -> Option<&SnapshotHead> {
        self.snapshot.as_deref().map(|snapshot| &snapshot.head)
    }

    /// Returns the last entry that the snapshot covers, or [`EntryId::ZERO`] without a snapshot.
    #[must_use]
    pub fn start(&self) -> EntryId {
        self.snapshot().map_or(EntryId::ZERO, SnapshotHead::last)
    }

    /// Returns the last entry of the log. If there are none after the snapshot, it is the last
    /// entry that the snapshot covers.
    #[must_use]
    pub fn last(&self) -> EntryId {
        self.entries.last().map_or(self.start(), Entry::id)
    }

    /// Returns the entry at `index`, unless the snapshot covers it.
    #[doc(hidden)]
    #[must_use]
    pub fn entry(&self, index: Index) -> Option<&Entry> {
        let position = index.since(self.start().index).checked_sub(1)?;
        self.entries.get(usize::try_from(position).ok()?)
    }

    /// Returns the entries after the snapshot.
    #[doc(hidden)]
    #[must_use]
    pub fn entries(&self) -> &[Entry] {
        &self.entries
    }

    /// Checks whether a node can start from this state.
    pub(crate) fn validate(&self) -> Result<(), RestoreError> {
        let last = self.last();
        let founded_in = match (&self.snapshot, self.entries.first().map(|first| &first.payload)) {
            (Some(snapshot), _) => Some(snapshot.head.group),
            (None, Some(Payload::Founding(founding))) => Some(founding.group),
            (
                None,
                Some(Payload::Noop | Payload::Command(_) | Payload::Members(_) | Payload::Time(_))
                | None,
            ) => None,
        };
        let empty = last == EntryId::ZERO;
        let HardState { group, term, vote, .. } = self.hard;
        // A node enters a group before it enters a term or votes.
        let entered = group.is_some() || (term, vote) == (Term::ZERO, None);
        let known = entered && last.term <= term && (empty || founded_in == group);
        let possible = self.snapshot().is_none_or(SnapshotHead::is_possible);
        if self.incomplete.is_some() {
            return Err(RestoreError::IncompleteSnapshot);
        }
        if self.hard.lost {
            return Err(RestoreError::DataLost);
        }
        if known && possible {
            Ok(())
        } else {
            Err(RestoreError::Inconsistent { last, term: self.hard.term })
        }
    }

    /// Converts the state to that of a new group with `members`. See
    /// [`Node::recover`](crate::Node::recover).
    pub(crate) fn recover(
        mut self,
        members: impl IntoIterator<Item = Peer>,
    ) -> Result<Self, RestoreError> {
        self.validate()?;
        let (Some(me), Some(old), last) = (self.peer, self.hard.group, self.last()) else {
            return Err(RestoreError::Empty);
        };
        let configuration = self.latest_configuration().with_voters(members);
        let possible = configuration.is_voter(me) && configuration.len() <= MAX_MEMBERS as u64;
        let term = Term::try_from(self.hard.term.get() + 1);
        let index = Index::try_from(last.index.get() + 1);
        let (true, true, Ok(term), Ok(index)) = (possible, last.index > Index::ZERO, term, index)
        else {
            return Err(RestoreError::InvalidMembers);
        };
        let seed = postcard::to_vec(&(old, me, self.hard.life, last, &configuration))
            .expect("serialization into memory does not fail");
        let group = GroupId::new(xxh3_64(&seed));
        self.hard.group = Some(group);
        self.hard.term = term;
        self.hard.vote = None;
        self.hard.removed = None;
        self.hard.join_requested = false;
        self.hard.automatic_return = AutomaticReturn::No;
        self.rename_group(group);
        self.needs_image = true;
        let payload = Payload::Members(Box::new(configuration));
        self.entries.push(Entry { id: EntryId::new(index, term), payload });
        Ok(self)
    }

    /// Recovers with this node as the only member, and lists the other members as absent.
    pub(crate) fn recover_lobby(self) -> Result<Self, RestoreError> {
        let former = self.latest_configuration().clone();
        let me = self.peer;
        let mut recovered = self.recover(me)?;

        let Some(Entry { payload: Payload::Members(members), .. }) = recovered.entries.last_mut()
        else {
            unreachable!("a recovery appends its configuration");
        };
        members.keep_seats_of(&former);
        Ok(recovered)
    }

    /// Changes the id of a group that was just recovered, and has not started. Only for `hamok-server`.
    #[doc(hidden)]
    #[must_use]
    pub fn with_group(mut self, group: GroupId) -> Self {
        self.hard.group = Some(group);
        self.rename_group(group);
        self
    }

    /// Gives the data to another node, which must then [recover](crate::Node::recover_lobby). Only for `hamok-server`.
    #[doc(hidden)]
    #[must_use]
    pub fn with_peer(mut self, peer: Peer) -> Self {
        self.peer = Some(peer);
        self
    }

    /// Frees the chunks of a snapshot that is being read. Their sum remains.
    pub(super) fn drop_incomplete_chunks(&mut self) {
        self.incomplete.iter_mut().for_each(|incomplete| incomplete.snapshot.chunks.clear());
    }

    pub(crate) fn latest_configuration(&self) -> Configuration {
        let in_log = self.entries.iter().rev().find_map(Entry::configuration);
        in_log.or(self.snapshot().map(SnapshotHead::configuration)).cloned().unwrap_or_default()
    }

    fn rename_group(&mut self, group: GroupId) {
        if let Some(snapshot) = &mut self.snapshot {
            Arc::make_mut(snapshot).head.group = group;
        }
        if let Some(Entry { payload: Payload::Founding(founding), .. }) = self.entries.first_mut() {
            founding.group = group;
        }
    }

    pub(super) fn apply_record(&mut self, record: &Record) -> Result<(), OutOfOrder> {
        if let Some(incomplete) = self.incomplete.take() {
            return self.add_chunk(incomplete, record);
        }
        match record {
            Record::Identity(peer) if self.peer.is_none() => self.peer = Some(*peer),
            Record::HardState(hard) if self.peer.is_some() => self.hard = **hard,
            Record::Truncate(kept) if (self.start().index..=self.last().index).contains(kept) => {
                let length = kept.since(self.start().index);
                self.entries.truncate(usize::try_from(length).map_err(|_| OutOfOrder)?);
            }
            Record::Append(slice) if slice.previous() == self.last() => {
                self.entries.extend_from_slice(slice.entries());
            }
            Record::Snapshot(head) if self.peer.is_some() && self.last() == EntryId::ZERO => {
                let snapshot = Snapshot { head: (**head).clone(), chunks: Vec::new() };
                self.incomplete = Some(IncompleteSnapshot { snapshot, sum: ChunkSum::default() });
            }
            Record::Identity(_)
            | Record::HardState(_)
            | Record::Truncate(_)
            | Record::Append(_)
            | Record::Snapshot(_)
            | Record::SnapshotChunk(_) => return Err(OutOfOrder),
        }
        Ok(())
    }

    /// Adds a chunk to a snapshot. No other record may occur before the last chunk.
    fn add_chunk(
        &mut self,
        mut incomplete: IncompleteSnapshot,
        record: &Record,
    ) -> Result<(), OutOfOrder> {
        let Record::SnapshotChunk(chunk) = record else { return Err(OutOfOrder) };
        let IncompleteSnapshot { snapshot, sum } = &mut incomplete;
        sum.add(chunk);
        snapshot.chunks.push(chunk.clone());
        if sum.chunks < snapshot.head.chunks {
            self.incomplete = Some(incomplete);
            return Ok(());
        }
        if !snapshot.head.describes(*sum) {
            return Err(OutOfOrder);
        }
        self.snapshot = Some(Arc::new(incomplete.snapshot));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use alloc::boxed::Box;
    use alloc::string::ToString;
    use alloc::vec;

    use super::super::entries::LogSlice;
    use super::*;
    use crate::config::SessionLimits;
    use crate::log::testing::{at, snapshot};
    use crate::tables::testing::Draws;
    use crate::types::{
        Bytes, Configuration, FILE_VERSION, Incarnation, NodeId, WriteId, checksum,
    };

    fn peer() -> Peer {
        Peer { id: NodeId::new(1), incarnation: Incarnation::new(0xabc) }
    }

    fn founding() -> Payload {
        Payload::Founding(Box::new(crate::log::entries::Founding {
            remote_queue: crate::config::RemoteQueueLimits::default(),
            lock_timeout: 100,
            group: GroupId::new(0x1122_3344_5566_7788),
            configuration: Configuration::from_voters([peer()]),
            sessions: SessionLimits::default(),
        }))
    }

    fn write(number: u64, starts_file: bool, records: Vec<Record>) -> Write {
        let records = records.into();
        let id = WriteId { life: Life::FIRST, number };
        Write { id, starts_file, records, appended: None }
    }

    fn hard(term: u64) -> HardState {
        HardState {
            group: Some(GroupId::new(0x1122_3344_5566_7788)),
            life: 1,
            term: Term::new(term),
            vote: Some(peer()),
            lost: false,
            removed: None,
            join_requested: false,
            automatic_return: AutomaticReturn::No,
        }
    }

    fn command(previous: u64, bytes: &[u8]) -> Record {
        let previous = EntryId::new(Index::new(previous), Term::new(1));
        let payload = Payload::Command(Bytes::copy_from(bytes));
        Record::Append(LogSlice::new(previous, [(Term::new(2), payload)]).unwrap())
    }

    /// Creates a file with an image and two appended writes, and returns their offsets. The last
    /// one crosses a sector boundary.
    fn file() -> (Vec<u8>, usize, usize) {
        let first = LogSlice::new(EntryId::ZERO, [(Term::new(1), founding())]).unwrap();
        let mut bytes = write(
            1,
            true,
            vec![
                Record::Identity(peer()),
                Record::HardState(hard(1).into()),
                Record::Append(first),
            ],
        )
        .encode();
        let second = bytes.len();
        write(2, false, vec![Record::HardState(hard(2).into())]).encode_unmarked(&mut bytes);
        let third = bytes.len();
        write(3, false, vec![command(1, &[0xee; 2000])]).encode_unmarked(&mut bytes);
        (bytes, second, third)
    }

    #[test]
    fn the_disk_format_is_stable() {
        let hex = |record| hex::encode(write(1, false, vec![record]).encode());
        let first = LogSlice::new(EntryId::ZERO, [(Term::new(1), founding())]).unwrap();
        let members = Payload::Members(Box::new(Configuration::from_voters([peer()])));
        let previous = EntryId::new(Index::new(1), Term::new(1));
        let second = LogSlice::new(previous, [(Term::new(1), members)]).unwrap();
        let Snapshot { head, chunks } = snapshot(GroupId::new(7), at(9, 2), &[b"xy"]);
        for (record, header, body) in [
            (Record::Identity(peer()), "0104000000f694b324efb2447b", "0001bc15"),
            (
                Record::HardState(hard(7).into()),
                "01150000005785d1018d28401f",
                "010188ef99abc5e88c911101070101bc1500000000",
            ),
            (Record::Truncate(Index::new(300)), "01030000003f39bc59040bba0b", "02ac02"),
            (command(1, b"xy"), "010900000090373397059dc69f", "030101010202027879"),
            (
                Record::Append(first),
                "0129000000970d04e81e056c00",
                "03000001010188ef99abc5e88c911101000101bc1500000080088008808040c0843d80208080800864",
            ),
            (
                Record::Append(second),
                "010f0000007c2496ee16667320",
                "03010101010301000101bc15000000",
            ),
            (
                Record::Snapshot(Box::new(head)),
                "011a000000499e926b6a559155",
                "040902070101000101010000000102f9d9c8a194caafc4c30100",
            ),
            (Record::SnapshotChunk(chunks[0].clone()), "0104000000dc837c78a0cfed0c", "05027879"),
        ] {
            let shown = record.to_string();
            assert_eq!(hex(record), [header, body, "ff"].concat(), "{shown}");
        }
    }

    /// Returns the records of an image with a snapshot of two chunks and one entry after it.
    fn image() -> Vec<Record> {
        let group = hard(2).group.unwrap();
        let Snapshot { head, chunks } = snapshot(group, at(9, 2), &[b"one", b"two"]);
        let tail = LogSlice::new(at(9, 2), [(Term::new(2), Payload::Noop)]).unwrap();
        vec![
            Record::Identity(peer()),
            Record::HardState(hard(2).into()),
            Record::Snapshot(Box::new(head)),
            Record::SnapshotChunk(chunks[0].clone()),
            Record::SnapshotChunk(chunks[1].clone()),
            Record::Append(tail),
        ]
    }

    #[test]
    fn a_snapshot_replaces_the_log_before_it() {
        let stored = Stored::decode(&write(1, true, image()).encode()).unwrap();
        assert_eq!((stored.start(), stored.last()), (at(9, 2), at(10, 2)));
        assert_eq!(stored.snapshot().unwrap().bytes(), 6);
        assert_eq!(stored.entry(Index::new(10)).expect("after the snapshot").id(), at(10, 2));
        assert!(stored.entry(Index::new(9)).is_none(), "only the snapshot covers it");
        assert_eq!(stored.validate(), Ok(()));
        let frames: Vec<u8> = write(1, true, image()).into_frames().flatten().collect();
        assert_eq!(frames, write(1, true, image()).encode());
    }

    #[test]
    fn incomplete_snapshots_are_rejected() {
        for missing in 3..5 {
            let mut records = image();
            records.remove(missing);
            let read = Stored::decode(&write(1, true, records).encode());
            assert_eq!(read, Err(RestoreError::OutOfOrder { record: 4 }), "without {missing}");
        }
        let read = Stored::decode(&write(1, true, image()[..4].to_vec()).encode());
        assert_eq!(read, Err(RestoreError::IncompleteSnapshot));
        let mut swapped = image();
        swapped.swap(3, 4);
        let read = Stored::decode(&write(1, true, swapped).encode());
        assert_eq!(read, Err(RestoreError::OutOfOrder { record: 4 }), "chunks out of order");
        let mut second = Stored::decode(&write(1, true, image()).encode()).unwrap();
        let again = write(2, false, vec![image()[2].clone()]);
        let refused = RestoreError::OutOfOrder { record: 0 };
        assert_eq!(second.apply(&again), Err(refused), "only an image contains a snapshot");
    }

    #[test]
    fn entries_in_the_snapshot_cannot_be_truncated() {
        let image = Stored::decode(&write(1, true, image()).encode()).unwrap();
        let truncate = |kept| write(2, false, vec![Record::Truncate(Index::new(kept))]);
        let mut stored = image.clone();
        assert_eq!(stored.apply(&truncate(9)), Ok(()));
        assert_eq!(stored.last(), at(9, 2));
        let refused = RestoreError::OutOfOrder { record: 0 };
        assert_eq!(image.clone().apply(&truncate(8)), Err(refused));
    }

    #[test]
    fn a_disk_that_lost_acknowledged_entries_is_rejected() {
        let mut stored = Stored::decode(&write(1, true, image()).encode()).unwrap();
        stored.hard.lost = true;
        assert!(stored.is_lost());
        assert_eq!(stored.validate(), Err(RestoreError::DataLost));
    }

    #[test]
    fn a_term_or_vote_without_a_group_is_rejected() {
        for (term, vote) in [(11, None), (0, Some(peer()))] {
            let hard = HardState { group: None, vote, ..hard(term) };
            let records = vec![Record::Identity(peer()), Record::HardState(hard.into())];
            let stored = Stored::decode(&write(1, true, records).encode()).unwrap();
            let refused = RestoreError::Inconsistent { last: EntryId::ZERO, term: hard.term };
            assert_eq!(stored.validate(), Err(refused));
        }
    }

    #[test]
    fn a_recovered_group_has_a_new_id_and_the_same_state() {
        let stored = Stored::decode(&write(1, true, image()).encode()).unwrap();
        let other = Peer { id: NodeId::new(2), ..peer() };
        assert_eq!(
            stored.clone().recover([other]),
            Err(RestoreError::InvalidMembers),
            "without itself"
        );
        let recovered = stored.clone().recover([peer(), other]).expect("possible");
        assert_ne!(recovered.group(), stored.group());
        assert_eq!(recovered.validate(), Ok(()));
        assert_eq!((recovered.vote(), recovered.last()), (None, at(11, 3)));
        let configuration = recovered.entries()[1].configuration().expect("the new members");
        assert_eq!(configuration.voters().collect::<Vec<_>>(), [peer(), other]);
        assert_eq!(Stored::new().recover([peer()]), Err(RestoreError::Empty));
    }

    #[test]
    fn a_file_truncated_anywhere_restores_its_complete_records() {
        let (bytes, second, third) = file();
        let whole = Stored::decode(&bytes).unwrap();
        assert_eq!((whole.last().index.get(), whole.term().get()), (2, 2));
        for length in 0..=bytes.len() {
            let cut = Stored::decode(&bytes[..length]).expect("a truncated file is not damaged");
            let expected = if length < second {
                None
            } else if length < third {
                Some((1, 1))
            } else {
                Some((if length == bytes.len() { 2 } else { 1 }, 2))
            };
            if let Some(expected) = expected {
                assert_eq!((cut.last().index.get(), cut.term().get()), expected, "at {length}");
            }
        }
    }

    #[test]
    fn zeros_from_a_sector_boundary_are_an_interrupted_append() {
        let (bytes, _, third) = file();
        for boundary in [512, 1024, 1536, 2048].into_iter().filter(|b| *b > third) {
            let mut torn = bytes.clone();
            torn[boundary..].fill(0);
            let stored = Stored::decode(&torn).expect("interrupted, not damaged");
            assert_eq!(stored.last().index.get(), 1, "zeros from {boundary}");
        }
        let mut torn = bytes[..third].to_vec();
        torn.resize(third + 700, 0);
        assert_eq!(Stored::decode(&torn).unwrap().last().index.get(), 1, "only zeros");
    }

    #[test]
    fn zeros_in_later_pieces_are_ignored_and_other_bytes_are_damage() {
        let (mut bytes, _, third) = file();
        bytes[1024..].fill(0);
        let mut reader = crate::log::FileReader::new();
        bytes.chunks(100).for_each(|piece| reader.push(piece).unwrap());
        assert_eq!(reader.push(&[0; 5000]), Ok(()));
        assert_eq!(reader.outline().valid_bytes, third as u64);
        assert_eq!(reader.push(&[0, 1, 0]), Err(RestoreError::Damaged { offset: third as u64 }));
    }

    #[test]
    fn a_wrong_byte_anywhere_is_detected() {
        let (bytes, _, third) = file();
        for position in 0..bytes.len() {
            let mut damaged = bytes.clone();
            damaged[position] ^= 0x10;
            let error = Stored::decode(&damaged).expect_err("a flipped bit is damage");
            let RestoreError::Damaged { offset } = error else { panic!("{error}") };
            assert!(offset <= position as u64 && (position < third || offset == third as u64));
        }
        let mut zeroed = bytes.clone();
        zeroed[third + 100..third + 120].fill(0);
        assert_eq!(
            Stored::decode(&zeroed),
            Err(RestoreError::Damaged { offset: third as u64 }),
            "zeros that end before the record"
        );
    }

    /// The zeros at the end of the record are part of it, and not of an interrupted append.
    #[test]
    fn a_wrong_byte_is_detected_in_a_record_that_ends_with_zeros() {
        let (mut bytes, _, third) = file();
        bytes.truncate(third);
        bytes.extend(write(3, false, vec![command(1, &[0; 1200])]).encode());
        for position in third..bytes.len() {
            let mut damaged = bytes.clone();
            damaged[position] ^= 1;
            let error = RestoreError::Damaged { offset: third as u64 };
            assert_eq!(Stored::decode(&damaged), Err(error), "at {position}");
        }
    }

    /// The file system has written the last page of an append, but not an earlier one.
    #[test]
    fn a_gap_within_the_last_append_is_only_ignored_if_the_append_has_marks() {
        let (mut before, _, third) = file();
        before.truncate(third);
        let with_gap = |has_marks| {
            let append = write(3, false, vec![command(1, &[0xee; 20_000])]);
            let mut bytes = before.clone();
            if has_marks {
                append.encode_append(crate::embedding::Preceding::Synced, &mut bytes);
            } else {
                bytes.extend(append.into_frames().flatten());
            }
            bytes[4096..8192].fill(0);
            Stored::decode(&bytes)
        };

        assert_eq!(with_gap(true), Ok(Stored::decode(&before).unwrap()));
        let error = with_gap(false).expect_err("the zeros may be a value beside other damage");
        assert_eq!(error, RestoreError::Damaged { offset: third as u64 });
        assert!(error.to_string().contains("keep the file"), "{error}");
    }

    #[test]
    fn zeros_followed_by_a_record_are_damage() {
        let (mut bytes, _, third) = file();
        let end = bytes.len();
        bytes[2048..].fill(0);
        bytes.extend(write(4, false, vec![Record::HardState(hard(3).into())]).encode());
        assert!(third < 2048 && 2048 < end);
        assert_eq!(Stored::decode(&bytes), Err(RestoreError::Damaged { offset: third as u64 }));
    }

    /// A disk that loses a sector also loses the start of the next record, if it is in that sector.
    #[test]
    fn an_erased_sector_with_the_start_of_the_next_record_is_damage() {
        let (mut bytes, _, third) = file();
        let next = bytes.len();
        bytes.extend(write(4, false, vec![command(2, &[0xee; 2000])]).encode());
        let sector = next / 512 * 512;
        bytes[sector..sector + 512].fill(0);
        assert!(sector < next && next + 20 < sector + 512, "the sector contains {next}");
        assert_eq!(Stored::decode(&bytes), Err(RestoreError::Damaged { offset: third as u64 }));
    }

    #[test]
    fn another_version_is_not_reported_as_damage() {
        let mut bytes = write(1, true, vec![Record::Identity(peer())]).encode();
        bytes[0] = 9;
        let sum = checksum(9, &bytes[..9]);
        bytes[9..13].copy_from_slice(&sum);
        assert_eq!(Stored::decode(&bytes), Err(RestoreError::Version { offset: 0, found: 9 }));
    }

    #[test]
    fn records_out_of_order_are_rejected() {
        let mut stored = Stored::new();
        let orphan = write(1, false, vec![Record::HardState(hard(1).into())]);
        assert_eq!(stored.apply(&orphan), Err(RestoreError::OutOfOrder { record: 0 }));
        stored.apply(&write(1, true, vec![Record::Identity(peer())])).unwrap();
        let twice = write(2, false, vec![Record::Identity(peer())]);
        assert_eq!(stored.apply(&twice), Err(RestoreError::OutOfOrder { record: 0 }));
        let gap = write(3, false, vec![Record::HardState(hard(1).into()), command(1, b"x")]);
        assert_eq!(stored.apply(&gap), Err(RestoreError::OutOfOrder { record: 1 }));
        let beyond = write(4, false, vec![Record::Truncate(Index::new(1))]);
        assert_eq!(stored.apply(&beyond), Err(RestoreError::OutOfOrder { record: 0 }));
    }

    /// Returns a file with these bodies and correct checksums.
    fn framed(bodies: &[Vec<u8>]) -> Vec<u8> {
        let frames = bodies.iter().flat_map(|body| {
            let mut header = vec![FILE_VERSION];
            header.extend((body.len() as u32).to_le_bytes());
            header.extend(checksum(FILE_VERSION, body));
            header.extend(checksum(FILE_VERSION, &header));
            [header, body.clone(), vec![0xff]]
        });
        frames.flatten().collect()
    }

    /// Returns whether a node starts with this data. If so, lets it run for a while.
    fn starts(stored: Stored) -> bool {
        let config = crate::Config::latest(
            peer().id,
            Incarnation::new(1),
            crate::embedding::Bootstrap::Found,
        );
        let Ok(mut node) = crate::Node::restore(config, stored) else { return false };
        for output in node.step(crate::embedding::Input::Tick(crate::Ticks::new(1))) {
            if let crate::embedding::Output::Persist(write) = output {
                let _ = node.step(crate::embedding::Input::Persisted(write.id()));
            }
        }
        let _ = node.step(crate::embedding::Input::Tick(crate::Ticks::new(100)));
        true
    }

    /// Random files fail at their first checksum. So arbitrary bytes replace parts of valid records, and the
    /// checksums are computed afterwards.
    #[test]
    fn decode_accepts_arbitrary_bytes() {
        let first = LogSlice::new(EntryId::ZERO, [(Term::new(1), founding())]).unwrap();
        let rest = [Record::Append(first), command(1, b"xy"), Record::Truncate(Index::new(1))];
        let files = [[&image()[..2], &rest].concat(), image()];
        let (mut draws, mut outcomes) = (Draws::new(0), [0; 4]);
        let mut below = |end: usize| draws.below(end as u64) as usize;
        for records in files.iter().cycle().take(4_000) {
            let mut bodies = Vec::from_iter(records.iter().flat_map(postcard::to_vec));
            assert!(Stored::decode(&framed(&bodies)).is_ok());
            for _ in 0..=below(2) {
                let body = &mut bodies[below(records.len())];
                let at = below(body.len() + 1);
                let (removed, added) = [(1, 1), (1, 1), (below(4), below(12)), (99, 40)][below(4)];
                let bytes = (0..added).map(|_| [0, 255, below(8), below(256)][below(4)] as u8);
                body.splice(at..body.len().min(at + removed), bytes);
            }
            outcomes[match Stored::decode(&framed(&bodies)) {
                Ok(stored) => usize::from(starts(stored)),
                Err(RestoreError::Damaged { .. }) => 2,
                Err(_) => 3,
            }] += 1;
        }
        assert!(outcomes.iter().all(|count| *count >= 20), "an outcome is rare: {outcomes:?}");
    }

    proptest::proptest! {
        #![proptest_config(proptest::prelude::ProptestConfig::with_cases(2000))]

        /// Lost and reordered records either result in a working node or in an error.
        #[test]
        fn lost_and_reordered_records_never_cause_a_panic(
            picks in proptest::collection::vec(0..6_usize, 0..8),
        ) {
            let first = LogSlice::new(EntryId::ZERO, [(Term::new(1), founding())]).unwrap();
            let records = [
                Record::Identity(peer()),
                Record::HardState(hard(1).into()),
                Record::Append(first),
                Record::HardState(hard(2).into()),
                command(1, b"xy"),
                Record::Truncate(Index::new(1)),
            ];
            let records = picks.into_iter().map(|pick| records[pick].clone()).collect();
            let _ = Stored::decode(&write(1, true, records).encode()).map(starts);
        }
    }
}
