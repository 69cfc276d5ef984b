//! The folders and files of a machine, with the rules of Unix. They share their model of a power cut with the data folders of
//! servers.

use std::io::{self, ErrorKind};
use std::ops::Range;
use std::path::{Component, Path};
use std::time::Duration;

use hamok::internal::SortedMap;

use super::Line;
use crate::deployments::folder::contents::Contents;
use crate::deployments::folder::directory::{Change, Directory};
use crate::deployments::pid::Pid;
use crate::setup::Rng;

#[derive(Clone)]
pub(crate) struct Disk {
    pub(crate) faults: Faults,
    /// The longest time of a sync without a fault.
    pub(crate) sync_time: Duration,
    pub(super) inodes: SortedMap<u64, Inode>,
    /// Each write to a file, in order.
    pub(super) journal: Vec<Written>,
    handles: SortedMap<HandleId, Handle>,
    /// The last number of an inode or a handle.
    last_number: u64,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Faults {
    /// Whether the next sync of a file fails.
    pub(crate) fails_sync: bool,
    /// Whether the next read of a file fails.
    pub(crate) fails_read: bool,
    /// The bytes that files can still take.
    pub(crate) free_bytes: Option<usize>,
    /// Until when no sync completes.
    pub(crate) hangs_until: Duration,
}

#[derive(Clone)]
pub(super) struct Inode {
    pub(super) kind: Kind,
    /// Its last name, and the call that has given or removed that name.
    pub(super) path: String,
    pub(super) renamed_by: Option<Line>,
    pub(super) failed_sync: Option<Line>,
    /// The length of the journal at its last rename, and the number of its syncs.
    pub(super) renamed_at: usize,
    syncs: u64,
}

#[derive(Clone)]
pub(super) enum Kind {
    File(Contents),
    Folder(Directory<String>),
}

#[derive(Clone)]
pub(super) struct Written {
    pub(super) inode: u64,
    pub(super) bytes: Range<usize>,
    pub(super) by: Line,
    pub(super) opened_by: Line,
    /// The number of syncs that its file had before.
    pub(super) syncs: u64,
    /// The first byte that it has not taken, until another write begins with that.
    pub(super) rest: Option<u8>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct HandleId(u64);

#[derive(Clone)]
struct Handle {
    owner: Pid,
    opened_by: Line,
    inode: u64,
    mode: Mode,
    position: usize,
    lock: Option<LockKind>,
}

/// How a file is opened.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Mode {
    pub(crate) reads: bool,
    pub(crate) writes: bool,
    pub(crate) appends: bool,
    pub(crate) truncates: bool,
    pub(crate) creates: bool,
    pub(crate) must_be_new: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum LockKind {
    Exclusive,
    Shared,
}

/// A name in a folder that exists, and the inode with that name.
struct Entry {
    folder: u64,
    name: String,
    inode: Option<u64>,
}

/// The inode of the working folder, which is also the root.
pub(super) const ROOT: u64 = 0;

impl Disk {
    /// Returns a disk on which only this folder exists, durably.
    pub(crate) fn new(folder: &Path, sync_time: Duration) -> Self {
        let root = Inode::new(Kind::Folder(Directory::default()), Path::new("."), None);
        let mut disk = Self {
            faults: Faults::default(),
            sync_time,
            inodes: SortedMap::from([(ROOT, root)]),
            journal: Vec::new(),
            handles: SortedMap::new(),
            last_number: ROOT,
        };
        disk.add(folder, Kind::Folder(Directory::default()), None).expect("the disk is empty");
        disk.folder_mut(ROOT).sync();
        disk
    }

