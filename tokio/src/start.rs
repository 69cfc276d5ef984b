//! Starts a node: opens its data, checks its identity with the other servers, and runs its core.

use std::panic::resume_unwind;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use hamok::{Bootstrap, Config, GroupId, Incarnation, NodeId, Status, Ticks};
use hamok_app::{AppNode, Backend, Settings};
use tokio::net::TcpListener;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, watch};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use crate::admin::server;
use crate::builder::{Builder, OnDamage, Place};
use crate::clock::{Clock, is_paused};
use crate::driver::{Application, Driver, Ending, MAX_MESSAGES, Work};
use crate::error::StartError;
use crate::health::monitor;
use crate::host::Host;
use crate::identity::card::{Profile, fingerprint};
use crate::identity::own::Own;
use crate::identity::seats::{Vacancies, inherited_id};
use crate::identity::survey::Survey;
use crate::identity::{claims, diagnosis};
use crate::listen;
use crate::network::{Context, Network, Seeds, Watch};
use crate::node::Node;
use crate::replica::Shared;
use crate::report::Report;
use crate::storage::{Folder, Opened, Storage};
use crate::stores::AnyStore;
use crate::threads::NodeThread;

/// A core node that has neither written nor sent anything.
struct Core {
    node: hamok::Node,
    config: Config,
    folder: Option<Folder>,
    /// Whether its id has never been used.
    is_new: bool,
    /// Whether this is the first start of a folder that an operator has restored or recovered.
    is_restored: bool,
}

/// How long a node waits until a competing process that is also starting has given up.
const MAX_CONTEST: Duration = Duration::from_secs(10);
const CONTEST_DELAY: Duration = Duration::from_millis(50);

impl Builder {
    /// Starts the node on its [thread](crate#threads). Await [`Node::ready`] before you use its data.
    ///
    /// The node first [checks](crate::identity) that no other process has its address or a copy of
    /// its data. That takes 1.5 seconds if packets to a seed or a member are lost.
    ///
    /// # Errors
    /// See [`StartError`].
    pub async fn start(mut self) -> Result<Node, StartError> {
        if let Some(Place::Folder(path)) = &mut self.storage {
            *path = Folder::absolute(path)?;
        }
        let caller = Handle::try_current().ok();
        if is_paused() {
            return self.start_here(None, caller).await;
        }
        let thread = NodeThread::start().await.map_err(StartError::Thread)?;
        let task = thread.runtime.clone().spawn(self.start_here(Some(thread), caller));
        let started = AbortOnDropHandle::new(task).await;
        started.unwrap_or_else(|error| resume_unwind(error.into_panic()))
    }

    /// Starts the node in the current runtime: that of `thread`, or else that of a test.
    async fn start_here(
        mut self,
        thread: Option<NodeThread>,
        caller: Option<Handle>,
    ) -> Result<Node, StartError> {
        let remote_store = self.remote_store.take().map(|store| Ok((store, AnyStore::runtime()?)));
        let remote_store = remote_store.transpose().map_err(StartError::Thread)?;
        let may_be_public = self.tls.is_some() || self.allow_unencrypted;
        let listener = listen::bind(&self.address, self.listen.as_deref(), may_be_public).await?;
        let is_alone = self.check_seeds(&listener).await?;
        let mut core = self.create(is_alone).await?;
        let status = core.node.status();
        let own = Own::new(core.config.id, self.profile(&status, core.folder.is_some())?);

        let Self { address, seeds, cluster, tls, tick, .. } = self;
        let (sender, messages) = mpsc::channel(MAX_MESSAGES);
        let context = Arc::new(Context::new((own, address), cluster, tls, sender.clone()));
        context.addresses().members_changed(&status.configuration);
        let (mut network, operators) = Network::start(Arc::clone(&context), listener);
        let survey = match core.claim(&context, &seeds).await {
            Ok(survey) => survey,
            Err(error) => {
                network.close().await;
                return Err(error);
            }
        };

        let Core { node, config, folder, .. } = core;
        let shared = Arc::clone(context.node.get_or_init(|| Shared::new(node)));
        Watch::start(&context, Arc::clone(&shared), seeds, &survey);
        // This node may have a new address.
        status.configuration.peers().for_each(|peer| network.connect(peer.id));
        let stop = CancellationToken::new();
        let (closing, closed) = std::sync::mpsc::channel();
        let (test, started) = (OnceLock::new(), Instant::now());
        let host = Arc::new(Host { shared, context, test, started, closed: closed.into() });
        let settings = Settings::new(config.clone(), tick);
        let (backend, app) = application(&host, settings, self.stuck_after, caller.as_ref());
        let admin = server::start(&host, backend.caller(), operators);
        monitor::start(&host, &config, tick, folder.as_ref().map(|it| it.path().to_owned()));
        let driver = Driver {
            host: Arc::clone(&host),
            application: Application::new(backend),
            messages,
            storage: folder.map_or(Storage::Memory, |folder| Storage::start(folder, sender)),
            remote_store,
            network,
            clock: Clock::new(tick, Ticks::new(config.election_timeout.get() / 2)),
            stop: stop.clone(),
            vacancies: Vacancies::new(&config),
            greets_absent: config.remove_after.is_some(),
            report: Report::new(config.max_snapshot_bytes),
            work: Work::default(),
        };
        let ending = run(driver, thread, caller.as_ref(), closing);
        Ok(Node { app, admin, host, stop, ending, shutdown_timeout: self.shutdown_timeout })
    }

