//! How a node is configured and started.

use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use hamok::{Bootstrap, Config, NodeId, Ticks};
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use crate::clock::Clock;
use crate::driver::{self, Driver, MAX_MESSAGES, Search, Work};
use crate::error::{MAX_ADDRESS_BYTES, StartError};
use crate::identity::{id_at, random_incarnation};
use crate::network::{Context, Network, bootstrap, new_id};
use crate::node::Node;
use crate::replica::Shared;
use crate::report::Report;
use crate::storage::{Folder, Opened, Storage};
use crate::stores::{AnyStore, RemoteStore};
use crate::tls::Tls;

/// Configures and starts a [`Node`]. Created by [`Node::builder`].
#[must_use = "the node starts with `start`"]
pub struct Builder {
    address: String,
    listen: Option<String>,
    seeds: Vec<String>,
    cluster: String,
    storage: Option<Place>,
    on_damage: OnDamage,
    remote_store: Option<AnyStore>,
    tls: Option<Tls>,
    allow_unencrypted: bool,
    tick: Duration,
    configure: Box<dyn FnOnce(&mut Config) + Send>,
}

/// What a node does at its start if its stored data is damaged.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum OnDamage {
    /// [`Builder::start`] returns [`StartError::Damaged`].
    #[default]
    Fail,
    /// The node keeps the damaged file as `log.damaged`, joins its group again without data, and
    /// receives the data from the other members.
    ///
    /// The group must have a majority without this node. If the data of a majority is damaged,
    /// recover the group with [`hamok::Node::recover`] instead. Without other
    /// [seeds](Builder::seeds) than the node itself, this is the same as `Fail`, because the node
    /// could not find its group.
    Rejoin,
}

enum Place {
    Folder(PathBuf),
    Memory,
}

impl Builder {
    pub(crate) fn new(address: String) -> Self {
        Self {
            address,
            listen: None,
            seeds: Vec::new(),
            cluster: "hamok".into(),
            storage: None,
            on_damage: OnDamage::Fail,
            remote_store: None,
            tls: None,
            allow_unencrypted: false,
            tick: Duration::from_millis(50),
            configure: Box::new(|_| {}),
        }
    }

    /// Sets the addresses of the nodes that create the group. Use the same list on all nodes.
    ///
    /// The group starts when all seeds run. Later, a node needs only one running seed to join, and
    /// none to restart from its [data folder](Builder::data_dir). A node that is not in the list
    /// joins the group of the seeds.
    ///
    /// Without seeds, or as its only seed, a node creates a new, empty group whenever it starts
    /// without data. Nodes that restart without data later join that group. So list at least two
    /// nodes, unless the group has only one.
    pub fn seeds(mut self, addresses: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.seeds = addresses.into_iter().map(Into::into).collect();
        self
    }

    /// Stores the data of the node in a folder, which is created if it does not exist.
    ///
    /// A change whose call succeeded is then on the disks of a majority. Only one process can use
    /// the folder. The path is resolved once, when the node starts, so later changes of the working
    /// folder or of symbolic links have no effect.
    pub fn data_dir(mut self, folder: impl Into<PathBuf>) -> Self {
        self.storage = Some(Place::Folder(folder.into()));
        self
    }

    /// Keeps the data of the node only in memory.
    ///
    /// A node that restarts receives its data from the group, as long as a majority keeps running
    /// and the node has other [seeds](Builder::seeds) than itself. Restart nodes one at a time, and
    /// wait for [`Node::ready`] in between. If all nodes stop, the data is lost.
    pub fn in_memory(mut self) -> Self {
        self.storage = Some(Place::Memory);
        self
    }

    /// Sets the name of the cluster. Default `hamok`.
    ///
    /// Nodes refuse connections from other clusters. The name protects from mistakes, not from
    /// attacks.
    pub fn cluster(mut self, name: impl Into<String>) -> Self {
        self.cluster = name.into();
        self
    }

