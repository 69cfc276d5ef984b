//! The port of a server for clients.
//!
//! Its sockets have their own thread. Otherwise thousands of handshakes would delay the heartbeats of the node.
//! A few trusted connections move to the thread of the node, which saves two wakeups for each frame and its reply.
//! With many connections, the frames share those wakeups.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::net::SocketAddr;
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};
use std::time::Duration;
use std::{fmt, io};

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Either, select};
use hamok::Bytes;
use hamok::clients::{
    GatewayInput, GatewayOutput, GatewaySettings, MAX_FRAME_BYTES, MAX_HELLO_BYTES, Rights,
};
use hamok_server::Input;
use subtle::ConstantTimeEq;
use tokio::net::{TcpListener, TcpStream, lookup_host};
use tokio::runtime::Handle;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::{Semaphore, oneshot};
use tokio::time::timeout;
use tokio_websockets::{Limits, ServerBuilder};

use super::movable::Movable;
use super::socket::{self, Outgoing, Socket, Transport};
use crate::error::StartError;
use crate::inbox::Inbox;
use crate::sockets::{Accepted, accept};
use crate::threads::NodeThread;
use crate::tls::{self, Tls};

/// Where and how a server serves [clients](hamok::manual::clients). Pass it to
/// [`Builder::clients`](crate::Builder::clients).
///
/// The token of a client determines its [`Rights`]. No client can change the members or the limit of the state.
#[must_use = "pass it to `Builder::clients`"]
pub struct ClientPort {
    pub(crate) settings: GatewaySettings,
    address: String,
    check: Check,
    tls: Option<Tls>,
}

type Check = Arc<dyn Fn(String) -> BoxFuture<'static, Option<Rights>> + Send + Sync>;

struct Connection {
    frames: UnboundedSender<Outgoing>,
    /// The size of the largest frame that its client may send.
    limit: usize,
    /// Lets its task move to the thread of the node. `None` once the token is checked.
    on_trusted: Option<oneshot::Sender<()>>,
}

/// The open port. It closes when it is dropped.
pub(crate) struct Port {
    shared: Arc<Shared>,
    check: Check,
    /// Where the checks of the program run.
    runtime: Handle,
    _thread: NodeThread,
}

struct Shared {
    inbox: Arc<Inbox>,
    /// Completes with the next connection. It owns the listener, and is `None` once the port is closed.
    acceptor: Mutex<Option<BoxFuture<'static, Accepted>>>,
    connections: Mutex<BTreeMap<u64, Connection>>,
    /// The runtime of the node, and its free places for connections.
    node: (Handle, Arc<Semaphore>),
    tls: Option<Tls>,
}

/// A check that takes longer refuses the token, so that it does not keep other checks waiting.
const CHECK_TIME: Duration = Duration::from_secs(5);
/// What a client may send before it is admitted. The WebSocket library limits neither headers nor pings.
const ANONYMOUS_BYTES: u64 = 16 << 10;
/// The most connections on the thread of the node.
const MAX_BESIDE_NODE: usize = 8;

impl ClientPort {
    /// Listens at `address`, and trusts the clients that present this token.
    pub fn new(address: impl Into<String>, token: impl Into<String>) -> Self {
        let expected = token.into();
        Self::with_check(address, move |token| {
            let is_expected = bool::from(token.as_bytes().ct_eq(expected.as_bytes()));
            std::future::ready(is_expected.then(|| Rights::trusted("")))
        })
    }

    /// Listens at `address`, and gives each client the [rights](hamok::manual::rights) that `check` returns for
    /// its token. `None` refuses the token.
    ///
    /// It runs for each connection, in the tokio runtime that starts the node. Up to 64 checks run at a time, for
    /// up to five seconds each.
    pub fn with_check<F>(
        address: impl Into<String>,
        check: impl Fn(String) -> F + Send + Sync + 'static,
    ) -> Self
    where
        F: Future<Output = Option<Rights>> + Send + 'static,
    {
        let check = Arc::new(move |token| check(token).boxed());
        Self { settings: GatewaySettings::default(), address: address.into(), check, tls: None }
    }

    /// Encrypts the connections with the certificate of `tls`. Clients need no certificate.
    ///
    /// Without it, the port only listens on loopback addresses. It may be the [`Tls`] of the node.
    pub fn tls(mut self, tls: Tls) -> Self {
        self.tls = Some(tls);
        self
    }

