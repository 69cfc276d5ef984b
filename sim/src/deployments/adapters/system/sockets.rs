//! The connections of a process. It turns the inputs of the world into streams, and their use into its outputs.

use std::collections::VecDeque;
use std::io::{self, ErrorKind, Read};
use std::net::SocketAddr;
use std::time::Duration;

use hamok::internal::SortedMap;
use hamok_server::{Bytes, Cause, Connection, Input, Output};

use super::Line;
use crate::deployments::network::{CLOSED, TIMED_OUT};

pub(crate) struct Sockets {
    /// The address at which the other machines reach this one.
    pub(crate) address: SocketAddr,
    /// The most bytes of a connection that the system holds for a process between two of its steps.
    pub(crate) buffer_bytes: usize,
    pub(crate) outputs: Vec<Output>,
    streams: SortedMap<Connection, Stream>,
    /// The connections that the process has not accepted, by the port at which it listens.
    backlogs: SortedMap<u16, VecDeque<Connection>>,
    /// The number of connections that the process has opened.
    opened: u64,
}

pub(crate) struct Stream {
    pub(crate) peer: SocketAddr,
    pub(crate) is_blocking: bool,
    pub(crate) read_timeout: Option<Duration>,
    pub(crate) write_timeout: Option<Duration>,
    /// Set if the last write has left bytes.
    pub(crate) rest: Option<Rest>,
    state: State,
    received: VecDeque<u8>,
    /// The bytes that were written, and that the world has not taken.
    buffered: usize,
}

/// The first bytes that a short write has not taken.
pub(crate) struct Rest {
    pub(crate) bytes: Vec<u8>,
    pub(crate) taken: usize,
    pub(crate) offered: usize,
    pub(crate) by: Line,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    /// The attempt fails at this time of the world.
    Connecting(Duration),
    Open,
    /// Either side has closed it.
    Closed,
    Failed(ErrorKind),
}

