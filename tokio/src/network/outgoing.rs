//! Connects to other nodes and sends messages to them.

use std::io::{self, ErrorKind};
use std::mem;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use hamok::NodeId;
use tokio::net::TcpStream;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout};

use super::Context;
use super::backoff::Backoff;
use super::connection::Connection;
use super::handshake::{HandshakeError, Purpose, Welcome, introduce};
use crate::driver::Message;
use crate::measure;

/// The queue of a task that connects to a node and sends messages.
#[derive(Debug)]
pub(super) struct Peer {
    frames: mpsc::UnboundedSender<Vec<u8>>,
    queued_bytes: Arc<AtomicUsize>,
}

/// The other end of the queue.
struct Queue {
    frames: mpsc::UnboundedReceiver<Vec<u8>>,
    queued_bytes: Arc<AtomicUsize>,
}

/// The most bytes that wait for a slow node. Further messages are dropped. A single larger message
/// is sent by itself.
const MAX_QUEUED_BYTES: usize = 16 << 20;
/// The most messages that are written together.
const MAX_BATCH: usize = 64;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const MAX_DELAY: Duration = Duration::from_secs(2);
/// The time after which an unused connection is closed.
const MAX_IDLE: Duration = Duration::from_secs(60);

impl Peer {
    pub(super) fn start(context: &Arc<Context>, id: NodeId) -> Self {
        let (sender, frames) = mpsc::unbounded_channel();
        let queued_bytes = Arc::new(AtomicUsize::new(0));
        let queue = Queue { frames, queued_bytes: Arc::clone(&queued_bytes) };
        context.spawn(run(Arc::clone(context), id, queue));
        Self { frames: sender, queued_bytes }
    }

    /// Whether the task still sends messages. It ends when it has had none for a while.
    pub(super) fn is_running(&self) -> bool {
        !self.frames.is_closed()
    }

    pub(super) fn send(&self, envelope: &hamok::Envelope) {
        let frame = envelope.encode();
        let bytes = frame.len();
        let before = self.queued_bytes.fetch_add(bytes, Ordering::Relaxed);
        let is_full = before > 0 && before + bytes > MAX_QUEUED_BYTES;
        if is_full || self.frames.send(frame).is_err() {
            self.queued_bytes.fetch_sub(bytes, Ordering::Relaxed);
            measure::dropped_message();
        }
    }
}

impl Queue {
    /// Waits for messages and moves them to `batch`. Returns `false` if the node has ended.
    async fn receive(&mut self, batch: &mut Vec<Vec<u8>>) -> bool {
        let count = self.frames.recv_many(batch, MAX_BATCH).await;
        let bytes = batch.iter().map(Vec::len).sum();
        self.queued_bytes.fetch_sub(bytes, Ordering::Relaxed);
        count > 0
    }

    /// Drops the messages that wait. Returns whether there were any.
    fn clear(&mut self) -> bool {
        let mut had_messages = false;
        while let Ok(frame) = self.frames.try_recv() {
            self.queued_bytes.fetch_sub(frame.len(), Ordering::Relaxed);
            had_messages = true;
        }
        had_messages
    }
}

/// Keeps a connection to a node while there are messages for it.
async fn run(context: Arc<Context>, id: NodeId, mut queue: Queue) {
    let mut backoff = Backoff::new(MAX_DELAY);
    let mut last_problem = String::new();
    let mut last_used = Instant::now();
    let mut was_connected = false;
    while last_used.elapsed() < MAX_IDLE {
        match connect(&context, id).await {
            Ok(mut connection) => {
                let connected = Instant::now();
                last_problem.clear();
                was_connected = true;
                match deliver(&mut connection, &mut queue).await {
                    Ok(()) => return,
                    Err(error) => tracing::debug!(%id, %error, "a connection ended"),
                }
                last_used = Instant::now();
                if connected.elapsed() > MAX_DELAY {
                    backoff.reset();
                    // If the process has ended, all nodes should detect it at the same time.
                    continue;
                }
            }
            Err((address, error)) => {
                let problem = error.to_string();
                if !matches!(error, HandshakeError::Io(_)) && problem != last_problem {
                    tracing::warn!("cannot connect to {address}: {problem}");
                } else {
                    tracing::debug!("cannot connect to {address}: {problem}");
                }
                last_problem = problem;
                if error.is_from_ended_process() && mem::take(&mut was_connected) {
                    // If the driver has ended, this task does, too.
                    let _ = context.driver.send(Message::PeerEnded(id)).await;
                }
            }
        }
        // Messages for a node that cannot be reached would only delay later ones.
        if queue.clear() {
            last_used = Instant::now();
        }
        tokio::select! {
            () = sleep(backoff.next()) => {}
            () = context.arrival.notified() => {}
        }
    }
}

/// Sends messages until there are none for a while, or the connection fails.
async fn deliver(connection: &mut Connection, queue: &mut Queue) -> io::Result<()> {
    let mut batch = Vec::new();
    loop {
        tokio::select! {
            has_messages = queue.receive(&mut batch) => if !has_messages { return Ok(()) },
            // The other side sends nothing after the handshake, so the connection has ended.
            ended = connection.receive() => {
                return Err(ended.err().unwrap_or_else(|| ErrorKind::InvalidData.into()));
            }
            () = sleep(MAX_IDLE) => return Ok(()),
        }
        connection.send(batch.drain(..)).await?;
    }
}

async fn connect(context: &Context, id: NodeId) -> Result<Connection, (String, HandshakeError)> {
    let address = context.addresses().get(id).unwrap_or_default().to_owned();
    match dial(context, &address, Purpose::Messages).await {
        Ok((connection, welcome)) if welcome.id == id => Ok(connection),
        Ok((_, welcome)) => {
            Err((address, HandshakeError::OtherNode { expected: id, found: welcome.id }))
        }
        Err(error) => Err((address, error)),
    }
}

/// Connects to the node at an address and introduces this one.
pub(super) async fn dial(
    context: &Context,
    address: &str,
    purpose: Purpose,
) -> Result<(Connection, Welcome), HandshakeError> {
    let handshake = async {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        let mut connection = match &context.tls {
            Some(tls) => {
                Connection::new(tls.connect(address, stream).await.map_err(HandshakeError::Tls)?)
            }
            None => Connection::new(stream),
        };
        let welcome = introduce(&mut connection, context, purpose).await?;
        connection.allow_envelopes();
        Ok((connection, welcome))
    };
    let result = timeout(CONNECT_TIMEOUT, handshake).await;
    result.unwrap_or_else(|late| Err(HandshakeError::Io(late.into())))
}
