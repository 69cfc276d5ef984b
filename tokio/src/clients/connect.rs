//! How a client is configured, and why it did not connect.

use std::net::SocketAddr;
use std::time::Duration;
use std::{fmt, io};

use futures_util::future::BoxFuture;
use hamok::clients::{Goodbye, MAX_TOKEN_BYTES};
use hamok::stores::StoreError;
use hamok_server::address::shown;
use tokio::net::{TcpStream, lookup_host};
use tokio::runtime::Handle;
use tokio_rustls::TlsConnector;
use tokio_websockets::ClientBuilder;
use tokio_websockets::Error::Upgrade;
use tokio_websockets::upgrade::Error::DidNotSwitchProtocols;

use super::socket::{self, Socket, Transport};
use super::target::{Target, without_query};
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
    allows_unencrypted: bool,
}

/// Why [`Client::connect`](crate::Client::connect) has failed.
#[derive(Debug)]
#[non_exhaustive]
pub enum ConnectError {
    /// The list of addresses is empty.
    NoAddresses,
    /// This address is neither a host and a port, nor a URL with `ws` or `wss`.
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
    /// A URL has `wss`, but [`Connect::tls`] was not called, and the system has no certificates of authorities.
    NoAuthorities,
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
            allows_unencrypted: false,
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
    ///
    /// While that runtime is blocked, the client can neither reconnect nor renew its rights, so it may lose its locks.
    pub fn token_from<F>(mut self, get: impl Fn() -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = io::Result<String>> + Send + 'static,
    {
        self.get_token = Some(Box::new(move || Box::pin(get())));
        self
    }

    /// Encrypts the connections, and accepts the servers whose certificates these authorities have signed.
    ///
    /// Without it, a URL with `wss` uses the authorities of the system. A URL with `ws` is never encrypted.
    ///
    /// # Errors
    /// If `authority` does not consist of certificates in the PEM format.
    pub fn tls(mut self, authority: impl AsRef<[u8]>) -> Result<Self, TlsError> {
        self.tls = Some(tls::clients::connector(authority.as_ref())?);
        Ok(self)
    }

    /// Lets the client connect to any address without TLS. Everyone who can read the traffic gets its token.
    ///
    /// By default, such connections only go to loopback. This setting never turns TLS off, also not for the addresses
    /// that the client learns.
    pub fn allow_unencrypted(mut self) -> Self {
        self.allows_unencrypted = true;
        self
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

    /// Checks the settings, and loads the authorities of the system if a URL needs them.
    pub(super) fn prepare(&mut self) -> Result<(), ConnectError> {
        for address in &self.addresses {
            let Some(target) = Target::parse(address, false) else {
                return Err(ConnectError::InvalidAddress(shown(address).into()));
            };
            if target.is_encrypted && self.tls.is_none() {
                self.tls =
                    Some(tls::clients::system_connector().ok_or(ConnectError::NoAuthorities)?);
            }
        }

        if self.token.len() > MAX_TOKEN_BYTES {
            return Err(ConnectError::TokenTooLong);
        }
        if self.addresses.is_empty() { Err(ConnectError::NoAddresses) } else { Ok(()) }
    }

    /// Returns an address as a server would advertise it, so that the client does not learn it a second time.
    pub(super) fn as_advertised(&self, address: &str) -> String {
        match Target::parse_url(address) {
            Some(target) if !target.has_path && target.is_encrypted == self.tls.is_some() => {
                target.host_and_port
            }
            Some(_) | None => address.to_owned(),
        }
    }

    /// Returns where the address at this position leads. The configured addresses precede the learned ones.
    pub(super) fn target_at(&self, position: usize, address: &str) -> Option<Target> {
        match self.addresses.get(position) {
            Some(configured) => Target::parse(configured, self.tls.is_some()),
            // An advertised URL could turn TLS off.
            None => Target::parse_address(address, self.tls.is_some()),
        }
    }

    pub(super) async fn next_token(&self, caller: Option<Handle>) -> io::Result<String> {
        let Some(get) = &self.get_token else { return Ok(self.token.clone()) };
        // It continues if the attempt is given up, so that a slow source can still fill its cache.
        let token = caller.unwrap_or_else(Handle::current).spawn(get()).await?;
        // The client of an identity provider may quote a URL with a secret.
        token.map_err(|error| {
            io::Error::new(error.kind(), StoreError::new(&error.to_string()).without_secrets())
        })
    }

    /// Opens a connection. `turn` selects the first of the targets of a name, so that clients spread over them.
    pub(super) async fn open(&self, server: &Target, turn: usize) -> io::Result<Socket> {
        let address = &server.host_and_port;
        let mut targets: Vec<SocketAddr> = lookup_host(address).await?.collect();
        let may_be_public = server.is_encrypted || self.allows_unencrypted;
        if !may_be_public && targets.iter().any(|target| !target.ip().is_loopback()) {
            return Err(io::Error::other(
                "without TLS, a client only connects to loopback; call `tls`, or `allow_unencrypted` in a \
                 trusted network",
            ));
        }

        let first = turn % targets.len().max(1);
        targets.rotate_left(first);
        let stream = TcpStream::connect(&*targets).await?;
        stream.set_nodelay(true)?;
        let stream: Box<dyn Transport> = match &self.tls {
            Some(connector) if server.is_encrypted => {
                Box::new(tls::clients::connect(connector, address, stream).await?)
            }
            Some(_) | None => Box::new(stream),
        };

        let builder = ClientBuilder::new().uri(&server.url).map_err(io::Error::other)?;
        Ok(builder.connect_on(socket::limit(stream, u64::MAX)).await.map_err(failed_upgrade)?.0)
    }
}

fn failed_upgrade(error: tokio_websockets::Error) -> io::Error {
    let advice = if matches!(error, Upgrade(DidNotSwitchProtocols(500..))) {
        "the proxy may have no ready server; check the status of the group"
    } else if matches!(error, Upgrade(DidNotSwitchProtocols(300..=399 | 401..))) {
        "check that this is the port for clients, or else the path and the rules of the proxy"
    } else {
        "check that this is the port for clients, and whether it uses TLS"
    };
    io::Error::other(format!("{error}; {advice}"))
}

/// Does not show the token.
impl fmt::Debug for Connect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut addresses = Vec::new();
        for address in &self.addresses {
            // A `?` before the `@` may be a part of the password.
            addresses.push(shown(if address.contains('@') {
                address
            } else {
                without_query(address)
            }));
        }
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
                    "invalid address {address:?}; write a host and a port, such as `server1:7501`, or a URL \
                     such as `wss://example.com/hamok`"
                )
            }
            Self::TokenTooLong => write!(f, "{}", Goodbye::TokenTooLong),
            Self::Refused { address, reason } => write!(f, "cannot connect to {address}: {reason}"),
            Self::TimedOut(failures) => {
                f.write_str("no server has accepted the client in time")?;
                failures.iter().try_for_each(|(address, reason)| write!(f, "; {address}: {reason}"))
            }
            Self::System(error) => write!(f, "cannot start the client: {error}"),
            Self::NoAuthorities => f.write_str(
                "the system has no certificates of authorities; install them, or give the client the \
                 authority of the server",
            ),
        }
    }
}

impl std::error::Error for ConnectError {}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn no_message_shows_a_secret() {
        for url in ["wss://ada:hunter2?x@a", "wss://a:x?hunter2", "wss://a/#hunter2"] {
            let mut connect = Connect::new(vec![url.into()]);
            let text = format!("{:?} {connect:?}", connect.prepare().expect_err(url));
            assert!(!text.contains("hunter2"), "{text}");
        }

        let fail = || async { Err(io::Error::other("GET https://a/token?key=hunter2 failed")) };
        let error = Connect::new(Vec::new()).token_from(fail).next_token(None).await;
        assert_eq!(error.expect_err("it fails").to_string(), "GET https://a/token?… failed");
    }

    #[test]
    fn the_status_of_a_proxy_selects_the_advice() {
        for (status, advice) in [(502, "no ready server"), (404, "the path"), (400, "TLS")] {
            let text = failed_upgrade(Upgrade(DidNotSwitchProtocols(status))).to_string();
            assert!(text.contains(advice), "{text}");
        }
    }
}
