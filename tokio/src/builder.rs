//! How a node is configured. `start.rs` starts it.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use hamok::Config;
use hamok::operating::GroupId;
use hamok_server::Settings;

use crate::sockets::Resolver;
use crate::stores::{AnyStore, Plain, RemoteStore};
use crate::tls::Tls;

/// Configures and starts a [`Node`](crate::Node). Created by [`Node::builder`](crate::Node::builder).
#[must_use = "the node starts with `start`"]
pub struct Builder {
    pub(crate) settings: Settings,
    pub(crate) lobby: Option<LobbyStart>,
    pub(crate) listen: Option<String>,
    pub(crate) resolver: Option<Resolver>,
    pub(crate) storage: Option<Place>,
    pub(crate) remote_store: Option<AnyStore>,
    pub(crate) tls: Option<Tls>,
    pub(crate) allow_unencrypted: bool,
    #[cfg(feature = "clients")]
    pub(crate) clients: Option<crate::clients::ClientPort>,
}

/// What a node does at its start if its stored data is damaged.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum OnDamage {
    /// [`Builder::start`] returns [`StartError::Damaged`](crate::StartError::Damaged).
    #[default]
    Fail,
    /// The node keeps the damaged file as `log.damaged`, joins its group again without data, and
    /// receives the data from the other members.
    ///
    /// The group must have a majority without this node, which founds no other group. If the data of a majority is damaged,
    /// [recover the group](crate::admin::Recovery::plan_with_damaged) instead. Without other
    /// [seeds](Builder::seeds) than the node itself, this is the same as `Fail`, because the node
    /// could not find its group.
    Rejoin,
}

/// How a node enters its lobby.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum LobbyStart {
    Host,
    HostEncrypted,
    Join,
}

pub(crate) enum Place {
    Folder(PathBuf),
    Memory,
}

impl Builder {
    pub(crate) fn new(address: String) -> Self {
        Self {
            settings: Settings::new(address),
            lobby: None,
            listen: None,
            resolver: None,
            storage: None,
            remote_store: None,
            tls: None,
            allow_unencrypted: false,
            #[cfg(feature = "clients")]
            clients: None,
        }
    }
}

/// # Find the group
impl Builder {
    /// Sets the addresses of the nodes that create the group. Use the same list on all nodes.
    ///
    /// The group starts when all seeds run. Later, a node needs only one running seed to join, and
    /// none to restart from its [data folder](Builder::data_dir). A node that is not in the list
    /// joins the group of the seeds.
    ///
    /// Without seeds, or as its only seed, a node creates a new, empty group whenever it starts
    /// without data. Nodes that restart without data later join that group. So list at least two
    /// nodes, unless the group has only one.
    ///
    /// A seed may also be a name that leads to any or to several nodes, such as a Kubernetes service.
    /// A new group then needs [`max_servers`](Builder::max_servers).
    pub fn seeds(mut self, addresses: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.settings.seeds = addresses.into_iter().map(Into::into).collect();
        self
    }

    /// Sets the name of the cluster. Default `hamok`.
    ///
    /// Nodes refuse connections from other clusters. The name protects from mistakes, not from
    /// attacks. Give each deployment its own name if addresses are reused, as in most clouds.
    pub fn cluster(mut self, name: impl Into<String>) -> Self {
        self.settings.cluster = name.into();
        self
    }

    /// Sets the local address on which the node accepts connections, such as `0.0.0.0:7401`. By
    /// default, it is the address at which other nodes reach this one.
    pub fn listen(mut self, address: impl Into<String>) -> Self {
        self.listen = Some(address.into());
        self
    }

    /// Sets how many servers can run at a time, including the additional ones of a rolling update.
    ///
    /// It is needed to found a group if a [seed](Builder::seeds) leads to any or to several servers.
    /// More than half of this number then found the group together, so that the rest cannot found a
    /// second one. For three servers, and one more during updates, pass 4. The number does not limit
    /// how many servers join later. 0 counts as 1.
    pub fn max_servers(mut self, count: usize) -> Self {
        self.settings.max_servers = Some(count.max(1));
        self
    }

    /// Looks up the names of [seeds](Builder::seeds) with this function instead of the system's
    /// resolver, for example in a service registry.
    ///
    /// It receives a seed with its port, is called repeatedly while the node runs, and may block.
    pub fn resolve_seeds(
        mut self,
        resolve: impl Fn(&str) -> io::Result<Vec<SocketAddr>> + Send + Sync + 'static,
    ) -> Self {
        self.resolver = Some(Arc::new(resolve));
        self
    }
}

