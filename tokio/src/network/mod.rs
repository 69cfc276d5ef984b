//! Connections between nodes.
//!
//! A node opens one connection to each node to which it sends messages, and only receives messages
//! on the connections that others open. So messages from one node to another arrive in order,
//! except for those that [may overtake](link) on a slow link.
//!
//! | file | content |
//! |---|---|
//! | `addresses.rs` | where the other nodes are |
//! | `backoff.rs` | when to retry |
//! | `connection.rs` | frames on a TCP connection |
//! | `dialing.rs` | opens connections |
//! | `gate.rs` | whether a process that connects may use its seat |
//! | `handshake.rs` | the first two frames of a connection |
//! | `incoming.rs` | accepts connections and receives messages |
//! | `link/` | keeps messages flowing on slow and failing networks |
//! | `outgoing.rs` | one task per peer, which connects and sends messages |
//! | `seeds.rs` | asks the seeds and the members who they are |
//! | `stopwatch.rs` | timeouts that ignore pauses of this process |
//! | `watch.rs` | acts on the replies of the seeds: founds, joins, finds moved members, reports problems |

mod addresses;
mod backoff;
mod connection;
mod dialing;
mod gate;
mod handshake;
mod incoming;
mod link;
mod outgoing;
mod seeds;
mod stopwatch;
mod watch;

use std::collections::BTreeMap;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use hamok::{Envelope, NodeId, Status};
use tokio::net::TcpListener;
use tokio::sync::{Notify, Semaphore, mpsc};
use tokio::task::JoinHandle;
use tokio_util::sync::{CancellationToken, DropGuard};

use self::addresses::Addresses;
pub(crate) use self::backoff::Backoff;
use self::outgoing::Peer;
pub(crate) use self::seeds::Seeds;
pub(crate) use self::watch::Watch;
use crate::driver::Message;
use crate::identity::card::{Card, Profile};
use crate::identity::own::Own;
use crate::problems::ends_with_leader;
use crate::tls::Tls;

/// What the tasks of the network share.
#[derive(Debug)]
pub(crate) struct Context {
    own: Mutex<Own>,
    /// The address at which other nodes reach this one.
    pub(crate) address: String,
    pub(crate) cluster: String,
    tls: Option<Tls>,
    pub(crate) driver: mpsc::Sender<Message>,
    /// Requests the next survey early.
    news: Notify,
    /// Whether this node has left its group by [`Node::leave`](crate::Node::leave).
    pub(crate) has_left: AtomicBool,
    addresses: Mutex<Addresses>,
    /// Limits the size of received messages that the driver has not handled yet, in KiB.
    incoming: Arc<Semaphore>,
    /// Notifies tasks that wait to reconnect that another node has connected.
    arrival: Notify,
    pub(crate) links: link::Links,
    /// Ends all tasks.
    ended: CancellationToken,
}

/// Sends the messages of a node. When it is dropped, all connections end.
#[derive(Debug)]
pub(crate) struct Network {
    context: Arc<Context>,
    peers: BTreeMap<NodeId, Peer>,
    /// Accepts connections. It owns the listener.
    acceptor: JoinHandle<Option<()>>,
    end: DropGuard,
}

impl Network {
    /// Starts to accept connections.
    pub(crate) fn start(context: Arc<Context>, listener: TcpListener) -> Self {
        let accept = incoming::accept(Arc::clone(&context), listener);
        let acceptor = tokio::spawn(context.ended.clone().run_until_cancelled_owned(accept));
        let end = context.ended.clone().drop_guard();
        Self { context, peers: BTreeMap::new(), acceptor, end }
    }

    /// Ends all connections, and waits until another node can listen at the address.
    pub(crate) async fn close(self) {
        drop(self.end);
        // If the task panicked, it no longer listens either.
        let _ = self.acceptor.await;
    }

    pub(crate) fn context(&self) -> &Context {
        &self.context
    }

    /// Sends an envelope, or drops it if its receiver is slow or its address is not known. The core
    /// repeats what is still needed.
    pub(crate) fn send(&mut self, envelope: &Envelope) {
        let to = envelope.to();
        self.connect(to);
        if let Some(peer) = self.peers.get(&to) {
            peer.send(envelope);
        }
    }

    /// Opens a connection to a node, if its address is known and there is none yet.
    pub(crate) fn connect(&mut self, id: NodeId) {
        let is_connected = self.peers.get(&id).is_some_and(Peer::is_running);
        if is_connected || id == self.context.own().id {
            return;
        }
        self.peers.retain(|_, peer| peer.is_running());
        // This node may have the former address of another one.
        if self.context.addresses().get(id).is_some_and(|address| address != self.context.address) {
            self.peers.insert(id, Peer::start(&self.context, id));
        }
    }
}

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
            incoming: Arc::new(Semaphore::new(incoming::MAX_WAITING_KIB as usize)),
            arrival: Notify::new(),
            links: link::Links::default(),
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

    /// Adds the result of the last survey to the status of the core node.
    pub(crate) fn with_problem(&self, mut status: Status) -> Status {
        let found = self
            .own()
            .problem
            .clone()
            .filter(|it| status.leader.is_none() || !ends_with_leader(it));
        status.problem = status.problem.or(found);
        status
    }

    /// Runs a task until it completes or the network ends.
    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) -> tokio::task::AbortHandle {
        let ended = self.ended.clone();
        tokio::spawn(ended.run_until_cancelled_owned(task)).abort_handle()
    }
}
