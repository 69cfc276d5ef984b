//! The sockets of a port for clients.
//!
//! They have their own thread. Otherwise thousands of handshakes would delay the heartbeats of the node.
//! A few trusted connections move to the thread of the node, which saves two wakeups for each frame and its reply.
//! With many connections, the frames share those wakeups.

use std::collections::{BTreeMap, VecDeque};
use std::future::poll_fn;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};
use std::{io, mem};

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Either, select};
use hamok::clients::{GatewayInput, ReadLimit};
use hamok::codecs::Bytes;
use hamok_app::internal::panics::contain;
use hamok_server::Input;
use hamok_server::internal::http::Request;
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Handle;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};

use super::movable::Movable;
use super::socket::{self, OpenSocket, Outgoing, Progress, Socket, Transport};
use super::upgrade;
use crate::inbox::Inbox;
use crate::sockets::{Accepted, accept};
use crate::tls::clients::PortTls;

pub(super) struct Listener {
    pub(super) tls: Option<PortTls>,
    inbox: Arc<Inbox>,
    /// Completes with the next connection. It owns the socket, and is `None` once the port is closed.
    acceptor: Mutex<Option<BoxFuture<'static, Accepted>>>,
    connections: Mutex<Connections>,
    node_runtime: Handle,
    places_beside_node: Arc<Semaphore>,
    /// The frames for the thread of the port. To wake each of its tasks from the node would cost a system call each.
    deliveries: UnboundedSender<Delivery>,
}

struct Delivery {
    to: UnboundedSender<Outgoing>,
    outgoing: Outgoing,
}

#[derive(Default)]
struct Connections {
    open: BTreeMap<u64, Connection>,
    /// The latest ones that have ended. The gateway may still have a notice about their last frames.
    ended: VecDeque<(u64, SocketAddr)>,
}

struct Connection {
    from: SocketAddr,
    frames: UnboundedSender<Outgoing>,
    limit: ReadLimit,
    /// Lets its task move to the thread of the node. `None` once it is admitted.
    on_place: Option<oneshot::Sender<OwnedSemaphorePermit>>,
    is_beside_node: bool,
    /// Set while a probe waits for the gateway.
    on_readiness: Option<oneshot::Sender<bool>>,
}

/// The most connections on the thread of the node.
const MAX_BESIDE_NODE: usize = 8;
const MAX_ENDED: usize = 1024;

impl Listener {
    /// Call it in the runtime of the node. `runtime` is that of the port.
    pub(super) fn start(
        socket: TcpListener,
        tls: Option<PortTls>,
        inbox: Arc<Inbox>,
        runtime: &Handle,
    ) -> Arc<Self> {
        let (deliveries, undelivered) = unbounded_channel();
        let listener = Arc::new(Self {
            tls,
            inbox,
            acceptor: Mutex::new(Some(accept(socket).boxed())),
            connections: Mutex::default(),
            node_runtime: Handle::current(),
            places_beside_node: Arc::new(Semaphore::new(MAX_BESIDE_NODE)),
            deliveries,
        });

        runtime.spawn(deliver(undelivered));
        runtime.spawn(Arc::clone(&listener).run());
        listener
    }

    async fn run(self: Arc<Self>) {
        for id in 0.. {
            let Some((stream, from)) = poll_fn(|context| self.poll_accept(context)).await else {
                return;
            };
            let (sender, frames) = unbounded_channel();
            let (on_place, place) = oneshot::channel();
            let connection = Connection {
                from,
                frames: sender,
                limit: ReadLimit::ANONYMOUS,
                on_place: Some(on_place),
                is_beside_node: false,
                on_readiness: None,
            };
            self.connections().open.insert(id, connection);

            // So the limits of the gateway include the handshakes.
            self.pass(GatewayInput::Opened(id));
            let task = Arc::clone(&self).serve(id, stream, frames).boxed();
            tokio::spawn(Arc::clone(&self).run_connection(task, place));
        }
    }

