//! Reads the file of a node in pieces.

use super::entries::{Entry, Payload};
use super::file_format::Record;
use super::restore_error::RestoreError;
use super::scanner::{OutOfOrder, Scanner};
use super::stored::Stored;
use crate::types::{Configuration, EntryId, GroupId, Index, Peer};

/// Reads the file of a node in pieces of any size, by the rules of [`Stored::decode`].
#[derive(Debug, Default)]
pub struct FileReader {
    /// Without data, it has no chunks, and only these entries: the configurations, the first of each
    /// term, and the last.
    stored: Stored,
    drops_data: bool,
    scanner: Scanner,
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
    /// Whether the valid frames end at a sector of zeros, as after a power cut.
    /// See [`Write::encode_append`](crate::embedding::Write::encode_append).
    pub has_gap: bool,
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
        let Self { stored, drops_data, scanner } = self;
        if *drops_data {
            scanner.push(bytes, &mut |record| apply_without_data(stored, record))
        } else {
            scanner.push(bytes, &mut |record| stored.apply_record(record))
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
            valid_bytes: self.scanner.valid_bytes(),
            has_gap: self.scanner.has_gap(),
        }
    }

    /// Returns the frames that were read, or `None` for a reader [without data](Self::without_data).
    #[must_use]
    pub fn into_stored(self) -> Option<Stored> {
        (!self.drops_data).then_some(self.stored)
    }
}

fn apply_without_data(stored: &mut Stored, record: &Record) -> Result<(), OutOfOrder> {
    let before = stored.entries.len();
    stored.apply_record(record)?;

    stored.drop_incomplete_chunks();
    if let Record::Truncate(kept) = record {
        truncate(stored, *kept);
    } else {
        thin_out(stored, before.saturating_sub(1));
    }
    Ok(())
}

/// `Stored` truncates by position, which removes too little where entries are left out.
fn truncate(stored: &mut Stored, kept: Index) {
    stored.entries.retain(|entry| entry.id.index <= kept);
    let last = stored.last();
    if last.index < kept {
        let id = EntryId::new(kept, last.term);
        stored.entries.push(Entry { id, payload: Payload::Noop });
    }
}

fn thin_out(stored: &mut Stored, from: usize) {
    let last = stored.last();
    for entry in stored.entries.split_off(from) {
        if entry.configuration().is_some() {
            stored.entries.push(entry);
        } else if entry.id == last || entry.id.term != stored.last().term {
            stored.entries.push(Entry { id: entry.id, payload: Payload::Noop });
        }
    }
}
