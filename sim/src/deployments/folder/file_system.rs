//! The names and handles of a folder's files, and which names are durable.

use std::io::{self, ErrorKind};

use hamok::internal::SortedMap;
use hamok_server::disk::{File, Operation, Reply};

use super::contents::Contents;
use super::directory::{Change, Directory};
use crate::setup::Rng;
use crate::world::sectors::Order;

#[derive(Clone, Debug, Default)]
pub(super) struct FileSystem {
    pub(super) faults: Faults,
    inodes: SortedMap<u64, Contents>,
    directory: Directory<&'static str>,
    /// Whether the parents of the folder are synced.
    is_durable: bool,
    /// The inode of each open file.
    handles: SortedMap<File, u64>,
    is_locked: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Faults {
    pub(super) free_bytes: Option<u64>,
    pub(super) is_out_of_descriptors: bool,
    /// Whether existing files belong to another user.
    pub(super) is_read_only: bool,
    /// A file that another program reads. As on Windows, it cannot be renamed, replaced or removed.
    pub(super) held: Option<File>,
    /// Whether the next sync of the log fails.
    pub(super) fails_sync: bool,
}

impl FileSystem {
    pub(super) fn perform(&mut self, operation: &Operation) -> io::Result<Reply> {
        match *operation {
            Operation::Open(_) | Operation::Create(_) | Operation::Read { .. }
                if self.faults.is_out_of_descriptors =>
            {
                return Err(io::Error::new(ErrorKind::WouldBlock, "too many open files"));
            }
            Operation::CreateFolder | Operation::Wait(_) => {}
            Operation::Lock => self.is_locked = true,
            Operation::Open(file) => self.open(file)?,
            Operation::Create(file) => self.create(file),
            Operation::Read { file, offset, length } => {
                let bytes = self.named(file.name()).ok_or(ErrorKind::NotFound)?.bytes();
                let rest = bytes.get(offset as usize..).unwrap_or_default();
                return Ok(Reply::Bytes(rest[..length.min(rest.len())].to_vec()));
            }
            Operation::WriteAt { file, offset, ref bytes } => self.write(file, offset, bytes)?,
            Operation::Truncate { file, length } => self.truncate(file, length as usize),
            Operation::Sync(File::Log) if self.faults.fails_sync => {
                self.faults.fails_sync = false;
                self.opened(File::Log).fail_to_sync();
                return Err(io::Error::other("input/output error"));
            }
            Operation::Sync(File::Log) => self.opened(File::Log).sync_as_log(),
            Operation::Sync(file) => self.opened(file).sync(),
            Operation::Close(file) => drop(self.handles.remove(&file)),
            Operation::Rename { from, to } => self.rename(from, Some(to))?,
            Operation::Remove(file) => self.rename(file, None)?,
            Operation::SyncFolder => self.sync_folder(),
            Operation::SyncParents => self.is_durable = true,
            Operation::Unlock => self.unlock(),
        }
        Ok(Reply::Done)
    }

    pub(super) fn bytes(&self, file: File) -> Option<&[u8]> {
        self.contents(file).map(Contents::bytes)
    }

    pub(super) fn contents(&self, file: File) -> Option<&Contents> {
        self.named(file.name())
    }

    pub(super) fn named(&self, name: &str) -> Option<&Contents> {
        self.inodes.get(self.directory.names().get(name)?)
    }

    pub(super) fn contents_mut(&mut self, file: File) -> Option<&mut Contents> {
        self.inodes.get_mut(self.directory.names().get(file.name())?)
    }

    pub(super) fn unlock(&mut self) {
        self.handles.clear();
        self.is_locked = false;
    }

    /// Loses each change that is not durable by chance, independently of the others.
    pub(super) fn power_cut(&mut self, rng: &mut Rng) {
        self.directory.power_cut(rng);
        if !self.is_durable && rng.chance(500_000) {
            self.directory = Directory::default();
        }

        self.is_durable |= !self.directory.names().is_empty();
        self.sync_folder();
        for (inode, contents) in self.inodes.iter_mut() {
            let is_log = self.directory.names().get(File::Log.name()) == Some(inode);
            let order = if is_log { contents.order_of_log() } else { Order::Any };
            contents.power_cut(order, rng);
        }
    }

