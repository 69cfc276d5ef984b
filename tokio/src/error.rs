//! Why a node did not start, and why it ended.

use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use hamok::embedding::{ConfigError, RestoreError};
use hamok::operating::Problem;
use hamok_server::Error;
use hamok_server::disk::DiskError;

/// Why a node could not be started. Returned by [`Builder::start`](crate::Builder::start).
#[derive(Debug)]
#[non_exhaustive]
pub enum StartError {
    /// Neither [`data_dir`](crate::Builder::data_dir) nor [`in_memory`](crate::Builder::in_memory)
    /// was called.
    NoStorage,
    /// The node cannot accept connections at this address.
    Listen {
        /// The address, as it was given to the builder.
        address: String,
        /// The reason.
        error: io::Error,
    },
    /// The node would accept unencrypted connections from other machines. See
    /// [`Builder::allow_unencrypted`](crate::Builder::allow_unencrypted).
    Unencrypted {
        /// The address on which the node would listen.
        address: SocketAddr,
    },
    /// The address has more than 255 bytes.
    AddressTooLong {
        /// The length of the address.
        bytes: usize,
    },
    /// Another process uses the data folder.
    FolderInUse {
        /// The data folder.
        path: PathBuf,
    },
    /// A file in the data folder could not be read or written.
    File {
        /// The file.
        path: PathBuf,
        /// The reason.
        error: io::Error,
    },
    /// The log in the data folder is damaged or has lost data.
    ///
    /// With [`OnDamage::Rejoin`](crate::OnDamage::Rejoin), the node moves it aside and receives its
    /// data from the other members.
    Damaged {
        /// The log.
        path: PathBuf,
        /// The damage.
        error: RestoreError,
    },
    /// The log in the data folder is intact, but this node cannot use it.
    Restore {
        /// The log.
        path: PathBuf,
        /// The reason.
        error: RestoreError,
    },
    /// The configuration is not valid.
    Config(ConfigError),
    /// The operating system returned no random numbers.
    Random(getrandom::Error),
    /// A seed or the advertised address does not consist of a host and a port.
    InvalidAddress {
        /// The address, as it was given to the builder.
        address: String,
    },
    /// [`max_servers`](crate::Builder::max_servers) allows several servers, but there are no
    /// [seeds](crate::Builder::seeds).
    NoSeeds,
    /// Another process has the address of this node, or runs from a copy of its data. Or the folder is
    /// newly restored, and a seed has another group. See
    /// [`identity`](crate::identity).
    Conflict(Problem),
    /// The operating system did not provide a thread or its runtime.
    Thread(io::Error),
    /// The folder has the data of another group than the lobby that the node [hosts](crate::Builder::host)
    /// or [joins](crate::Builder::join). See [`Builder::replaces_other_lobby`](crate::Builder::replaces_other_lobby).
    OtherLobby {
        /// The log.
        path: PathBuf,
    },
    /// The lobby has a [key](crate::Builder::host_encrypted), and [`tls`](crate::Builder::tls) was called, too.
    KeyAndTls,
    /// The program has installed a provider for rustls that cannot use the key of a lobby.
    KeyUnsupported(rustls::Error),
    /// A [guest](crate::Node::guest) would connect to another machine without encryption. See
    /// [`Builder::allow_unencrypted`](crate::Builder::allow_unencrypted).
    UnencryptedInvitation {
        /// An address in the invitation.
        address: String,
    },
    /// A [guest](crate::Node::guest) was configured to host, to listen, or with further addresses.
    GuestWithAddress,
    /// The token of the port for clients has fewer than 16 characters.
    ShortToken,
}

/// Why a node ended without a request. Returned by [`Node::stopped`](crate::Node::stopped).
///
/// Let the process exit with an error, so that its supervisor starts it again.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum StopError {
    /// A write to the data folder failed, for example because the disk is full. Or the disk did not
    /// respond: for a minute while the node was the leader, or when it was stopped.
    ///
    /// No acknowledged change is lost. Start the node again when the disk is writable.
    Storage {
        /// The log.
        path: PathBuf,
        /// The reason.
        error: Arc<io::Error>,
    },
    /// Other members have proof that this node's log is an older copy, or has lost data.
    ///
    /// The next start fails with [`StartError::Damaged`], or rejoins with
    /// [`OnDamage::Rejoin`](crate::OnDamage::Rejoin).
    DataLost,
    /// The node detected an error in its own state and panicked. Please report it.
    Panicked,
    /// A [recovery](crate::Node::recover) could not start the new node, for this reason.
    Recovery(String),
}

