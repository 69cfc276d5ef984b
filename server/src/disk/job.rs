//! What a server asks of its data folder, and the results.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use hamok::NodeId;
use hamok::embedding::{RestoreError, Stored, Write, WriteId};
use serde::{Deserialize, Serialize};

use super::operation::File;

/// Work for the data folder. Jobs are performed in their order.
#[derive(Debug)]
pub struct DiskJob(pub(crate) Job);

#[derive(Debug)]
pub(crate) enum Job {
    /// Creates the folder if necessary, locks it, and reads it. It is always the first job.
    Open,
    StoreId(NodeId),
    /// Renames the log to this file.
    SetAside(File),
    Write(Write),
    /// Replaces the log atomically by an image and the writes after it. If the disk has no space for that and for the
    /// copy, nothing changes, and all writes until `Reopen` are ignored.
    Replace(Vec<Write>, Displacement),
    /// Reads the folder again, for another node.
    Reopen,
    /// Finds the kept matches.
    ListKept,
    /// Reads the kept match with this id.
    LoadKept(u64),
    /// Removes the kept match with this id.
    DiscardKept(u64),
    /// Unlocks the folder. It is always the last job.
    Close(Ending),
}

/// What happens to the kept matches when the log is replaced.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Displacement {
    /// The label for a copy of the log, which is durable before the log is replaced.
    pub(crate) copy: Option<KeptLabel>,
    /// The id of the match to remove for that copy. If no file is free, the copy replaces it.
    pub(crate) evicted: Option<u64>,
    /// The ids of further matches to remove, once the log is replaced.
    pub(crate) removed: Vec<u64>,
}

/// The beginning of the file of a kept match.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct KeptLabel {
    pub(crate) id: u64,
    /// What the lobby has recorded about the match.
    pub(crate) note: Vec<u8>,
}

/// Why a folder is closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ending {
    Stopped,
    /// The node has left its group, so the log is renamed to `log.left`.
    Left,
}

/// The result of one or several [`DiskJob`]s.
#[derive(Clone, Debug)]
pub struct Done(pub(crate) Outcome);

impl Done {
    /// Returns the duration of a write and the size of the log after it, if this is the result of
    /// a write that `os::Disk` has performed.
    #[must_use]
    pub fn measured_write(&self) -> Option<(Duration, u64)> {
        let Outcome::Persisted { bytes, duration, .. } = self.0 else { return None };
        Some((duration?, bytes))
    }
}

#[derive(Clone, Debug)]
pub(crate) enum Outcome {
    Opened {
        /// The path of the log, for messages.
        path: PathBuf,
        /// `None` if the file with the id is missing or damaged.
        id: Option<NodeId>,
        /// `None` if there is no log.
        log: Option<Result<Box<Stored>, RestoreError>>,
        /// Whether the first write may be appended to the log. Otherwise, it must be an image.
        can_append: bool,
    },
    /// The id is stored, the log is set aside, or the kept matches are listed.
    Finished,
    /// The kept matches, when they are listed and after each change. An adapter that keeps none never reports them.
    Kept(Vec<KeptLabel>),
    /// The result of `LoadKept`: `None` if the file cannot be read.
    Loaded(u64, Option<Box<Stored>>),
    /// The result of `DiscardKept`.
    Discarded {
        is_gone: bool,
    },
    /// `Replace` has changed nothing.
    NoSpace,
    /// This write and all earlier ones are durable.
    Persisted {
        id: WriteId,
        /// The size of the log.
        bytes: u64,
        /// The time that the writes took, if the host measures it.
        duration: Option<Duration>,
    },
    /// Something that the operator should know. The jobs continue.
    Warning(String),
    /// A detail for the debug log.
    Debug(String),
    /// All further jobs except `Close` are ignored.
    Failed(DiskError),
    Closed,
}

/// Why a data folder cannot be used.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum DiskError {
    /// Another process uses the folder. Windows may free the lock of a crashed process late, so a later start can then succeed.
    InUse {
        /// The folder.
        path: PathBuf,
    },
    /// A file could not be read or written, or the disk did not respond.
    File {
        /// The file.
        path: PathBuf,
        /// The reason.
        error: Arc<io::Error>,
    },
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::testing::write_ids;

    #[test]
    fn only_a_timed_write_has_a_measurement() {
        let time = Duration::from_millis(3);
        let write = |duration| Done(Outcome::Persisted { id: write_ids()[0], bytes: 7, duration });
        assert_eq!(write(Some(time)).measured_write(), Some((time, 7)));
        assert_eq!(write(None).measured_write(), None);
        assert_eq!(Done(Outcome::Finished).measured_write(), None);
    }
}
