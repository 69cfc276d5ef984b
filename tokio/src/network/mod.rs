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
//! | `context.rs` | what all connections share |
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
mod context;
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
use std::sync::Arc;

use hamok::{Envelope, NodeId};
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio_util::sync::DropGuard;

pub(crate) use self::connection::Connection;
pub(crate) use self::context::Context;
pub(crate) use self::handshake::FOR_OPERATORS;
pub(crate) use self::incoming::OperatorVisit;
use self::outgoing::Peer;
pub(crate) use self::seeds::{Seeds, probe_members};
pub(crate) use self::watch::Watch;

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
    /// Starts to accept connections, and returns those of operators.
    pub(crate) fn start(
        context: Arc<Context>,
        listener: TcpListener,
    ) -> (Self, mpsc::Receiver<OperatorVisit>) {
        let (operators, visits) = mpsc::channel(1);
        let accept = incoming::accept(Arc::clone(&context), listener, operators);
        let acceptor = tokio::spawn(context.ended.clone().run_until_cancelled_owned(accept));
        let end = context.ended.clone().drop_guard();
        (Self { context, peers: BTreeMap::new(), acceptor, end }, visits)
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
        if let Some(peer) = self.peers.get_mut(&to) {
            peer.send(envelope);
        }
    }

    /// Ends a series of calls of [`send`](Self::send), whose envelopes wait to share a bundle.
    pub(crate) fn flush(&mut self) {
        self.peers.values_mut().for_each(Peer::flush);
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
