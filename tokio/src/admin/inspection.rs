//! Reads data folders and backups without changing them.

use std::fs::File;
use std::io::{ErrorKind, Read, Seek, Take};
use std::path::{Path, PathBuf};

use hamok::backup::{FileReader, Image, Outline};
use hamok::embedding::Stored;
use hamok::operating::EntryId;

use super::archive::{self, BLOCK_BYTES, MAGIC, Taken, read_up_to};
use super::error::{AdminError, FileFault, io_at};

/// What a data folder or a backup contains. Returned by [`inspect`].
#[derive(Debug)]
#[non_exhaustive]
pub struct Inspection {
    /// The file that was read.
    pub path: PathBuf,
    /// `None` unless the file is a backup.
    pub taken: Option<Taken>,
    /// The group, the members and the last entry.
    pub outline: Outline,
    /// The collections. `None` if the fault affects the snapshot.
    pub image: Option<Image>,
    /// What is wrong with the file. The other fields then describe the part before it.
    pub fault: Option<FileFault>,
}

/// Reads a data folder, a log that was set aside in one, or a backup. A server may use the folder meanwhile.
///
/// # Errors
/// If not even the start of the file can be read. Later damage is in [`Inspection::fault`].
pub fn inspect(path: impl AsRef<Path>) -> Result<Inspection, AdminError> {
    let (path, mut file) = open(path.as_ref())?;
    let start = read_up_to(file.get_ref(), MAGIC.len()).map_err(io_at(&path))?;
    file.get_mut().rewind().map_err(io_at(&path))?;
    let is_backup = start == MAGIC || !is_log(&path);
    examine(path.clone(), &mut file, is_backup).map_err(|fault| fault.at(&path))
}

/// Reads a backup from a stream, up to its end. [`Inspection::path`] is `-`.
///
/// # Errors
/// As for [`inspect`].
pub fn inspect_stream(mut input: impl Read) -> Result<Inspection, AdminError> {
    Ok(examine("-".into(), &mut input, true)?)
}

fn examine(path: PathBuf, input: &mut dyn Read, is_backup: bool) -> Result<Inspection, FileFault> {
    let mut scan = Scan(FileReader::new());
    let (taken, result) = if is_backup {
        let (mut backup, taken) = archive::Reader::new(input)?;
        (Some(taken), scan.read_all(|| backup.block()))
    } else {
        (None, scan.read_log(input))
    };
    let outline = scan.0.outline();
    let (image, fault) = match Image::of_stored(scan.into_stored()) {
        Ok(image) => (Some(image), result.err()),
        Err(error) => (None, result.err().or(Some(FileFault::Unusable(error)))),
    };
    Ok(Inspection { path, taken, outline, image, fault })
}

/// Checks the bytes of a log.
pub(super) struct Scan(pub(super) FileReader);

impl Scan {
    pub(super) fn push(&mut self, bytes: &[u8]) -> Result<(), FileFault> {
        self.0.push(bytes).map_err(|error| {
            let offset = self.0.outline().valid_bytes;
            // A file such as `log.gz` has the name of a log.
            let compressed = archive::compression(bytes).filter(|_| offset == 0);
            compressed.unwrap_or_else(|| FileFault::of_log(error, offset))
        })
    }

    pub(super) fn finish(&self) -> Result<Outline, FileFault> {
        let outline = self.0.outline();
        self.0.check_end().map_err(|error| FileFault::of_log(error, outline.valid_bytes))?;
        if outline.last == EntryId::ZERO { Err(FileFault::Empty) } else { Ok(outline) }
    }

    /// Reads pieces until one is empty.
    pub(super) fn read_all(
        &mut self,
        mut next: impl FnMut() -> Result<Vec<u8>, FileFault>,
    ) -> Result<Outline, FileFault> {
        loop {
            match next()?.as_slice() {
                [] => return self.finish(),
                bytes => self.push(bytes)?,
            }
        }
    }

    pub(super) fn read_log(&mut self, mut log: impl Read) -> Result<Outline, FileFault> {
        self.read_all(|| Ok(read_up_to(&mut log, BLOCK_BYTES)?))
    }

    pub(super) fn into_stored(self) -> Stored {
        self.0.into_stored().expect("this reader keeps the data")
    }
}

/// Opens a file, or the log of a folder, up to its current end.
///
/// A server only appends to its log, or renames another file over it. So these bytes are what a crash at this
/// moment could leave.
pub(super) fn open(path: &Path) -> Result<(PathBuf, Take<File>), AdminError> {
    let name = if path.is_dir() { path.join(LOG) } else { path.to_owned() };
    let file = File::open(&name).map_err(|error| {
        let is_empty = error.kind() == ErrorKind::NotFound && path.is_dir();
        if is_empty { FileFault::Empty.at(path) } else { io_at(&name)(error) }
    })?;
    let length = file.metadata().map_err(io_at(&name))?.len();
    Ok((name, file.take(length)))
}

pub(super) fn is_log(path: &Path) -> bool {
    path.file_stem().is_some_and(|stem| stem == LOG)
}

pub(super) const LOG: &str = "log";
