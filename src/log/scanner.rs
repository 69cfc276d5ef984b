//! Finds the records of a file, and decides whether a crash can have left the bytes after them.
//!
//! A crash loses any sectors of the appends that no sync has covered: the file ends early, or has zeros in their
//! place. Such zeros are a *gap*. File systems write pages in any order, so complete frames can follow it.
//!
//! The records end at the first invalid frame. The rest of the file is ignored if both of these hold:
//!
//! 1. Each invalid frame is cut off by the end of the file, or has a sector of zeros. In the body of an unmarked
//!    frame, zeros only count if they continue to the end of the file.
//! 2. Each later frame is marked as sharing its sync with the frame before it. Any other frame shows, or does not
//!    rule out, that the invalid one was confirmed.
//!
//! Everything else is damage. After a lost header, the next one is found by its checksum. So a value that itself
//! contains frames can make a gap count as damage.

use alloc::vec::Vec;

use super::file_format::{Frame, HEADER, Header, Record, SECTOR, ZeroedPart};
use super::restore_error::RestoreError;

/// Reads a file in pieces. It reports damage as soon as no further bytes can explain it, so the file may end after
/// any piece.
#[derive(Debug, Default)]
pub(super) struct Scanner {
    buffer: Vec<u8>,
    /// The offset of the buffer in the file. Always a sector boundary.
    start: u64,
    /// The offset in the buffer of the first byte that is not checked.
    next: usize,
    /// The number of valid records.
    records: u64,
    /// The size of their frames.
    valid_bytes: u64,
    /// The offset after the last byte that is not zero.
    data_end: u64,
    /// Whether the next frame has lost a sector, unless further bytes change that.
    ends_with_zeros: bool,
    /// `None` until a frame has lost a sector.
    rest: Option<Rest>,
}

/// The part of a file after its valid records.
#[derive(Clone, Copy, Debug)]
struct Rest {
    /// The offset after the lost sector.
    zeros_end: u64,
    expected: Expected,
}

/// What the next bytes after a lost sector must be.
#[derive(Clone, Copy, Debug)]
enum Expected {
    Frame,
    /// Parts of frames whose headers are lost, up to the next header.
    Anything,
    OnlyZeros,
}

/// A record does not match the records before it.
pub(super) struct OutOfOrder;

impl Scanner {
    /// Reads the next bytes of the file, and passes each complete record to `apply`.
    pub(super) fn push(
        &mut self,
        bytes: &[u8],
        apply: &mut dyn FnMut(&Record) -> Result<(), OutOfOrder>,
    ) -> Result<(), RestoreError> {
        self.add_to_buffer(bytes);
        self.ends_with_zeros = false;

        while self.rest.is_none() {
            match Frame::read(&self.buffer, self.next) {
                Frame::Complete { record, end } => {
                    apply(&record).map_err(|OutOfOrder| self.misplaced(&record))?;
                    self.records += 1;
                    self.valid_bytes = self.start + end as u64;
                    self.next = end;
                }
                Frame::End => return Ok(()),
                Frame::EndsWithZeros => {
                    self.ends_with_zeros = true;
                    return Ok(());
                }
                Frame::Zeroed { part, sector_end } => {
                    let expected = self.skip(&part, sector_end);
                    self.rest = Some(Rest { zeros_end: self.start + sector_end as u64, expected });
                }
                Frame::Damaged => return Err(self.damage()),
                Frame::Unsupported { kind } => {
                    return Err(RestoreError::Version { offset: self.valid_bytes, found: kind });
                }
            }
        }

        self.check_rest()
    }

    pub(super) fn valid_bytes(&self) -> u64 {
        self.valid_bytes
    }

    /// Whether the records end at a lost sector.
    pub(super) fn has_gap(&self) -> bool {
        self.rest.is_some() || self.ends_with_zeros
    }

