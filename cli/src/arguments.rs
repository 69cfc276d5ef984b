//! The command line.

use std::net::{IpAddr, Ipv6Addr};
use std::path::{Path, PathBuf};

use clap::{Args, Parser, Subcommand};

use crate::data::DataCommand;
use crate::exit::{CODES, Code, Result};
use crate::import::Import;
use crate::lock::Lock;
use crate::serve::Serve;

/// Runs, uses, backs up, recovers and administers groups of hamok servers
#[derive(Parser)]
#[command(name = "hamok", version, after_help = CODES)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    pub(crate) command: Command,
    /// Print the result or the error as JSON
    #[arg(long, global = true)]
    pub(crate) json: bool,
    /// Confirm without a question
    #[arg(long, global = true)]
    pub(crate) yes: bool,
}

#[derive(Subcommand)]
pub(crate) enum Command {
    /// Run a server with a port for trusted clients. SIGTERM stops it; SIGHUP reads its tokens and certificates again
    Serve(Serve),
    #[command(flatten)]
    Data(DataCommand),
    /// Run a command while holding a lock, and end the command if the lock is lost
    Lock(Lock),
    #[cfg(unix)]
    #[command(hide = true)]
    LockWatchdog,
    /// Check a data folder or a backup, and show its group, members and collections
    Inspect {
        /// A data folder, a backup, or - for a backup on standard input
        path: PathBuf,
    },
    /// Print the contents of a data folder or a backup as JSON Lines
    Dump {
        /// A data folder, a backup, or - for a backup on standard input
        path: PathBuf,
        /// Print only this collection
        #[arg(long, value_name = "NAME")]
        collection: Option<String>,
    },
    /// Add the maps, queues and records of a dump to a running group. Repeat it if it was interrupted
    Import(Import),
    /// Save all collections to a file, without stopping anything
    Backup {
        /// The address of a server, or a data folder (write ./NAME if its name looks like an address)
        source: PathBuf,
        /// The file to write, or - for standard output; the result then goes to standard error
        file: PathBuf,
        /// Save what this server has in memory, even if its group has no majority
        #[arg(long)]
        local: bool,
        #[command(flatten)]
        access: Access,
    },
    /// Write the folder of the first server of a new group. Run it on one server only
    Restore {
        /// A backup, or - for standard input
        file: PathBuf,
        /// The data folder to write
        folder: PathBuf,
        /// Set existing data in the folder aside
        #[arg(long)]
        replace: bool,
        /// Leave this collection out. Repeat it for several
        #[arg(long, value_name = "COLLECTION")]
        without: Vec<String>,
    },
    /// Start a new group from the newest folder, after a majority is lost for good. Run it on one server only
    Recover {
        /// All surviving data folders
        #[arg(required = true)]
        folders: Vec<PathBuf>,
        /// The address of a member at which an unrelated program now answers
        #[arg(long, value_name = "ADDRESS")]
        reused: Vec<String>,
        /// Leave this collection out. Repeat it for several
        #[arg(long, value_name = "COLLECTION")]
        without: Vec<String>,
    },
    /// Show the leader, the members, the spare voters and all problems
    Status {
        #[command(flatten)]
        server: Server,
        /// Wait up to this time until the group is healthy
        #[arg(long, value_name = "SECONDS", default_value_t = 0)]
        wait: u64,
        /// Count the group as degraded while it has fewer voters
        #[arg(long, value_name = "COUNT", default_value_t = 1)]
        voters: usize,
        /// Exit with 0 as soon as all members are ready, despite other errors. For a rolling restart that fixes them
        #[arg(long)]
        only_members: bool,
    },
    /// List the members, or remove, promote or demote one
    Members {
        #[command(flatten)]
        server: Server,
        #[command(subcommand)]
        change: Option<Change>,
    },
    /// Make another voter the leader
    Transfer {
        #[command(flatten)]
        server: Server,
        /// Its address or id [default: the most up-to-date voter]
        member: Option<String>,
    },
    /// List the collections with their sizes, or clear or drop one
    Collections {
        #[command(flatten)]
        server: Server,
        #[command(subcommand)]
        removal: Option<Removal>,
    },
    /// Show the size of the state and its limit, or change the limit
    Limit {
        #[command(flatten)]
        server: Server,
        /// The new limit, such as 500000000, 500MB or 2GiB, or none
        #[arg(value_parser = limit)]
        bytes: Option<Limit>,
    },
    /// Make one server take a snapshot, which then replaces its log
    Snapshot {
        #[command(flatten)]
        server: Server,
    },
}

#[derive(Args)]
pub(crate) struct TokenFile {
    /// A file with one token per line, or - for standard input. A client uses the first [default: the token in HAMOK_TOKEN, or else hamok.tokens, which `serve` creates]
    #[arg(
        long = "token-file",
        env = "HAMOK_TOKEN_FILE",
        hide_env_values = true,
        value_name = "FILE"
    )]
    pub(crate) path: Option<PathBuf>,
}

#[derive(Subcommand)]
pub(crate) enum Removal {
    /// Remove all contents of a collection
    Clear {
        /// Its name
        name: String,
    },
    /// Remove a collection with its contents and its types
    Drop {
        /// Its name
        name: String,
    },
}

/// A limit in bytes, or none.
#[derive(Clone, Copy)]
pub(crate) struct Limit(pub(crate) Option<u64>);

#[derive(Subcommand)]
pub(crate) enum Change {
    /// Remove a member that will not return
    Remove {
        /// Its address or id
        member: String,
        /// Remove it although it answers
        #[arg(long)]
        alive: bool,
    },
    /// Make a learner a voter
    Promote {
        /// Its address or id
        member: String,
    },
    /// Make a voter a learner, which has the data but no vote
    Demote {
        /// Its address or id
        member: String,
    },
}

