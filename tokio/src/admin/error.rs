//! Why a task of an operator has failed.

use std::path::{Path, PathBuf};
use std::{fmt, io};

use hamok::backup::ImageError;
use hamok::embedding::RestoreError;
use hamok::operating::GroupId;
use hamok::{Failure, NodeId, NotExecuted};
use serde::{Deserialize, Serialize};

/// Why a task of an operator has failed.
#[derive(Debug)]
#[non_exhaustive]
pub enum AdminError {
    /// A file or a stream cannot be used.
    File {
        /// The file. `None` for a stream.
        path: Option<PathBuf>,
        /// The reason.
        fault: FileFault,
    },
    /// A server or another command uses this folder.
    FolderInUse(PathBuf),
    /// This folder already has data.
    FolderHasData(PathBuf),
    /// This file is not a backup, so a backup does not replace it.
    WouldOverwrite(PathBuf),
    /// None of the folders has data.
    NoSurvivor,
    /// These folders belong to different groups.
    DifferentGroups(Vec<(PathBuf, GroupId)>),
    /// A process accepts connections at this address of a former member.
    MemberAnswers(String),
    /// The connection to a server has failed.
    Connection {
        /// The address of the server.
        address: String,
        /// The reason.
        error: io::Error,
    },
    /// The server at this address has a version of hamok with no or another protocol for operators.
    OtherVersion(String),
    /// The server has not completed the request.
    Rejected(Rejection),
    /// The operating system provided no thread or no random numbers.
    System(io::Error),
    /// The collection with this name is to be left out, but does not exist.
    NoCollection(String),
    /// The log in this folder is damaged within its snapshot or before its first entry, and no other folder has data.
    NothingBeforeDamage(PathBuf),
}

/// What is wrong with a backup or a log.
#[derive(Debug)]
#[non_exhaustive]
pub enum FileFault {
    /// It cannot be read or written.
    Io(io::Error),
    /// It is not a backup of hamok.
    Foreign,
    /// A later version of hamok has written it.
    TooNew {
        /// The version of its format.
        version: u8,
    },
    /// Its end is missing.
    Truncated {
        /// The size of the complete part.
        offset: u64,
    },
    /// It contains wrong bytes.
    Damaged {
        /// The start of the part that contains them.
        offset: u64,
    },
    /// It has no data of a group.
    Empty,
    /// Its checksums match, but its data cannot be used.
    Unusable(ImageError),
    /// It must be decompressed first.
    Compressed {
        /// The name of its format, such as `gzip`.
        format: &'static str,
        /// The command that prints its contents, such as `gzip -dc`.
        command: &'static str,
    },
}

/// Why a server has not completed the request of an operator.
// Append-only: the position of a variant is its code on the wire.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Rejection {
    /// The server has no TLS, and the connection is not from a loopback address.
    NotLoopback,
    /// The certificate is not that of an [operator](crate::Tls::with_operators).
    NotAnOperator,
    /// The server belongs to the cluster with this name.
    OtherCluster(String),
    /// The server serves too many operators.
    Busy,
    /// The server has no data of a group.
    NoData,
    /// The group has no such member.
    NoSuchMember(NodeId),
    /// The member to be removed still answers.
    MemberIsAlive(NodeId),
    /// The leader has declined the request, for this reason.
    Declined(String),
    /// The group has not replied. The text shows whether the request may still take effect.
    Unavailable(String),
    /// The group has no collection with this name.
    NoSuchCollection(String),
    /// The group has refused the request, for this reason. Nothing has changed.
    Refused(String),
    /// The request needs a later format version than all members support.
    GroupTooOld,
    /// With this limit, the state could become too large for a new server.
    LimitTooHigh {
        /// The [highest limit](crate::admin::StateSize::highest_limit).
        highest: u64,
    },
}

impl FileFault {
    /// Returns whether the file is damaged or has lost data. For a log, see
    /// [`Recovery::plan_with_damaged`](super::Recovery::plan_with_damaged).
    #[must_use]
    pub fn is_damage(&self) -> bool {
        use RestoreError::{DataLost, Inconsistent};
        matches!(
            self,
            Self::Damaged { .. }
                | Self::Truncated { .. }
                | Self::Unusable(ImageError::Stored(DataLost | Inconsistent { .. }))
        )
    }

    pub(super) fn at(self, path: &Path) -> AdminError {
        AdminError::File { path: Some(path.to_owned()), fault: self }
    }

    /// Converts the error of a log whose first `offset` bytes are valid.
    pub(super) fn of_log(error: RestoreError, offset: u64) -> Self {
        if let RestoreError::Version { found, .. } = error {
            Self::TooNew { version: found }
        } else if let RestoreError::Damaged { .. }
        | RestoreError::OutOfOrder { .. }
        | RestoreError::AppendedImage { .. } = error
        {
            Self::Damaged { offset }
        } else if error == RestoreError::IncompleteSnapshot {
            Self::Truncated { offset }
        } else {
            Self::Unusable(ImageError::Stored(error))
        }
    }
}