    fn add_to_buffer(&mut self, bytes: &[u8]) {
        let checked = self.next - self.next % SECTOR;
        self.buffer.drain(..checked);
        self.start += checked as u64;
        self.next -= checked;

        if let Some(last) = bytes.iter().rposition(|&byte| byte != 0) {
            self.data_end = self.start + (self.buffer.len() + last + 1) as u64;
        }
        self.buffer.extend_from_slice(bytes);
    }

    /// Checks the buffered bytes after the first lost sector.
    fn check_rest(&mut self) -> Result<(), RestoreError> {
        while let Some(rest) = self.rest {
            let next = match rest.expected {
                Expected::Frame => self.skip_unsynced_frame()?,
                Expected::Anything => self.skip_to_header(),
                Expected::OnlyZeros if self.data_end > rest.zeros_end => return Err(self.damage()),
                Expected::OnlyZeros => {
                    self.next = self.buffer.len();
                    None
                }
            };

            let Some(expected) = next else { break };
            self.rest = Some(Rest { expected, ..rest });
        }
        Ok(())
    }

    /// Returns what must follow the next frame, or `None` if that frame needs more bytes.
    fn skip_unsynced_frame(&mut self) -> Result<Option<Expected>, RestoreError> {
        let header = Header::at_start_of(&self.buffer[self.next..]);
        if header.is_some_and(|header| !header.shares_sync()) {
            return Err(self.damage());
        }

        match Frame::read(&self.buffer, self.next) {
            Frame::Complete { end, .. } => {
                self.next = end;
                Ok(Some(Expected::Frame))
            }
            Frame::End | Frame::EndsWithZeros => Ok(None),
            Frame::Zeroed { part, sector_end } => Ok(Some(self.skip(&part, sector_end))),
            Frame::Damaged | Frame::Unsupported { .. } => Err(self.damage()),
        }
    }

    /// Returns `None` if the buffer has no further header.
    fn skip_to_header(&mut self) -> Option<Expected> {
        while self.next + HEADER <= self.buffer.len() {
            if Header::at_start_of(&self.buffer[self.next..]).is_some() {
                return Some(Expected::Frame);
            }
            self.next += 1;
        }
        None
    }

    /// Skips a frame that has lost a sector. Returns what must follow it.
    fn skip(&mut self, part: &ZeroedPart, sector_end: usize) -> Expected {
        match *part {
            // A file begins with an image, which is durable before it gets its name.
            ZeroedPart::Header if self.records == 0 => Expected::OnlyZeros,
            ZeroedPart::Header => {
                self.next = sector_end;
                Expected::Anything
            }
            ZeroedPart::MarkedBody { end } => {
                self.next = end;
                Expected::Frame
            }
            ZeroedPart::UnmarkedBody => Expected::OnlyZeros,
        }
    }

    fn misplaced(&self, record: &Record) -> RestoreError {
        // Only an image has this record, as its first one.
        if let Record::Identity(_) = record {
            return RestoreError::AppendedImage { offset: self.valid_bytes };
        }
        RestoreError::OutOfOrder { record: self.records }
    }