    /// Sets the local address on which the node accepts connections, such as `0.0.0.0:7401`. By
    /// default, it is the address at which other nodes reach this one.
    pub fn listen(mut self, address: impl Into<String>) -> Self {
        self.listen = Some(address.into());
        self
    }

    /// Sets the external store that contains the entries of all [`RemoteMap`](hamok::RemoteMap)s.
    ///
    /// Without it, calls on remote maps time out.
    pub fn remote_store(mut self, store: impl RemoteStore) -> Self {
        self.remote_store = Some(AnyStore::new(store));
        self
    }

    /// Encrypts and authenticates the connections between nodes. All nodes of the cluster must do so.
    pub fn tls(mut self, tls: Tls) -> Self {
        self.tls = Some(tls);
        self
    }

    /// Accepts unencrypted connections from other machines.
    ///
    /// Without TLS, a node only listens on loopback addresses, since everyone who can connect can
    /// read and change all data. Allow this only if nobody except the members can reach the
    /// address.
    pub fn allow_unencrypted(mut self) -> Self {
        self.allow_unencrypted = true;
        self
    }

    /// Sets what happens if the data in the [folder](Builder::data_dir) is damaged. Default
    /// [`OnDamage::Fail`].
    pub fn on_damage(mut self, on_damage: OnDamage) -> Self {
        self.on_damage = on_damage;
        self
    }

    /// Sets the unit of all durations in [`Config`](hamok::Config). Default 50 ms, at least 1 ms.
    ///
    /// With the default, a leader sends a heartbeat every 100 ms, an election starts after 500 to
    /// 950 ms without a leader, and a call times out after 2.5 seconds. Use the same value on all
    /// nodes.
    pub fn tick(mut self, tick: Duration) -> Self {
        self.tick = tick.max(Duration::from_millis(1));
        self
    }

    /// Changes the configuration of the core node, such as its limits.
    ///
    /// The builder sets `id`, `incarnation`, `bootstrap` and `metadata` itself.
    pub fn configure(mut self, configure: impl FnOnce(&mut Config) + Send + 'static) -> Self {
        self.configure = Box::new(configure);
        self
    }

    /// Starts the node. Await [`Node::ready`] before you use its data.
    ///
    /// # Errors
    /// See [`StartError`].
    pub async fn start(mut self) -> Result<Node, StartError> {
        if let Some(Place::Folder(path)) = &mut self.storage {
            *path = Folder::absolute(path)?;
        }
        let listener = self.bind().await?;
        let Self {
            address,
            remote_store,
            seeds,
            cluster,
            storage,
            on_damage,
            tls,
            tick,
            configure,
            ..
        } = self;
        let (sender, messages) = mpsc::channel(MAX_MESSAGES);
        let mut context = Context::new((id_at(&address), address), cluster, tls, sender.clone());
        let storage = storage.ok_or(StartError::NoStorage)?;
        let is_new = match &storage {
            Place::Folder(path) => !Folder::has_node(path),
            Place::Memory => true,
        };
        if is_new {
            context.id = new_id(&context, &seeds).await?;
        }
        let has_seeds = seeds.iter().any(|seed| *seed != context.address);
        let on_damage = if has_seeds { on_damage } else { OnDamage::Fail };
        let opened = match storage {
            Place::Memory => None,
            Place::Folder(path) => Some(open(path, context.id, on_damage).await?),
        };
        context.id = opened.as_ref().map_or(context.id, |opened| opened.id);
        let config = config(&context, &seeds, configure)?;

        let (node, folder, search) = create(&config, opened, on_damage)?;
        let storage = match folder {
            Some(folder) => Storage::start(folder, sender),
            None => Storage::Memory,
        };
        let context = Arc::new(context);
        let mut network = Network::start(Arc::clone(&context), listener, seeds);
        network.restore(&node.status());
        let shared = Shared::new(node);
        let stop = CancellationToken::new();
        let clock = Clock::new(tick, Ticks::new(config.election_timeout.get() / 2));
        let ending = driver::start(Driver {
            shared: Arc::clone(&shared),
            messages,
            storage,
            remote_store,
            network,
            clock,
            stop: stop.clone(),
            search,
            report: Report::default(),
            work: Work::default(),
        });
        Ok(Node::new(shared, context, tick, stop, ending))
    }

