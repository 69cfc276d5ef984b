//! The command line.

use std::env;
use std::path::{Path, PathBuf};

use clap::{Args, Parser, Subcommand};

use crate::exit::{CODES, Code, Result};

/// Backs up, restores, recovers and administers groups of hamok servers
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
    },
    /// Start a new group from the newest folder, after a majority is lost for good. Run it on one server only
    Recover {
        /// All surviving data folders
        #[arg(required = true)]
        folders: Vec<PathBuf>,
        /// The address of a member at which an unrelated program now answers
        #[arg(long, value_name = "ADDRESS")]
        reused: Vec<String>,
    },
    /// Show who leads, who is missing, and how many more may fail
    Status {
        #[command(flatten)]
        server: Server,
        /// Wait up to this time until the group is healthy
        #[arg(long, value_name = "SECONDS", default_value_t = 0)]
        wait: u64,
        /// Count the group as degraded while it has fewer voters
        #[arg(long, value_name = "COUNT", default_value_t = 1)]
        voters: usize,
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
}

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
    /// The address of any server, such as 127.0.0.1:7401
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

/// Whether a text consists of a host and a port.
pub(crate) fn is_address(text: &str) -> bool {
    text.rsplit_once(':')
        .is_some_and(|(host, port)| !host.contains('/') && port.parse::<u16>().is_ok())
}

/// Refuses an argument that contains a key or a password, before an error can quote it.
pub(crate) fn refuse_secrets() -> Result<()> {
    let is_secret = |text: &str| {
        // The second form is the first one in Base64, as in a secret of Kubernetes.
        ["-----BEGIN", "LS0tLS1CRUdJT"].iter().any(|start| text.contains(start))
            || text.split_once("://").is_some_and(|(_, rest)| rest.contains(['@', '?']))
    };
    let all: Vec<String> = env::args_os().map(|it| it.to_string_lossy().into()).collect();
    // The name of a collection or a cluster may be any text.
    let is_name = |at: usize| {
        let follows = |option: &&str| all[at - 1] == *option || all[at].starts_with(option);
        ["--collection", "--cluster"].iter().any(follows)
    };
    let Some(at) = (1..all.len()).find(|&at| is_secret(&all[at]) && !is_name(at)) else {
        return Ok(());
    };
    Err(Code::Usage.with(format!(
        "argument {at} is a PEM text or a URL, and is not shown; pass the path of a file, or an \
         address such as 127.0.0.1:7401"
    )))
}

/// Whether a path stands for the standard input or output. `./-` does not.
pub(crate) fn is_stream(path: &Path) -> bool {
    path.as_os_str() == "-"
}