pub(super) fn io_at(path: &Path) -> impl Fn(io::Error) -> AdminError {
    move |error| FileFault::Io(error).at(path)
}

impl From<io::Error> for FileFault {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}

impl From<FileFault> for AdminError {
    fn from(fault: FileFault) -> Self {
        Self::File { path: None, fault }
    }
}

impl From<Rejection> for AdminError {
    fn from(rejection: Rejection) -> Self {
        Self::Rejected(rejection)
    }
}

impl From<Failure> for Rejection {
    fn from(failure: Failure) -> Self {
        if let Failure::NotExecuted(NotExecuted::Declined(reason)) = failure {
            Self::Declined(reason.to_string())
        } else if let Failure::NotExecuted(NotExecuted::GroupTooOld { .. }) = failure {
            Self::GroupTooOld
        } else if let Failure::Refused(reason) = failure {
            Self::Refused(reason.to_string())
        } else {
            Self::Unavailable(failure.to_string())
        }
    }
}

impl fmt::Display for AdminError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File { path: Some(path), fault } => write!(f, "{}: {fault}", path.display()),
            Self::File { path: None, fault } => fault.fmt(f),
            Self::FolderInUse(path) => {
                write!(f, "another process uses {}; stop it first", path.display())
            }
            Self::FolderHasData(path) => write!(f, "{} already has data", path.display()),
            Self::WouldOverwrite(path) => {
                write!(f, "{} exists and is not a backup; choose another name", path.display())
            }
            Self::NoCollection(name) => write!(
                f,
                "there is no collection {name:?} to leave out; `hamok inspect` lists the names"
            ),
            Self::NoSurvivor => f.write_str(
                "none of the folders has a file `log` with data; check the paths and mounts, and \
                 restore a backup only if all disks are lost",
            ),
            Self::NothingBeforeDamage(path) => write!(
                f,
                "the log in {} is damaged within its snapshot or before its first entry, so none of its data \
                 can be used; keep it, and recover from another folder or restore a backup",
                path.display()
            ),
            Self::DifferentGroups(folders) => {
                f.write_str("the folders belong to different groups:")?;
                for (path, group) in folders {
                    write!(f, " {} to {group};", path.display())?;
                }
                f.write_str(" if one is already recovered, start it, and move the others aside")
            }
            Self::MemberAnswers(address) => write!(
                f,
                "a process answers at {address}, the address of a member; if it is already \
                 recovered, join it with an empty folder; otherwise stop all servers first"
            ),
            Self::Connection { address, error } => write!(f, "connection to {address}: {error}"),
            Self::OtherVersion(address) => write!(
                f,
                "the version of hamok at {address} does not support this request; upgrade that \
                 server, ask another one, or use its data folder"
            ),
            Self::Rejected(rejection) => rejection.fmt(f),
            Self::System(error) => write!(f, "no thread or no random numbers: {error}"),
        }
    }
}

impl fmt::Display for FileFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Io(error) => error.fmt(f),
            Self::Foreign => f.write_str("not a backup of hamok"),
            Self::TooNew { version } => {
                write!(f, "file version {version} is not supported; upgrade hamok")
            }
            Self::Truncated { offset } => write!(f, "truncated after byte {offset}"),
            Self::Damaged { offset } => write!(f, "damaged at byte {offset} or soon after it"),
            Self::Empty => f.write_str("no data of a group"),
            Self::Unusable(error) => error.fmt(f),
            Self::Compressed { format, command } => write!(
                f,
                "compressed with {format}; decompress it first, or pipe it in: \
                 `{command} FILE | hamok inspect -`"
            ),
        }
    }
}

impl fmt::Display for Rejection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotLoopback => f.write_str(
                "without TLS, the server only accepts operators from its own machine, at a \
                 loopback address",
            ),
            Self::NotAnOperator => f.write_str(
                "the server needs the certificate of an operator, which is no member's; it sets \
                 their authority with `Tls::with_operators`",
            ),
            Self::OtherCluster(name) => write!(f, "the server belongs to the cluster {name:?}"),
            Self::Busy => f.write_str("the server serves too many operators; try again"),
            Self::NoData => f.write_str("the server has no data of a group"),
            Self::NoSuchMember(id) => write!(f, "{id} is not a member"),
            Self::MemberIsAlive(id) => write!(f, "{id} still answers; stop it first"),
            Self::Declined(reason) => write!(f, "the leader has declined: {reason}"),
            Self::Unavailable(reason) => write!(f, "the group has not replied: {reason}"),
            Self::NoSuchCollection(name) => write!(f, "the group has no collection {name:?}"),
            Self::Refused(reason) => write!(f, "refused: {reason}"),
            Self::GroupTooOld => {
                f.write_str("this needs a later format version; upgrade all servers first")
            }
            Self::LimitTooHigh { highest } => write!(
                f,
                "with a limit above {highest} bytes, the state could become too large for a new \
                 server; first raise `max_snapshot_bytes` on all servers"
            ),
        }
    }
}

impl std::error::Error for AdminError {}
impl std::error::Error for FileFault {}
impl std::error::Error for Rejection {}
