//! Connections and lookups that never block their caller. The standard library has neither, so each runs on a thread.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::thread::{self, JoinHandle};
use std::time::Duration;
use std::{mem, panic};

use socket2::{SockRef, TcpKeepalive};

/// A TCP connection that never blocks, not even while it connects.
///
/// A blocking lookup or connect would stop a loop for seconds whenever one host is dead. The process would then lose its
/// locks and its leadership.
///
/// `read` and `write` fail with [`ErrorKind::WouldBlock`] until they can make progress. **A write may take only a part of
/// its bytes**, so keep the rest. After any other error, or a read of zero bytes, drop the socket.
///
/// It sends small messages at once. The system ends the connection if the other machine has been silent for about a minute.
/// On Linux, it also does if the other side takes none of the sent bytes: after five seconds on the side that has connected, and
/// after a minute on the side that has accepted. Other systems wait longer for that.
#[derive(Debug)]
pub struct Socket(State);

#[derive(Debug)]
enum State {
    Connecting(JoinHandle<io::Result<TcpStream>>),
    Open(TcpStream),
    /// Each call returns this error.
    Failed {
        kind: ErrorKind,
        text: String,
    },
}

impl Socket {
    /// Begins to connect to `host:port`. It tries each address of the host for at most five seconds.
    ///
    /// The other methods return its errors. [`ErrorKind::ConnectionRefused`] means that all addresses have refused.
    #[must_use]
    pub fn connect(address: &str) -> Self {
        let address = address.to_owned();
        match thread::Builder::new().name(THREAD.into()).spawn(move || connect(address)) {
            Ok(attempt) => Self(State::Connecting(attempt)),
            Err(error) => Self(State::failed(&error)),
        }
    }

    /// Takes a connection that a listener has accepted. The other methods return its errors.
    #[must_use]
    pub fn accepted(stream: TcpStream) -> Self {
        limit_loss(&stream, ACCEPTED_LOSS_TIMEOUT);
        Self(State::of(Ok(stream)))
    }

    /// Returns whether the connection has been established.
    ///
    /// # Errors
    /// If the attempt has failed. Only `read` and `write` detect the later end of a connection.
    pub fn is_open(&mut self) -> io::Result<bool> {
        Ok(self.stream()?.is_some())
    }

    /// Returns `None` while it connects.
    fn stream(&mut self) -> io::Result<Option<&mut TcpStream>> {
        if matches!(&self.0, State::Connecting(attempt) if attempt.is_finished()) {
            let placeholder = State::failed(&ErrorKind::NotConnected.into());
            if let State::Connecting(attempt) = mem::replace(&mut self.0, placeholder) {
                self.0 = State::of(attempt.join().unwrap_or_else(|it| panic::resume_unwind(it)));
            }
        }

        match &mut self.0 {
            State::Connecting(_) => Ok(None),
            State::Open(stream) => Ok(Some(stream)),
            State::Failed { kind, text } => Err(io::Error::new(*kind, text.clone())),
        }
    }
}

impl Read for Socket {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.stream()?.ok_or(ErrorKind::WouldBlock)?.read(buffer)
    }
}

impl Write for Socket {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.stream()?.ok_or(ErrorKind::WouldBlock)?.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl State {
    fn of(result: io::Result<TcpStream>) -> Self {
        match result.and_then(prepare) {
            Ok(stream) => Self::Open(stream),
            Err(error) => Self::failed(&error),
        }
    }

    fn failed(error: &io::Error) -> Self {
        // A lack of threads has the kind `WouldBlock`, after which the caller would wait forever.
        let is_temporary = matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted);
        let kind = if is_temporary { ErrorKind::Other } else { error.kind() };
        Self::Failed { kind, text: error.to_string() }
    }
}

/// Looks up `host:port` on another thread, which then calls `on_done` with the socket addresses as text.
///
/// # Errors
/// If no thread can be started. Errors of the lookup are passed to `on_done`.
pub fn resolve(
    address: String,
    on_done: impl FnOnce(io::Result<Vec<String>>) + Send + 'static,
) -> io::Result<()> {
    thread::Builder::new().name(THREAD.into()).spawn(move || {
        on_done(address.to_socket_addrs().map(|all| all.map(|it| it.to_string()).collect()));
    })?;
    Ok(())
}

fn connect(address: impl ToSocketAddrs) -> io::Result<TcpStream> {
    let mut failure: Option<io::Error> = None;
    for target in address.to_socket_addrs()? {
        match TcpStream::connect_timeout(&target, CONNECT_TIMEOUT) {
            Ok(stream) => {
                limit_loss(&stream, LOSS_TIMEOUT);
                return Ok(stream);
            }
            // The process may run at an address that has not refused.
            Err(error) if error.kind() == ErrorKind::ConnectionRefused && failure.is_some() => {}
            Err(error) => failure = Some(error),
        }
    }
    Err(failure.unwrap_or_else(|| io::Error::new(ErrorKind::NotFound, "the host has no address")))
}

/// Otherwise the system repeats lost packets for about 15 minutes, and sends no probes meanwhile. Some sandboxes lack the option.
#[cfg(target_os = "linux")]
fn limit_loss(stream: &TcpStream, timeout: Duration) {
    let _ = SockRef::from(stream).set_tcp_user_timeout(Some(timeout));
}

