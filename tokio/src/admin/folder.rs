//! Changes the data folder of a stopped server.
//!
//! Files are renamed within the folder, since the folder itself is often a mount point. No log is deleted.

use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};

use hamok::NodeId;
use hamok::backup::{FileReader, Image, ImageError, Outline};
use hamok::embedding::{Incarnation, Peer, Stored};
use hamok::operating::GroupId;

use super::error::{AdminError, FileFault, io_at};
use super::inspection::{LOG, Scan, open};
use hamok_server::os::{
    create_folder, explain, inherit, open_lock, rename, retry_while_held, sync_file, sync_folder,
    sync_parents,
};

/// The result of a restore or a recovery.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct NewGroup {
    /// The id of the new group.
    pub group: GroupId,
    /// The folder of its first server. Start that one, and then the others with empty folders, each once the
    /// server before it is a ready voter. Several empty servers can found a second group.
    pub folder: PathBuf,
    /// The new names of the former logs. No server reads them.
    pub retired: Vec<PathBuf>,
}

/// A folder from which no server can start until this value is dropped.
#[derive(Debug)]
pub(super) struct Locked {
    path: PathBuf,
    lock: File,
}

/// Returns a new group with this data, except for the collections in `without`.
pub(super) fn found(stored: Stored, without: &[&str]) -> Result<(GroupId, Image), AdminError> {
    let random =
        || getrandom::u64().map_err(|it| AdminError::System(io::Error::other(it.to_string())));
    let first = Peer { id: NodeId::new(random()?), incarnation: Incarnation::new(random()?) };
    let group = GroupId::new(random()?);
    match Image::for_new_group_without(stored, group, first, without) {
        Ok(image) => Ok((group, image)),
        Err(ImageError::NoCollection { position }) => {
            Err(AdminError::NoCollection(without[position].to_owned()))
        }
        Err(error) => Err(FileFault::Unusable(error).into()),
    }
}

impl Locked {
    /// Creates the folder if necessary. Like a file, each new folder belongs to the owner of its parent.
    pub(super) fn create(path: &Path) -> Result<Self, AdminError> {
        let is_missing = |it: &&Path| !it.as_os_str().is_empty() && !it.exists();
        #[cfg_attr(not(unix), expect(unused_variables))]
        let missing: Vec<_> = path.ancestors().take_while(is_missing).collect();
        create_folder(path).map_err(|error| io_at(path)(explain(error, path)))?;
        #[cfg(unix)]
        for folder in missing.into_iter().rev() {
            with_owner_of_parent(folder, |user, group| {
                std::os::unix::fs::lchown(folder, user, group)
            });
        }
        Self::new(path)
    }

    pub(super) fn new(path: &Path) -> Result<Self, AdminError> {
        let name = path.join("lock");
        let lock =
            create(&name).or_else(|error| if name.exists() { open_lock(path) } else { Err(error) });
        let lock = lock.map_err(|error| io_at(path)(explain(error, &name)))?;
        match lock.try_lock() {
            Ok(()) => Ok(Self { path: path.to_owned(), lock }),
            Err(TryLockError::WouldBlock) => Err(AdminError::FolderInUse(path.to_owned())),
            Err(TryLockError::Error(error)) => Err(io_at(&name)(error)),
        }
    }

    /// Checks the log. Returns `None` if the folder has no data of a group.
    pub(super) fn outline(&self) -> Result<Option<Outline>, AdminError> {
        match self.read(&mut Scan(FileReader::without_data())) {
            Err(AdminError::File { fault: FileFault::Empty, .. }) => Ok(None),
            result => result.map(Some),
        }
    }

    /// Returns the size of the log.
    pub(super) fn log_bytes(&self) -> Result<u64, AdminError> {
        open(&self.path).map(|(_, log)| log.limit())
    }

    pub(super) fn read(&self, scan: &mut Scan) -> Result<Outline, AdminError> {
        let (path, log) = open(&self.path)?;
        scan.read_log(log).map_err(|fault| fault.at(&path))
    }

    /// Writes the next log under a name that no server reads.
    pub(super) fn prepare(&self, image: &Image) -> Result<(), AdminError> {
        let path = self.path.join(PREPARED);
        let write = || {
            sync_parents(&self.path)?;
            remove(&path)?;
            let mut file = retry_while_held(|| create(&path))?;
            inherit(&file, &self.path.join(LOG));
            image.frames().try_for_each(|frame| file.write_all(&frame))?;
            sync_file(&file)
        };
        write().inspect_err(|_| drop(remove(&path))).map_err(io_at(&path))
    }

    /// Replaces the log by the prepared one, in one step. Returns the new name of the former log.
    pub(super) fn switch(&self) -> Result<Option<PathBuf>, AdminError> {
        let keep = |log: &Path, to: &Path| {
            // Some file systems have no links.
            fs::hard_link(log, to).or_else(|_| {
                let mut copy = create(to)?;
                inherit(&copy, log);
                io::copy(&mut File::open(log)?, &mut copy)?;
                sync_file(&copy)
            })
        };
        let switch = || {
            let retired = self.set_aside(keep)?;
            retry_while_held(|| rename(&self.path.join(PREPARED), &self.path.join(LOG)))?;
            sync_folder(&self.path).map(|()| retired)
        };
        switch().map_err(io_at(&self.path))
    }

    /// Makes the folder that of a new server. Returns the new name of its log.
    pub(super) fn retire(&self) -> Result<Option<PathBuf>, AdminError> {
        self.set_aside(|log, to| retry_while_held(|| rename(log, to))).map_err(io_at(&self.path))
    }

    fn set_aside(
        &self,
        keep: impl FnOnce(&Path, &Path) -> io::Result<()>,
    ) -> io::Result<Option<PathBuf>> {
        // Without this file, a server takes its id from the log, whichever that is.
        remove(&self.path.join("id"))?;
        let log = self.path.join(LOG);
        let mut names = (1_u64..).map(|number| log.with_extension(format!("retired-{number}")));
        let retired = if log.try_exists()? { names.find(|name| !name.exists()) } else { None };
        retired.as_ref().map_or(Ok(()), |retired| keep(&log, retired))?;
        sync_folder(&self.path).map(|()| retired)
    }
}

impl Drop for Locked {
    fn drop(&mut self) {
        // Closing the file is not enough while another thread starts a process, which inherits it.
        let _ = self.lock.unlock();
    }
}

/// Creates a private file. It belongs to the owner of its folder, so the server can use what root has restored.
fn create(path: &Path) -> io::Result<File> {
    let mut options = File::options();
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    let file = options.write(true).create_new(true).open(path)?;
    #[cfg(unix)]
    with_owner_of_parent(path, |user, group| std::os::unix::fs::fchown(&file, user, group));
    Ok(file)
}

/// Tries a change of the owner, which only root may make.
#[cfg(unix)]
fn with_owner_of_parent(
    path: &Path,
    change: impl FnOnce(Option<u32>, Option<u32>) -> io::Result<()>,
) {
    use std::os::unix::fs::MetadataExt;
    let parent = fs::metadata(path.with_file_name("."));
    let _ = parent.and_then(|parent| change(Some(parent.uid()), Some(parent.gid())));
}

fn remove(path: &Path) -> io::Result<()> {
    match retry_while_held(|| fs::remove_file(path)) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        result => result,
    }
}

const PREPARED: &str = "log.partial";
