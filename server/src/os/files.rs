//! Performs file operations with the standard library.

use std::fs;
use std::io::{self, ErrorKind, Read as _, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};
use std::thread;

use hamok::internal::SortedMap;

use super::access::{create_folder, explain, inherit, open_lock, private};
use super::names::{recognize_held, recognize_held_name, rename};
use super::sync::{sync_data, sync_file};
use crate::disk::{File, Operation, Reply};

/// The open files of a data folder.
#[derive(Debug, Default)]
pub(super) struct Handles {
    path: PathBuf,
    files: SortedMap<File, fs::File>,
    /// `None` on systems that cannot sync a folder.
    folder: Option<fs::File>,
    /// The operating system unlocks it when the process ends, however it ends. Windows may do so late (`LockFileEx`).
    lock: Option<fs::File>,
    #[cfg(target_os = "linux")]
    reserve: super::reserve::Reserve,
    #[cfg(target_os = "linux")]
    disposal: super::disposal::Disposal,
}

impl Handles {
    pub(super) fn new(path: PathBuf) -> Self {
        Self { path, ..Self::default() }
    }

    pub(super) fn perform(&mut self, operation: &Operation) -> io::Result<Reply> {
        self.attempt(operation).map_err(|error| {
            let name =
                if let Operation::Read { file, .. } = operation { file.name() } else { "lock" };
            explain(recognize_held(error), &self.path.join(name))
        })
    }

    fn attempt(&mut self, operation: &Operation) -> io::Result<Reply> {
        match *operation {
            Operation::CreateFolder => {
                create_folder(&self.path)?;
                self.path = fs::canonicalize(&self.path)?;
                return Ok(Reply::Path(self.path.clone()));
            }
            Operation::Lock => {
                let lock = open_lock(&self.path)?;
                lock.try_lock()?;
                self.lock = Some(lock);
                self.folder = cfg!(unix).then(|| fs::File::open(&self.path)).transpose()?;
            }
            Operation::Open(file) => {
                if count_links(&self.path_of(file))? > 1 {
                    return Err(ErrorKind::PermissionDenied.into());
                }
                self.open(file)?;
            }
            Operation::Create(file) => self.create(file)?,
            Operation::Read { file, offset, length } => {
                return self.read(file, offset, length).map(Reply::Bytes);
            }
            Operation::WriteAt { file, offset, ref bytes } => self.write(file, offset, bytes)?,
            Operation::Truncate { file, length } => self.handle(file)?.set_len(length)?,
            Operation::Sync(file) => self.sync(file)?,
            Operation::Close(file) => drop(self.files.remove(&file)),
            Operation::Rename { from, to } => self.rename(from, to)?,
            Operation::Remove(file) => {
                self.files.remove(&file);
                fs::remove_file(self.path_of(file)).map_err(recognize_held_name)?;
            }
            Operation::SyncFolder => {
                self.folder.as_ref().map_or(Ok(()), sync_file)?;
                #[cfg(target_os = "linux")]
                self.disposal.on_folder_synced();
            }
            Operation::SyncParents => sync_parents(&self.path)?,
            Operation::Wait(time) => thread::sleep(time),
            Operation::Unlock => {
                self.files.clear();
                self.folder = None;
                #[cfg(target_os = "linux")]
                drop(std::mem::take(&mut self.disposal));
                // Closing is not enough while another thread starts a process, which inherits it.
                if let Some(lock) = self.lock.take() {
                    lock.unlock()?;
                }
            }
        }
        Ok(Reply::Done)
    }

    fn path_of(&self, file: File) -> PathBuf {
        self.path.join(file.name())
    }

    fn open(&mut self, file: File) -> io::Result<()> {
        self.files.insert(file, private().open(self.path_of(file))?);
        Ok(())
    }

    /// Returns the handle of an open file. It opens the file again if a failed rename has closed it.
    fn handle(&mut self, file: File) -> io::Result<&fs::File> {
        if !self.files.contains_key(&file) {
            self.open(file)?;
        }
        Ok(&self.files[&file])
    }

    fn read(&self, file: File, offset: u64, length: usize) -> io::Result<Vec<u8>> {
        // A log that was opened again could not be freed in steps.
        #[cfg(target_os = "linux")]
        if file == File::Log
            && self.disposal.watches_log()
            && let Some(log) = self.files.get(&file)
        {
            return read_at(log, offset, length);
        }
        read_at(&fs::File::open(self.path_of(file))?, offset, length)
    }

    fn write(&mut self, file: File, offset: u64, bytes: &[u8]) -> io::Result<()> {
        #[cfg(target_os = "linux")]
        if let Some(handle) = self.files.get(&file) {
            self.reserve.before_write(file, handle, offset..offset + bytes.len() as u64);
        }

        write_all_at(self.handle(file)?, bytes, offset)?;
        // Not during a replacement, which reads the latest records.
        #[cfg(target_os = "linux")]
        if file == File::Log && !self.files.contains_key(&File::NewLog) {
            release_cache(&self.files[&file], offset, bytes.len());
            self.disposal.on_appended(bytes.len());
        }
        Ok(())
    }