    pub(crate) fn open(
        &mut self,
        owner: Pid,
        path: &Path,
        mode: Mode,
        by: Line,
    ) -> io::Result<HandleId> {
        let can_write = mode.writes || mode.appends;
        let changes = mode.truncates || mode.creates || mode.must_be_new;
        let is_contradictory = mode.appends && mode.truncates && !mode.must_be_new;
        if !can_write && (changes || !mode.reads) || is_contradictory {
            return Err(ErrorKind::InvalidInput.into());
        }

        let inode = match self.find(path) {
            Ok(_) if mode.must_be_new => return Err(ErrorKind::AlreadyExists.into()),
            Ok(inode) => inode,
            Err(error) if !mode.creates && !mode.must_be_new => return Err(error),
            Err(_) => self.add(path, Kind::File(Contents::default()), Some(by))?,
        };
        if can_write {
            let contents = self.contents_mut(inode)?;
            if mode.truncates {
                contents.truncate(0);
            }
        }

        self.last_number += 1;
        let id = HandleId(self.last_number);
        self.handles
            .insert(id, Handle { owner, opened_by: by, inode, mode, position: 0, lock: None });
        Ok(id)
    }

    pub(crate) fn close(&mut self, id: HandleId) {
        self.handles.remove(&id);
    }

    /// Reads at `offset`, or else at the position of the handle, which then moves.
    pub(crate) fn read(
        &mut self,
        id: HandleId,
        offset: Option<usize>,
        buffer: &mut [u8],
    ) -> io::Result<usize> {
        let Handle { inode, mode, position, .. } = *self.handle(id)?;
        if !mode.reads {
            return Err(io::Error::other("the file is not open for reading"));
        }

        let bytes = self.contents_mut(inode)?.bytes();
        let rest = bytes.get(offset.unwrap_or(position)..).unwrap_or_default();
        let length = buffer.len().min(rest.len());
        buffer[..length].copy_from_slice(&rest[..length]);
        if offset.is_none() {
            self.handle(id)?.position += length;
        }
        Ok(length)
    }

    /// Writes at most `limit` bytes, where [`read`](Self::read) would read. A full disk takes the first ones.
    pub(crate) fn write(
        &mut self,
        id: HandleId,
        offset: Option<usize>,
        bytes: &[u8],
        limit: usize,
        by: Line,
    ) -> io::Result<usize> {
        let Handle { inode, mode, position, opened_by, .. } = *self.writable(id)?;
        let size = self.contents_mut(inode)?.bytes().len();
        let start = if mode.appends { size } else { offset.unwrap_or(position) };

        if let Some(last) = self.journal.iter_mut().rfind(|written| written.inode == inode) {
            last.rest.take_if(|rest| bytes.first() == Some(rest));
        }

        let mut length = bytes.len().min(limit);
        if let Some(free) = &mut self.faults.free_bytes {
            length = length.min(size.saturating_sub(start) + *free);
            *free = free.saturating_sub((start + length).saturating_sub(size));
        }
        if length == 0 {
            return if bytes.is_empty() { Ok(0) } else { Err(ErrorKind::StorageFull.into()) };
        }

        self.contents_mut(inode)?.write(start, &bytes[..length]);
        let rest = bytes.get(length).copied();
        let bytes = start..start + length;
        let syncs = self.inodes[&inode].syncs;
        self.journal.push(Written { inode, bytes, by, opened_by, syncs, rest });
        if offset.is_none() {
            self.handle(id)?.position = start + length;
        }
        Ok(length)
    }

    pub(crate) fn position(&mut self, id: HandleId) -> io::Result<&mut usize> {
        Ok(&mut self.handle(id)?.position)
    }

    pub(crate) fn set_length(&mut self, id: HandleId, length: usize) -> io::Result<()> {
        let inode = self.writable(id)?.inode;
        self.contents_mut(inode)?.truncate(length);
        Ok(())
    }

    pub(crate) fn sync(&mut self, id: HandleId, by: Line) -> io::Result<()> {
        let number = self.handle(id)?.inode;
        let inode = self.inodes.get_mut(&number).expect("an open inode is kept");
        match &mut inode.kind {
            Kind::File(contents) if self.faults.fails_sync => {
                self.faults.fails_sync = false;
                contents.fail_to_sync();
                inode.failed_sync = Some(by);
                return Err(io::Error::other("input/output error"));
            }
            Kind::File(contents) => {
                contents.sync();
                inode.syncs += 1;
            }
            Kind::Folder(directory) => {
                directory.sync();
                self.free_unreachable();
            }
        }
        Ok(())
    }

