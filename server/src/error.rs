//! Why a server did not start, or has stopped by itself.

use std::fmt;
use std::path::PathBuf;

use hamok::embedding::{ConfigError, RestoreError};
use hamok::operating::Problem;

use crate::address::MAX_ADDRESS_BYTES;
use crate::disk::DiskError;

/// Why a server did not start, or has stopped by itself. The `os::LogFile` of a bare node has these errors, too.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Error {
    /// The address has more than 255 bytes.
    AddressTooLong {
        /// The length of the address.
        bytes: usize,
    },
    /// The server [listens at a socket](crate::Settings::listens_at), but a seed or its address does not
    /// consist of a host and a port.
    InvalidAddress {
        /// The address, unless it may contain a password.
        address: String,
    },
    /// The server needs other [seeds](crate::Settings::seeds) than itself, since it is no voter or may be
    /// one of several.
    NoSeeds,
    /// Neither [`has_disk`](crate::Settings::has_disk) nor [`is_in_memory`](crate::Settings::is_in_memory) is set.
    NoStorage,
    /// The configuration of the node is not valid.
    Config(ConfigError),
    /// The data folder cannot be used. No acknowledged change is lost.
    Disk(DiskError),
    /// The log is damaged or has lost data. See [`rejoins_if_damaged`](crate::Settings::rejoins_if_damaged).
    Damaged {
        /// The log.
        path: PathBuf,
        /// The damage.
        error: RestoreError,
    },
    /// The log is intact, but this server cannot use it.
    Restore {
        /// The log.
        path: PathBuf,
        /// The reason.
        error: RestoreError,
    },
    /// The folder has the data of another group than the lobby that the server [hosts](crate::Settings::host)
    /// or [joins](crate::Settings::join). See [`replaces_other_lobby`](crate::Settings::replaces_other_lobby).
    OtherLobby {
        /// The log.
        path: PathBuf,
    },
    /// Another process has the address of this server, or runs from a copy of its data. Or the folder is
    /// newly restored, and a seed has another group.
    Conflict(Problem),
    /// Other members have proof that the log is an older copy, or has lost data. The next start treats it as
    /// damaged.
    DataLost,
    /// The server detected an error in its own state and panicked. Please report it.
    Panicked,
    /// A machine got [`StopAfterLeaving`](crate::machine::Input::StopAfterLeaving) before its request to leave had
    /// succeeded. It keeps its log.
    NotLeft,
}

impl Error {
    /// Returns the error for a log from which no node can be restored.
    pub(crate) fn of_log(path: PathBuf, error: RestoreError) -> Self {
        if let RestoreError::Config(error) = error {
            Self::Config(error)
        } else if is_damage(error) {
            Self::Damaged { path, error }
        } else {
            Self::Restore { path, error }
        }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AddressTooLong { bytes } => {
                write!(f, "address of {bytes} bytes exceeds the limit of {MAX_ADDRESS_BYTES}")
            }
            Self::InvalidAddress { address } => {
                let is_host = !address.is_empty() && !address.contains([':', '/', ',', ' ']);
                let host = if is_host { address } else { "server1" };
                write!(f, "invalid address {address:?}; write a host and a port: \"{host}:7401\"")
            }
            Self::NoSeeds => f.write_str("this server cannot found a group alone; set `seeds`"),
            Self::NoStorage => f.write_str(
                "set either `has_disk`, and carry out `Output::Disk`, or `is_in_memory`",
            ),
            Self::Config(error) => error.fmt(f),
            Self::Disk(DiskError::InUse { path }) => {
                write!(f, "another process uses the data folder {}", path.display())
            }
            Self::Disk(DiskError::File { path, error }) => write!(f, "{}: {error}", path.display()),
            Self::Damaged { path, error } | Self::Restore { path, error } => {
                write!(f, "{}: {error}", path.display())
            }
            Self::OtherLobby { path } => write!(
                f,
                "{} has the data of another lobby or group; use an empty folder, or join that lobby with \
                 its invitation, or discard that data with `replaces_other_lobby`",
                path.display()
            ),
            Self::Conflict(problem) => problem.fmt(f),
            Self::DataLost => f.write_str("the log is an old copy or has lost data"),
            Self::Panicked => f.write_str("the server panicked, which is a bug in hamok"),
            Self::NotLeft => f.write_str(
                "the server has not left its group, so it keeps its log; wait until `leave` has succeeded",
            ),
        }
    }
}

impl std::error::Error for Error {}

/// Whether the data of the node cannot be used, and the group can replace it.
fn is_damage(error: RestoreError) -> bool {
    matches!(
        error,
        RestoreError::Empty
            | RestoreError::Damaged { .. }
            | RestoreError::OutOfOrder { .. }
            | RestoreError::AppendedImage { .. }
            | RestoreError::Inconsistent { .. }
            | RestoreError::IncompleteSnapshot
            | RestoreError::DataLost
            | RestoreError::TooManyLives
            | RestoreError::SameIncarnation
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wrong_setting_is_no_error_of_the_log() {
        let error = ConfigError::VersionTooOld { oldest: 8 };
        let text = Error::of_log("data/log".into(), RestoreError::Config(error)).to_string();
        assert_eq!(text, error.to_string());
    }

    #[test]
    fn an_error_names_its_values() {
        let invalid = |address: &str| Error::InvalidAddress { address: address.into() };
        let error = std::io::Error::other("full").into();
        for (error, expected) in [
            (Error::AddressTooLong { bytes: 300 }, "300 bytes exceeds the limit of 255"),
            (invalid("a"), "\"a\"; write a host and a port: \"a:7401\""),
            (invalid(""), "\"server1:7401\""),
            (invalid("a,b"), "\"server1:7401\""),
            (Error::NoSeeds, "set `seeds`"),
            (Error::Disk(DiskError::InUse { path: "data".into() }), "uses the data folder data"),
            (Error::Disk(DiskError::File { path: "log".into(), error }), "log: full"),
            (Error::Damaged { path: "data/log".into(), error: RestoreError::Empty }, "data/log: "),
            (Error::OtherLobby { path: "log".into() }, "log has the data of another lobby"),
        ] {
            assert!(error.to_string().contains(expected), "{error}");
        }
    }
}
