//! The port of a server for clients.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;
use std::{fmt, io};

use futures_util::{FutureExt, TryFutureExt};
use hamok::clients::{GatewayOutput, GatewaySettings, Rights};
use hamok_app::internal::panics::contain;
use hamok_server::address::shown;
use socket2::SockRef;
use subtle::ConstantTimeEq;
use tokio::net::{TcpListener, lookup_host};
use tokio::runtime::Handle;

use super::checks::{Check, Checks, Unavailable};
use super::listener::Listener;
use crate::error::StartError;
use crate::inbox::Inbox;
use crate::threads::NodeThread;
use crate::tls::clients::{PortCertificate, PortTls};
use crate::tls::{CurrentValidities, Tls};

/// Where and how a server serves [clients](hamok::manual::clients). Pass it to
/// [`Builder::clients`](crate::Builder::clients).
///
/// The token of a client determines its [`Rights`]. No client can change the members or the limit of the state.
///
/// After a restart, all clients connect at once. So the port has the longest listen backlog that the system allows,
/// except on Windows.
///
/// The port responds to [health checks](hamok::manual::deployment#health-checks) with HTTP/1.0 or 1.1. They need no
/// headers, and are not logged. The response is 200 `ready`, or 503 `not ready` if the member has no leader, is
/// catching up, has halted or was removed, or if its disk keeps it from following the leader. A server that
/// still loads its data, or that has `max_clients` connections, ends the connection instead.
#[must_use = "pass it to `Builder::clients`"]
pub struct ClientPort {
    pub(crate) settings: GatewaySettings,
    pub(crate) advertised: Option<String>,
    address: String,
    check: Check,
    tls: Option<PortTls>,
    allows_unencrypted: bool,
    has_short_token: bool,
}

/// The open port. It closes when it is dropped.
pub(crate) struct Port {
    listener: Arc<Listener>,
    checks: Checks,
    _thread: NodeThread,
}

/// The most connections that wait to be accepted. After a restart, all clients connect at once, and a full queue
/// delays each further one by a second or more. The system reduces this number to its own limit.
const BACKLOG: i32 = 65_535;

impl ClientPort {
    /// Also for the command `hamok`.
    #[doc(hidden)]
    pub const MIN_TOKEN_CHARS: usize = 16;

    /// Listens at `address`, and trusts the clients that present this token.
    ///
    /// Any web page can connect to loopback and guess. So [the start fails](StartError::ShortToken) unless the token has at
    /// least 16 characters. `openssl rand -hex 32` makes one.
    pub fn new(address: impl Into<String>, token: impl Into<String>) -> Self {
        let expected = token.into();
        let has_short_token = expected.trim().chars().count() < Self::MIN_TOKEN_CHARS;
        let port = Self::with_check(address, move |token| {
            let is_expected = bool::from(token.as_bytes().ct_eq(expected.as_bytes()));
            std::future::ready(is_expected.then(|| Rights::trusted("")))
        });
        Self { has_short_token, ..port }
    }

    /// Listens at `address`, and gives each client the [rights](hamok::manual::rights) that `check` returns for
    /// its token. `None` refuses the token, and so does a panic.
    ///
    /// It runs for each connection, for each renewed token, and [again](Rights#revocation) every few minutes, in the tokio runtime that starts the node. Up to 64
    /// checks run at a time. After five seconds, a check is dropped, and its client tries again.
    ///
    /// While that runtime is blocked, no client is admitted.
    pub fn with_check<F>(
        address: impl Into<String>,
        check: impl Fn(String) -> F + Send + Sync + 'static,
    ) -> Self
    where
        F: Future<Output = Option<Rights>> + Send + 'static,
    {
        Self::with_fallible_check(address, move |token| check(token).map(Ok::<_, Infallible>))
    }