#[cfg(not(target_os = "linux"))]
fn limit_loss(_: &TcpStream, _: Duration) {}

fn prepare(stream: TcpStream) -> io::Result<TcpStream> {
    stream.set_nonblocking(true)?;
    stream.set_nodelay(true)?;

    // A side that only reads would otherwise keep the connection forever after the other machine has lost power.
    let keepalive = TcpKeepalive::new().with_time(KEEPALIVE_TIME);
    #[cfg(any(target_os = "linux", target_os = "macos", windows))]
    let keepalive = keepalive.with_interval(LOSS_TIMEOUT);
    let _ = SockRef::from(&stream).set_tcp_keepalive(&keepalive);
    Ok(stream)
}

/// The time for which all packets of a connection may be lost. Only for `hamok-tokio`.
pub const LOSS_TIMEOUT: Duration = Duration::from_secs(5);
/// The other side may be a client that reads slowly.
const ACCEPTED_LOSS_TIMEOUT: Duration = Duration::from_secs(60);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// The time without packets after which the system begins to send about ten probes.
const KEEPALIVE_TIME: Duration = Duration::from_secs(15);
const THREAD: &str = "hamok-connect";

#[cfg(test)]
mod tests {
    use std::net::TcpListener;
    use std::sync::mpsc::channel;

    use super::*;

    /// Repeats a call while it would block, for at most a minute.
    fn eventually<T>(mut call: impl FnMut() -> io::Result<T>) -> io::Result<T> {
        for _ in 0..60_000 {
            match call() {
                Err(error) if error.kind() == ErrorKind::WouldBlock => {
                    thread::sleep(Duration::from_millis(1));
                }
                result => return result,
            }
        }
        panic!("the call always blocks")
    }

    #[test]
    fn neither_side_blocks_without_bytes_or_with_a_full_buffer() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let mut opened = Socket::connect(&listener.local_addr().unwrap().to_string());
        let mut accepted = Socket::accepted(listener.accept().unwrap().0);
        assert_eq!(eventually(|| opened.write(b"a")).unwrap(), 1);
        assert_eq!(eventually(|| accepted.read(&mut [0; 2])).unwrap(), 1);

        for socket in [&mut opened, &mut accepted] {
            assert!(socket.is_open().unwrap());
            assert_eq!(socket.read(&mut [0]).unwrap_err().kind(), ErrorKind::WouldBlock);
        }
        let error = opened.write_all(&vec![0; 64 << 20]).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::WouldBlock);
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn both_sides_limit_the_time_for_unacknowledged_bytes() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let opened = connect(listener.local_addr().unwrap()).unwrap();
        let mut accepted = Socket::accepted(listener.accept().unwrap().0);

        let limit = |stream: &TcpStream| SockRef::from(stream).tcp_user_timeout().unwrap();
        assert_eq!(limit(&opened), Some(Duration::from_secs(5)));
        assert_eq!(limit(accepted.stream().unwrap().unwrap()), Some(Duration::from_secs(60)));
    }

    #[test]
    fn a_socket_would_block_until_its_attempt_has_ended() {
        let (end, ended) = channel();
        let attempt = thread::spawn(move || Err(ended.recv().unwrap()));
        let mut socket = Socket(State::Connecting(attempt));
        assert!(!socket.is_open().unwrap());
        assert_eq!(socket.write(b"a").unwrap_err().kind(), ErrorKind::WouldBlock);
        assert_eq!(socket.read(&mut [0]).unwrap_err().kind(), ErrorKind::WouldBlock);

        end.send(ErrorKind::WouldBlock.into()).unwrap();
        assert_eq!(eventually(|| socket.write(b"a")).unwrap_err().kind(), ErrorKind::Other);
    }

    #[test]
    fn each_call_returns_the_error_of_a_failed_attempt() {
        // The port of a connection stays reserved, and nothing listens at it.
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let reserved = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let closed = reserved.local_addr().unwrap().to_string();

        for (address, kind) in
            [(&closed[..], ErrorKind::ConnectionRefused), ("no port", ErrorKind::InvalidInput)]
        {
            let mut socket = Socket::connect(address);
            assert_eq!(eventually(|| socket.read(&mut [0])).unwrap_err().kind(), kind);
            assert_eq!(socket.write(b"a").unwrap_err().kind(), kind);
            assert_eq!(socket.is_open().unwrap_err().kind(), kind);
        }
    }

    #[test]
    fn an_address_that_refuses_does_not_hide_the_next_one() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let open = listener.local_addr().unwrap();
        let reserved = TcpStream::connect(open).unwrap();
        let closed = reserved.local_addr().unwrap();

        assert_eq!(connect(&[closed, open][..]).unwrap().peer_addr().unwrap(), open);
        assert_eq!(
            connect(&[closed, closed][..]).unwrap_err().kind(),
            ErrorKind::ConnectionRefused
        );
    }

    #[test]
    fn a_lookup_passes_on_its_targets_or_its_error() {
        for (address, expected) in [("127.0.0.1:7", Some(vec!["127.0.0.1:7".into()])), ("a", None)]
        {
            let (finish, finished) = channel();
            resolve(address.into(), move |targets| finish.send(targets).unwrap()).unwrap();
            assert_eq!(finished.recv().unwrap().ok(), expected);
        }
    }
}