    /// Changes the limits, such as the time for which a silent client keeps what it owns.
    pub fn configure(mut self, configure: impl FnOnce(&mut GatewaySettings)) -> Self {
        configure(&mut self.settings);
        self
    }
}

impl Port {
    pub(crate) async fn open(
        port: Option<ClientPort>,
        inbox: &Arc<Inbox>,
        caller: Option<&Handle>,
    ) -> Result<Option<Self>, StartError> {
        let Some(ClientPort { address, check, tls, .. }) = port else { return Ok(None) };
        let failed = |error| StartError::Listen { address: address.clone(), error };
        let targets: Vec<SocketAddr> = lookup_host(&address).await.map_err(failed)?.collect();
        if tls.is_none() && targets.iter().any(|target| !target.ip().is_loopback()) {
            let text = "without TLS, clients can only connect on loopback; call `ClientPort::tls`";
            return Err(failed(io::Error::new(io::ErrorKind::PermissionDenied, text)));
        }
        let listener =
            TcpListener::bind(&*targets).await.and_then(TcpListener::into_std).map_err(failed)?;
        let thread = NodeThread::start("hamok-clients").await.map_err(StartError::Thread)?;
        let listener = {
            let _entered = thread.runtime.enter();
            TcpListener::from_std(listener).map_err(failed)?
        };
        let node = (Handle::current(), Arc::new(Semaphore::new(MAX_BESIDE_NODE)));
        let shared = Arc::new(Shared {
            inbox: Arc::clone(inbox),
            acceptor: Mutex::new(Some(accept(listener).boxed())),
            connections: Mutex::default(),
            node,
            tls,
        });
        thread.runtime.spawn(Arc::clone(&shared).listen());
        let runtime = caller.unwrap_or(&thread.runtime).clone();
        Ok(Some(Self { shared, check, runtime, _thread: thread }))
    }

    pub(crate) fn carry_out(&self, output: GatewayOutput) {
        match output {
            GatewayOutput::Send(id, frame) => {
                // The connection may have ended, which the gateway is about to learn.
                self.shared.connections().get(&id).map(|it| it.frames.send((frame, it.limit)));
            }
            GatewayOutput::Close(id, reason) => {
                tracing::debug!(%reason, "closing the connection of a client");
                self.shared.connections().remove(&id);
            }
            GatewayOutput::Authenticate(id, token) => {
                let (check, shared) = (Arc::clone(&self.check), Arc::clone(&self.shared));
                self.runtime.spawn(async move {
                    let checked = AssertUnwindSafe(async { check(token).await }).catch_unwind();
                    let rights =
                        timeout(CHECK_TIME, checked).await.ok().and_then(Result::ok).flatten();
                    if let Some((rights, connection)) =
                        rights.as_ref().zip(shared.connections().get_mut(&id))
                    {
                        connection.admit(rights);
                    }
                    shared.pass(GatewayInput::Authenticated(id, rights));
                });
            }
            _ => {}
        }
    }
}

impl Drop for Port {
    fn drop(&mut self) {
        // The thread ends later, but the next node may start at this address at once.
        *self.shared.acceptor() = None;
        // This ends the connections on the thread of the node, too.
        self.shared.connections().clear();
    }
}

impl Connection {
    fn admit(&mut self, rights: &Rights) {
        self.limit = rights.max_frame_bytes();
        // Limited clients have smaller frames.
        if let Some(task) = self.on_trusted.take().filter(|_| self.limit == MAX_FRAME_BYTES) {
            // The connection may have ended.
            let _ = task.send(());
        }
    }
}

impl Shared {
    async fn listen(self: Arc<Self>) {
        for id in 0.. {
            let Some(stream) = poll_fn(|context| self.poll_accept(context)).await else { return };
            let ((sender, frames), (on_trusted, trusted)) =
                (unbounded_channel(), oneshot::channel());
            let (limit, on_trusted) = (MAX_HELLO_BYTES, Some(on_trusted));
            self.connections().insert(id, Connection { frames: sender, limit, on_trusted });
            // So the limits of the gateway include the handshakes.
            self.pass(GatewayInput::Opened(id));
            let task = Arc::clone(&self).serve(id, stream, frames).boxed();
            tokio::spawn(Arc::clone(&self).place(task, trusted));
        }
    }

