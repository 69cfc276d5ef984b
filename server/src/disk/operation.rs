//! The file operations that an adapter performs.

use std::path::PathBuf;
use std::time::Duration;

/// A file in the data folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum File {
    /// The state of the node.
    Log,
    /// A log that is being written, and then replaces the log.
    NewLog,
    /// The last log that was damaged, followed by the ends of later logs that were cut off after a gap.
    DamagedLog,
    /// The log of a node that has left its group, or of a lobby that was replaced.
    LeftLog,
    /// The id of the node. It has its own file, since it must survive the loss of the log.
    Id,
    /// An id that is being written.
    NewId,
    /// A match that the player of a lobby [keeps](hamok::manual::lobbies#kept-matches).
    Kept(KeptFile),
    /// A kept match that is being written.
    NewKept,
}

/// One of the files for kept matches.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct KeptFile(pub(super) usize);

impl File {
    /// Returns the name of the file in the folder.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Log => "log",
            Self::NewLog => "log.new",
            Self::DamagedLog => "log.damaged",
            Self::LeftLog => "log.left",
            Self::Id => "id",
            Self::NewId => "id.new",
            Self::Kept(KeptFile(position)) => KEPT_NAMES[position],
            Self::NewKept => "log.keeping",
        }
    }
}

/// There is one more file than a folder keeps, so that a new copy is complete before an old one is removed.
pub(super) const KEPT_NAMES: [&str; 4] = ["log.kept1", "log.kept2", "log.kept3", "log.kept4"];

/// An operation on the data folder. Its result is [`Reply::Done`], unless it states another one.
///
/// The adapter keeps at most one handle for each [`File`]. Files are opened before they are
/// written, truncated or synced.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the variants describe their fields")]
pub enum Operation {
    /// Create the folder and its parents if necessary. Reply with its [path](Reply::Path) without
    /// symbolic links, and use that path from then on: a link may later lead to another folder.
    CreateFolder,
    /// Lock the folder until [`Unlock`](Self::Unlock), or until the process ends. Open the folder
    /// now, since [`SyncFolder`](Self::SyncFolder) must also work while too many files are open.
    Lock,
    /// Open an existing file for writing. Fail with `PermissionDenied` if it has another hard link, since
    /// that copy must not change.
    Open(File),
    /// Create a file or empty it, and open it for writing. Give it the permissions of the file that it will
    /// replace, whose name has no extension. If there is none, make it private, like a new folder.
    Create(File),
    /// Reply with `length` [bytes](Reply::Bytes) from `offset` on, or fewer at the end of the file.
    /// This opens the file separately, and closes it again.
    Read { file: File, offset: u64, length: usize },
    /// Write all `bytes` at `offset`. That may be before the end of the file, and the bytes after them then stay.
    ///
    /// Each start writes up to 5 MiB at the end of the log again, unchanged. Without that, a failed sync could leave a gap
    /// on the disk that the system's cache hides, and the log would be damaged after the next power cut.
    WriteAt { file: File, offset: u64, bytes: Vec<u8> },
    /// Remove all but the first `length` bytes.
    Truncate { file: File, length: u64 },
    /// Make the content and the length of a file durable, as `fdatasync` does.
    Sync(File),
    /// Close a file if it is open.
    Close(File),
    /// Rename a file, and close the one that it replaces. The handle of `from` becomes that of `to`.
    Rename { from: File, to: File },
    /// Close a file if it is open, and remove it.
    Remove(File),
    /// Make the entries of the folder durable: new, renamed and removed files.
    SyncFolder,
    /// Sync all folders above the folder, except those that cannot be read or synced.
    SyncParents,
    /// Wait for this time.
    Wait(Duration),
    /// Close all files, and unlock the folder if it is locked. This is the last operation.
    Unlock,
}

/// The result of an [`Operation`] that has succeeded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    /// The operation has no result.
    Done,
    /// The result of [`Operation::Read`].
    Bytes(Vec<u8>),
    /// The result of [`Operation::CreateFolder`].
    Path(PathBuf),
}