    /// Sets or removes the lock of a handle. Returns false if another handle prevents that.
    pub(crate) fn set_lock(&mut self, id: HandleId, lock: Option<LockKind>) -> io::Result<bool> {
        let inode = self.handle(id)?.inode;
        for (other, handle) in &self.handles {
            let conflicts = matches!(
                (lock, handle.lock),
                (Some(LockKind::Exclusive), Some(_)) | (Some(_), Some(LockKind::Exclusive))
            );
            if conflicts && *other != id && handle.inode == inode {
                return Ok(false);
            }
        }
        self.handle(id)?.lock = lock;
        Ok(true)
    }

    /// Returns the length of an open file, or `None` for a folder.
    pub(crate) fn length(&mut self, id: HandleId) -> io::Result<Option<usize>> {
        let inode = self.handle(id)?.inode;
        Ok(self.contents_mut(inode).ok().map(|contents| contents.bytes().len()))
    }

    pub(crate) fn create_folder(&mut self, path: &Path, by: Line) -> io::Result<()> {
        if self.find(path).is_ok() {
            return Err(ErrorKind::AlreadyExists.into());
        }
        self.add(path, Kind::Folder(Directory::default()), Some(by)).map(drop)
    }

    pub(crate) fn exists(&self, path: &Path) -> io::Result<bool> {
        match self.find(path) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
            found => found.map(|_| true),
        }
    }

    pub(crate) fn names_in(&self, path: &Path) -> io::Result<Vec<String>> {
        Ok(self.folder(self.find(path)?)?.names().keys().cloned().collect())
    }

    pub(crate) fn rename(&mut self, from: &Path, to: &Path, by: Line) -> io::Result<()> {
        let source = self.entry(from)?;
        let target = self.entry(to)?;
        let inode = source.inode.ok_or(ErrorKind::NotFound)?;
        if target.inode == Some(inode) {
            return Ok(());
        }
        if let Some(replaced) = target.inode {
            self.contents_mut(replaced)?;
            self.inode_mut(replaced).renamed_by = Some(by);
        }

        let removed = Some(source.name);
        let added = Some((target.name, inode));
        if source.folder == target.folder {
            self.folder_mut(source.folder).change(Change { removed, added });
        } else {
            self.folder_mut(source.folder).change(Change { removed, added: None });
            self.folder_mut(target.folder).change(Change { removed: None, added });
        }
        self.inode_mut(inode).path = names_of(to).join("/");
        self.inode_mut(inode).renamed_at = self.journal.len();
        self.inode_mut(inode).renamed_by = Some(by);
        Ok(())
    }

    pub(crate) fn remove_file(&mut self, path: &Path, by: Line) -> io::Result<()> {
        let Entry { folder, name, inode } = self.entry(path)?;
        let inode = inode.ok_or(ErrorKind::NotFound)?;
        self.contents_mut(inode)?;
        self.inode_mut(inode).renamed_by = Some(by);
        self.folder_mut(folder).change(Change { removed: Some(name), added: None });
        Ok(())
    }

    pub(crate) fn remove_folder(&mut self, path: &Path) -> io::Result<()> {
        if !self.names_in(path)?.is_empty() {
            return Err(ErrorKind::DirectoryNotEmpty.into());
        }
        let Entry { folder, name, .. } = self.entry(path)?;
        self.folder_mut(folder).change(Change { removed: Some(name), added: None });
        Ok(())
    }

    /// Closes the files of a process that has ended. The page cache survives.
    pub(crate) fn on_end(&mut self, process: Pid) {
        self.handles.retain(|_, handle| handle.owner != process);
    }

    /// Loses any part of what is not durable.
    pub(crate) fn power_cut(&mut self, rng: &mut Rng) {
        assert!(self.handles.is_empty(), "the processes of the machine have ended");
        for inode in self.inodes.values_mut() {
            match &mut inode.kind {
                Kind::File(contents) => contents.power_cut(contents.order_of_log(), rng),
                Kind::Folder(directory) => directory.power_cut(rng),
            }
        }
        self.free_unreachable();
    }