impl Sockets {
    pub(crate) fn new(address: SocketAddr) -> Self {
        Self {
            address,
            buffer_bytes: BUFFER_BYTES,
            outputs: Vec::new(),
            streams: SortedMap::new(),
            backlogs: SortedMap::new(),
            opened: 0,
        }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "the others concern no connection")]
    pub(crate) fn on_input(&mut self, input: Input) {
        match input {
            Input::Accepted(connection, origin) => self.on_accepted(connection, &origin),
            Input::Opened(connection, _) => self.update(connection, |it| it.state = State::Open),
            Input::Received(connection, bytes) => {
                self.update(connection, |it| it.received.extend(&*bytes));
            }
            Input::Sent(connection, count) => self.update(connection, |it| it.buffered -= count),
            Input::Closed(connection, cause) => {
                self.update(connection, |it| it.state = State::after(&cause));
            }
            _ => {}
        }
    }

    /// Ends the attempts that have had no answer. The network only notices a lost request, but not a lost refusal.
    pub(crate) fn end_late_attempts(&mut self, now: Duration) {
        for (connection, stream) in self.streams.iter_mut() {
            if matches!(stream.state, State::Connecting(until) if until <= now) {
                stream.state = State::Failed(ErrorKind::TimedOut);
                self.outputs.push(Output::Close(*connection));
            }
        }
    }

    /// Returns whether the other machines can connect.
    pub(crate) fn is_listening(&self) -> bool {
        self.backlogs.contains_key(&self.address.port())
    }

    /// Returns the address of the listener. Only that of the machine gets connections.
    pub(crate) fn listen(&mut self, mut address: SocketAddr) -> io::Result<SocketAddr> {
        if address.port() == 0 {
            let free = (FIRST_FREE_PORT..).find(|port| !self.backlogs.contains_key(port));
            address.set_port(free.expect("a process has few listeners"));
        }
        if self.backlogs.contains_key(&address.port()) {
            return Err(ErrorKind::AddrInUse.into());
        }
        self.backlogs.insert(address.port(), VecDeque::new());
        Ok(address)
    }

    /// Only an accepted connection has the port of the listener.
    pub(crate) fn local_address(&self, connection: Connection) -> SocketAddr {
        let is_accepted = Connection::accepted(connection.get() / 2) == connection;
        if is_accepted {
            self.address
        } else {
            SocketAddr::new(self.address.ip(), port_of(connection))
        }
    }

    pub(crate) fn stop_listening(&mut self, port: u16) {
        for connection in self.backlogs.remove(&port).unwrap_or_default() {
            self.close(connection);
        }
    }

    pub(crate) fn accept(&mut self, port: u16) -> io::Result<Connection> {
        let waiting = self.backlogs.get_mut(&port).and_then(VecDeque::pop_front);
        waiting.ok_or(ErrorKind::WouldBlock.into())
    }

    pub(crate) fn connect(&mut self, peer: SocketAddr, now: Duration) -> Connection {
        // Accepted connections have odd numbers.
        self.opened += 1;
        let connection = Connection::new(2 * self.opened);
        self.streams
            .insert(connection, Stream::new(peer, State::Connecting(now + CONNECT_TIMEOUT)));

        let target = peer.to_string();
        self.outputs.push(Output::Connect { connection, address: target.clone(), target });
        connection
    }

    /// Fails with `WouldBlock` while it connects.
    pub(crate) fn check_connected(&mut self, connection: Connection) -> io::Result<()> {
        match self.stream(connection)?.state {
            State::Connecting(_) => Err(ErrorKind::WouldBlock.into()),
            State::Open | State::Closed => Ok(()),
            State::Failed(kind) => Err(kind.into()),
        }
    }

    pub(crate) fn read(&mut self, connection: Connection, buffer: &mut [u8]) -> io::Result<usize> {
        let stream = self.stream(connection)?;
        stream.check_readable()?;
        stream.received.read(buffer)
    }

    pub(crate) fn peek(&mut self, connection: Connection, buffer: &mut [u8]) -> io::Result<usize> {
        let stream = self.stream(connection)?;
        stream.check_readable()?;
        (&*stream.received.make_contiguous()).read(buffer)
    }

    pub(crate) fn write(&mut self, connection: Connection, bytes: &[u8]) -> io::Result<usize> {
        let capacity = self.buffer_bytes;
        let stream = self.stream(connection)?;
        match stream.state {
            State::Open if bytes.is_empty() => return Ok(0),
            State::Open if stream.buffered < capacity => {}
            State::Open | State::Connecting(_) => return Err(ErrorKind::WouldBlock.into()),
            State::Closed => return Err(ErrorKind::BrokenPipe.into()),
            State::Failed(kind) => return Err(kind.into()),
        }

        let taken = &bytes[..bytes.len().min(capacity - stream.buffered)];
        stream.buffered += taken.len();
        self.outputs.push(Output::Send(connection, Bytes::copy_from_slice(taken)));
        Ok(taken.len())
    }

    /// Ends a connection in both directions. What it has received can still be read.
    pub(crate) fn shut_down(&mut self, connection: Connection) {
        if let Some(stream) = self.streams.get_mut(&connection)
            && matches!(stream.state, State::Connecting(_) | State::Open)
        {
            stream.state = State::Closed;
            self.outputs.push(Output::Close(connection));
        }
    }

    pub(crate) fn reset(&mut self, connection: Connection) {
        self.shut_down(connection);
        self.update(connection, |it| it.state = State::Failed(ErrorKind::ConnectionReset));
    }

    pub(crate) fn reset_all(&mut self) {
        for connection in Vec::from_iter(self.streams.keys().copied()) {
            self.reset(connection);
        }
    }

    pub(crate) fn close(&mut self, connection: Connection) {
        self.shut_down(connection);
        self.streams.remove(&connection);
    }

    pub(crate) fn stream(&mut self, connection: Connection) -> io::Result<&mut Stream> {
        let stream = self.streams.get_mut(&connection);
        stream.ok_or_else(|| io::Error::other("the socket belongs to another process"))
    }

    fn on_accepted(&mut self, connection: Connection, origin: &str) {
        let mut peer = origin.parse().unwrap_or(self.address);
        peer.set_port(port_of(connection));
        self.streams.insert(connection, Stream::new(peer, State::Open));
        match self.backlogs.get_mut(&self.address.port()) {
            Some(backlog) => backlog.push_back(connection),
            // The listener was closed after the world had accepted the connection.
            None => self.close(connection),
        }
    }

    fn update(&mut self, connection: Connection, change: impl FnOnce(&mut Stream)) {
        if let Some(stream) = self.streams.get_mut(&connection) {
            change(stream);
        }
    }
}

impl Stream {
    fn new(peer: SocketAddr, state: State) -> Self {
        Self {
            peer,
            is_blocking: true,
            read_timeout: None,
            write_timeout: None,
            rest: None,
            state,
            received: VecDeque::new(),
            buffered: 0,
        }
    }

    fn check_readable(&self) -> io::Result<()> {
        match self.state {
            _ if !self.received.is_empty() => Ok(()),
            State::Connecting(_) | State::Open => Err(ErrorKind::WouldBlock.into()),
            State::Closed => Ok(()),
            State::Failed(kind) => Err(kind.into()),
        }
    }
}

impl State {
    #[expect(clippy::wildcard_enum_match_arm, reason = "any other cause is a reset")]
    fn after(cause: &Cause) -> Self {
        match cause {
            Cause::Refused(_) => Self::Failed(ErrorKind::ConnectionRefused),
            Cause::Unreachable(text) if text == CLOSED => Self::Closed,
            Cause::Unreachable(text) if text == TIMED_OUT => Self::Failed(ErrorKind::TimedOut),
            _ => Self::Failed(ErrorKind::ConnectionReset),
        }
    }
}

/// Returns a port that the system has chosen.
fn port_of(connection: Connection) -> u16 {
    FIRST_FREE_PORT + (connection.get() % 20_000) as u16
}

/// The default of Linux for `SO_SNDBUF`, rounded.
pub(crate) const BUFFER_BYTES: usize = 200 << 10;
/// That of `os::Socket`.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const FIRST_FREE_PORT: u16 = 40_000;
