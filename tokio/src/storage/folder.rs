//! The data folder of a node: its lock, its id and its log.

use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};

use hamok::{Config, GroupId, Node, NodeId, RestoreError, Stored};

use super::log::{Log, sync_folder};
use crate::builder::OnDamage;
use crate::error::StartError;

/// A data folder, which no other process uses until this value is dropped.
#[derive(Debug)]
pub(crate) struct Folder {
    path: PathBuf,
    _lock: File,
}

/// The name of the file with the id of the node.
const ID: &str = "id";

/// The content of a data folder.
#[derive(Debug)]
pub(crate) struct Opened {
    pub(crate) folder: Folder,
    pub(crate) id: NodeId,
    /// `None` if the node has no data yet, or its data was moved aside.
    pub(crate) stored: Option<Stored>,
}

impl Folder {
    /// Opens a folder, and creates it if it does not exist. A new node has the id `new_id`, which
    /// is not [stored](Folder::store_id) yet.
    pub(crate) fn open(
        path: &Path,
        new_id: NodeId,
        on_damage: OnDamage,
    ) -> Result<Opened, StartError> {
        fs::create_dir_all(path).map_err(file_error(path))?;
        // A symbolic link such as `current` may later lead to a folder that this process has not locked.
        let resolved = fs::canonicalize(path).map_err(file_error(path))?;
        let folder = Self { path: resolved, _lock: lock(path)? };
        let log = path.join(Log::NAME);
        let (stored, damage) = match fs::read(&log) {
            Ok(bytes) => match Stored::decode(&bytes) {
                Ok(stored) => (Some(stored), None),
                Err(error) => (None, Some(error)),
            },
            Err(error) if error.kind() == ErrorKind::NotFound => (None, None),
            Err(error) => return Err(file_error(&log)(error)),
        };
        if let Some(error) = damage {
            folder.handle_damage(error, on_damage)?;
        }
        let stored_id = stored.as_ref().and_then(Stored::peer).map(|peer| peer.id);
        let id = match (folder.load_id()?, stored_id) {
            (Some(id), _) => id,
            (None, Some(id)) => folder.store_id(id).map(|()| id)?,
            (None, None) => new_id,
        };
        Ok(Opened { folder, id, stored })
    }

    /// Returns the path of a folder in a form that does not depend on the working folder.
    pub(crate) fn absolute(path: &Path) -> Result<PathBuf, StartError> {
        std::path::absolute(Path::new(".").join(path)).map_err(file_error(path))
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Creates the node from its stored data. Returns `None` if the data cannot be used and was
    /// moved aside.
    pub(crate) fn restore(
        &self,
        config: &Config,
        stored: Stored,
        on_damage: OnDamage,
    ) -> Result<Option<Node>, StartError> {
        match Node::restore(config.clone(), stored) {
            Ok(node) => Ok(Some(node)),
            Err(error) => self.handle_damage(error, on_damage).map(|()| None),
        }
    }

    /// Moves a log aside, so that the node can start without it.
    fn handle_damage(&self, error: RestoreError, on_damage: OnDamage) -> Result<(), StartError> {
        let path = self.path.join(Log::NAME);
        if !is_damage(error) {
            return Err(StartError::Restore { path, error });
        }
        match on_damage {
            OnDamage::Fail => Err(StartError::Damaged { path, error }),
            OnDamage::Rejoin => {
                tracing::warn!(%error, "the log is damaged; this node rejoins without its data");
                self.move_log("damaged")
            }
        }
    }

    /// Renames the log, so that the next start creates a new node. `extension` says why. Replaces an
    /// earlier file with that name.
    pub(super) fn move_log(&self, extension: &str) -> Result<(), StartError> {
        let path = self.path.join(Log::NAME);
        fs::rename(&path, path.with_extension(extension)).map_err(file_error(&path))?;
        sync_folder(&self.path).map_err(file_error(&self.path))
    }

    /// Returns the id in the folder. It must survive the loss of the log, so it has its own file.
    fn load_id(&self) -> Result<Option<NodeId>, StartError> {
        let path = self.path.join(ID);
        match fs::read_to_string(&path) {
            Ok(text) => match text.trim().parse() {
                Ok(id) => return Ok(Some(NodeId::new(id))),
                // The file is written atomically, so this is damage. The log has the same id.
                Err(error) => tracing::warn!(%error, path = %path.display(), "invalid node id"),
            },
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            Err(error) => return Err(file_error(&path)(error)),
        }
        Ok(None)
    }

    pub(crate) fn store_id(&self, id: NodeId) -> Result<(), StartError> {
        let path = self.path.join(ID);
        let store = || {
            // The id comes last, so that the next start repeats this after an interruption.
            sync_parents(&self.path)?;
            let temporary = path.with_extension("new");
            let mut file = File::create(&temporary)?;
            writeln!(file, "{}", id.get())?;
            file.sync_all()?;
            drop(file);
            fs::rename(&temporary, &path)?;
            sync_folder(&self.path)
        };
        store().map_err(file_error(&path))
    }
}

impl Opened {
    /// Makes the node the only member of a new group, if its data belongs to the group `lost`. The
    /// first write of the node stores that.
    pub(crate) fn recover(mut self, lost: GroupId) -> Result<Self, StartError> {
        if let Some(stored) = self.stored.take_if(|stored| stored.group() == Some(lost)) {
            let (me, path) = (stored.peer(), self.folder.path.join(Log::NAME));
            let recovered = Node::recover(stored, me);
            self.stored = Some(recovered.map_err(|error| StartError::Restore { path, error })?);
            tracing::warn!(%lost, "founding a new group with the data of this server");
        }
        Ok(self)
    }
}

/// Makes the path of a folder durable. This syncs all folders above it, since an interrupted start or an
/// operator may have created any of them.
pub(crate) fn sync_parents(folder: &Path) -> io::Result<()> {
    use ErrorKind::{InvalidInput, PermissionDenied, ReadOnlyFilesystem, Unsupported};
    // A server may lack the right to read a parent, and some file systems cannot sync a folder.
    let impossible = [PermissionDenied, ReadOnlyFilesystem, InvalidInput, Unsupported];
    fs::canonicalize(folder)?.ancestors().skip(1).try_for_each(|parent| {
        sync_folder(parent)
            .or_else(|it| if impossible.contains(&it.kind()) { Ok(()) } else { Err(it) })
    })
}

/// Locks a folder. The operating system unlocks it when the process ends, however it ends.
fn lock(folder: &Path) -> Result<File, StartError> {
    let path = folder.join("lock");
    let file = File::options().create(true).write(true).truncate(false).open(&path);
    let file = file.map_err(file_error(&path))?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => Err(StartError::FolderInUse { path: folder.to_owned() }),
        Err(TryLockError::Error(error)) => Err(file_error(&path)(error)),
    }
}

/// Whether the data of the node cannot be used, and the group can replace it.
fn is_damage(error: RestoreError) -> bool {
    matches!(
        error,
        RestoreError::Empty
            | RestoreError::Damaged { .. }
            | RestoreError::OutOfOrder { .. }
            | RestoreError::Inconsistent { .. }
            | RestoreError::IncompleteSnapshot
            | RestoreError::DataLost
            | RestoreError::TooManyLives
    )
}

fn file_error(path: &Path) -> impl Fn(io::Error) -> StartError + use<> {
    let path = path.to_owned();
    move |error| StartError::File { path: path.clone(), error }
}
