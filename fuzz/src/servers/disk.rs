//! A data folder in memory.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};

use arbitrary::{Arbitrary, Result, Unstructured};
use hamok_server::disk::{DiskJob, Done, File, Folder, Operation, Reply};

/// Performs the jobs of one server after the other.
pub struct Disk {
    folder: Folder,
    files: BTreeMap<File, Content>,
    failures: Failures,
    is_hung: bool,
    /// Whether a file has lost or changed bytes that were synced.
    pub is_damaged: bool,
}

/// What goes wrong with a disk.
#[derive(Clone, Copy, Debug)]
pub enum DiskFault {
    Fail(Failures),
    /// The disk stops responding, or continues.
    ToggleHang,
    /// Flips a bit of the file, at this distance from its end.
    BitRot(File, usize),
    Lose(File),
}

/// After `skip` operations, `count` operations fail.
#[derive(Clone, Copy, Debug)]
pub struct Failures {
    skip: u8,
    count: u8,
    kind: ErrorKind,
}

#[derive(Default)]
struct Content {
    bytes: Vec<u8>,
    /// The length at the last sync.
    durable: usize,
}

impl Disk {
    pub fn new() -> Self {
        let failures = Failures { skip: 0, count: 0, kind: ErrorKind::Other };
        Self {
            folder: folder(),
            files: BTreeMap::new(),
            failures,
            is_hung: false,
            is_damaged: false,
        }
    }

    pub fn submit(&mut self, job: DiskJob) {
        self.folder.submit(job);
    }

    /// Performs operations until the folder has a result or no work.
    pub fn next_done(&mut self) -> Option<Done> {
        if self.is_hung {
            return None;
        }

        for _ in 0..MAX_OPERATIONS {
            if let Some(done) = self.folder.next_done() {
                return Some(done);
            }
            let Some(operation) = self.folder.next_operation() else { break };
            let result = self.failures.next().and_then(|()| self.perform(operation));
            self.folder.complete(result);
        }
        self.folder.next_done()
    }

    pub fn inject(&mut self, fault: DiskFault) {
        self.is_damaged |= matches!(fault, DiskFault::BitRot(..) | DiskFault::Lose(_));
        match fault {
            DiskFault::Fail(failures) => self.failures = failures,
            DiskFault::ToggleHang => self.is_hung = !self.is_hung,
            DiskFault::BitRot(file, distance) => {
                if let Some(content) = self.files.get_mut(&file)
                    && let Some(byte) = content.bytes.iter_mut().nth_back(distance)
                {
                    *byte ^= 1;
                }
            }
            DiskFault::Lose(file) => {
                self.files.remove(&file);
            }
        }
    }

    /// Prepares the disk for the next process. Half of the bytes that were not synced are lost.
    pub fn cut_power(&mut self) {
        self.folder = folder();
        self.is_hung = false;
        for content in self.files.values_mut() {
            content.bytes.truncate(content.durable.midpoint(content.bytes.len()));
        }
    }

    fn perform(&mut self, operation: Operation) -> io::Result<Reply> {
        match operation {
            Operation::CreateFolder => return Ok(Reply::Path(PATH.into())),
            Operation::Read { file, offset, length } => {
                let rest = self.file(file)?.bytes.get(offset as usize..).unwrap_or_default();
                return Ok(Reply::Bytes(rest[..length.min(rest.len())].to_vec()));
            }
            Operation::Open(file) => {
                self.file(file)?;
            }
            Operation::Create(file) => {
                self.files.insert(file, Content::default());
            }
            Operation::WriteAt { file, offset, bytes } => {
                let content = &mut self.file(file)?.bytes;
                let end = offset as usize + bytes.len();
                content.resize(content.len().max(end), 0);
                content[offset as usize..end].copy_from_slice(&bytes);
            }
            Operation::Truncate { file, length } => {
                self.file(file)?.bytes.truncate(length as usize)
            }
            Operation::Sync(file) => {
                let content = self.file(file)?;
                content.durable = content.bytes.len();
            }
            Operation::Rename { from, to } => {
                let content = self.files.remove(&from).ok_or(ErrorKind::NotFound)?;
                self.files.insert(to, content);
            }
            Operation::Remove(file) => {
                self.files.remove(&file).ok_or(ErrorKind::NotFound)?;
            }
            Operation::Lock
            | Operation::Close(_)
            | Operation::SyncFolder
            | Operation::SyncParents
            | Operation::Wait(_)
            | Operation::Unlock => {}
        }
        Ok(Reply::Done)
    }

    fn file(&mut self, file: File) -> io::Result<&mut Content> {
        Ok(self.files.get_mut(&file).ok_or(ErrorKind::NotFound)?)
    }
}

impl Failures {
    /// Returns whether the next operation may be performed.
    fn next(&mut self) -> io::Result<()> {
        if self.skip > 0 {
            self.skip -= 1;
        } else if self.count > 0 {
            self.count -= 1;
            return Err(self.kind.into());
        }
        Ok(())
    }
}

impl<'a> Arbitrary<'a> for DiskFault {
    fn arbitrary(u: &mut Unstructured<'a>) -> Result<Self> {
        Ok(match u.int_in_range(0..=5_u8)? {
            0..=2 => Self::Fail(Failures {
                skip: u.int_in_range(0..=15)?,
                count: *u.choose(&[1, 1, 2, 200])?,
                kind: *u.choose(&ERRORS)?,
            }),
            3 => Self::ToggleHang,
            4 => Self::BitRot(*u.choose(&[File::Log, File::Id])?, u.int_in_range(0..=255)?),
            _ => Self::Lose(*u.choose(&[File::Log, File::Id])?),
        })
    }
}

fn folder() -> Folder {
    Folder::new(PATH.into())
}

const PATH: &str = "data";
/// A folder that repeats a failing operation must not block the run.
const MAX_OPERATIONS: usize = 64;
/// The errors that a folder handles specially, and one that it does not.
const ERRORS: [ErrorKind; 5] = [
    ErrorKind::StorageFull,
    ErrorKind::WouldBlock,
    ErrorKind::NotFound,
    ErrorKind::PermissionDenied,
    ErrorKind::Other,
];
