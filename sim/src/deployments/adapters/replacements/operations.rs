//! Performs the operations of a data folder on the simulated disk, as `hamok_server::os` does on a real one.

use std::io::{self, ErrorKind, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};

use hamok::internal::SortedMap;
use hamok_server::disk::{File, Operation, Reply};

use super::fs;
use crate::deployments::adapters::threads::block_for;

pub(super) struct Handles {
    path: PathBuf,
    files: SortedMap<File, fs::File>,
    lock: Option<fs::File>,
}

impl Handles {
    pub(super) fn new(path: PathBuf) -> Self {
        Self { path, files: SortedMap::new(), lock: None }
    }

    pub(super) fn perform(&mut self, operation: &Operation) -> io::Result<Reply> {
        let path_of = |file: File| self.path.join(file.name());
        match *operation {
            Operation::CreateFolder => {
                fs::create_dir_all(&self.path)?;
                return Ok(Reply::Path(self.path.clone()));
            }
            Operation::Lock => {
                let lock = open_lock(&self.path)?;
                lock.try_lock()?;
                self.lock = Some(lock);
            }
            Operation::Open(file) => {
                self.files.insert(file, fs::File::options().write(true).open(path_of(file))?);
            }
            Operation::Create(file) => {
                self.files.insert(file, fs::File::create(path_of(file))?);
            }
            Operation::Read { file, offset, length } => {
                let mut opened = fs::File::open(path_of(file))?;
                let mut bytes = Vec::new();
                opened.seek(SeekFrom::Start(offset))?;
                opened.take(length as u64).read_to_end(&mut bytes)?;
                return Ok(Reply::Bytes(bytes));
            }
            Operation::WriteAt { file, offset, ref bytes } => {
                let mut handle = self.handle(file)?;
                handle.seek(SeekFrom::Start(offset))?;
                handle.write_all(bytes)?;
            }
            Operation::Truncate { file, length } => self.handle(file)?.set_len(length)?,
            Operation::Sync(file) => self.handle(file)?.sync_data()?,
            Operation::Close(file) => drop(self.files.remove(&file)),
            Operation::Rename { from, to } => {
                fs::rename(path_of(from), path_of(to))?;
                self.files.remove(&to);
                if let Some(handle) = self.files.remove(&from) {
                    self.files.insert(to, handle);
                }
            }
            Operation::Remove(file) => {
                self.files.remove(&file);
                fs::remove_file(path_of(file))?;
            }
            Operation::SyncFolder => sync_folder(&self.path)?,
            Operation::SyncParents => sync_parents(&self.path)?,
            Operation::Wait(time) => block_for(time),
            Operation::Unlock => {
                self.files.clear();
                self.lock = None;
            }
        }
        Ok(Reply::Done)
    }

    fn handle(&self, file: File) -> io::Result<&fs::File> {
        self.files.get(&file).ok_or(ErrorKind::NotFound.into())
    }
}

/// Opens the file whose lock protects a data folder.
#[track_caller]
pub fn open_lock(folder: &Path) -> io::Result<fs::File> {
    fs::File::options().write(true).create(true).open(folder.join("lock"))
}

/// Makes the entries of a folder durable.
#[track_caller]
pub fn sync_folder(folder: &Path) -> io::Result<()> {
    fs::File::open(folder)?.sync_all()
}

/// Makes the path of a folder durable.
#[track_caller]
pub fn sync_parents(folder: &Path) -> io::Result<()> {
    for parent in Path::new("/").join(folder).ancestors().skip(1) {
        sync_folder(parent)?;
    }
    Ok(())
}