impl fmt::Display for StartError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoStorage => f.write_str("call `data_dir` or `in_memory` before `start`"),
            Self::ShortToken => f.write_str(
                "the token for clients needs at least 16 characters; `openssl rand -hex 32` makes one",
            ),
            Self::Listen { address, error } => write!(f, "cannot listen on {address}: {error}"),
            Self::Unencrypted { address } if address.ip().is_unspecified() => write!(
                f,
                "refusing to listen on {address} without TLS; write 127.0.0.1:{} if all servers run on \
                 this machine; otherwise pass an address of this machine to `Node::builder` and \
                 {address} to `listen`, and call `tls`, or `allow_unencrypted` if only members can \
                 connect",
                address.port()
            ),
            Self::Unencrypted { address } => write!(
                f,
                "refusing to listen on {address} without TLS; call `tls`, or `allow_unencrypted` if \
                 only members can reach this address"
            ),
            Self::AddressTooLong { bytes } => Error::AddressTooLong { bytes: *bytes }.fmt(f),
            Self::FolderInUse { path } => {
                Error::Disk(DiskError::InUse { path: path.clone() }).fmt(f)
            }
            Self::File { path, error } => write!(f, "{}: {error}", path.display()),
            Self::Damaged { path, error } => write!(
                f,
                "{}: {error}; if other servers have a majority, start with `on_damage(OnDamage::Rejoin)`; \
                 otherwise run `hamok recover --damaged` with all folders, or restore a backup",
                path.display()
            ),
            Self::Restore { path, error } => write!(f, "{}: {error}", path.display()),
            Self::Config(error) => error.fmt(f),
            Self::Random(error) => write!(f, "no random numbers: {error}"),
            Self::InvalidAddress { address } => {
                Error::InvalidAddress { address: address.clone() }.fmt(f)
            }
            Self::NoSeeds => f.write_str("`max_servers` is more than 1, so call `seeds` as well"),
            Self::Conflict(problem) => problem.fmt(f),
            Self::OtherLobby { path } => Error::OtherLobby { path: path.clone() }.fmt(f),
            Self::KeyAndTls => f.write_str(
                "a lobby has either a key or certificates, and this one has a key; do not call `tls`",
            ),
            Self::KeyUnsupported(error) => write!(
                f,
                "cannot use the key of the lobby: {error}; install a `CryptoProvider` with Ed25519 and \
                 TLS 1.3, or none"
            ),
            Self::UnencryptedInvitation { address } => write!(
                f,
                "refusing to connect to {address} without TLS, since the invitation has no key; host with \
                 `host_encrypted`, or call `tls` or `allow_unencrypted` as the host does"
            ),
            Self::GuestWithAddress => f.write_str(
                "a guest accepts no connections; use `Node::builder` to host, to listen, or to have addresses",
            ),
            Self::Thread(error) => write!(f, "cannot start a thread for the node: {error}"),
        }
    }
}

impl fmt::Display for StopError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Storage { path, error } => {
                write!(f, "cannot write {}: {error}; start again when it works", path.display())
            }
            Self::DataLost => f.write_str(
                "the log is an old copy or has lost data; start again with \
                 `on_damage(OnDamage::Rejoin)`",
            ),
            Self::Recovery(reason) => write!(f, "the recovery has failed: {reason}"),
            Self::Panicked => f.write_str("the node panicked, which is a bug in hamok"),
        }
    }
}

impl std::error::Error for StartError {}
impl std::error::Error for StopError {}

impl From<getrandom::Error> for StartError {
    fn from(error: getrandom::Error) -> Self {
        Self::Random(error)
    }
}

impl StartError {
    /// Converts the reason for which a server has stopped before it ran.
    pub(crate) fn of(error: Error) -> Self {
        match error {
            Error::AddressTooLong { bytes } => Self::AddressTooLong { bytes },
            Error::InvalidAddress { address } => Self::InvalidAddress { address },
            Error::NoSeeds => Self::NoSeeds,
            Error::NoStorage => Self::NoStorage,
            Error::Config(error) => Self::Config(error),
            Error::Disk(DiskError::InUse { path }) => Self::FolderInUse { path },
            Error::Disk(DiskError::File { path, error }) => {
                let copy = || io::Error::new(error.kind(), Arc::clone(&error));
                let error = error.raw_os_error().map_or_else(copy, io::Error::from_raw_os_error);
                Self::File { path, error }
            }
            Error::Damaged { path, error } => Self::Damaged { path, error },
            Error::Restore { path, error } => Self::Restore { path, error },
            Error::OtherLobby { path } => Self::OtherLobby { path },
            Error::Conflict(problem) => Self::Conflict(problem),
            Error::Disk(_) | Error::DataLost | Error::Panicked | _ => panic!("{error}"),
        }
    }
}

impl StopError {
    /// Converts the reason for which a running server has stopped.
    #[expect(clippy::wildcard_enum_match_arm, reason = "only a start has the other reasons")]
    pub(crate) fn of(error: Error) -> Self {
        match error {
            Error::Disk(DiskError::File { path, error }) => Self::Storage { path, error },
            Error::DataLost => Self::DataLost,
            Error::Panicked => Self::Panicked,
            other => Self::Recovery(other.to_string()),
        }
    }
}