    /// Checks the seeds, and returns whether the program asks for a group of one.
    // The builder is not `Sync`, so a shared reference would make the future of `start` not `Send`.
    async fn check_seeds(&mut self, listener: &TcpListener) -> Result<bool, StartError> {
        let seeds = &mut self.seeds;
        seeds.is_forwarded = self.listen.as_ref().is_some_and(|listen| *listen != self.address);
        seeds.addresses.sort_unstable();
        seeds.addresses.dedup();
        let mut is_alone = seeds.addresses.is_empty() || seeds.max_servers.is_none_or(|it| it == 1);
        for seed in &seeds.addresses {
            listen::check(seed)?;
            is_alone = is_alone && listen::is_own(seed, &self.address, listener).await;
        }
        if !is_alone {
            listen::check(&self.address)?;
        } else if seeds.max_servers.is_some_and(|most| most > 1) {
            return Err(StartError::NoSeeds);
        }
        Ok(is_alone)
    }

    /// Creates the core node from its stored data, or a new one.
    async fn create(&mut self, is_alone: bool) -> Result<Core, StartError> {
        let new_id = NodeId::new(getrandom::u64()?);
        let on_damage = if is_alone { OnDamage::Fail } else { self.on_damage };
        let (folder, id, stored) = match self.storage.take().ok_or(StartError::NoStorage)? {
            Place::Memory => (None, new_id, None),
            Place::Folder(path) => {
                let opened = open(path, new_id, on_damage, self.recover).await?;
                (Some(opened.folder), opened.id, opened.stored)
            }
        };
        let incarnation = Incarnation::new(getrandom::u64()?);
        // A configuration needs a contact. No node has this one; surveys provide the real ones.
        let contacts = vec![NodeId::new(getrandom::u64()?)];
        let bootstrap =
            if is_alone { Bootstrap::Found } else { Bootstrap::Join { contacts, voter: true } };
        let mut config = Config::latest(id, incarnation, bootstrap.clone());
        // With a known seed, a client could choose keys whose hashes collide.
        config.seed = getrandom::u64()?;
        if let Some(configure) = self.configure.take() {
            configure(&mut config);
        }
        (config.id, config.incarnation, config.bootstrap) = (id, incarnation, bootstrap);
        config.metadata = self.address.as_bytes().into();
        let is_restored =
            stored.as_ref().is_some_and(|it| it.group().is_some() && it.life().number() == 0);
        let restored = match (&folder, stored) {
            (Some(folder), Some(stored)) => folder.restore(&config, stored, on_damage)?,
            (_, None) | (None, _) => None,
        };
        let node = match restored {
            Some(node) => node,
            None => hamok::Node::new(config.clone()).map_err(StartError::Config)?,
        };
        Ok(Core { node, config, folder, is_new: id == new_id, is_restored })
    }