/// # Store the data
impl Builder {
    /// Stores the data of the node in a folder, which is created if it does not exist.
    ///
    /// A change whose call succeeded is then on the disks of a majority. Only one process can use
    /// the folder. The path is resolved once, when the node starts, so later changes of the working
    /// folder or of symbolic links have no effect.
    ///
    /// # Space
    ///
    /// A start reads the log in pieces and appends to it, so it needs no space for a second log. There are two
    /// exceptions: a start with [`recover`](Builder::recover), and a start whose user may not write to the file
    /// `log`. On a copy-on-write file system, each start needs 5 MiB of free space, because it writes the end of
    /// the log again.
    ///
    /// On ext4 with at least 2 GiB free, `du` and `df` may show more than the length of the log. The server
    /// reserves up to 64 MiB beyond the end of a log of 32 MiB or more, and of the log that replaces it, which
    /// makes syncs faster. It also frees a large, replaced log in small steps, since a disk with the mount option
    /// `discard` may otherwise stop all syncs. The old log shrinks faster than the new one grows, and an idle
    /// server frees it within a minute. A backup that reads the old log still gets the whole file.
    ///
    /// # Windows
    ///
    /// Folders are not synced. Logs, ids and backups are renamed with `MOVEFILE_WRITE_THROUGH`, with which
    /// [`MoveFileExW`](https://learn.microsoft.com/en-us/windows/win32/api/winbase/nf-winbase-movefileexw) returns
    /// once the file is moved on the disk. A program that reads a file can block its rename or removal:
    ///
    /// | blocked work | waits for | if the file is still held |
    /// |---|---|---|
    /// | shortening the log | 0.1 s | The server logs a warning, appends to the old log, and tries again at the next snapshot. |
    /// | a start, or a write that needs the file, such as a snapshot from the leader | 30 s | The server stops with an error. Its log remains valid. |
    /// | moving the log after `leave()` | 2 s | The server logs a warning. Remove `log` before you use the folder again. |
    /// | saving a backup, a restore or a recovery | 5 s | It fails, and you can repeat it. |
    pub fn data_dir(mut self, folder: impl Into<PathBuf>) -> Self {
        self.storage = Some(Place::Folder(folder.into()));
        self
    }

    /// Keeps the data of the node only in memory.
    ///
    /// A node that restarts receives its data from the group, as long as a majority keeps running
    /// and the node has other [seeds](Builder::seeds) than itself. Restart nodes one at a time, and
    /// wait for [`AppNode::ready`](crate::AppNode::ready) in between. If all nodes stop, the data is lost.
    ///
    /// A node may restart with another address, if one of its seeds leads to a running member. It then
    /// takes the [seat](crate::identity) of the node that has ended.
    ///
    /// That is a single change of the members, for which the new node's `ready` waits. If no node joins, and the
    /// group has more than three voters, the group removes the seat within about a minute. If the replaced node was
    /// only cut off or had moved, it joins again by itself.
    pub fn in_memory(mut self) -> Self {
        self.storage = Some(Place::Memory);
        self
    }

    /// Sets what happens if the data in the [folder](Builder::data_dir) is damaged. Default
    /// [`OnDamage::Fail`].
    pub fn on_damage(mut self, on_damage: OnDamage) -> Self {
        self.settings.rejoins_if_damaged = on_damage == OnDamage::Rejoin;
        self
    }

    /// Founds a new group with the data of this node, if that belongs to the group `lost`.
    ///
    /// Use it on one server, when `lost` has permanently lost its majority. Stop all other servers
    /// first, and start them with empty folders afterwards. **Changes that this server has not
    /// received are lost**; see [`hamok::Node::recover`].
    ///
    /// Start each empty server once the server before it is a ready voter. Several empty servers can found a
    /// second group while this one is unreachable.
    ///
    /// The new group has another id, so this setting has no effect on later starts.
    ///
    /// Prefer `hamok recover` or [`Recovery`](crate::admin::Recovery). They choose the newest folder, check
    /// that the group has stopped, and end what its processes owned.
    pub fn recover(mut self, lost: GroupId) -> Self {
        self.settings.recover = Some(lost);
        self
    }

    /// Sets the external store that contains the entries of all [`RemoteMap`](hamok::RemoteMap)s.
    ///
    /// Without it, calls on remote maps time out.
    pub fn remote_store(mut self, store: impl RemoteStore) -> Self {
        self.remote_store = Some(AnyStore::new(store));
        self
    }

    /// Like [`remote_store`](Builder::remote_store), for a store without transactions.
    ///
    /// Such a store has [weaker guarantees](hamok::stores::PlainStore#guarantees), which the node logs at its first call. Its
    /// methods must detect lost connections, since the node waits for each result.
    pub fn plain_store(
        self,
        store: impl hamok::stores::PlainStore + Send + Sync + 'static,
    ) -> Self {
        self.remote_store(Plain::new(store))
    }
}