    /// Checks the addresses, and listens for connections.
    // The builder is not `Sync`, so a shared reference would make the future of `start` not `Send`.
    async fn bind(&mut self) -> Result<TcpListener, StartError> {
        if self.address.len() > MAX_ADDRESS_BYTES {
            return Err(StartError::AddressTooLong { bytes: self.address.len() });
        }
        let address = self.listen.as_ref().unwrap_or(&self.address);
        let failed = |error| StartError::Listen { address: address.clone(), error };
        let addresses = tokio::net::lookup_host(address).await.map_err(failed)?;
        let addresses: Vec<SocketAddr> = addresses.collect();
        let is_open = |address: &&SocketAddr| !address.ip().is_loopback();
        if self.tls.is_none()
            && !self.allow_unencrypted
            && let Some(address) = addresses.iter().find(is_open)
        {
            return Err(StartError::Unencrypted { address: *address });
        }
        TcpListener::bind(&*addresses).await.map_err(failed)
    }
}

/// Opens a data folder on a thread that may block.
async fn open(path: PathBuf, new_id: NodeId, on_damage: OnDamage) -> Result<Opened, StartError> {
    let opened = tokio::task::spawn_blocking(move || Folder::open(&path, new_id, on_damage));
    opened.await.expect("opening a folder does not panic")
}

/// Returns the configuration of the core node.
fn config(
    context: &Context,
    seeds: &[String],
    configure: impl FnOnce(&mut Config),
) -> Result<Config, StartError> {
    let (id, address) = (context.id, context.address.as_str());
    let incarnation = random_incarnation()?;
    let bootstrap = bootstrap((id, address), seeds, &BTreeMap::new());
    let mut config = Config::new(id, incarnation, bootstrap.clone());
    config.newest_version = Config::LATEST_VERSION;
    configure(&mut config);
    (config.id, config.incarnation, config.bootstrap) = (id, incarnation, bootstrap);
    config.metadata = address.as_bytes().into();
    Ok(config)
}

/// Creates the core node from its stored data, or a new one.
///
/// A node without a group also needs a [`Search`], unless it founds its own.
fn create(
    config: &Config,
    opened: Option<Opened>,
    on_damage: OnDamage,
) -> Result<(hamok::Node, Option<Folder>, Option<Search>), StartError> {
    let (folder, stored) =
        opened.map_or((None, None), |opened| (Some(opened.folder), opened.stored));
    let has_group = stored.as_ref().is_some_and(|stored| stored.group().is_some());
    // Without a group, the stored state is small.
    let mut search = Search { config: config.clone(), stored: None };
    search.stored = stored.clone().filter(|_| !has_group);
    let restored = match (&folder, stored) {
        (Some(folder), Some(stored)) => folder.restore(config, stored, on_damage)?,
        (_, None) | (None, _) => None,
    };
    if let Some(node) = restored {
        let searches = !has_group && config.bootstrap != Bootstrap::Found;
        return Ok((node, folder, searches.then_some(search)));
    }
    search.stored = None;
    let node = hamok::Node::new(config.clone()).map_err(StartError::Config)?;
    Ok((node, folder, (config.bootstrap != Bootstrap::Found).then_some(search)))
}

impl fmt::Debug for Builder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Builder")
            .field("address", &self.address)
            .field("cluster", &self.cluster)
            .field("seeds", &self.seeds)
            .finish_non_exhaustive()
    }
}
