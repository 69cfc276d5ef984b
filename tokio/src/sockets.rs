//! The listener, the connections and the lookups of a node. The driver polls those that are ready.

use std::collections::{BTreeMap, VecDeque};
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker, ready};
use std::time::Duration;

use bytes::{Buf, Bytes, BytesMut};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use hamok_app::internal::panics::contain;
use hamok_server::{Cause, Connection, Input, Lookup};
use tokio::io::{AsyncReadExt, AsyncWrite};
use tokio::net::{TcpListener, TcpStream, lookup_host};
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use crate::inbox::Inbox;
use crate::tls::Access;
pub(crate) use crate::transport::Duplex;
use crate::transport::{Opened, Transport};

pub(crate) struct Sockets {
    /// Completes with the next connection. `None` for a guest, and once the node has stopped.
    acceptor: Option<(BoxFuture<'static, Accepted>, Arc<Flag>)>,
    accepted: u64,
    sockets: BTreeMap<Connection, Socket>,
    transport: Transport,
    resolver: Option<Resolver>,
    driver: Arc<Inbox>,
    /// The memory for all reads.
    buffer: BytesMut,
}

/// Returns the addresses of a seed. It may block.
pub(crate) type Resolver = Arc<dyn Fn(&str) -> io::Result<Vec<SocketAddr>> + Send + Sync>;

/// A connection for administration.
pub(crate) struct OperatorVisit {
    pub(crate) stream: Box<dyn Duplex>,
    pub(crate) request: Bytes,
    /// Not checked yet.
    pub(crate) access: Access,
    pub(crate) from: SocketAddr,
}

pub(crate) type Accepted = (TcpListener, TcpStream, SocketAddr);

struct Socket {
    stream: Result<Opened, BoxFuture<'static, Result<Opened, Cause>>>,
    /// The origin of an accepted connection.
    from: Option<SocketAddr>,
    has_received: bool,
    unsent: VecDeque<Bytes>,
    flag: Arc<Flag>,
    waker: Waker,
}

/// Records that a socket is ready, and wakes the driver.
struct Flag(AtomicBool, Arc<Inbox>);

/// The most bytes that are read from one connection for one step, and the least free memory for a read.
const MAX_READ_BYTES: usize = 256 << 10;
const READ_BYTES: usize = 32 << 10;
/// Outputs for one connection are joined up to this size. To copy them costs less than another system call.
const JOINED_BYTES: usize = 16 << 10;
/// Any bytes that are no TLS record. Without them, the other side could not distinguish the refusal from a crash.
const REPLY_TO_TLS: &[u8] = b"not encrypted";
/// The time before the next attempt if a connection cannot be accepted, for example because there
/// are too many open files.
const PAUSE: Duration = Duration::from_millis(100);

impl Sockets {
    pub(crate) fn new(
        listener: Option<TcpListener>,
        transport: Transport,
        resolver: Option<Resolver>,
        driver: Arc<Inbox>,
    ) -> Self {
        let acceptor = listener.map(|listener| (accept(listener).boxed(), Flag::new(&driver)));
        let (sockets, buffer) = Default::default();
        Self { acceptor, accepted: 0, sockets, transport, resolver, driver, buffer }
    }

    /// Adds what has happened on the sockets that are ready.
    pub(crate) fn poll(&mut self, inputs: &mut Vec<Input>) {
        if let Some((acceptor, flag)) = self.acceptor.as_mut().filter(|(_, flag)| flag.take())
            && let waker = Waker::from(Arc::clone(flag))
            && let Poll::Ready((listener, stream, from)) =
                acceptor.poll_unpin(&mut Context::from_waker(&waker))
        {
            (*acceptor, self.accepted) = (accept(listener).boxed(), self.accepted + 1);
            waker.wake();
            let id = Connection::accepted(self.accepted);
            inputs.push(Input::Accepted(id, from.to_string()));
            self.add(id, Some(from), self.transport.clone().accept(stream, from).boxed());
        }
        self.sockets.retain(|id, socket| {
            let result = socket
                .flag
                .take()
                .then(|| socket.poll(*id, &self.transport, &mut self.buffer, inputs));
            let Some(Poll::Ready(Err(cause))) = result else { return true };
            inputs.push(Input::Closed(*id, cause));
            false
        });
    }

    pub(crate) fn resolve(&self, lookup: Lookup, address: String) {
        let driver = Arc::clone(&self.driver);
        if let Ok(target) = address.parse::<SocketAddr>() {
            return driver.push(Input::Resolved(lookup, Ok(vec![target.to_string()])));
        }
        let resolver = self.resolver.clone().filter(|_| lookup.is_for_seed());
        tokio::spawn(async move {
            let targets = match resolver {
                Some(it) => {
                    spawn_blocking(move || it(&address)).await.unwrap_or_else(|it| Err(it.into()))
                }
                None => lookup_host(address).await.map(Iterator::collect),
            };
            let targets = targets.map(|all| all.iter().map(ToString::to_string).collect());
            driver.push(Input::Resolved(lookup, targets.map_err(Cause::from)));
        });
    }

    pub(crate) fn connect(&mut self, id: Connection, address: String, target: String) {
        self.add(id, None, self.transport.clone().connect(address, target).boxed());
        self.driver.wake_driver();
    }