    /// Returns the next connection, or `None` once the port is closed.
    fn poll_accept(&self, context: &mut Context<'_>) -> Poll<Option<TcpStream>> {
        let mut acceptor = self.acceptor();
        let Some(acceptor) = acceptor.as_mut() else { return Poll::Ready(None) };

        let (listener, stream, _) = ready!(acceptor.poll_unpin(context));
        *acceptor = accept(listener).boxed();
        Poll::Ready(Some(stream))
    }

    /// Runs the task of a connection. Once it is `trusted`, it moves to the thread of the node if that has a free place.
    async fn place(self: Arc<Self>, task: BoxFuture<'static, ()>, trusted: oneshot::Receiver<()>) {
        let Either::Left((trusted, task)) = select(trusted, task).await else { return };
        let (runtime, places) = &self.node;
        match trusted.ok().and_then(|()| Arc::clone(places).try_acquire_owned().ok()) {
            Some(place) => drop(runtime.spawn(task.map(|()| drop(place)))),
            None => task.await,
        }
    }

    async fn serve(
        self: Arc<Self>,
        id: u64,
        stream: TcpStream,
        mut frames: UnboundedReceiver<Outgoing>,
    ) {
        // In a box, since the task would otherwise keep the memory of the handshake.
        let opened = tokio::select! {
            opened = Box::pin(self.handshake(stream)) => opened,
            _ = frames.recv() => Err(io::ErrorKind::TimedOut.into()),
        };
        let report = |frame: Option<Bytes>| {
            self.pass(
                frame.map_or(GatewayInput::Sent(id), |frame| GatewayInput::Received(id, frame)),
            );
        };
        let reason = match opened {
            Ok(socket) => socket::run(socket, frames, report).await,
            Err(error) => error.to_string(),
        };
        if self.connections().remove(&id).is_some() {
            tracing::debug!(%reason, "the connection of a client has ended");
            self.pass(GatewayInput::Closed(id));
        }
    }

    async fn handshake(&self, stream: TcpStream) -> io::Result<Socket> {
        stream.set_nodelay(true)?;
        let stream = Movable::new(stream);
        let stream: Box<dyn Transport> = match &self.tls {
            Some(tls) => Box::new(tls::clients::accept(tls, stream).await?),
            None => Box::new(stream),
        };
        let server =
            ServerBuilder::new().limits(Limits::default().max_payload_len(Some(MAX_HELLO_BYTES)));
        Ok(server.accept(socket::limit(stream, ANONYMOUS_BYTES)).await.map_err(io::Error::other)?.1)
    }

    fn pass(&self, input: GatewayInput) {
        self.inbox.push(Input::Client(input));
    }

    fn acceptor(&self) -> MutexGuard<'_, Option<BoxFuture<'static, Accepted>>> {
        self.acceptor.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn connections(&self) -> MutexGuard<'_, BTreeMap<u64, Connection>> {
        self.connections.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for ClientPort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClientPort").field("address", &self.address).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn the_address_is_free_at_once_even_if_the_thread_of_the_port_is_busy() {
        // This socket does not listen. It keeps the system from giving the port to another test.
        let reserved = tokio::net::TcpSocket::new_v4().expect("a socket can be created");
        reserved.set_reuseaddr(true).expect("it has this option");
        reserved.bind(([127, 0, 0, 1], 0).into()).expect("a port is free");
        let address = reserved.local_addr().expect("it is bound").to_string();
        let settings = Some(ClientPort::new(&address, "token"));
        let port = Port::open(settings, &Arc::default(), None).await.expect("it opens");
        let port = port.expect("it has settings");

        let (_release, released) = std::sync::mpsc::channel::<()>();
        port._thread.runtime.spawn(async move { released.recv() });
        drop(port);

        std::net::TcpListener::bind(&address).expect("the address is free");
    }

    #[test]
    fn only_trusted_connections_move_to_the_node() {
        let generous =
            Rights::user("ada").configure(|it| (it.follows, it.call_bytes) = (u32::MAX, u32::MAX));
        for (rights, moves) in
            [(Rights::trusted("ada"), true), (Rights::user("ada"), false), (generous, false)]
        {
            let (sender, mut trusted) = oneshot::channel();
            Connection { frames: unbounded_channel().0, limit: 0, on_trusted: Some(sender) }
                .admit(&rights);
            assert_eq!(trusted.try_recv().is_ok(), moves);
        }
    }
}
