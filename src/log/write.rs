//! Writes that a node requests.

use alloc::vec::Vec;
use core::fmt;

use super::file_format::{Preceding, Record, frame, marked_frame};
use crate::types::{List, WriteId};

/// A write to the file of a node.
///
/// With `std`, pass it to `hamok_server::os::LogFile`, which obeys all the following rules.
///
/// # Your own file code
///
/// **Perform the writes in order. Pass [`Input::Persisted`](crate::embedding::Input::Persisted) only when this write and all earlier
/// ones are durable.** Otherwise a power cut loses acknowledged changes, although every test with `kill -9` passes.
/// [The simulator](crate::manual::bare_core#test-your-adapter) tests your code against these rules:
///
/// 1. **Lock the folder** before you use any other file, and keep the lock until the process ends. If you have created the
///    folder, sync the folders above it.
/// 2. **At the start**, pass the file to [`Stored::decode`](crate::embedding::Stored::decode) and
///    [`Node::restore`](crate::Node::restore). Call `Node::new` only if the file does not exist. Decoding ignores whatever a
///    [power cut](crate::manual::guarantees#power-cuts) leaves of the last appends, and reports any other damage.
/// 3. **Encode** each write with [`encode_append`](Write::encode_append).
/// 4. **Append** a write unless it [`starts_file`](Write::starts_file), and sync the file.
/// 5. **Replace** the file otherwise, since that write is a complete image: write it to a new file, sync that, rename it
///    over the old one, and sync the folder. Append to the new file from then on. A handle of the old one leads to a file
///    without a name.
/// 6. **After any error**, confirm no further write, and do not repeat a failed sync: it may succeed although the bytes are
///    lost. End the process, or pass [`Input::PersistFailed`](crate::embedding::Input::PersistFailed). Restart the node from its file
///    when the disk works again.
///
/// An image can be large. [`into_frames`](Write::into_frames) encodes it in small parts, and
/// [`to_append`](Write::to_append) lets later writes continue meanwhile.
///
/// Windows cannot open a folder as a file, a virus scanner can block a rename, and `fs::rename` does not write the rename
/// through to the disk. So use `sync_folder` of `hamok_server::os`, and call its `rename` within `retry_while_held`.
#[derive(Clone, Debug, PartialEq)]
pub struct Write {
    pub(crate) id: WriteId,
    pub(crate) starts_file: bool,
    pub(crate) records: List<Record>,
    /// The new records of an image that otherwise only makes the file smaller.
    pub(crate) appended: Option<Vec<Record>>,
}

impl Write {
    /// Returns the id for [`Input::Persisted`](crate::embedding::Input::Persisted). It also confirms all
    /// earlier writes.
    #[must_use]
    pub fn id(&self) -> WriteId {
        self.id
    }

    /// Whether the write replaces the file instead of being appended to it.
    #[must_use]
    pub fn starts_file(&self) -> bool {
        self.starts_file
    }

    /// Returns a write with the same id that can be appended instead, if this image only makes the
    /// file smaller.
    ///
    /// Append it, sync it, and confirm it. Then replace the file in the background: write the image to
    /// a new file, append what was appended to the old one since, sync the new file, and rename it.
    /// If this is never completed, the file only remains longer.
    #[must_use]
    pub fn to_append(&self) -> Option<Self> {
        let records = self.appended.clone()?.into();
        Some(Self { starts_file: false, records, appended: None, ..*self })
    }

    /// Returns every incomplete form in which a crash may leave the write. It is meant for
    /// simulators.
    ///
    /// There are none for an image, because renaming a file is atomic.
    pub fn torn(&self) -> impl Iterator<Item = Self> + '_ {
        let count = if self.starts_file { 0 } else { self.records.len() };
        (1..count).map(|kept| Self {
            records: self.records[..kept].into(),
            appended: None,
            ..*self
        })
    }

    /// Adds the encoding of an append or an image to the end of `buffer`. It records whether the file was synced before.
    ///
    /// A power cut can leave a *gap*: the file system has written a later page of the last appends, but not an
    /// earlier one. [`Stored::decode`](crate::embedding::Stored::decode) ignores the file from a gap on, unless a later append
    /// shows that the gap was synced. In a log without these marks, `decode` accepts a gap only if the gap reaches the end
    /// of the file, or covers the header of the last record. It reports any other gap as damage.
    ///
    /// Pass [`Preceding::Synced`] for the first append after each sync, and [`Preceding::Unsynced`] for the others.
    /// A disk that zeroes a sector of the last confirmed appends looks like a power cut, and loses them.
    ///
    /// Images have no marks.
    pub fn encode_append(&self, mut preceding: Preceding, buffer: &mut Vec<u8>) {
        if self.starts_file {
            return self.encode_unmarked(buffer);
        }

        for record in &self.records {
            marked_frame(record, preceding, buffer);
            preceding = Preceding::Unsynced;
        }
    }

    /// Encodes the write in several buffers, to be written one after the other.
    ///
    /// Use this to save memory: an image is as large as the replicated state.
    pub fn into_frames(self) -> impl Iterator<Item = Vec<u8>> + Send {
        self.records.into_iter().map(|record| frame(&record, Vec::new()))
    }

    pub(super) fn encode_unmarked(&self, buffer: &mut Vec<u8>) {
        let bytes = core::mem::take(buffer);
        *buffer = self.records.iter().fold(bytes, |bytes, record| frame(record, bytes));
    }
}

impl fmt::Display for Write {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.id)?;
        if self.starts_file {
            f.write_str(" new file")?;
        }
        for record in &self.records {
            write!(f, "; {record}")?;
        }
        Ok(())
    }
}
