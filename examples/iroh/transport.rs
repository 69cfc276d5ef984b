//! The adapter: each connection of the server is one stream, within a *session*, which is a connection of iroh.
//!
//! Tasks open sessions and streams. The game's thread reads and writes the streams, and never waits for them.
//!
//! iroh encrypts a session and proves the ids of both sides, but admits everyone. So each session begins with the key
//! of the lobby. A player dials only ids from the invitation or from other players, so no stranger receives that key.

use std::collections::{BTreeMap, VecDeque};
use std::pin::Pin;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use hamok_server::{Access, Cause, Connection, Input, LobbyKey};
use iroh::endpoint::{
    Connection as Session, ConnectionError, Incoming, ReadError, RecvStream, SendStream, VarInt,
};
use iroh::{Endpoint, EndpointAddr};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::endpoint::{ALPN, Address};

pub(crate) struct Transport {
    endpoint: Endpoint,
    key: LobbyKey,
    /// The sessions that this player has dialed, by their targets.
    sessions: BTreeMap<String, Dialed>,
    streams: BTreeMap<Connection, Stream>,
    /// Each task waits until the peer has the last bytes of a closed stream.
    closing: JoinSet<()>,
    accepted: u64,
    report: Sender<Event>,
    events: Receiver<Event>,
}

impl Transport {
    /// Starts to accept sessions. Call all methods within the context of a runtime.
    pub(crate) fn new(endpoint: Endpoint, key: LobbyKey) -> Self {
        let (report, events) = channel();
        tokio::spawn(listen(endpoint.clone(), key.clone(), report.clone()));
        Self {
            endpoint,
            key,
            sessions: BTreeMap::new(),
            streams: BTreeMap::new(),
            closing: JoinSet::new(),
            accepted: 0,
            report,
            events,
        }
    }

    pub(crate) fn connect(&mut self, connection: Connection, target: String) {
        self.sessions.retain(|_, dialed| dialed.has_changed().is_ok());
        let dialed = self.sessions.entry(target).or_insert_with_key(|target| {
            let (result, dialed) = watch::channel(None);
            tokio::spawn(keep_session(self.endpoint.clone(), target.clone(), self.key.0, result));
            dialed
        });

        let dialed = dialed.clone();
        let report = self.report.clone();
        tokio::spawn(async move {
            let _ = report.send(Event::Opened(connection, open_stream(dialed).await));
        });
        self.streams.insert(connection, Stream::default());
    }

    pub(crate) fn queue(&mut self, connection: Connection, bytes: &[u8]) {
        if let Some(stream) = self.streams.get_mut(&connection) {
            stream.unsent.extend(bytes);
        }
    }

    pub(crate) fn close(&mut self, connection: Connection) {
        let Some(mut stream) = self.streams.remove(&connection) else { return };
        stream.write();

        while self.closing.try_join_next().is_some() {}
        if let Some((send, _)) = stream.halves {
            // Dropping `send` ends the stream.
            let delivered = send.stopped();
            self.closing.spawn(async { drop(delivered.await) });
        }
    }

    /// Reports new streams, received bytes and ended streams.
    pub(crate) fn receive(&mut self, inputs: &mut Vec<Input>) {
        while let Ok(event) = self.events.try_recv() {
            match event {
                Event::Accepted(origin, halves) => {
                    self.accepted += 1;
                    let connection = Connection::accepted(self.accepted);
                    self.streams.insert(connection, Stream::default());
                    inputs.push(Input::Accepted(connection, origin));
                    inputs.extend(self.on_opened(connection, Ok(halves)));
                }
                Event::Opened(connection, result) => {
                    inputs.extend(self.on_opened(connection, result));
                }
            }
        }

        self.streams.retain(|&connection, stream| {
            let Err(cause) = stream.read(connection, inputs) else { return true };
            inputs.push(Input::Closed(connection, cause));
            false
        });
    }

    /// Passes the queued bytes to iroh.
    pub(crate) fn send(&mut self, inputs: &mut Vec<Input>) {
        for (&connection, stream) in &mut self.streams {
            inputs.extend(stream.write().map(|bytes| Input::Sent(connection, bytes)));
        }
    }

    /// Delivers the server's last messages, and closes all sessions. It waits at most a second.
    pub(crate) async fn shutdown(self) {
        let patience = Duration::from_millis(500);
        let _ = timeout(patience, self.closing.join_all()).await;
        let _ = timeout(patience, self.endpoint.close()).await;
    }

    fn on_opened(&mut self, connection: Connection, result: Result<Halves>) -> Option<Input> {
        // The server may have given up meanwhile.
        let stream = self.streams.get_mut(&connection)?;
        match result {
            Ok(halves) => {
                stream.halves = Some(halves);
                Some(Input::Opened(connection, Access::Member))
            }
            Err(cause) => {
                self.streams.remove(&connection);
                Some(Input::Closed(connection, cause))
            }
        }
    }
}