    fn sync(&mut self, file: File) -> io::Result<()> {
        let handle = self.handle(file)?;
        sync_data(handle)?;

        // As in `release_cache`, the next part of the file then reuses this memory.
        #[cfg(target_os = "linux")]
        if file == File::NewLog {
            let _ = rustix::fs::fadvise(handle, 0, None, rustix::fs::Advice::DontNeed);
        }
        Ok(())
    }

    fn rename(&mut self, from: File, to: File) -> io::Result<()> {
        // Windows does not replace an open file.
        if cfg!(windows) {
            self.files.remove(&to);
        }
        rename(&self.path_of(from), &self.path_of(to)).map_err(recognize_held_name)?;

        let mut replaced = self.files.remove(&to).filter(is_large);
        #[cfg(target_os = "linux")]
        if to == File::Log {
            self.reserve.on_replaced();
            self.disposal.on_replaced(&mut replaced);
        }

        if let Some(handle) = self.files.remove(&from) {
            self.files.insert(to, handle);
        }
        if let Some(replaced) = replaced.take() {
            close_in_background(replaced);
        }
        Ok(())
    }

    fn create(&mut self, file: File) -> io::Result<()> {
        let path = self.path_of(file);
        // Such a log may be watched, and is then read through this handle.
        let replaces_large = self.files.get(&File::Log).is_some_and(is_large);
        let handle = match private().read(replaces_large).create(true).truncate(true).open(&path) {
            Ok(handle) => handle,
            // Windows reports a folder with this name like a held file.
            Err(error) if path.is_dir() => return Err(error),
            Err(error) => return Err(recognize_held_name(error)),
        };

        #[cfg(target_os = "linux")]
        if file == File::NewLog {
            self.disposal.on_created(&path, self.files.get(&File::Log).filter(|_| replaces_large));
        }

        inherit(&handle, &path.with_extension(""));
        self.files.insert(file, handle);
        Ok(())
    }
}

/// Removes records from the cache of the system, a little after they were appended. Only the next start reads them.
/// Later appends then reuse the same pages of memory, which is faster than to get unused ones.
#[cfg(target_os = "linux")]
fn release_cache(log: &fs::File, offset: u64, appended: usize) {
    const PART: u64 = 1 << 20;
    let part_before = |position: u64| (position / PART).saturating_sub(1) * PART;
    let start = part_before(offset);
    let end = part_before(offset + appended as u64);
    if let length @ Some(_) = std::num::NonZero::new(end - start) {
        // It is only advice.
        let _ = rustix::fs::fadvise(log, start, length, rustix::fs::Advice::DontNeed);
    }
}

/// Returns whether it takes longer to free a file than to sync a write.
fn is_large(file: &fs::File) -> bool {
    file.metadata().is_ok_and(|metadata| metadata.len() > 4 << 20)
}

/// The system frees a replaced file when its last handle is closed. Writes should not wait for that.
fn close_in_background(file: fs::File) {
    // If no thread can be started, this closes the file at once.
    drop(thread::Builder::new().name("hamok-disk".into()).spawn(|| drop(file)));
}

/// Makes the entries of a folder durable: new, renamed and removed files.
///
/// It does nothing on Windows, where [`rename`] writes through to the disk.
///
/// # Errors
/// If the folder cannot be opened or synced.
pub fn sync_folder(folder: &Path) -> io::Result<()> {
    if cfg!(unix) { sync_file(&fs::File::open(folder)?) } else { Ok(()) }
}

/// Makes the path of a folder durable.
///
/// This syncs all folders above it, since an interrupted start or an operator may have created any
/// of them. It skips those that cannot be read, or whose file system cannot sync a folder.
///
/// # Errors
/// If the folder does not exist, or a disk fails.
pub fn sync_parents(folder: &Path) -> io::Result<()> {
    use ErrorKind::{InvalidInput, PermissionDenied, ReadOnlyFilesystem, Unsupported};
    let impossible = [PermissionDenied, ReadOnlyFilesystem, InvalidInput, Unsupported];
    for parent in fs::canonicalize(folder)?.ancestors().skip(1) {
        if let Err(error) = sync_folder(parent)
            && !impossible.contains(&error.kind())
        {
            return Err(error);
        }
    }
    Ok(())
}

#[cfg(unix)]
fn count_links(file: &Path) -> io::Result<u64> {
    Ok(std::os::unix::fs::MetadataExt::nlink(&file.metadata()?))
}

#[cfg(windows)]
fn count_links(file: &Path) -> io::Result<u64> {
    Ok(winapi_util::file::information(fs::File::open(file)?)?.number_of_links())
}

#[cfg(not(any(unix, windows)))]
fn count_links(_: &Path) -> io::Result<u64> {
    Ok(1)
}

fn read_at(mut file: &fs::File, offset: u64, length: usize) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::with_capacity(length);
    file.seek(SeekFrom::Start(offset))?;
    file.take(length as u64).read_to_end(&mut bytes)?;
    Ok(bytes)
}

#[cfg(unix)]
fn write_all_at(file: &fs::File, bytes: &[u8], offset: u64) -> io::Result<()> {
    std::os::unix::fs::FileExt::write_all_at(file, bytes, offset)
}

#[cfg(not(unix))]
fn write_all_at(mut file: &fs::File, bytes: &[u8], offset: u64) -> io::Result<()> {
    file.seek(SeekFrom::Start(offset))?;
    io::Write::write_all(&mut file, bytes)
}