    pub(super) fn folder(&self, inode: u64) -> io::Result<&Directory<String>> {
        match &self.inodes[&inode].kind {
            Kind::Folder(directory) => Ok(directory),
            Kind::File(_) => Err(ErrorKind::NotADirectory.into()),
        }
    }

    fn find(&self, path: &Path) -> io::Result<u64> {
        // Such as the parent of a relative path with one name.
        if path.as_os_str().is_empty() {
            return Err(ErrorKind::NotFound.into());
        }
        self.find_names(&names_of(path))
    }

    fn find_names(&self, names: &[String]) -> io::Result<u64> {
        let mut inode = ROOT;
        for name in names {
            inode = *self.folder(inode)?.names().get(name).ok_or(ErrorKind::NotFound)?;
        }
        Ok(inode)
    }

    fn entry(&self, path: &Path) -> io::Result<Entry> {
        let mut names = names_of(path);
        let name = names.pop().ok_or(ErrorKind::InvalidInput)?;
        let folder = self.find_names(&names)?;
        let inode = self.folder(folder)?.names().get(&name).copied();
        Ok(Entry { folder, name, inode })
    }

    fn add(&mut self, path: &Path, kind: Kind, by: Option<Line>) -> io::Result<u64> {
        let Entry { folder, name, .. } = self.entry(path)?;
        self.last_number += 1;
        let inode = self.last_number;
        self.inodes.insert(inode, Inode::new(kind, path, by));
        self.folder_mut(folder).change(Change { removed: None, added: Some((name, inode)) });
        Ok(inode)
    }

    /// Frees the files that are not open, and that no power cut can give a name.
    fn free_unreachable(&mut self) {
        let mut unreachable = Vec::new();
        for (&number, inode) in &self.inodes {
            let mut folders = self.inodes.keys().filter_map(|it| self.folder(*it).ok());
            let is_open = self.handles.values().any(|handle| handle.inode == number);
            if matches!(inode.kind, Kind::File(_))
                && !is_open
                && !folders.any(|it| it.may_name(number))
            {
                unreachable.push(number);
            }
        }
        self.inodes.retain(|number, _| !unreachable.contains(number));
    }

    fn handle(&mut self, id: HandleId) -> io::Result<&mut Handle> {
        self.handles
            .get_mut(&id)
            .ok_or_else(|| io::Error::other("the file belongs to another process"))
    }

    fn writable(&mut self, id: HandleId) -> io::Result<&mut Handle> {
        let handle = self.handle(id)?;
        let can_write = handle.mode.writes || handle.mode.appends;
        if can_write {
            Ok(handle)
        } else {
            Err(io::Error::other("the file is not open for writing"))
        }
    }

    fn inode_mut(&mut self, inode: u64) -> &mut Inode {
        self.inodes.get_mut(&inode).expect("an inode is kept while it has a name or is open")
    }

    fn contents_mut(&mut self, inode: u64) -> io::Result<&mut Contents> {
        match &mut self.inode_mut(inode).kind {
            Kind::File(contents) => Ok(contents),
            Kind::Folder(_) => Err(ErrorKind::IsADirectory.into()),
        }
    }

    fn folder_mut(&mut self, inode: u64) -> &mut Directory<String> {
        match &mut self.inode_mut(inode).kind {
            Kind::Folder(directory) => directory,
            Kind::File(_) => unreachable!("an entry is in a folder"),
        }
    }
}

impl Faults {
    pub(crate) fn fails_calls(&self) -> bool {
        self.fails_sync || self.fails_read || self.free_bytes.is_some()
    }
}

impl Inode {
    fn new(kind: Kind, path: &Path, by: Option<Line>) -> Self {
        let path = names_of(path).join("/");
        Self { kind, path, renamed_by: by, failed_sync: None, renamed_at: 0, syncs: 0 }
    }
}

/// Returns the names from the root on.
fn names_of(path: &Path) -> Vec<String> {
    let mut names = Vec::new();
    for component in path.components() {
        match component {
            Component::Normal(name) => names.push(name.to_string_lossy().into_owned()),
            Component::ParentDir => drop(names.pop()),
            Component::Prefix(_) | Component::RootDir | Component::CurDir => {}
        }
    }
    names
}