    pub(super) fn send(&self, id: u64, frame: Bytes) {
        // The connection may have ended, which the next input of the gateway reports.
        let connections = self.connections();
        let Some(connection) = connections.open.get(&id) else { return };

        let outgoing = Outgoing { frame, limit: Some(connection.limit) };
        if connection.is_beside_node {
            drop(connection.frames.send(outgoing));
        } else {
            let delivery = Delivery { to: connection.frames.clone(), outgoing };
            drop(connections);
            drop(self.deliveries.send(delivery));
        }
    }

    pub(super) fn admit(&self, id: u64, limit: ReadLimit) {
        if let Some(connection) = self.connections().open.get_mut(&id) {
            connection.admit(limit, &self.places_beside_node);
        }
    }

    pub(super) fn answer_probe(&self, id: u64, is_ready: bool) {
        if let Some(connection) = self.connections().open.get_mut(&id)
            && let Some(task) = connection.on_readiness.take()
        {
            // The connection may have ended.
            let _ = task.send(is_ready);
        }
    }

    /// Returns whether the connection was open.
    pub(super) fn close(&self, id: u64) -> bool {
        let mut connections = self.connections();
        let Some(connection) = connections.open.remove(&id) else { return false };

        connections.ended.truncate(MAX_ENDED - 1);
        connections.ended.push_front((id, connection.from));
        true
    }

    /// Frees the address at once, and ends the connections on both threads.
    pub(super) fn close_all(&self) {
        *self.acceptor() = None;
        self.connections().open.clear();
    }

    pub(super) fn address_of(&self, id: u64) -> Option<SocketAddr> {
        let connections = self.connections();
        if let Some(connection) = connections.open.get(&id) {
            return Some(connection.from);
        }
        connections.ended.iter().find(|(ended, _)| *ended == id).map(|(_, from)| *from)
    }

    /// Returns the next connection, or `None` once the port is closed.
    fn poll_accept(&self, context: &mut Context<'_>) -> Poll<Option<(TcpStream, SocketAddr)>> {
        let mut acceptor = self.acceptor();
        let Some(acceptor) = acceptor.as_mut() else { return Poll::Ready(None) };

        let (listener, stream, from) = ready!(acceptor.poll_unpin(context));
        *acceptor = accept(listener).boxed();
        Poll::Ready(Some((stream, from)))
    }

    /// Runs the task of a connection. If it gets a `place`, it moves to the thread of the node.
    async fn run_connection(
        self: Arc<Self>,
        task: BoxFuture<'static, ()>,
        place: oneshot::Receiver<OwnedSemaphorePermit>,
    ) {
        let Either::Left((place, task)) = select(place, task).await else { return };

        if let Ok(place) = place {
            self.node_runtime.spawn(task.map(|()| drop(place)));
        } else {
            task.await;
        }
    }

    async fn serve(
        self: Arc<Self>,
        id: u64,
        stream: TcpStream,
        mut frames: UnboundedReceiver<Outgoing>,
    ) {
        let mut incomplete = Vec::new();
        // In a box, since the task would otherwise keep the memory of the handshake.
        let opened = tokio::select! {
            opened = Box::pin(self.handshake(id, stream, &mut incomplete)) => opened,
            _ = frames.recv() => Err(io::ErrorKind::TimedOut.into()),
        };
        // A connection that sends nothing is the TCP check of a load balancer.
        if !incomplete.is_empty() {
            self.pass(GatewayInput::HandshakeFailed(id, "the request is incomplete".into()));
        }

        let report = |progress| match progress {
            Progress::Received(frame) => self.pass(GatewayInput::Received(id, frame)),
            Progress::Sent => self.pass(GatewayInput::Sent(id)),
        };
        let reason = match opened {
            Ok(socket) => {
                let socket = OpenSocket::new(socket, Some(ReadLimit::ANONYMOUS));
                socket::run(socket, frames, report).await
            }
            Err(error) => error.to_string(),
        };

        let was_open = self.close(id);
        if was_open {
            contain(|| tracing::debug!(%reason, "the connection of a client has ended"));
            self.pass(GatewayInput::Closed(id));
        }
    }

