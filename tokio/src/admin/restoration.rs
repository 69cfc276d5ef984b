//! Creates the first server of a new group from a backup.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use hamok::backup::{FileReader, Image, Outline};
use hamok::operating::GroupId;

use super::archive;
use super::backup::Saved;
use super::error::{AdminError, FileFault, io_at};
use super::folder::{Locked, NewGroup, found};
use super::inspection::Scan;

/// A backup that is completely read and checked, and can become the first server of a new group.
///
/// What belonged to processes and connections [ends](Image::for_new_group). Restore a backup on one server
/// only: each restore creates another group.
#[derive(Debug)]
#[must_use = "nothing is written until `write` or `replace` is called"]
pub struct Restoration {
    saved: Saved,
    group: GroupId,
    image: Image,
}

impl Restoration {
    /// Reads a backup from a file.
    ///
    /// # Errors
    /// If it is truncated, damaged, of a later version, or not a backup.
    pub fn open(path: impl AsRef<Path>) -> Result<Self, AdminError> {
        Self::open_without(path, &[])
    }

    /// Like [`open`](Self::open), but leaves out the collections with these names. It still loads them once.
    ///
    /// # Errors
    /// Also [`AdminError::NoCollection`] if the backup lacks one of them.
    pub fn open_without(path: impl AsRef<Path>, collections: &[&str]) -> Result<Self, AdminError> {
        let path = path.as_ref();
        Self::read_without(File::open(path).map_err(io_at(path))?, collections).map_err(|error| {
            if let AdminError::File { fault, .. } = error { fault.at(path) } else { error }
        })
    }

    /// Reads a backup from a stream, up to its end.
    ///
    /// # Errors
    /// As for [`open`](Self::open).
    pub fn read(input: impl Read) -> Result<Self, AdminError> {
        Self::read_without(input, &[])
    }

    /// Like [`read`](Self::read), but leaves out the collections with these names.
    ///
    /// # Errors
    /// As for [`open_without`](Self::open_without).
    pub fn read_without(input: impl Read, collections: &[&str]) -> Result<Self, AdminError> {
        let (mut backup, taken) = archive::Reader::new(input)?;
        let mut scan = Scan(FileReader::new());
        let outline = scan.read_all(|| backup.block())?;
        let (group, image) = found(scan.into_stored(), collections)?;
        Ok(Self { saved: Saved { taken, outline }, group, image })
    }

    /// Describes the backup.
    #[must_use]
    pub fn backup(&self) -> &Saved {
        &self.saved
    }

    /// Writes the data folder, completely or not at all. After an interruption, call it again.
    ///
    /// # Errors
    /// If the folder is in use, cannot be written, or has data other than an unused restore of this backup.
    pub fn write(self, folder: impl AsRef<Path>) -> Result<NewGroup, AdminError> {
        self.install(folder.as_ref(), false)
    }

    /// Like [`write`](Self::write), but sets existing data aside under another name.
    ///
    /// # Errors
    /// If the folder is in use or cannot be written.
    pub fn replace(self, folder: impl AsRef<Path>) -> Result<NewGroup, AdminError> {
        self.install(folder.as_ref(), true)
    }

    fn install(self, path: &Path, replaces: bool) -> Result<NewGroup, AdminError> {
        let folder = Locked::create(path)?;
        // A recovered folder has not started either, but may have newer data.
        let is_repetition = |it: &Outline| it.starts == 0 && it.last == self.image.last();
        match if replaces { Ok(None) } else { folder.outline() } {
            Ok(found) if found.as_ref().is_none_or(is_repetition) => {}
            Err(error @ AdminError::File { fault: FileFault::Io(_), .. }) => return Err(error),
            Ok(_) | Err(_) => return Err(AdminError::FolderHasData(path.to_owned())),
        }
        folder.prepare(&self.image)?;
        let retired = folder.switch()?.into_iter().collect();
        Ok(NewGroup { group: self.group, folder: path.to_owned(), retired })
    }
}