    fn profile(&self, status: &Status, has_disk: bool) -> Result<Profile, StartError> {
        let stored = status.configuration.member(status.identity.peer);
        Ok(Profile {
            process: getrandom::u64()?,
            pid: std::process::id(),
            data: Some(status.identity.peer.incarnation),
            starts: status.identity.life.number(),
            is_at_stored_address: stored.is_some_and(|it| *it.metadata == *self.address.as_bytes()),
            has_disk,
            group: status.group,
            seeds: self.seeds.addresses.iter().map(|seed| fingerprint(seed)).collect(),
            ..Profile::default()
        })
    }
}

impl Core {
    /// Takes a seat and the address, unless another process has precedence.
    async fn claim(&mut self, context: &Arc<Context>, seeds: &Seeds) -> Result<Survey, StartError> {
        let (me, begun) = (context.card(), Instant::now());
        let survey = loop {
            let survey = seeds.survey(context).await;
            let second_group = diagnosis::of_restored(&me, &survey).filter(|_| self.is_restored);
            if let Some(problem) = claims::conflict(&me, &survey).or(second_group) {
                return Err(StartError::Conflict(problem));
            }
            // A competitor may have completed its survey before this process listened.
            let is_contested = survey.cards().any(|other| claims::competes(&me, other));
            if !is_contested || begun.elapsed() > MAX_CONTEST {
                break survey;
            }
            sleep(CONTEST_DELAY).await;
        };
        if self.is_new {
            if let Some(id) = inherited_id(&me, &survey, &self.config.admission) {
                self.config.id = id;
                self.node = hamok::Node::new(self.config.clone()).map_err(StartError::Config)?;
            }
            if let Some(folder) = self.folder.take() {
                let id = self.config.id;
                let stored = spawn_blocking(move || folder.store_id(id).map(|()| folder));
                self.folder = Some(stored.await.expect("writing a file does not panic")?);
            }
        }
        let mut own = context.own();
        (own.id, own.profile.group) = (self.config.id, self.node.status().group);
        own.profile.is_running = true;
        Ok(survey)
    }
}

/// Creates the application layer. The runtime that has started the node provides its signs of life.
fn application(
    host: &Arc<Host>,
    mut settings: Settings,
    stuck_after: Option<Duration>,
    caller: Option<&Handle>,
) -> (Backend, AppNode) {
    settings.stuck_after = stuck_after;
    let (backend, app) = Backend::new(host.clone(), settings);
    if let Some((caller, limit)) = caller.zip(stuck_after) {
        caller.spawn(repeat(backend.sign_of_life(), limit / 4));
    }
    (backend, app)
}

/// Runs a driver in the background, and returns how it ends. `closing` is dropped then.
fn run(
    driver: Driver,
    thread: Option<NodeThread>,
    caller: Option<&Handle>,
    closing: impl Send + 'static,
) -> watch::Receiver<Ending> {
    let (host, waker) = (Arc::clone(&driver.host), driver.application.waker.clone());
    let follow_test = move || {
        host.test.get_or_init(Handle::current);
        waker.wake();
    };
    let (ended, ending) = watch::channel(None);
    let task = driver.run(move |result| drop((ended.send_replace(Some(result)), closing)));
    if let Some(thread) = thread {
        thread.run(task, caller, follow_test);
    } else {
        follow_test();
        tokio::spawn(task);
    }
    ending
}

/// Calls a function regularly, as long as it returns true.
async fn repeat(action: impl Fn() -> bool, interval: Duration) {
    while action() {
        sleep(interval).await;
    }
}

/// Opens a data folder on a thread that may block.
async fn open(
    path: PathBuf,
    new_id: NodeId,
    on_damage: OnDamage,
    recover: Option<GroupId>,
) -> Result<Opened, StartError> {
    let opened = spawn_blocking(move || {
        let opened = Folder::open(&path, new_id, on_damage)?;
        match recover {
            Some(group) => opened.recover(group),
            None => Ok(opened),
        }
    });
    opened.await.expect("opening a folder does not panic")
}
