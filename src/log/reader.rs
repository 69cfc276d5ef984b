//! Reads the file of a node in pieces.

use alloc::vec::Vec;

use super::entries::{Entry, Payload};
use super::file_format::{Frame, Record, SECTOR};
use super::restore_error::RestoreError;
use super::stored::Stored;
use crate::types::{Configuration, EntryId, GroupId, Index, Peer};

/// Reads the file of a node in pieces of any size, by the rules of [`Stored::decode`].
#[derive(Debug, Default)]
pub struct FileReader {
    /// Without data, it has no chunks, and only these entries: the configurations, the first of each
    /// term, and the last.
    stored: Stored,
    drops_data: bool,
    buffer: Vec<u8>,
    /// The offset of the buffer in the file. Always a sector boundary.
    start: u64,
    /// The offset of the next frame in the buffer.
    next: usize,
    records: u64,
    /// Whether the next frame ends with zeros. Only zeros may follow, and they are not kept.
    is_interrupted: bool,
}

/// What the file of a node contains, without the collections.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Outline {
    /// The node to which the file belongs.
    pub peer: Option<Peer>,
    /// Its group.
    pub group: Option<GroupId>,
    /// How often the node has started with this data.
    pub starts: u32,
    /// The last entry, which may not be committed.
    pub last: EntryId,
    /// The latest members and versions.
    pub configuration: Configuration,
    /// The size of the valid frames at the start of the file.
    pub valid_bytes: u64,
}

impl FileReader {
    /// Creates a reader that keeps everything, for [`into_stored`](Self::into_stored).
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Creates a reader that only checks the file. Its memory does not grow with the data.
    #[must_use]
    pub fn without_data() -> Self {
        Self { drops_data: true, ..Self::default() }
    }

    /// Reads the next bytes of the file.
    ///
    /// # Errors
    /// If the file is damaged or of an unsupported version. The reader keeps the frames before that.
    pub fn push(&mut self, bytes: &[u8]) -> Result<(), RestoreError> {
        if self.is_interrupted {
            let damaged = RestoreError::Damaged { offset: self.start + self.next as u64 };
            return if bytes.iter().all(|&byte| byte == 0) { Ok(()) } else { Err(damaged) };
        }
        let used = self.next - self.next % SECTOR;
        self.buffer.drain(..used);
        (self.start, self.next) = (self.start + used as u64, self.next - used);
        self.buffer.extend_from_slice(bytes);
        loop {
            let offset = self.start + self.next as u64;
            match Frame::read(&self.buffer, self.next) {
                Ok(Frame::End) => return Ok(()),
                Ok(Frame::Zeros) => {
                    self.is_interrupted = true;
                    return Ok(());
                }
                Ok(Frame::Complete { record, end }) => {
                    self.apply(&record).ok_or(RestoreError::OutOfOrder { record: self.records })?;
                    (self.next, self.records) = (end, self.records + 1);
                }
                Err(RestoreError::Version { found, .. }) => {
                    return Err(RestoreError::Version { offset, found });
                }
                Err(_) => return Err(RestoreError::Damaged { offset }),
            }
        }
    }

    /// Checks that the file may end here.
    ///
    /// # Errors
    /// If no node could start from it.
    pub fn check_end(&self) -> Result<(), RestoreError> {
        self.stored.validate()
    }

    /// Describes the frames that were read.
    #[must_use]
    pub fn outline(&self) -> Outline {
        Outline {
            peer: self.stored.peer(),
            group: self.stored.group(),
            starts: self.stored.life().number(),
            last: self.stored.last(),
            configuration: self.stored.latest_configuration(),
            valid_bytes: self.start + self.next as u64,
        }
    }

    /// Returns the frames that were read, or `None` for a reader [without data](Self::without_data).
    #[must_use]
    pub fn into_stored(self) -> Option<Stored> {
        (!self.drops_data).then_some(self.stored)
    }

    fn apply(&mut self, record: &Record) -> Option<()> {
        let before = self.stored.entries.len();
        self.stored.apply_record(record).ok()?;
        if !self.drops_data {
            return Some(());
        }
        self.stored.drop_incomplete_chunks();
        if let Record::Truncate(kept) = record {
            self.truncate(*kept);
        } else {
            self.thin_out(before.saturating_sub(1));
        }
        Some(())
    }

    /// `Stored` truncates by position, which removes too little where entries are left out.
    fn truncate(&mut self, kept: Index) {
        self.stored.entries.retain(|entry| entry.id.index <= kept);
        let last = self.stored.last();
        if last.index < kept {
            let id = EntryId::new(kept, last.term);
            self.stored.entries.push(Entry { id, payload: Payload::Noop });
        }
    }

    fn thin_out(&mut self, from: usize) {
        let last = self.stored.last();
        for entry in self.stored.entries.split_off(from) {
            if entry.configuration().is_some() {
                self.stored.entries.push(entry);
            } else if entry.id == last || entry.id.term != self.stored.last().term {
                self.stored.entries.push(Entry { id: entry.id, payload: Payload::Noop });
            }
        }
    }
}