/// # Encrypt connections, and serve clients
impl Builder {
    /// Encrypts and authenticates the connections between nodes. All nodes of the cluster must do so.
    pub fn tls(mut self, tls: Tls) -> Self {
        self.tls = Some(tls);
        self
    }

    /// Accepts unencrypted connections from other machines.
    ///
    /// Without TLS, a node only listens on loopback addresses, since everyone who can connect can
    /// read and change all data. On Linux, a node outside a lobby also refuses processes of other users, except
    /// root. This call ends both limits. Make it only if nobody except the members can reach the address.
    ///
    /// A [guest](crate::Node::guest) needs it to join other machines without TLS. It never turns off the
    /// encryption of a node that has certificates or the key of a lobby.
    pub fn allow_unencrypted(mut self) -> Self {
        self.allow_unencrypted = true;
        self
    }

    /// Serves [clients](hamok::manual::clients) on a separate port.
    #[cfg(feature = "clients")]
    pub fn clients(mut self, port: crate::clients::ClientPort) -> Self {
        self.settings.clients = Some(port.settings.clone());
        self.settings.client_address.clone_from(&port.advertised);
        self.clients = Some(port);
        self
    }

    /// Passes changes only to clients. Only for `hamok serve`, which has no streams, locks or workers.
    #[doc(hidden)]
    pub fn omit_change_events(mut self) -> Self {
        self.settings.omits_change_events = true;
        self
    }
}

/// # Set times and limits
impl Builder {
    /// Sets the unit of all durations in [`Config`](hamok::Config). Default 50 ms, at least 1 ms.
    ///
    /// With the default, a leader sends a heartbeat every 100 ms, an election starts after 500 to
    /// 950 ms without a leader, and a call times out after 2.5 seconds. Use the same value on all
    /// nodes.
    pub fn tick(mut self, tick: Duration) -> Self {
        self.settings.tick = tick.max(Duration::from_millis(1));
        self
    }

    /// Sets how long [`Node::shutdown`](crate::Node::shutdown) and [`Node::leave`](crate::Node::leave) wait
    /// for running jobs and for the guards of other tasks. Default 5 seconds.
    pub fn shutdown_timeout(mut self, timeout: Duration) -> Self {
        self.settings.shutdown_timeout = timeout;
        self
    }

    /// Gives up the jobs, locks and owned entries for which the application does nothing for this time.
    /// At least 10 ms. By default, it keeps them as long as the process runs.
    ///
    /// Choose more than the longest computation of a job. [`keep_alive`](crate::AppNode::keep_alive)
    /// lists the signs of life. The tokio runtime that starts the node calls it regularly, as long as it
    /// runs tasks. Other programs call it themselves.
    pub fn stuck_after(mut self, limit: Duration) -> Self {
        self.settings.stuck_after = Some(limit.max(Duration::from_millis(10)));
        self
    }

    /// Sets the most bytes of calls that wait for their turn. Default 256 MiB.
    ///
    /// A further call fails with [`NotExecuted::Busy`](hamok::NotExecuted::Busy), also with
    /// [`retry`](crate::AppNode::retry). Each call counts 128 bytes more than its keys and values.
    /// The results of workers do not count, and never fail for this reason.
    pub fn max_waiting_bytes(mut self, bytes: u64) -> Self {
        self.settings.waiting_bytes = bytes;
        self
    }

    /// Sets the most bytes that wait for the reader of each stream. Default 64 MiB.
    ///
    /// A slower reader loses them, and receives [`Missed::Lagged`](crate::Missed::Lagged).
    pub fn max_stream_bytes(mut self, bytes: u64) -> Self {
        self.settings.stream_bytes = bytes;
        self
    }

    /// Sets the memory for the latest changes. They let [`changes_after`](crate::AppNode::changes_after) and
    /// reconnecting clients continue where they were.
    ///
    /// By default, a node that serves clients keeps 64 MiB, and another one keeps none.
    pub fn history_bytes(mut self, bytes: u64) -> Self {
        self.settings.history_bytes = Some(bytes);
        self
    }

    /// Changes the configuration of the core node, such as its limits.
    ///
    /// The builder sets `id`, `incarnation`, `bootstrap` and `metadata` itself. [`Config::seed`] is a new
    /// random number at each start, unless this function changes it.
    pub fn configure(mut self, configure: impl FnOnce(&mut Config) + Send + 'static) -> Self {
        self.settings.configure(configure);
        self
    }
}

impl fmt::Debug for Builder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Builder").field("settings", &self.settings).finish_non_exhaustive()
    }
}
