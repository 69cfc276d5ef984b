//! Starts a node: listens, creates its server, and runs the driver on its thread.

use std::panic::resume_unwind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use hamok_app::internal::panics::{contain, shielded};
use hamok_server::os::Disk;
use hamok_server::{Command, Input, LobbyKey, Platform as _, Server};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::unconstrained;

use crate::blocking::block_on;
use crate::builder::{Builder, LobbyStart, Place};
use crate::driver::{Driver, Ending, MAX_OPERATORS, Start, Started, Work};
use crate::error::StartError;
use crate::inbox::Inbox;
use crate::node::Node;
use crate::platform::{Platform, is_paused};
use crate::sockets::Sockets;
use crate::stores::AnyStore;
use crate::threads::{NodeThread, run_on};
use crate::transport::Transport;
use crate::{listen, measure};

/// A node that checks its identity. It stops if this is dropped before that is complete.
struct Starting {
    started: oneshot::Receiver<Started>,
    /// `None` once it runs.
    inbox: Option<Arc<Inbox>>,
    platform: Arc<Platform>,
    ending: watch::Receiver<Ending>,
}

/// # Start
///
/// A node needs a [`data_dir`](Builder::data_dir) or [`in_memory`](Builder::in_memory). All other settings are optional.
impl Builder {
    /// Starts the node on its [thread](crate#threads). Await [`ready`](crate::AppNode::ready) before you use its data.
    ///
    /// The node first [checks](crate::identity) that no other process has its address or a copy of
    /// its data. That takes 1.5 seconds if packets to a seed or a member are lost.
    ///
    /// # Errors
    /// See [`StartError`].
    pub async fn start(self) -> Result<Node, StartError> {
        self.start_in_runtime(is_paused()).await
    }

    /// Like [`start`](Self::start), but blocks the thread.
    pub fn blocking_start(self) -> Result<Node, StartError> {
        // The runtime of the caller cannot run the node meanwhile, even if its time is paused.
        block_on(self.start_in_runtime(false))
    }

    /// Starts the node in the runtime of the caller, or else on its thread.
    pub(crate) async fn start_in_runtime(mut self, is_here: bool) -> Result<Node, StartError> {
        let folder = match self.storage.take().ok_or(StartError::NoStorage)? {
            Place::Folder(path) => Some(absolute(path)?),
            Place::Memory => None,
        };
        let caller = Handle::try_current().ok();
        let starting = if is_here {
            self.start_here(folder, None, caller).await?
        } else {
            let thread = NodeThread::start("hamok-node").await.map_err(StartError::Thread)?;
            let runtime = thread.runtime.clone();
            let starting = run_on(&runtime, self.start_here(folder, Some(thread), caller)).await;
            starting.unwrap_or_else(|error| resume_unwind(error.into_panic()))?
        };
        starting.complete().await
    }

    /// Starts the node in the current runtime: that of `thread`, or else that of a test.
    async fn start_here(
        mut self,
        folder: Option<PathBuf>,
        thread: Option<NodeThread>,
        caller: Option<Handle>,
    ) -> Result<Starting, StartError> {
        if self.lobby == Some(LobbyStart::HostEncrypted) {
            self.settings.lobby_key = Some(LobbyKey(random()?));
        }
        let key = self.settings.lobby_key.as_ref();
        let transport =
            Transport::new(self.tls.clone(), key, self.lobby.is_some(), self.allow_unencrypted)?;
        let may_be_public = transport.is_encrypted() || self.allow_unencrypted;
        let listener = listen::open(&mut self, may_be_public).await?;

        let Self { mut settings, resolver, remote_store, tls, .. } = self;
        // A node without a store gets no batch, so it does not keep the others from using them.
        let executes_batches = remote_store.as_ref().is_none_or(|store| store.executes_batches);
        settings.configure_further(move |config| config.store_executes_batches = executes_batches);
        let remote_store = remote_store.map(|store| Ok((store, AnyStore::runtime()?)));
        let remote_store = remote_store.transpose().map_err(StartError::Thread)?;
        (settings.has_disk, settings.has_remote_store) = (folder.is_some(), remote_store.is_some());
        settings.is_in_memory = folder.is_none();
        (settings.pid, settings.serves_operators) = (std::process::id(), true);
        settings.shows_release = self.lobby.is_none();

        let ((ended, ending), (closing, closed)) =
            (watch::channel(None), std::sync::mpsc::channel());
        let platform = Arc::new(Platform::new(closed, caller.clone()));
        let inbox = Arc::<Inbox>::default();
        let address = settings.address.clone();
        let server = Server::new(settings, random()?, platform.clone(), inbox.clone().into());
        let server = server.map_err(StartError::of)?;
        let ((sender, started), (operators, visits)) =
            (oneshot::channel(), mpsc::channel(MAX_OPERATORS));
        let driver = Driver {
            cluster: server.cluster().to_owned(),
            server,
            platform: Arc::clone(&platform),
            inbox: Arc::clone(&inbox),
            sockets: Sockets::new(listener, transport, resolver, Arc::clone(&inbox)),
            disk: folder.clone().map(|it| start_disk(it, Arc::clone(&inbox))).transpose()?,
            #[cfg(feature = "clients")]
            clients: crate::clients::Port::open(self.clients, &inbox, caller.as_ref()).await?,
            remote_store,
            operators: Some(operators),
            start: Some(Start { started: sender, address, folder, tls, visits }),
            caller: caller.clone(),
            ending: ended,
            closing: Some(closing),
            work: Work::default(),
        };
        run(driver, thread, caller.as_ref());
        Ok(Starting { started, inbox: Some(inbox), platform, ending })
    }
}

impl Starting {
    async fn complete(mut self) -> Result<Node, StartError> {
        let started =
            shielded(&mut self.started).await.expect("the driver reports how the start ends");
        let started = started.unwrap_or_else(|panic| resume_unwind(panic));
        let (app, admin) = started.map_err(StartError::of)?;
        self.inbox = None;
        Ok(Node { app, admin, ending: self.ending.clone() })
    }
}

fn random() -> Result<[u8; 32], getrandom::Error> {
    let mut random = [0; 32];
    getrandom::fill(&mut random).map(|()| random)
}

impl Drop for Starting {
    fn drop(&mut self) {
        if let Some(inbox) = &self.inbox {
            inbox.push(Input::Command(Command::Stop));
            self.platform.on_unused();
        }
    }
}

/// Returns the path of a folder in a form that does not depend on the working folder.
fn absolute(path: PathBuf) -> Result<PathBuf, StartError> {
    std::path::absolute(Path::new(".").join(&path))
        .map_err(|error| StartError::File { path, error })
}

fn start_disk(folder: PathBuf, driver: Arc<Inbox>) -> Result<Disk, StartError> {
    let disk = Disk::start(folder, move |done| {
        let measured = done.measured_write();
        driver.push(Input::Disk(done));
        measured.inspect(|(duration, bytes)| contain(|| measure::write(*duration, *bytes)));
    });
    disk.map_err(StartError::Thread)
}

/// Runs a driver in the background.
fn run(driver: Driver, thread: Option<NodeThread>, caller: Option<&Handle>) {
    let (platform, inbox) = (Arc::clone(&driver.platform), Arc::clone(&driver.inbox));
    let follow_test = move || {
        platform.follow_test();
        inbox.wake_driver();
    };
    // The driver yields after at most two steps. Until then, a write must not wait for tokio's budget.
    let task = unconstrained(driver.run());
    if let Some(thread) = thread {
        thread.run(task, caller, follow_test);
    } else {
        follow_test();
        tokio::spawn(task);
    }
}