#[derive(Args)]
pub(crate) struct Server {
    /// The address of any server, such as 127.0.0.1:7401. Optional if HAMOK_ADDRESS is set
    pub(crate) address: String,
    #[command(flatten)]
    pub(crate) access: Access,
}

#[derive(Args)]
pub(crate) struct Access {
    /// Refuse a server with another cluster name
    #[arg(long, global = true, env = "HAMOK_CLUSTER", value_name = "NAME")]
    pub(crate) cluster: Option<String>,
    /// For TLS: the certificate of the servers' authority
    #[arg(long, global = true, env = "HAMOK_CA", hide_env_values = true, value_name = "FILE")]
    pub(crate) ca: Option<PathBuf>,
    /// For TLS: the certificate of an operator
    #[arg(long, global = true, env = "HAMOK_CERT", hide_env_values = true, value_name = "FILE")]
    pub(crate) cert: Option<PathBuf>,
    /// For TLS: the private key of that operator
    #[arg(long, global = true, env = "HAMOK_KEY", hide_env_values = true, value_name = "FILE")]
    pub(crate) key: Option<PathBuf>,
}

impl Command {
    /// Refuses a host without a port, before it is taken for a file or an unknown member.
    pub(crate) fn check_addresses(&self) -> Result<()> {
        match self {
            Self::Backup { source, local, .. } => match source.to_str() {
                Some(text) if !is_address(text) && !text.contains('/') && !source.exists() => {
                    if *local || is_host(text) {
                        return require_address(text);
                    }
                    Err(Code::Failed.with(format!(
                        "there is no folder {text}; the address of a server needs a port, such as {text}:7401"
                    )))
                }
                Some(_) | None => Ok(()),
            },
            Self::Inspect { path } | Self::Dump { path, .. } => refuse_address(path),
            Self::Restore { file, .. } => refuse_address(file),
            Self::Recover { folders, reused, .. } => {
                reused.iter().try_for_each(|it| require_address(it))?;
                folders.iter().try_for_each(|it| refuse_address(it))
            }
            #[cfg(unix)]
            Self::LockWatchdog => Ok(()),
            // They check their address when they connect.
            Self::Serve(_)
            | Self::Data(_)
            | Self::Import(_)
            | Self::Lock(_)
            | Self::Status { .. }
            | Self::Members { .. }
            | Self::Transfer { .. }
            | Self::Collections { .. }
            | Self::Limit { .. }
            | Self::Snapshot { .. } => Ok(()),
        }
    }
}

/// Whether a text consists of a host and a port.
pub(crate) fn is_address(text: &str) -> bool {
    text.rsplit_once(':').is_some_and(|(host, port)| {
        let is_cut = text.parse::<Ipv6Addr>().is_ok() && host.parse::<Ipv6Addr>().is_err();
        !host.contains('/') && port.parse::<u16>().is_ok() && !is_cut
    })
}

pub(crate) fn require_address(text: &str) -> Result<()> {
    let example = match text.parse::<Ipv6Addr>() {
        _ if is_address(text) => return Ok(()),
        Ok(_) => format!("[{text}]"),
        Err(_) if is_host(text) || !text.is_empty() && !text.contains([':', '/']) => text.into(),
        Err(_) => "127.0.0.1".into(),
    };
    Err(Code::Usage.with(format!(
        "{text:?} is not an address; it needs a host and a port, such as {example}:7401"
    )))
}

/// Whether a text is certainly a host.
pub(crate) fn is_host(text: &str) -> bool {
    text == "localhost" || text.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
}

/// Explains why a path that names a server cannot be read.
fn refuse_address(path: &Path) -> Result<()> {
    let names_server =
        |text: &&str| is_host(text) || text.rsplit_once(':').is_some_and(|it| is_host(it.0));
    let Some(text) = path.to_str().filter(names_server).filter(|_| !path.exists()) else {
        return Ok(());
    };
    Err(Code::Failed.with(format!(
        "there is no file or folder {text}, and this subcommand takes no address; to read the data of \
         a server, first save it with `hamok backup HOST:PORT FILE`"
    )))
}

fn limit(text: &str) -> std::result::Result<Limit, &'static str> {
    if text == "none" {
        return Ok(Limit(None));
    }
    let bytes = bytes(text).or(Err(
        "expected a whole number with an optional kB, MB, GB, KiB, MiB or GiB, or `none`",
    ))?;
    Ok(Limit(Some(bytes)))
}

pub(crate) fn bytes(text: &str) -> std::result::Result<u64, &'static str> {
    let (number, unit) =
        text.split_at(text.find(|it: char| !it.is_ascii_digit()).unwrap_or(text.len()));
    let power = |units: [&str; 4]| {
        (0..).zip(units).find(|(_, it)| it.eq_ignore_ascii_case(unit.trim())).map(|it| it.0)
    };
    let factor = power(["", "kB", "MB", "GB"]).map(|power| 1000_u64.pow(power));
    let factor = factor.or(power(["B", "KiB", "MiB", "GiB"]).map(|power| 1024_u64.pow(power)));
    let bytes =
        number.parse().ok().zip(factor).and_then(|(number, factor)| factor.checked_mul(number));
    bytes.ok_or("expected a whole number with an optional kB, MB, GB, KiB, MiB or GiB")
}

/// Whether a path stands for the standard input or output. `./-` does not.
pub(crate) fn is_stream(path: &Path) -> bool {
    path.as_os_str() == "-"
}
