//! What a server asks of its data folder, and the results.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use hamok::{NodeId, RestoreError, Stored, Write, WriteId};

/// Work for the data folder. Jobs are performed in their order.
#[derive(Debug)]
pub struct DiskJob(pub(crate) Job);

#[derive(Debug)]
pub(crate) enum Job {
    /// Creates the folder if necessary, locks it, and reads it. It is always the first job.
    Open,
    StoreId(NodeId),
    /// Renames the log to `log.damaged`.
    SetAside,
    Write(Write),
    /// Unlocks the folder. With `has_left`, it first renames the log to `log.left`. It is always the last job.
    Close {
        has_left: bool,
    },
}

/// The result of one or several [`DiskJob`]s.
#[derive(Debug)]
pub struct Done(pub(crate) Outcome);

#[derive(Debug)]
pub(crate) enum Outcome {
    Opened {
        /// The path of the log, for messages.
        path: PathBuf,
        /// `None` if the file with the id is missing or damaged.
        id: Option<NodeId>,
        /// `None` if there is no log.
        log: Option<Result<Box<Stored>, RestoreError>>,
    },
    /// The id is stored, or the log is set aside.
    Finished,
    /// This write and all earlier ones are durable.
    Persisted {
        id: WriteId,
    },
    /// Something that the operator should know. The jobs continue.
    Warning(String),
    /// All further jobs except `Close` are ignored.
    Failed(DiskError),
    Closed,
}

/// Why a data folder cannot be used.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum DiskError {
    /// Another process uses the folder.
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
