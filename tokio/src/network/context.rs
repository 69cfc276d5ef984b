//! The state that all connections of a node use.

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use hamok::Status;
use tokio::sync::{Notify, Semaphore, mpsc};
use tokio_util::sync::CancellationToken;

use super::addresses::Addresses;
use super::link;
use crate::disk_wait::DiskWait;
use crate::identity::card::{Card, Profile, Progress};
use crate::identity::own::Own;
use crate::message::Message;
use crate::problems::{ends_with_leader, most_useful};
use crate::replica::Shared;
use crate::tls::Tls;

/// What the tasks of the network share.
#[derive(Debug)]
pub(crate) struct Context {
    own: Mutex<Own>,
    /// The address at which other nodes reach this one.
    pub(crate) address: String,
    pub(crate) cluster: String,
    pub(super) tls: Option<Tls>,
    pub(crate) driver: mpsc::Sender<Message>,
    /// Requests the next survey early.
    pub(super) news: Notify,
    /// Whether this node has left its group by [`Node::leave`](crate::Node::leave).
    pub(crate) has_left: AtomicBool,
    addresses: Mutex<Addresses>,
    /// Limits the size of received messages that the driver has not handled yet, in KiB.
    pub(super) incoming: Arc<Semaphore>,
    /// Notifies tasks that wait to reconnect that another node has connected.
    pub(super) arrival: Notify,
    pub(crate) links: link::Links,
    /// The core node, once it runs.
    pub(crate) node: OnceLock<Arc<Shared>>,
    disk_wait: Mutex<DiskWait>,
    /// Ends all tasks.
    pub(super) ended: CancellationToken,
}

/// The most KiB of received messages that wait for the driver. Beyond it, connections wait.
pub(super) const MAX_WAITING_KIB: u32 = 64 << 10;
/// A member whose disk takes longer does not count as ready.
const HUNG_DISK: Duration = Duration::from_secs(5);

impl Context {
    pub(crate) fn new(
        (own, address): (Own, String),
        cluster: String,
        tls: Option<Tls>,
        driver: mpsc::Sender<Message>,
    ) -> Self {
        Self {
            own: Mutex::new(own),
            address,
            cluster,
            tls,
            driver,
            news: Notify::new(),
            has_left: AtomicBool::new(false),
            addresses: Mutex::default(),
            incoming: Arc::new(Semaphore::new(MAX_WAITING_KIB as usize)),
            arrival: Notify::new(),
            links: link::Links::default(),
            node: OnceLock::new(),
            disk_wait: Mutex::default(),
            ended: CancellationToken::new(),
        }
    }

    pub(crate) fn addresses(&self) -> MutexGuard<'_, Addresses> {
        self.addresses.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Locks the identity of this process. No other lock may be taken meanwhile.
    pub(crate) fn own(&self) -> MutexGuard<'_, Own> {
        self.own.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns how this node describes itself.
    pub(crate) fn card(&self) -> Card {
        let addresses = self.addresses();
        let members = addresses.members().map(|(id, address)| (id, address.to_owned())).collect();
        let disks = addresses.members().filter_map(|(id, _)| Some((id, addresses.has_disk(id)?)));
        let own = self.own();
        let profile =
            Profile { contacts: own.contacts(), disks: disks.collect(), ..own.profile.clone() };
        let (address, has_group) = (self.address.clone(), profile.group.is_some());
        Card { id: own.id, address, has_group, members, profile: Some(profile) }
    }

    pub(crate) fn disk_wait(&self) -> MutexGuard<'_, DiskWait> {
        self.disk_wait.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns how this node describes itself in a reply. Locks the core node.
    pub(crate) fn card_with_progress(&self) -> Card {
        let status = self.node.get().map(|shared| shared.lock().node.status());
        let progress = status.map_or_else(Progress::default, |it| Progress {
            index: it.applied.min(it.durable).get(),
            is_ready: it.ready && !it.halted && self.disk_wait().current() < HUNG_DISK,
        });
        let mut card = self.card();
        card.profile.iter_mut().for_each(|profile| profile.progress = Some(progress));
        card
    }

    /// Adds the result of the last survey to the status of the core node.
    pub(crate) fn with_problem(&self, mut status: Status) -> Status {
        let found = self
            .own()
            .problem
            .clone()
            .filter(|it| status.leader.is_none() || !ends_with_leader(it));
        status.problem = most_useful(status.problem, found);
        status
    }

    /// Runs a task until it completes or the network ends.
    pub(crate) fn spawn(
        &self,
        task: impl Future<Output = ()> + Send + 'static,
    ) -> tokio::task::AbortHandle {
        let ended = self.ended.clone();
        tokio::spawn(ended.run_until_cancelled_owned(task)).abort_handle()
    }
}
