//! The list of subcommands.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Parser, Subcommand};
use clap_complete::Shell;

use crate::arguments::{Access, Change, Limit, Removal, Server};
use hamok_server::address::shown;

use crate::arguments::{is_address, is_host, limit, require_address, time};
use crate::data::DataCommand;
use crate::exit::{Code, Result};
use crate::import::Import;
use crate::lock::{Holder, Lock};
use crate::serve::Serve;

/// Runs, uses, backs up, recovers and administers groups of hamok servers
#[derive(Parser)]
#[command(name = "hamok", version)]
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
    ///
    /// The server reads those files every second, and uses new contents once they have not changed for two seconds.
    ///
    /// That includes the secrets that Kubernetes updates through symbolic links.
    ///
    /// New certificates apply to new connections. When a token is removed, all clients of the server reconnect.
    ///
    /// A file without a token is invalid, so replace the last token instead of removing it.
    ///
    /// A pipe, standard input and HAMOK_TOKEN are read once. A certificate can still be renewed for a key from a
    /// pipe.
    ///
    /// Servers of this command compare 32 bits of a hash of their tokens, which no log or status shows.
    ///
    /// Each flag has a variable, such as HAMOK_SERVE_DATA for --data. The flag takes precedence, and an empty variable
    /// counts as unset. HAMOK_SERVE_CLUSTER and HAMOK_SERVE_TOKEN_FILE take precedence over the variables that clients
    /// read, too.
    Serve(Box<Serve>),
    #[command(flatten)]
    Data(DataCommand),
    /// Run a command while holding a lock, and end the command if the lock is lost
    ///
    /// When the command exits, its descendants get one second. Then `lock` ends and reports them, releases the lock,
    /// and exits with the code of the command, or 128 plus its signal. A missing program gives 127, and one that cannot
    /// be executed 126. If a script has a filter of its output that needs longer at the end, let the script `wait` for it.
    ///
    /// If the group does not confirm the lock for about 8 s, `lock` ends them all at once, and exits with 8. By default,
    /// the lock passes on about 7 s later.
    ///
    /// To end a process, it sends SIGTERM unless it has already passed one on to it, and SIGKILL 2 s later. It warns of a process that it may not signal.
    ///
    /// It passes SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1 and SIGUSR2 on, and keeps the lock until the command exits.
    /// It signals each descendant once, and leaves those of a nested `lock` to that process. If the command passes
    /// signals on itself, as `timeout` does, or should complete its current step, pass --forward-to command. A shell around
    /// such a command must then `exec` it.
    ///
    /// While it waits for the lock, such a signal withdraws its request, and the code is 128 plus the signal.
    ///
    /// It says for whom it waits: on a terminal, or if an ancestor holds the lock. For that, it passes
    /// HAMOK_LOCK_ANCESTORS to the command.
    ///
    /// If the group is too slow to reply within --wait, `lock` waits for that reply as --timeout says, and then exits with 4.
    ///
    /// If it is killed, its second process `hamok lock-watchdog` ends the command and its descendants. The lock passes
    /// on after the time of its lease.
    ///
    /// The command can use the terminal, and Ctrl-C also reaches the calling script. Ctrl-Z does not suspend the command.
    /// It does suspend a `lock` that still waits, and other waiters then wait until its lease has ended.
    ///
    /// On Linux, if the input of `lock` is redirected or its output is a pipe, a command in the foreground of a terminal
    /// stays in the process group of its caller. So its `kill 0` reaches the caller, as it does without the lock.
    ///
    /// On other Unix systems, it only finds the command's process group. There, a command with such a redirection gets
    /// the terminal at its first use, which is too late for the prompt of OpenSSL.
    ///
    /// On Windows, it ends a running command and its children at once, with taskkill. It has no watchdog there, and
    /// does not end the children of a command that has exited.
    ///
    /// A process of another user can outlast the lock, and so can a container or a service that the command starts. So can any
    /// command if the machine is paused or `lock` gets SIGSTOP.
    ///
    /// Only a fence protects a resource then. HAMOK_FENCE has it, such as g1122334455667788:258.0. Its part 258 is in
    /// HAMOK_FENCE_INDEX, and is higher for each later holder in the same group.
    Lock(Lock),
    /// Print who holds a lock
    ///
    /// It prints the value of the holder's request. That of `hamok lock` names its process and its machine.
    ///
    /// A program in Rust reads that value through a `Lock<String, Cbor>`.
    ///
    /// It exits with 7 if the lock is free. --json also counts the requests that wait.
    Holder(Holder),
    /// Check a data folder or a backup, and show its group, members and collections
    Inspect {
        /// A data folder, a backup, or - for a backup on standard input
        path: PathBuf,
    },
    /// Print the contents of a data folder or a backup as JSON Lines
    ///
    /// Each line is one item, so an empty collection has no line. It has these fields:
    ///
    /// collection, kind: the collection.
    ///
    /// key_hex, value_hex: the stored bytes.
    ///
    /// key, value: the same as JSON, for maps, queues and jobs, if they encode to the same bytes again.
    ///
    /// The values of records, custom codecs and recursive types only have their bytes.
    ///
    /// types: the types of the collection, if it has recorded them.
    ///
    /// indexed: the map has an index of its keys.
    ///
    /// ticks_left: the time until the entry expires.
    ///
    /// owned: the entry ends with a process or a lease.
    ///
    /// index, job: the log index of the last write; the id and the state of a job.
    ///
    /// Of a remote map, it has only the operations that wait for the external store. So --collection exits with 5 for one.
    ///
    /// Of a damaged log, it prints what is intact.
    Dump {
        /// A data folder, a backup, or - for a backup on standard input
        path: PathBuf,
        /// Print only this collection
        #[arg(long, value_name = "NAME")]
        collection: Option<String>,
    },
    /// Add JSON Lines, such as those of `get` or `dump`, to a running group. Repeat it if it was interrupted
    ///
    /// A line needs only a key and a value: {"key": "ada", "value": 7}. They are stored like those of `set`, but a
    /// value such as 2.50 is a number. key_hex and value_hex give their CBOR instead.
    ///
    /// ticks_left lets an entry expire. In `hamok serve`, a second has 20 ticks. Unknown fields are ignored, with a warning.
    ///
    /// --collection or the field collection names the map. With "kind": "queue", a line needs no key.
    ///
    /// It checks the whole file first, and holds its keys and values in memory. A line may have 129 MiB.
    ///
    /// Of a dump, it adds the maps, queues and records, with any codec. It writes the bytes of key_hex and value_hex in their order, and refuses a file in which key or value was
    /// edited.
    ///
    /// It checks and records the types, builds the index of a map, and starts the time of each expiring entry
    /// again.
    ///
    /// It skips owned entries, other kinds such as job queues, and collections that exist with another kind or
    /// other types.
    ///
    /// An existing key or field keeps its value and its deadline. If its value differs, it counts as skipped.
    ///
    /// A queue that begins like the dumped one gets the remaining values. A queue with other values is skipped.
    ///
    /// The result counts the imported, present and skipped items. The reasons go to standard error.
    Import(Import),
    /// Save all collections to a file, without stopping anything
    ///
    /// Only the owner can read a new file. A file that replaces another one keeps its permissions.
    ///
    /// A killed backup leaves a file whose name ends with .partial, which you can delete.
    ///
    /// A server ends a backup that is not read for ten seconds. The reader must take at least 8 KiB in that time.
    ///
    /// A folder does not record which entries are committed, so its backup may end with unacknowledged changes.
    Backup {
        /// The address of a server, several separated by commas, or a data folder (write ./NAME if its name looks like an address)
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
    ///
    /// It does not unpack a compressed file. With - as the file, --replace needs --yes. Write ./- for a file with
    /// that name.
    ///
    /// If root restores, new folders and files belong to the owner of their parent folder.
    Restore {
        /// A backup, or - for standard input
        file: PathBuf,
        /// The data folder to write
        folder: PathBuf,
        /// Set existing data in the folder aside
        #[arg(long)]
        replace: bool,
        /// Leave this collection out. Repeat it for several
        ///
        /// An unknown name is an error that changes nothing. The command still loads all data once.
        #[arg(long, value_name = "COLLECTION")]
        without: Vec<String>,
    },
    /// Start a new group from the newest folder, after a majority is lost for good. Run it on one server only
    ///
    /// It is refused while anything answers at the address of a member. It cannot detect a server that it does not
    /// reach.
    ///
    /// Old logs are renamed to log.retired-1, so their folders count as empty. Delete them when the new group has a
    /// backup.
    ///
    /// `inspect`, `dump` and `backup` read such a file.
    ///
    /// It does not use a file log.damaged. If that has later changes than all logs, it prints the commands that use it.
    Recover {
        /// All surviving data folders
        #[arg(required = true)]
        folders: Vec<PathBuf>,
        /// The addresses of members at which an unrelated program now answers, separated by commas
        #[arg(long, value_name = "ADDRESSES")]
        reused: Vec<String>,
        /// Leave this collection out. Repeat it for several
        ///
        /// An unknown name is an error that changes nothing. The command still loads all data once.
        #[arg(long, value_name = "COLLECTION")]
        without: Vec<String>,
        /// Also use damaged folders, up to their damage. Later changes are lost, even acknowledged ones. The damaged logs are kept
        #[arg(long)]
        damaged: bool,
    },
    /// Show the leader, the members, the spare voters and all problems
    ///
    /// A member that is not_ready has no leader, is catching up, has halted, or has a disk that hangs.
    Status {
        #[command(flatten)]
        server: Server,
        /// Wait up to this time until the group is healthy: seconds, or such as 500ms or 2min
        #[arg(long, value_name = "TIME", default_value = "0", value_parser = time)]
        wait: Duration,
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
    ///
    /// A first argument of the form HOST:PORT is always the server, also if HAMOK_ADDRESS is set.
    ///
    /// So name the new leader by its id, or write both addresses.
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
    /// Print the script with which a shell completes subcommands and flags
    Completion {
        /// The shell that reads the script
        shell: Shell,
    },
    /// Print the manual page, or write the pages of all subcommands
    Man {
        /// The folder for the pages, which is created if it does not exist
        folder: Option<PathBuf>,
    },
}

impl Command {
    /// Refuses a host without a port, before it is taken for a file or an unknown member.
    pub(crate) fn check_addresses(&self) -> Result<()> {
        match self {
            Self::Backup { source, local, .. } => match source.to_str() {
                Some(text)
                    if !is_address(text.trim()) && !text.contains('/') && !source.exists() =>
                {
                    if *local || is_host(text) || shown(text) != text {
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
            Self::Recover { folders, .. } => folders.iter().try_for_each(|it| refuse_address(it)),
            Self::Completion { .. } | Self::Man { .. } => Ok(()),
            // They check their address when they connect.
            Self::Serve(_)
            | Self::Data(_)
            | Self::Import(_)
            | Self::Lock(_)
            | Self::Holder(_)
            | Self::Status { .. }
            | Self::Members { .. }
            | Self::Transfer { .. }
            | Self::Collections { .. }
            | Self::Limit { .. }
            | Self::Snapshot { .. } => Ok(()),
        }
    }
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