/// What a task reports to the game's thread.
enum Event {
    /// The player with this id has opened a stream.
    Accepted(String, Halves),
    Opened(Connection, Result<Halves>),
}

#[derive(Default)]
struct Stream {
    /// `None` until the stream is open.
    halves: Option<Halves>,
    unsent: VecDeque<u8>,
}

impl Stream {
    /// Passes on what has arrived, up to the limit of one step. Fails if the stream has ended.
    fn read(&mut self, connection: Connection, inputs: &mut Vec<Input>) -> Result<()> {
        let Some((_, receive)) = &mut self.halves else { return Ok(()) };
        let mut buffer = [0; 16 << 10];
        for _ in 0..STEP_BYTES / buffer.len() {
            match receive.poll_read(&mut Context::from_waker(Waker::noop()), &mut buffer) {
                Poll::Pending => break,
                Poll::Ready(Ok(0)) => return Err(unreachable("the peer has closed the stream")),
                Poll::Ready(Ok(length)) => {
                    inputs.push(Input::Received(connection, buffer[..length].to_vec().into()));
                }
                Poll::Ready(Err(ReadError::ConnectionLost(error))) => return Err(cause_of(error)),
                Poll::Ready(Err(error)) => return Err(unreachable(error)),
            }
        }
        Ok(())
    }

    /// Writes what iroh takes, and returns its length. The next read detects a failed stream.
    fn write(&mut self) -> Option<usize> {
        let (send, _) = self.halves.as_mut().filter(|_| !self.unsent.is_empty())?;
        let mut context = Context::from_waker(Waker::noop());
        let written = Pin::new(send).poll_write(&mut context, self.unsent.make_contiguous());
        let Poll::Ready(Ok(length)) = written else { return None };
        self.unsent.drain(..length);
        Some(length)
    }
}

/// Dials a player, and publishes the result. Keeps the channel open for as long as the session lasts.
async fn keep_session(
    endpoint: Endpoint,
    target: String,
    key: [u8; 32],
    result: watch::Sender<Option<Result<Session>>>,
) {
    let session = dial(&endpoint, &target, &key).await;
    result.send_replace(Some(session.clone()));
    if let Ok(session) = session {
        session.closed().await;
    }
}

async fn dial(endpoint: &Endpoint, target: &str, key: &[u8]) -> Result<Session> {
    let Address { id, relay } = target.parse().map_err(Cause::Incompatible)?;
    let address = EndpointAddr::new(id).with_relay_url(relay);
    let session = endpoint.connect(address, ALPN).await.map_err(unreachable)?;

    let mut stream = session.open_uni().await.map_err(cause_of)?;
    stream.write_all(key).await.map_err(unreachable)?;
    Ok(session)
}

async fn open_stream(mut dialed: Dialed) -> Result<Halves> {
    let result = dialed.wait_for(Option::is_some).await.map_err(unreachable)?.clone();
    let session = result.expect("the attempt has a result")?;
    session.open_bi().await.map_err(cause_of)
}

async fn listen(endpoint: Endpoint, key: LobbyKey, report: Sender<Event>) {
    while let Some(incoming) = endpoint.accept().await {
        tokio::spawn(accept_streams(incoming, key.0, report.clone()));
    }
}

async fn accept_streams(incoming: Incoming, key: [u8; 32], report: Sender<Event>) {
    let Ok(session) = incoming.await else { return };
    let Ok(Some(received)) = timeout(KEY_TIMEOUT, read_key(&session)).await else { return };

    // The time of this comparison does not reveal where the keys differ.
    let difference = received.iter().zip(key).fold(0, |bits, (a, b)| bits | (a ^ b));
    if difference != 0 {
        return session.close(WRONG_KEY, b"wrong key");
    }

    while let Ok(halves) = session.accept_bi().await {
        let _ = report.send(Event::Accepted(session.remote_id().to_string(), halves));
    }
}

async fn read_key(session: &Session) -> Option<[u8; 32]> {
    let mut key = [0; 32];
    session.accept_uni().await.ok()?.read_exact(&mut key).await.ok()?;
    Some(key)
}

/// iroh does not show that a process has ended, so the cause is never `Refused`.
fn cause_of(error: ConnectionError) -> Cause {
    match &error {
        ConnectionError::ApplicationClosed(close) if close.error_code == WRONG_KEY => {
            Cause::Incompatible(error.to_string())
        }
        _ => unreachable(error),
    }
}

fn unreachable(error: impl ToString) -> Cause {
    Cause::Unreachable(error.to_string())
}

type Result<T> = std::result::Result<T, Cause>;
type Halves = (SendStream, RecvStream);
/// The result of dialing, or `None` until then. The channel closes when the attempt fails or the session ends.
type Dialed = watch::Receiver<Option<Result<Session>>>;

/// A step takes at most this much of a connection.
const STEP_BYTES: usize = 256 << 10;
const KEY_TIMEOUT: Duration = Duration::from_secs(5);
/// The code with which a player closes the session of a stranger.
const WRONG_KEY: VarInt = VarInt::from_u32(1);