    /// Like [`with_check`](ClientPort::with_check), for a check that needs another service.
    ///
    /// An error means that the token cannot be checked now. The client tries again, and its calls keep waiting.
    /// The error is not logged, since it may contain the token.
    pub fn with_fallible_check<F, E: 'static>(
        address: impl Into<String>,
        check: impl Fn(String) -> F + Send + Sync + 'static,
    ) -> Self
    where
        F: Future<Output = Result<Option<Rights>, E>> + Send + 'static,
    {
        Self {
            settings: GatewaySettings::default(),
            advertised: None,
            address: address.into(),
            check: Arc::new(move |token| check(token).map_err(|_| Unavailable).boxed()),
            tls: None,
            allows_unencrypted: false,
            has_short_token: false,
        }
    }

    /// Sets where clients reach this port, as `host:port`. By default, no address is advertised.
    ///
    /// The clients of all members learn it, so they continue when the servers in their own lists are replaced.
    /// They send their tokens there. With TLS, the certificate must be valid for this host.
    pub fn advertise(mut self, address: impl Into<String>) -> Self {
        self.advertised = Some(address.into());
        self
    }

    /// Encrypts the connections with the certificate of `tls`. Clients need no certificate.
    ///
    /// It may be the [`Tls`] of the node. Without TLS, the port only listens on loopback addresses by default.
    pub fn tls(mut self, tls: Tls) -> Self {
        self.tls = Some(PortTls::OfNode(tls));
        self
    }

    /// Encrypts the connections with a certificate for this port only, in place of [`tls`](ClientPort::tls).
    pub fn certificate(mut self, certificate: PortCertificate) -> Self {
        self.tls = Some(PortTls::Own(certificate));
        self
    }

    /// Lets a port without TLS listen on any address, [behind a proxy](hamok::manual::deployment#behind-a-proxy) that
    /// ends TLS.
    ///
    /// Everyone who can read the traffic from the proxy gets the tokens. A port with a certificate still requires TLS.
    pub fn allow_unencrypted(mut self) -> Self {
        self.allows_unencrypted = true;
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
        let Some(ClientPort { address, check, tls, allows_unencrypted, has_short_token, .. }) =
            port
        else {
            return Ok(None);
        };
        if has_short_token {
            return Err(StartError::ShortToken);
        }

        let failed = |error| StartError::Listen { address: shown(&address).into(), error };
        let targets: Vec<SocketAddr> = lookup_host(&address).await.map_err(failed)?.collect();
        let may_be_public = tls.is_some() || allows_unencrypted;
        if !may_be_public && targets.iter().any(|target| !target.ip().is_loopback()) {
            let text = "without TLS, clients can only connect on loopback; call `ClientPort::tls`, \
                or `ClientPort::allow_unencrypted` behind a proxy that ends TLS";
            return Err(failed(io::Error::new(io::ErrorKind::PermissionDenied, text)));
        }

        let socket =
            TcpListener::bind(&*targets).await.and_then(TcpListener::into_std).map_err(failed)?;
        // The standard backlog is short. Except on Windows, a second call replaces it.
        SockRef::from(&socket).listen(BACKLOG).map_err(failed)?;

        let thread = NodeThread::start("hamok-clients").await.map_err(StartError::Thread)?;
        let socket = {
            let _entered = thread.runtime.enter();
            TcpListener::from_std(socket).map_err(failed)?
        };

        let listener = Listener::start(socket, tls, Arc::clone(inbox), &thread.runtime);
        let checks =
            Checks::new(check, caller.unwrap_or(&thread.runtime).clone(), Arc::clone(inbox));
        Ok(Some(Self { listener, checks, _thread: thread }))
    }

    pub(crate) fn validities(&self) -> Option<CurrentValidities> {
        let tls = self.listener.tls.clone()?;
        Some(Box::new(move || tls.validities()))
    }

    pub(crate) fn carry_out(&mut self, output: GatewayOutput) {
        match output {
            GatewayOutput::Send(id, frame) => self.listener.send(id, frame),
            GatewayOutput::Close(id, reason) => {
                contain(|| tracing::debug!(%reason, "closing the connection of a client"));
                self.listener.close(id);
            }
            GatewayOutput::Authenticate(id, token) => self.checks.begin(id, token),
            GatewayOutput::CancelCheck(id) => self.checks.cancel(id),
            GatewayOutput::Limit(id, limit) => self.listener.admit(id, limit),
            GatewayOutput::Readiness(id, is_ready) => self.listener.answer_probe(id, is_ready),
            GatewayOutput::Notice(id, notice) => {
                let from = self.listener.address_of(id).map(tracing::field::display);
                contain(|| tracing::warn!(from, "{notice}"));
            }
            _ => {}
        }
    }
}

impl Drop for Port {
    fn drop(&mut self) {
        // The thread ends later, but the next node may start at this address at once.
        self.listener.close_all();
    }
}

impl fmt::Debug for ClientPort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClientPort").field("address", &shown(&self.address)).finish_non_exhaustive()
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[tokio::test]
    async fn while_its_thread_is_busy_a_port_queues_connections_and_frees_its_address_at_once() {
        // This socket does not listen. It keeps the system from giving the port to another test.
        let reserved = tokio::net::TcpSocket::new_v4().expect("a socket can be created");
        reserved.set_reuseaddr(true).expect("it has this option");
        reserved.bind(([127, 0, 0, 1], 0).into()).expect("a port is free");
        let address = reserved.local_addr().expect("it is bound").to_string();
        let settings = Some(ClientPort::new(&address, "0123456789abcdef"));
        let port = Port::open(settings, &Arc::default(), None).await.expect("it opens");
        let port = port.expect("it has settings");

        let (_release, released) = std::sync::mpsc::channel::<()>();
        port._thread.runtime.spawn(async move { released.recv() });

        let limit = std::fs::read_to_string("/proc/sys/net/core/somaxconn").expect("Linux has it");
        let target = address.parse().expect("it is an IP address");
        for _ in 0..limit.trim().parse::<u32>().expect("it is a number").min(1500) {
            std::net::TcpStream::connect_timeout(&target, std::time::Duration::from_secs(10))
                .expect("the backlog has room");
        }

        drop(port);
        std::net::TcpListener::bind(&address).expect("the address is free");
    }
}