    /// Opens a WebSocket, or else responds and fails. `incomplete` contains the request until all of it has arrived.
    async fn handshake(
        &self,
        id: u64,
        stream: TcpStream,
        incomplete: &mut Vec<u8>,
    ) -> io::Result<Socket> {
        let mut stream = upgrade::limit(self.encrypt(id, stream).await?);
        let request = upgrade::read_request(&mut stream, incomplete).await?;
        let received = mem::take(incomplete);

        let response = match request {
            Request::Upgrade { key, length } => {
                return upgrade::accept(stream, &key, &received[length..]).await;
            }
            Request::Probe(probe) => probe.response(self.is_ready(id).await),
            Request::Invalid { reason, response } => {
                self.pass(GatewayInput::HandshakeFailed(id, reason.into()));
                response
            }
        };
        socket::end_with(stream, response.as_bytes()).await?;
        Err(io::Error::other("the request has not opened a WebSocket"))
    }

    async fn encrypt(&self, id: u64, stream: TcpStream) -> io::Result<Box<dyn Transport>> {
        stream.set_nodelay(true)?;
        let stream = Movable::new(stream);
        let Some(tls) = &self.tls else { return Ok(Box::new(stream)) };

        let accepted = tls.accept(stream).await;
        // Only the errors of TLS have this kind. The check of a load balancer may disconnect at any point.
        if let Err(error) = &accepted
            && error.kind() == io::ErrorKind::InvalidData
        {
            let reason = format!(
                "{error}; the other side must use TLS 1.2 or 1.3, and trust the certificate"
            );
            self.pass(GatewayInput::HandshakeFailed(id, reason));
        }
        Ok(Box::new(accepted?))
    }

    async fn is_ready(&self, id: u64) -> bool {
        let (sender, readiness) = oneshot::channel();
        match self.connections().open.get_mut(&id) {
            Some(connection) => connection.on_readiness = Some(sender),
            None => return false,
        }

        self.pass(GatewayInput::Probed(id));
        readiness.await.unwrap_or(false)
    }

    fn pass(&self, input: GatewayInput) {
        self.inbox.push(Input::Client(input));
    }

    fn acceptor(&self) -> MutexGuard<'_, Option<BoxFuture<'static, Accepted>>> {
        self.acceptor.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn connections(&self) -> MutexGuard<'_, Connections> {
        self.connections.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Connection {
    fn admit(&mut self, limit: ReadLimit, places: &Arc<Semaphore>) {
        self.limit = limit;

        let is_trusted = limit.unanswered_bytes.is_none();
        if let Some(task) = self.on_place.take()
            && is_trusted
            && let Ok(place) = Arc::clone(places).try_acquire_owned()
        {
            self.is_beside_node = task.send(place).is_ok();
        }
    }
}

async fn deliver(mut deliveries: UnboundedReceiver<Delivery>) {
    while let Some(Delivery { to, outgoing }) = deliveries.recv().await {
        // The connection may have ended.
        drop(to.send(outgoing));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_trusted_connections_move_to_the_node() {
        let cases = [(None, 1, true), (None, 0, false), (Some(u64::MAX), 1, false)];
        for (unanswered_bytes, places, moves) in cases {
            let mut limit = ReadLimit::ANONYMOUS;
            let (sender, mut place) = oneshot::channel();
            let from = ([127, 0, 0, 1], 1).into();
            let mut connection = Connection {
                from,
                frames: unbounded_channel().0,
                limit,
                on_place: Some(sender),
                is_beside_node: false,
                on_readiness: None,
            };

            limit.unanswered_bytes = unanswered_bytes;
            connection.admit(limit, &Arc::new(Semaphore::new(places)));
            assert_eq!([place.try_recv().is_ok(), connection.is_beside_node], [moves; 2]);
        }
    }
}