    fn damage(&self) -> RestoreError {
        RestoreError::Damaged { offset: self.valid_bytes }
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;
    use crate::log::file_format::{Preceding, frame, marked_frame};
    use crate::types::Bytes;

    /// A file, and the ends of its frames.
    struct File {
        bytes: Vec<u8>,
        ends: Vec<usize>,
    }

    #[derive(Debug, PartialEq)]
    struct Outcome {
        valid_bytes: usize,
        has_gap: bool,
    }

    impl File {
        /// Returns an image of this size.
        fn new(size: usize) -> Self {
            let mut file = Self { bytes: Vec::new(), ends: Vec::new() };
            file.add(None, &vec![0xee; size - 17]);
            assert_eq!(file.bytes.len(), size);
            file
        }

        fn add(&mut self, mark: Option<Preceding>, value: &[u8]) {
            let record = Record::SnapshotChunk(Bytes::copy_from(value));
            match mark {
                Some(preceding) => marked_frame(&record, preceding, &mut self.bytes),
                None => self.bytes = frame(&record, core::mem::take(&mut self.bytes)),
            }
            self.ends.push(self.bytes.len());
        }

        /// Adds three frames that share a sync. One has only zeros.
        fn add_batch(&mut self) {
            self.add(Some(Preceding::Synced), &[0xee; 700]);
            self.add(Some(Preceding::Unsynced), &[0; 1100]);
            self.add(Some(Preceding::Unsynced), &[0xee; 600]);
        }

        /// Returns the end of the last frame that `changed` has left intact, with all before it.
        fn intact(&self, changed: &[u8]) -> usize {
            let is_intact = |end: &usize| changed.get(..*end) == Some(&self.bytes[..*end]);
            self.ends.iter().copied().rfind(is_intact).unwrap_or(0)
        }
    }

    /// Scans the bytes as a whole and in pieces, with the same result.
    fn scan(bytes: &[u8]) -> Result<Outcome, RestoreError> {
        let [whole, in_pieces] = [usize::MAX, 101].map(|size| {
            let mut scanner = Scanner::default();
            for piece in bytes.chunks(size) {
                scanner.push(piece, &mut |_| Ok(()))?;
            }
            Ok(Outcome { valid_bytes: scanner.valid_bytes as usize, has_gap: scanner.has_gap() })
        });
        assert_eq!(whole, in_pieces);
        whole
    }

    fn damaged(offset: usize) -> Result<Outcome, RestoreError> {
        Err(RestoreError::Damaged { offset: offset as u64 })
    }

    /// Sizes of images, after which a header begins at a sector boundary or at each place before it.
    fn image_sizes() -> impl Iterator<Item = usize> {
        (SECTOR - HEADER..=SECTOR).chain([300])
    }

    #[test]
    fn the_format_of_marked_frames_is_stable() {
        for (preceding, value, header, length) in [
            (Preceding::Synced, &[0xee; 300], "062f0100007ed78fe65aba69a3", 317),
            (Preceding::Unsynced, &[0xee; 300], "072f0100000ce4e3f9cfe59903", 317),
            (Preceding::Synced, &[0; 300], "0e3201000054ce5d8f85d68ede", 320),
            (Preceding::Unsynced, &[0; 300], "0f320100009666d5f4ce906c15", 320),
        ] {
            let record = Record::SnapshotChunk(Bytes::copy_from(value));
            let mut bytes = Vec::new();
            marked_frame(&record, preceding, &mut bytes);

            assert_eq!((hex::encode(&bytes[..HEADER]).as_str(), bytes.len()), (header, length));
            let read = Frame::read(&bytes, 0);
            assert!(matches!(read, Frame::Complete { record: read, .. } if read == record));
        }
    }

    #[test]
    fn any_sectors_after_the_last_sync_may_be_lost() {
        let mut gaps = 0;
        for synced in image_sizes() {
            let mut file = File::new(synced);
            file.add_batch();

            for lost in 0..1_u32 << file.bytes.len().div_ceil(SECTOR) {
                let mut bytes = file.bytes.clone();
                for (offset, byte) in bytes.iter_mut().enumerate().skip(synced) {
                    if lost & (1 << (offset / SECTOR)) != 0 {
                        *byte = 0;
                    }
                }

                for kept in [&bytes[..], &bytes[..2000]] {
                    let outcome = scan(kept).expect("a crash can leave this");
                    assert_eq!(outcome.valid_bytes, file.intact(kept), "{synced}, {lost:b}");
                    gaps += u32::from(outcome.has_gap);
                }
            }
        }
        assert!(gaps > 1000, "{gaps}");
    }

    #[test]
    fn zeros_up_to_the_end_are_a_gap_and_a_missing_end_is_none() {
        let mut file = File::new(300);
        file.add_batch();
        let last_sector = file.bytes.len() / SECTOR * SECTOR;

        for start in [300, SECTOR, last_sector] {
            let mut bytes = file.bytes.clone();
            bytes[start..].fill(0);
            let valid_bytes = file.intact(&bytes);
            assert_eq!(scan(&bytes), Ok(Outcome { valid_bytes, has_gap: true }));
            assert_eq!(scan(&bytes[..start]), Ok(Outcome { valid_bytes, has_gap: false }));
        }
    }

    #[test]
    fn a_sector_may_end_with_an_earlier_append_of_the_same_sync() {
        let mut file = File::new(300);
        file.add_batch();
        let first = file.ends[1];
        file.bytes[first..first.next_multiple_of(SECTOR)].fill(0);

        assert_eq!(scan(&file.bytes), Ok(Outcome { valid_bytes: first, has_gap: true }));
    }

    #[test]
    fn a_lost_sector_before_a_later_sync_is_damage() {
        for later in [Some(Preceding::Synced), None] {
            let mut file = File::new(300);
            file.add_batch();
            let synced = file.bytes.len();
            file.add(later, &[0xee; 600]);

            for sector in 0..synced / SECTOR {
                let mut bytes = file.bytes.clone();
                bytes[sector * SECTOR..][..SECTOR].fill(0);
                assert_eq!(scan(&bytes), damaged(file.intact(&bytes)), "{sector}");

                // The header is enough.
                assert_eq!(scan(&bytes[..synced + HEADER]), damaged(file.intact(&bytes)));
            }
        }
    }

    #[test]
    fn a_flipped_bit_is_damage_also_between_zeros() {
        let mut value = [0; 1500];
        value[700] = 1;

        for mark in [Some(Preceding::Synced), Some(Preceding::Unsynced), None] {
            for synced in [SECTOR - 1, 300] {
                let mut file = File::new(synced);
                file.add(mark, &value);

                for offset in synced..file.bytes.len() {
                    let mut bytes = file.bytes.clone();
                    bytes[offset] ^= 1 << (bytes[offset].trailing_zeros() % 8);
                    assert_eq!(scan(&bytes), damaged(synced), "{mark:?}, {offset}");
                }
            }
        }
    }

    #[test]
    fn a_flipped_bit_after_a_gap_is_damage() {
        let mut file = File::new(300);
        file.add_batch();
        file.bytes[300..SECTOR].fill(0);
        assert_eq!(scan(&file.bytes), Ok(Outcome { valid_bytes: 300, has_gap: true }));

        for offset in [file.ends[1] + 500, file.ends[2] + 2, file.bytes.len() - 1] {
            let mut bytes = file.bytes.clone();
            bytes[offset] ^= 1;
            assert_eq!(scan(&bytes), damaged(300), "{offset}");
        }
    }

    #[test]
    fn without_marks_a_gap_must_cover_the_last_header() {
        let mut file = File::new(300);
        file.add(None, &[0xee; 2000]);
        let with_zeros = |file: &File, start: usize| {
            let mut bytes = file.bytes.clone();
            bytes[start..(start + 1).next_multiple_of(SECTOR)].fill(0);
            scan(&bytes)
        };

        assert_eq!(with_zeros(&file, 300), Ok(Outcome { valid_bytes: 300, has_gap: true }));
        assert_eq!(with_zeros(&file, 1024), damaged(300));
        assert_eq!(with_zeros(&file, 0), damaged(0));

        file.add(None, b"confirmed later, or not at all");
        assert_eq!(with_zeros(&file, 300), damaged(300));
    }

    #[test]
    fn the_rest_of_a_file_is_not_kept_in_memory() {
        for (zeros_from, later) in [(300, 0), (300, b'x'), (1024, 0)] {
            let mut file = File::new(300);
            file.add(None, &[0xee; 2000]);
            file.bytes[zeros_from..].fill(0);
            file.bytes.resize(5 * SECTOR, 0);
            file.bytes.resize(100_000, later);

            let mut scanner = Scanner::default();
            for piece in file.bytes.chunks(1000) {
                assert_eq!(scanner.push(piece, &mut |_| Ok(())), Ok(()));
                assert!(scanner.buffer.len() <= 3000, "{}", scanner.buffer.len());
            }
            assert!(scanner.has_gap());
        }
    }
}
