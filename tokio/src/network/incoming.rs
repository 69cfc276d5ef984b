//! Accepts connections and receives messages.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, VecDeque};
use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::BytesMut;
use hamok::{Bundle, NodeId};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::task::AbortHandle;
use tokio::time::{Instant, sleep, timeout};

use super::connection::{Connection, MAX_STALL};
use super::context::{Context, MAX_WAITING_KIB};
use super::gate::welcome;
use super::handshake::{FOR_OPERATORS, HandshakeError, Purpose};
use super::link::receiver::{Receiver, Stream};
use super::link::{STREAMS, plain};
use crate::message::Message;
use crate::tls::Access;

/// The most connections without a completed handshake. Beyond it, the oldest one is closed.
const MAX_HANDSHAKES: usize = 128;
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// The most connections that have completed the handshake.
const MAX_CONNECTIONS: usize = 256;
/// The time after which the same refusal is logged as a warning again.
const WARNING_INTERVAL: Duration = Duration::from_secs(60 * 60);
/// The time before the next attempt if a connection cannot be accepted, for example because there
/// are too many open files.
const PAUSE: Duration = Duration::from_millis(100);

/// The nodes that are connected, and the strangers that were refused.
#[derive(Debug)]
struct Visitors {
    operators: mpsc::Sender<OperatorVisit>,
    connected: Mutex<BTreeMap<NodeId, Visitor>>,
    /// When each reason to refuse a host was logged as a warning.
    refused: Mutex<BTreeMap<(IpAddr, String), Instant>>,
}

#[derive(Debug)]
struct Visitor {
    task: AbortHandle,
    /// The task holds the lock until it ends.
    stream: Arc<tokio::sync::Mutex<Stream>>,
}

/// A connection for administration. It has no seat, so it never replaces that of a node.
pub(crate) struct OperatorVisit {
    pub(crate) connection: Connection,
    pub(crate) request: BytesMut,
    /// Not checked yet.
    pub(crate) access: Access,
    pub(crate) from: SocketAddr,
}

/// A connection on which messages arrive.
enum Source {
    Stream(Receiver),
    Plain(Connection),
}

pub(super) async fn accept(
    context: Arc<Context>,
    listener: TcpListener,
    operators: mpsc::Sender<OperatorVisit>,
) {
    let visitors =
        Arc::new(Visitors { operators, connected: Mutex::default(), refused: Mutex::default() });
    let mut handshakes: VecDeque<AbortHandle> = VecDeque::new();
    let mut is_failing = false;
    loop {
        let (stream, from) = match listener.accept().await {
            Ok(accepted) => accepted,
            Err(error) => {
                if !is_failing {
                    tracing::warn!(%error, "cannot accept connections");
                }
                is_failing = true;
                sleep(PAUSE).await;
                continue;
            }
        };
        is_failing = false;
        handshakes.retain(|task| !task.is_finished());
        if handshakes.len() == MAX_HANDSHAKES
            && let Some(oldest) = handshakes.pop_front()
        {
            oldest.abort();
        }
        let visit = visit(Arc::clone(&context), Arc::clone(&visitors), stream, from);
        handshakes.push_back(context.spawn(visit));
    }
}

