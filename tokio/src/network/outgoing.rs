//! Keeps a connection to each node for which there are messages.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use hamok::{Bundle, Envelope, NodeId};
use tokio::time::{Instant, sleep};

use super::backoff::Backoff;
use super::connection::Connection;
use super::context::Context;
use super::dialing::{address_of, connect, redial};
use super::handshake::HandshakeError;
use super::link::queue::{Inlet, MAX_IDLE, Queue};
use super::link::sender::Sender;
use super::link::{BUNDLES, STREAMS, plain};
use crate::message::Message;

/// The queue of a task that connects to a node and sends messages.
#[derive(Debug)]
pub(super) struct Peer {
    inlet: Inlet,
    /// The last envelopes, to which more may be added.
    bundle: Option<Bundle>,
}

const MAX_DELAY: Duration = Duration::from_secs(2);
/// Two nodes that refuse each other must not wake each other without a pause.
const MIN_DELAY: Duration = Duration::from_millis(20);
/// The longest pause after a connection that has ended soon.
const MAX_PAUSE: Duration = Duration::from_millis(400);

impl Peer {
    pub(super) fn start(context: &Arc<Context>, id: NodeId) -> Self {
        let (inlet, queue) = Queue::new(id, Arc::clone(&context.links.backlogs));
        context.spawn(run(Arc::clone(context), id, queue));
        Self { inlet, bundle: None }
    }

    /// Whether the task still sends messages. It ends when it has had none for a while.
    pub(super) fn is_running(&self) -> bool {
        self.inlet.is_open()
    }

    pub(super) fn send(&mut self, envelope: &Envelope) {
        if !self.bundle.as_mut().is_some_and(|bundle| bundle.add(envelope)) {
            self.flush();
            self.bundle = Some(Bundle::with_buffer(envelope, self.inlet.spare_buffer()));
        }
    }

    pub(super) fn flush(&mut self) {
        if let Some(bundle) = self.bundle.take() {
            let may_overtake = bundle.may_overtake();
            self.inlet.send(bundle.into_bytes(), may_overtake);
        }
    }
}

/// Keeps a connection to a node while there are messages for it.
async fn run(context: Arc<Context>, id: NodeId, mut queue: Queue) {
    let mut backoff = Backoff::new(MAX_PAUSE);
    let mut was_connected = false;
    while let Some(connection) = open(&context, id, &mut queue, was_connected).await {
        let connected = Instant::now();
        was_connected = true;
        match deliver(&context, id, connection, &mut queue).await {
            Ok(()) => return,
            Err(error) => tracing::debug!(%id, %error, "a connection ended"),
        }
        if connected.elapsed() > MAX_DELAY {
            // No pause: if the process has ended, all nodes should detect it at the same time.
            backoff.reset();
        } else {
            sleep(backoff.next()).await;
        }
    }
}

/// Returns a connection, or `None` once there were no messages for a while.
async fn open(
    context: &Context,
    id: NodeId,
    queue: &mut Queue,
    was_connected: bool,
) -> Option<Connection> {
    let delay = context.links.routes.known(&address_of(context, id)).attempt_delay();
    let eagerly = async {
        sleep(delay).await;
        redial(context, id).await
    };
    let connection = tokio::select! {
        biased;
        connection = open_patiently(context, id, queue, was_connected) => connection?,
        connection = eagerly => connection,
    };
    // Messages from the time of an outage would only delay later ones. The handshakes of TCP, TLS and
    // the nodes need three round trips.
    queue.drop_older_than(2 * delay + 3 * connection.round_trip);
    Some(connection)
}

/// Makes one attempt at a time, and reports why it has failed.
async fn open_patiently(
    context: &Context,
    id: NodeId,
    queue: &mut Queue,
    mut was_connected: bool,
) -> Option<Connection> {
    let mut backoff = Backoff::new(MAX_DELAY);
    let mut last_problem = String::new();
    let mut last_used = Instant::now();
    while last_used.elapsed() < MAX_IDLE {
        let address = address_of(context, id);
        let error = match connect(context, id, &address).await {
            Ok(connection) => return Some(connection),
            Err(error) => error,
        };
        let problem = error.to_string();
        if !matches!(error, HandshakeError::Io(_)) && problem != last_problem {
            tracing::warn!("cannot connect to {address}: {problem}");
        } else {
            tracing::debug!("cannot connect to {address}: {problem}");
        }
        last_problem = problem;
        if error.is_from_ended_process() && std::mem::take(&mut was_connected) {
            // If the driver has ended, this task does, too.
            let _ = context.driver.send(Message::PeerEnded(id)).await;
        }
        if queue.clear() {
            last_used = Instant::now();
        }
        tokio::select! {
            () = sleep(backoff.next()) => {}
            _ = async { tokio::join!(context.arrival.notified(), sleep(MIN_DELAY)) } => {}
        }
    }
    None
}

/// Sends messages until there are none for a while, or the connection fails.
async fn deliver(
    context: &Context,
    id: NodeId,
    connection: Connection,
    queue: &mut Queue,
) -> io::Result<()> {
    let features = connection.features;
    queue.splits_bundles = !connection.supports(BUNDLES);
    if !connection.supports(STREAMS) {
        context.links.reconnected.notify_waiters();
        return plain::send(connection, queue).await;
    }
    let replace = || async {
        tracing::debug!(%id, "a connection is silent");
        let connection = Some(redial(context, id).await).filter(|it| it.features == features);
        connection.ok_or_else(|| io::Error::other("the node has restarted with another version"))
    };
    Sender::new(connection, queue)?.run(replace).await
}