    /// Queues bytes for the next [`flush`](Self::flush).
    pub(crate) fn send(&mut self, id: Connection, bytes: Bytes) {
        let Some(socket) = self.sockets.get_mut(&id) else { return };
        match socket.unsent.back_mut() {
            Some(last) if last.len() + bytes.len() <= JOINED_BYTES => {
                *last = [&last[..], &bytes[..]].concat().into();
            }
            Some(_) | None => socket.unsent.push_back(bytes),
        }
    }

    /// Writes what the system takes of the queued bytes.
    pub(crate) fn flush(&mut self, inputs: &mut Vec<Input>) {
        for (id, socket) in &mut self.sockets {
            if socket.unsent.is_empty() {
                continue;
            }
            if let Poll::Ready(Err(_)) = socket.write(*id, inputs) {
                // The last bytes of the other side may explain it. The next write fails again.
                socket.waker.wake_by_ref();
            }
        }
    }

    /// Writes what the system takes without waiting, and ends the connection.
    pub(crate) fn close(&mut self, id: Connection) {
        if let Some(mut socket) = self.sockets.remove(&id) {
            drop(socket.write(id, &mut Vec::new()));
        }
    }

    pub(crate) fn take_operator(
        &mut self,
        id: Connection,
        request: Bytes,
    ) -> Option<OperatorVisit> {
        let Socket { stream, from, .. } = self.sockets.remove(&id)?;
        let (stream, access) = stream.ok()?;
        Some(OperatorVisit { stream, request, access, from: from? })
    }

    /// Frees the address, and ends all connections.
    pub(crate) fn close_all(&mut self) {
        (self.acceptor, self.sockets) = Default::default();
    }

    fn add(
        &mut self,
        id: Connection,
        from: Option<SocketAddr>,
        opening: BoxFuture<'static, Result<Opened, Cause>>,
    ) {
        let (flag, unsent) = (Flag::new(&self.driver), VecDeque::new());
        let waker = Arc::clone(&flag).into();
        self.sockets.insert(
            id,
            Socket { stream: Err(opening), from, has_received: false, unsent, flag, waker },
        );
    }
}

impl Socket {
    fn poll(
        &mut self,
        id: Connection,
        transport: &Transport,
        buffer: &mut BytesMut,
        inputs: &mut Vec<Input>,
    ) -> Poll<Result<(), Cause>> {
        let context = &mut Context::from_waker(&self.waker);
        if let Err(opening) = &mut self.stream {
            let (stream, access) = ready!(opening.poll_unpin(context))?;
            use hamok_server::Access::{Member, Operator};
            inputs.push(Input::Opened(
                id,
                if access == Access::Operator { Operator } else { Member },
            ));
            self.stream = Ok((stream, access));
        }
        let Ok((stream, _)) = &mut self.stream else { return Poll::Pending };
        let read = loop {
            if buffer.len() >= MAX_READ_BYTES {
                self.waker.wake_by_ref();
                break Ok(());
            }
            buffer.reserve(READ_BYTES);
            match pin!(stream.read_buf(buffer)).poll(context) {
                Poll::Ready(Ok(0)) => break Err(ErrorKind::UnexpectedEof.into()),
                Poll::Ready(Ok(_)) => {}
                Poll::Ready(Err(error)) => break Err(error),
                Poll::Pending => break Ok(()),
            }
        };
        if !buffer.is_empty() {
            let bytes = buffer.split().freeze();
            if !self.has_received
                && let Some(cause) = transport.unexpected_tls(&bytes)
            {
                // A new socket takes these few bytes at once.
                let _ = Pin::new(stream).poll_write(context, REPLY_TO_TLS);
                return Poll::Ready(Err(cause));
            }
            self.has_received = true;
            inputs.push(Input::Received(id, bytes));
        }

        read.map_err(|error| transport.cause(error))?;
        self.write(id, inputs).map_err(|error| transport.cause(error))
    }

    fn write(&mut self, id: Connection, inputs: &mut Vec<Input>) -> Poll<io::Result<()>> {
        let Ok((stream, _)) = &mut self.stream else { return Poll::Pending };
        let context = &mut Context::from_waker(&self.waker);
        while let Some(bytes) = self.unsent.front_mut() {
            match ready!(Pin::new(&mut *stream).poll_write(context, bytes))? {
                0 => return Poll::Ready(Err(ErrorKind::WriteZero.into())),
                count => {
                    bytes.advance(count);
                    inputs.push(Input::Sent(id, count));
                }
            }
            if bytes.is_empty() {
                self.unsent.pop_front();
            }
        }
        Pin::new(stream).poll_flush(context)
    }
}

impl Flag {
    fn new(driver: &Arc<Inbox>) -> Arc<Self> {
        Arc::new(Self(AtomicBool::new(true), Arc::clone(driver)))
    }

    fn take(&self) -> bool {
        self.0.load(Ordering::Acquire) && self.0.swap(false, Ordering::AcqRel)
    }
}

impl Wake for Flag {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Release);
        self.1.wake_driver();
    }
}

pub(crate) async fn accept(listener: TcpListener) -> Accepted {
    let mut has_warned = false;
    loop {
        match listener.accept().await {
            Ok((stream, from)) => return (listener, stream, from),
            Err(error) if !has_warned => {
                contain(|| tracing::warn!(%error, "cannot accept connections"))
            }
            Err(_) => {}
        }
        has_warned = true;
        sleep(PAUSE).await;
    }
}