/// Performs the handshake, then starts a task that receives messages.
async fn visit(
    context: Arc<Context>,
    visitors: Arc<Visitors>,
    stream: TcpStream,
    from: SocketAddr,
) {
    let handshake = async {
        stream.set_nodelay(true)?;
        let (mut connection, access) = match &context.tls {
            Some(tls) => {
                let (stream, access) = tls.accept(stream).await.map_err(HandshakeError::Tls)?;
                (Connection::new(stream), access)
            }
            None => (Connection::new(stream), Access::without_tls(from.ip())),
        };
        let request = connection.receive().await?;
        if request.starts_with(FOR_OPERATORS) {
            // This fails if the node has stopped.
            let _ =
                visitors.operators.send(OperatorVisit { connection, request, access, from }).await;
            return Ok(None);
        }
        if access == Access::Operator {
            return Err(HandshakeError::Operator);
        }
        let hello = welcome(&mut connection, &context, &request).await?;
        Ok(Some((connection, hello)))
    };
    let result = timeout(HANDSHAKE_TIMEOUT, handshake).await;
    let (mut connection, hello) =
        match result.unwrap_or_else(|late| Err(HandshakeError::Io(late.into()))) {
            Ok(Some(welcomed)) => welcomed,
            Ok(None) => return,
            Err(error) => return visitors.report(&error, from),
        };
    context.arrival.notify_waiters();
    if hello.purpose != Purpose::Messages {
        return;
    }
    connection.allow_envelopes();
    let source = if connection.supports(STREAMS) {
        let Ok(receiver) = Receiver::start(connection).await else { return };
        Source::Stream(receiver)
    } else {
        Source::Plain(connection)
    };
    tracing::debug!(peer = hello.address, "accepted a connection");
    visitors.admit(&context, (hello.id, hello.address), source);
}

/// Receives messages until the connection ends.
async fn receive(context: &Context, source: Source, stream: &mut Stream) -> io::Result<()> {
    match source {
        Source::Stream(receiver) => receiver.run(stream, |bytes| deliver(context, bytes)).await,
        Source::Plain(mut connection) => loop {
            let bytes = plain::receive(&mut connection, &context.links.reconnected).await?;
            deliver(context, bytes).await?;
        },
    }
}

/// Passes the messages of a bundle to the driver.
async fn deliver(context: &Context, bytes: BytesMut) -> io::Result<()> {
    let envelopes =
        Bundle::decode(&bytes).map_err(|error| io::Error::new(ErrorKind::InvalidData, error))?;
    let size = u32::try_from((bytes.len() + size_of_val(&*envelopes)) / 1024 + 1)
        .unwrap_or(u32::MAX)
        .min(MAX_WAITING_KIB);
    let permit = Arc::clone(&context.incoming).acquire_many_owned(size).await;
    let message = Message::Receive(envelopes, permit.map_err(io::Error::other)?);
    context.driver.send(message).await.map_err(|_| io::Error::other("the node has stopped"))
}

impl Visitors {
    /// Starts a task that receives the messages of a node, in place of the former one.
    fn admit(&self, context: &Arc<Context>, (id, peer): (NodeId, String), source: Source) {
        let mut connected = self.connected.lock().unwrap_or_else(PoisonError::into_inner);
        let former = connected.remove(&id).inspect(|former| former.task.abort());
        connected.retain(|_, visitor| !visitor.task.is_finished());
        if connected.len() >= MAX_CONNECTIONS {
            return;
        }
        let stream = former.map(|former| former.stream).unwrap_or_default();
        let shared = (Arc::clone(context), Arc::clone(&stream));
        let task = context.spawn(async move {
            let (context, stream) = shared;
            let mut stream = stream.lock().await;
            let Err(error) = receive(&context, source, &mut stream).await else { return };
            if error.kind() == ErrorKind::InvalidData {
                tracing::warn!(peer, %error, "closed a connection");
            } else {
                tracing::debug!(peer, %error, "a connection ended");
                // The node may have closed it for a replacement, which continues the stream.
                sleep(MAX_STALL).await;
            }
            *stream = Stream::default();
        });
        connected.insert(id, Visitor { task, stream });
    }

    /// Logs each reason to refuse a host once as a warning, and then only for debugging.
    fn report(&self, error: &HandshakeError, from: SocketAddr) {
        let mut refused = self.refused.lock().unwrap_or_else(PoisonError::into_inner);
        refused.retain(|_, logged| logged.elapsed() < WARNING_INTERVAL);
        if !matches!(error, HandshakeError::Io(_))
            && refused.len() < MAX_CONNECTIONS
            && let Entry::Vacant(entry) = refused.entry((from.ip(), error.to_string()))
        {
            entry.insert(Instant::now());
            tracing::warn!(%from, "refused a connection: {error}");
        } else {
            tracing::debug!(%from, "refused a connection: {error}");
        }
    }
}
