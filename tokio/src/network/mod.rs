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
//! | `handshake.rs` | the first two frames of a connection |
//! | `incoming.rs` | accepts connections and receives messages |
//! | `link/` | keeps messages flowing on slow and failing networks |
//! | `outgoing.rs` | one task per peer, which connects and sends messages |
//! | `seeds.rs` | finds the group of a node that has none |

mod addresses;
mod backoff;
mod connection;
mod dialing;
mod handshake;
mod incoming;
mod link;
mod outgoing;
mod seeds;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use hamok::{Configuration, Envelope, NodeId, Status};
use tokio::net::TcpListener;
use tokio::sync::{Notify, Semaphore, mpsc};
use tokio::task::JoinHandle;
use tokio_util::sync::{CancellationToken, DropGuard};

use self::addresses::Addresses;
pub(crate) use self::backoff::Backoff;
use self::outgoing::Peer;
pub(crate) use self::seeds::{bootstrap, new_id};
use crate::driver::Message;
use crate::tls::Tls;

/// What the tasks of the network share.
#[derive(Debug)]
pub(crate) struct Context {
    pub(crate) id: NodeId,
    /// The address at which other nodes reach this one.
    pub(crate) address: String,
    pub(crate) cluster: String,
    tls: Option<Tls>,
    pub(crate) driver: mpsc::Sender<Message>,
    /// Whether this node belongs to a group.
    pub(crate) has_group: AtomicBool,
    /// Whether this node knows a leader.
    pub(crate) has_leader: AtomicBool,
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
    /// Starts to accept connections, and to search for the group through `seeds`.
    pub(crate) fn start(context: Arc<Context>, listener: TcpListener, seeds: Vec<String>) -> Self {
        let accept = incoming::accept(Arc::clone(&context), listener);
        let acceptor = tokio::spawn(context.ended.clone().run_until_cancelled_owned(accept));
        if !seeds.is_empty() {
            context.spawn(seeds::search(Arc::clone(&context), seeds));
        }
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
        if is_connected || id == self.context.id {
            return;
        }
        self.peers.retain(|_, peer| peer.is_running());
        if self.context.addresses().get(id).is_some() {
            self.peers.insert(id, Peer::start(&self.context, id));
        }
    }

    /// Learns the group of a restored node, and connects to its members. This node may have a new
    /// address.
    pub(crate) fn restore(&mut self, status: &Status) {
        self.context.has_group.store(status.group.is_some(), Ordering::Relaxed);
        self.members_changed(&status.configuration);
        status.configuration.peers().for_each(|peer| self.connect(peer.id));
    }

    /// Learns the addresses of the members.
    pub(crate) fn members_changed(&mut self, configuration: &Configuration) {
        self.context.addresses().members_changed(configuration);
    }
}

impl Context {
    pub(crate) fn new(
        (id, address): (NodeId, String),
        cluster: String,
        tls: Option<Tls>,
        driver: mpsc::Sender<Message>,
    ) -> Self {
        Self {
            id,
            address,
            cluster,
            tls,
            driver,
            has_group: AtomicBool::new(false),
            has_leader: AtomicBool::new(false),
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

    fn has_group(&self) -> bool {
        self.has_group.load(Ordering::Relaxed)
    }

    /// Runs a task until it completes or the network ends.
    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) -> tokio::task::AbortHandle {
        let ended = self.ended.clone();
        tokio::spawn(ended.run_until_cancelled_owned(task)).abort_handle()
    }
}