    pub(super) fn copy(&self) -> Self {
        let copy = |inode: &u64| (*inode, Contents::durable(self.inodes[inode].bytes().to_vec()));
        let inodes = self.directory.names().values().map(copy).collect();
        let mut directory = self.directory.clone();
        directory.sync();
        Self { inodes, directory, is_durable: true, ..Self::default() }
    }

    #[cfg(test)]
    pub(super) fn add_durably(&mut self, file: File, bytes: Vec<u8>) {
        let inode = self.inodes.last().map_or(0, |(last, _)| last + 1);
        self.inodes.insert(inode, Contents::durable(bytes));
        self.directory.change(Change { removed: None, added: Some((file.name(), inode)) });
        self.sync_folder();
    }

    pub(super) fn remove_durably(&mut self, file: File) {
        self.directory.change(Change { removed: Some(file.name()), added: None });
        self.sync_folder();
    }

    fn open(&mut self, file: File) -> io::Result<()> {
        let inode = *self.directory.names().get(file.name()).ok_or(ErrorKind::NotFound)?;
        if self.faults.is_read_only {
            return Err(ErrorKind::PermissionDenied.into());
        }
        self.handles.insert(file, inode);
        Ok(())
    }

    fn create(&mut self, file: File) {
        let name = file.name();
        if !self.directory.names().contains_key(name) {
            let inode = self.inodes.last().map_or(0, |(last, _)| last + 1);
            self.inodes.insert(inode, Contents::default());
            self.change(Change { removed: None, added: Some((name, inode)) });
        }
        self.handles.insert(file, self.directory.names()[name]);
        self.truncate(file, 0);
    }

    /// A full disk takes the first bytes. Overwriting needs no space.
    fn write(&mut self, file: File, offset: u64, bytes: &[u8]) -> io::Result<()> {
        let contents = self.opened(file);
        let present = contents.bytes().get(offset as usize..).expect("a write leaves no hole");
        if !present.is_empty() {
            assert!(present.starts_with(bytes), "a write changes existing bytes");
            contents.write(offset as usize, bytes);
            return Ok(());
        }

        let mut fitting = bytes.len();
        if let Some(free) = &mut self.faults.free_bytes {
            fitting = fitting.min(*free as usize);
            *free -= fitting as u64;
        }

        self.opened(file).write(offset as usize, &bytes[..fitting]);
        if fitting < bytes.len() { Err(ErrorKind::StorageFull.into()) } else { Ok(()) }
    }

    fn truncate(&mut self, file: File, length: usize) {
        let contents = self.opened(file);
        let removed = contents.bytes().len().saturating_sub(length);
        contents.truncate(length);
        self.release(removed);
    }

    /// Renames a file, or removes it.
    fn rename(&mut self, from: File, to: Option<File>) -> io::Result<()> {
        let name = from.name();
        let new_name = to.map(File::name);
        let inode = *self.directory.names().get(name).ok_or(ErrorKind::NotFound)?;
        if let Some(held) = self.faults.held.map(File::name)
            && (held == name || Some(held) == new_name)
            && self.directory.names().contains_key(held)
        {
            return Err(ErrorKind::ResourceBusy.into());
        }

        self.release(self.named(new_name.unwrap_or(name)).map_or(0, |it| it.bytes().len()));
        self.change(Change { removed: Some(name), added: new_name.zip(Some(inode)) });

        let handle = self.handles.remove(&from);
        self.handles.retain(|file, _| Some(*file) != to);
        self.handles.extend(to.zip(handle));
        Ok(())
    }

    fn change(&mut self, change: Change<&'static str>) {
        assert!(self.is_locked, "a process changes a folder that it has not locked");
        self.directory.change(change);
    }

    fn sync_folder(&mut self) {
        self.directory.sync();
        self.inodes.retain(|inode, _| self.directory.names().values().any(|named| named == inode));
    }

    fn release(&mut self, bytes: usize) {
        self.faults.free_bytes = self.faults.free_bytes.map(|free| free + bytes as u64);
    }

    fn opened(&mut self, file: File) -> &mut Contents {
        let inode = self.handles.get(&file).expect("a file is opened before it is used");
        self.inodes.get_mut(inode).expect("an open file has a name")
    }
}
