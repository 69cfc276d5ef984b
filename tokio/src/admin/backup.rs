//! Writes backups.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Take, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::SystemTime;

use hamok::backup::{FileReader, Image, Outline};
use tokio::sync::mpsc;
use tokio::task::unconstrained;

use super::archive::{self, BLOCK_BYTES, MAGIC, Origin, Taken, read_up_to};
use super::error::{AdminError, FileFault, io_at};
use super::inspection::{Scan, is_log, open};
use hamok_server::os::{inherit, rename, retry_while_held, sync_file, sync_folder};

/// A backup whose contents are fixed, but not written yet.
///
/// Write it soon: until then, its server keeps the former values of everything that changes.
#[derive(Debug)]
#[must_use = "nothing is written until `save` or `write_to` is called"]
pub struct Backup {
    pub(super) origin: Origin,
    pub(super) source: Source,
}

#[derive(Debug)]
pub(super) enum Source {
    Image(Box<Image>),
    Log(PathBuf, Take<File>),
    Server {
        pieces: mpsc::Receiver<Result<Vec<u8>, AdminError>>,
        /// Is set by each write. The connection resets it, and reports it to the server.
        has_progressed: Arc<AtomicBool>,
    },
}

/// Writes small parts, and calls a function with the size of each.
struct Observed<W, F> {
    output: W,
    on_write: F,
}

/// A write to a pipe only returns once the reader has made room for all of it.
const PART_BYTES: usize = 8 << 10;

/// The description of a complete backup.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Saved {
    /// How and when it was taken.
    pub taken: Taken,
    /// The group, the members, the last entry and the size of the data.
    pub outline: Outline,
}

impl Backup {
    /// Opens the data folder of a stopped or running server. Locks and writes nothing there.
    ///
    /// The disk stores no commit index, so the backup may end with changes that were never acknowledged.
    ///
    /// # Errors
    /// If the folder has no log that can be opened.
    pub fn of_folder(folder: impl AsRef<Path>) -> Result<Self, AdminError> {
        let (path, file) = open(folder.as_ref())?;
        if !is_log(&path) {
            return Err(io_at(&path)(ErrorKind::NotADirectory.into()));
        }
        Ok(Self { origin: Origin::Folder, source: Source::Log(path, file) })
    }

    /// Writes the backup to a file that only its owner can read. Blocks.
    ///
    /// The file gets its name once it is complete and durable. It replaces an earlier backup, and keeps its
    /// permissions. A new file is private.
    ///
    /// # Errors
    /// If the source is damaged or fails, if the file cannot be written, or if the name belongs to something
    /// other than a backup.
    pub fn save(self, path: impl AsRef<Path>) -> Result<Saved, AdminError> {
        self.save_with_progress(path, |_| {})
    }

    /// Like [`save`](Self::save), and calls `report` with the number of bytes that it has written so far.
    ///
    /// # Errors
    /// As for [`save`](Self::save).
    pub fn save_with_progress(
        self,
        path: impl AsRef<Path>,
        report: impl FnMut(u64),
    ) -> Result<Saved, AdminError> {
        let path = path.as_ref();
        if !is_replaceable(path).map_err(io_at(path))? {
            return Err(AdminError::WouldOverwrite(path.to_owned()));
        }
        let folder = path.with_file_name(".");
        let file =
            tempfile::Builder::new().prefix("hamok-").suffix(".partial").tempfile_in(&folder);
        let file = file.map_err(io_at(path))?;
        let saved = self.write(file.as_file(), report, io_at(path))?;
        let publish = || {
            inherit(file.as_file(), path);
            sync_file(file.as_file())?;

            let partial = file.into_temp_path().keep()?;
            if let Err(error) = retry_while_held(|| rename(&partial, path)) {
                let _ = fs::remove_file(&partial);
                return Err(error);
            }
            sync_folder(&folder)
        };
        publish().map(|()| saved).map_err(io_at(path))
    }

    /// Writes the backup to a stream, in bounded memory. Blocks.
    ///
    /// # Errors
    /// If the source is damaged or fails, or the stream does. A restore refuses the bytes written so far.
    pub fn write_to(self, output: impl Write) -> Result<Saved, AdminError> {
        self.write(output, |_| {}, |error| FileFault::Io(error).into())
    }

    fn write(
        self,
        output: impl Write,
        mut report: impl FnMut(u64),
        failed: impl Fn(io::Error) -> AdminError,
    ) -> Result<Saved, AdminError> {
        let unix_time = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs();
        let taken = Taken { origin: self.origin, unix_time };
        let path = if let Source::Log(path, _) = &self.source { Some(path.clone()) } else { None };
        let invalid = |fault| AdminError::File { path: path.clone(), fault };

        let has_progressed = match &self.source {
            Source::Server { has_progressed, .. } => Arc::clone(has_progressed),
            Source::Image(_) | Source::Log(..) => Arc::default(),
        };
        let mut total = 0;
        let on_write = |bytes: usize| {
            has_progressed.store(true, Ordering::Relaxed);
            total += bytes as u64;
            report(total);
        };

        let mut writer =
            archive::Writer::new(Observed { output, on_write }, taken).map_err(&failed)?;
        let mut scan = Scan(FileReader::without_data());
        self.source.for_each(|bytes| {
            scan.push(&bytes).map_err(invalid)?;
            writer.write(&bytes).map_err(&failed)
        })?;
        let outline = scan.finish().map_err(invalid)?;
        writer.finish().map_err(failed)?;
        Ok(Saved { taken, outline })
    }
}

impl Source {
    fn for_each(
        self,
        mut write: impl FnMut(Vec<u8>) -> Result<(), AdminError>,
    ) -> Result<(), AdminError> {
        match self {
            Self::Image(image) => image.frames().try_for_each(write),
            Self::Log(path, mut file) => loop {
                let bytes = read_up_to(&mut file, BLOCK_BYTES).map_err(io_at(&path))?;
                if bytes.is_empty() {
                    return Ok(());
                }
                write(bytes)?;
            },
            // Unlike `blocking_recv`, this also works within a task of tokio.
            Self::Server { mut pieces, .. } => {
                std::iter::from_fn(|| pollster::block_on(unconstrained(pieces.recv())))
                    .try_for_each(|piece| write(piece?))
            }
        }
    }
}

impl<W: Write, F: FnMut(usize)> Write for Observed<W, F> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.output.write(&bytes[..bytes.len().min(PART_BYTES)])?;
        (self.on_write)(written);
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.output.flush()
    }
}

/// Whether a name is free, or belongs to an empty file or a backup.
fn is_replaceable(path: &Path) -> io::Result<bool> {
    match fs::symlink_metadata(path) {
        Ok(found) => {
            Ok(found.is_file() && MAGIC.starts_with(&read_up_to(File::open(path)?, MAGIC.len())?))
        }
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(true),
        Err(error) => Err(error),
    }
}
