//! How a client is configured, and why it did not connect.

use std::net::SocketAddr;
use std::time::Duration;
use std::{fmt, io};

use futures_util::future::BoxFuture;
use hamok::clients::{Goodbye, MAX_TOKEN_BYTES};
use hamok_server::address::{shown, split};
use tokio::net::{TcpStream, lookup_host};
use tokio::runtime::Handle;
use tokio_rustls::TlsConnector;
use tokio_websockets::ClientBuilder;

use super::socket::{self, Socket, Transport};
use crate::tls::{self, TlsError};

/// The settings of a client. Returned by [`Client::connect`](crate::Client::connect). Await it to connect.
#[must_use = "the client connects when this is awaited"]
pub struct Connect {
    pub(super) addresses: Vec<String>,
    token: String,
    get_token: Option<Box<dyn Fn() -> BoxFuture<'static, io::Result<String>> + Send + Sync>>,
    pub(super) timeout: Duration,
    pub(super) stuck_after: Option<Duration>,
    tls: Option<TlsConnector>,
}

/// Why [`Client::connect`](crate::Client::connect) has failed.
#[derive(Debug)]
#[non_exhaustive]
pub enum ConnectError {
    /// The list of addresses is empty.
    NoAddresses,
    /// This address does not consist of a host and a port.
    InvalidAddress(String),
    /// The token has more than [`MAX_TOKEN_BYTES`] bytes.
    TokenTooLong,
    /// A server has refused the client, and no other address has accepted it.
    Refused {
        /// The address of the server.
        address: String,
        /// The reason.
        reason: Goodbye,
    },
    /// No server has accepted the client within the [timeout](Connect::timeout). It has the last failure of each
    /// address that was tried.
    TimedOut(Vec<(String, Goodbye)>),
    /// The system has no thread or no random numbers for the client.
    System(io::Error),
}

impl Connect {
    pub(super) fn new(addresses: Vec<String>) -> Self {
        Self {
            addresses,
            token: String::new(),
            get_token: None,
            timeout: Duration::from_secs(30),
            stuck_after: None,
            tls: None,
        }
    }

    /// Sets the token that the [`ClientPort`](crate::ClientPort) of each server checks.
    pub fn token(mut self, token: impl Into<String>) -> Self {
        self.token = token.into();
        self
    }

    /// Calls `get` for the token of each connection, and from ten seconds before its
    /// [rights expire](hamok::clients::Rights::valid_for). With the same user and rights, the connection stays open.
    ///
    /// Its future runs in the tokio runtime that connects the client. If it fails, or takes more than two seconds,
    /// the client tries again. So cache a token until ten seconds before it expires.
    pub fn token_from<F>(mut self, get: impl Fn() -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = io::Result<String>> + Send + 'static,
    {
        self.get_token = Some(Box::new(move || Box::pin(get())));
        self
    }

    /// Encrypts the connections, and accepts the servers whose certificates these authorities have signed.
    ///
    /// Without it, the client only connects to loopback addresses, so that nobody can read its token.
    ///
    /// # Errors
    /// If `authority` does not consist of certificates in the PEM format.
    pub fn tls(mut self, authority: impl AsRef<[u8]>) -> Result<Self, TlsError> {
        self.tls = Some(tls::clients::connector(authority.as_ref())?);
        Ok(self)
    }

    /// Sets how long the first connection may take. Default: 30 s. Later, the client reconnects without a limit.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    /// Like [`Builder::stuck_after`](crate::Builder::stuck_after).
    pub fn stuck_after(mut self, limit: Duration) -> Self {
        self.stuck_after = Some(limit.max(Duration::from_millis(10)));
        self
    }

    pub(super) fn check(&self) -> Result<(), ConnectError> {
        if let Some(invalid) = self.addresses.iter().find(|address| split(address).is_none()) {
            return Err(ConnectError::InvalidAddress(shown(invalid).into()));
        }
        if self.token.len() > MAX_TOKEN_BYTES {
            return Err(ConnectError::TokenTooLong);
        }
        if self.addresses.is_empty() { Err(ConnectError::NoAddresses) } else { Ok(()) }
    }

    pub(super) async fn next_token(&self, caller: Option<Handle>) -> io::Result<String> {
        let Some(get) = &self.get_token else { return Ok(self.token.clone()) };
        // It continues if the attempt is given up, so that a slow source can still fill its cache.
        caller.unwrap_or_else(Handle::current).spawn(get()).await?
    }

    /// Opens a connection. `turn` selects the first of the targets of a name, so that clients spread over them.
    pub(super) async fn open(&self, address: &str, turn: usize) -> io::Result<Socket> {
        let mut targets: Vec<SocketAddr> = lookup_host(address).await?.collect();
        if self.tls.is_none() && targets.iter().any(|target| !target.ip().is_loopback()) {
            return Err(io::Error::other(
                "without TLS, a client only connects to loopback; call `tls`",
            ));
        }

        let first = turn % targets.len().max(1);
        targets.rotate_left(first);
        let stream = TcpStream::connect(&*targets).await?;
        stream.set_nodelay(true)?;
        let stream: Box<dyn Transport> = match &self.tls {
            Some(connector) => Box::new(tls::clients::connect(connector, address, stream).await?),
            None => Box::new(stream),
        };

        let builder =
            ClientBuilder::new().uri(&format!("ws://{address}/")).map_err(io::Error::other)?;
        let failed = |error| {
            io::Error::other(format!(
                "{error}; check that this is the port for clients, and whether it uses TLS"
            ))
        };
        Ok(builder.connect_on(socket::limit(stream, u64::MAX)).await.map_err(failed)?.0)
    }
}

/// Does not show the token.
impl fmt::Debug for Connect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let addresses: Vec<_> = self.addresses.iter().map(|address| shown(address)).collect();
        f.debug_struct("Connect").field("addresses", &addresses).finish_non_exhaustive()
    }
}

impl fmt::Display for ConnectError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoAddresses => f.write_str("no address to connect to"),
            Self::InvalidAddress(address) => {
                write!(
                    f,
                    "invalid address {address:?}; write a host and a port, such as `server1:7501`"
                )
            }
            Self::TokenTooLong => write!(f, "{}", Goodbye::TokenTooLong),
            Self::Refused { address, reason } => write!(f, "cannot connect to {address}: {reason}"),
            Self::TimedOut(failures) => {
                f.write_str("no server has accepted the client in time")?;
                failures.iter().try_for_each(|(address, reason)| write!(f, "; {address}: {reason}"))
            }
            Self::System(error) => write!(f, "cannot start the client: {error}"),
        }
    }
}

impl std::error::Error for ConnectError {}
