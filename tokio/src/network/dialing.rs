//! Opens connections.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::pin::pin;
use std::time::Duration;

use hamok::NodeId;
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::connection::Connection;
use super::context::Context;
use super::handshake::{HandshakeError, Purpose, Welcome, introduce};
use super::link::routes::{Attempts, Route};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// The time for each of the overlapping attempts of [`redial`].
const REDIAL_TIMEOUT: Duration = Duration::from_secs(3);
/// The time between its lookups, and before its next attempt if a node has refused one.
const REDIAL_PAUSE: Duration = Duration::from_secs(1);

/// Opens a connection for messages to the node `id` at an address.
pub(super) async fn connect(
    context: &Context,
    id: NodeId,
    address: &str,
) -> Result<Connection, HandshakeError> {
    connect_by(context, id, address, resolve(context, address).await?).await
}

/// Tries to connect to a node several times per second, until it succeeds.
///
/// Attempts overlap, since the system repeats a lost first packet only after a second or more. They do
/// not wait for the name server.
pub(super) async fn redial(context: &Context, id: NodeId) -> Connection {
    let routes = &context.links.routes;
    let mut lookups = pin!(async {
        loop {
            // After a failure, the earlier result remains.
            let _ = routes.resolve(&address_of(context, id)).await;
            sleep(REDIAL_PAUSE).await;
        }
    });
    let (mut attempts, mut next) = (Attempts::new(), Instant::now());
    loop {
        tokio::select! {
            biased;
            () = &mut lookups => {}
            result = attempts.next() => match result {
                Ok(Ok(connection)) => return connection,
                Ok(Err(HandshakeError::Io(_))) | Err(_) => {}
                Ok(Err(_)) => next = Instant::now() + REDIAL_PAUSE,
            },
            () = sleep_until(next) => {
                let address = address_of(context, id);
                let route = routes.known(&address);
                next = Instant::now() + route.attempt_delay();
                let attempt = async move { connect_by(context, id, &address, route).await };
                attempts.begin(timeout(REDIAL_TIMEOUT, attempt));
            }
        }
    }
}

pub(super) fn address_of(context: &Context, id: NodeId) -> String {
    context.addresses().get(id).unwrap_or_default().to_owned()
}

/// Connects to a node at an address and introduces this one.
pub(super) async fn dial(
    context: &Context,
    address: &str,
    purpose: Purpose,
) -> Result<(Connection, Welcome), HandshakeError> {
    let route = resolve(context, address).await?;
    first_success(route, |target| dial_at(context, address, target, purpose)).await
}

/// Connects to one target of an address and introduces this node.
pub(super) async fn dial_at(
    context: &Context,
    address: &str,
    target: SocketAddr,
    purpose: Purpose,
) -> Result<(Connection, Welcome), HandshakeError> {
    let handshake = async {
        let stream = TcpStream::connect(target).await?;
        stream.set_nodelay(true)?;
        #[cfg(target_os = "linux")]
        limit_retransmissions(&stream);
        let mut connection = match &context.tls {
            Some(tls) => {
                Connection::new(tls.connect(address, stream).await.map_err(HandshakeError::Tls)?)
            }
            None => Connection::new(stream),
        };
        let begun = Instant::now();
        let welcome = introduce(&mut connection, context, purpose).await?;
        connection.round_trip = begun.elapsed();
        connection.allow_envelopes();
        Ok((connection, welcome))
    };
    timeout(CONNECT_TIMEOUT, handshake).await.map_err(io::Error::from)?
}

async fn resolve(context: &Context, address: &str) -> io::Result<Route> {
    timeout(CONNECT_TIMEOUT, context.links.routes.resolve(address)).await?
}

async fn connect_by(
    context: &Context,
    id: NodeId,
    address: &str,
    route: Route,
) -> Result<Connection, HandshakeError> {
    let attempt = |target| async move {
        let (connection, welcome) = dial_at(context, address, target, Purpose::Messages).await?;
        if welcome.id != id {
            return Err(HandshakeError::OtherNode { expected: id, found: welcome.id });
        }
        context.links.routes.on_connected(address, target, connection.round_trip);
        Ok(connection)
    };
    first_success(route, attempt).await
}

/// Tries the targets in order. Each attempt begins when the one before has failed or is slow.
async fn first_success<T, F: Future<Output = Result<T, HandshakeError>>>(
    route: Route,
    attempt: impl Fn(SocketAddr) -> F,
) -> Result<T, HandshakeError> {
    let (delay, mut targets) = (route.attempt_delay(), route.targets.into_iter());
    let (mut attempts, mut errors) = (Attempts::new(), Vec::new());
    loop {
        match targets.next() {
            Some(target) => attempts.begin(attempt(target)),
            None if attempts.is_empty() => break,
            None => {}
        }
        match timeout(delay, attempts.next()).await {
            Ok(Ok(connected)) => return Ok(connected),
            Ok(Err(error)) => errors.push(error),
            Err(_) => {}
        }
    }
    // The reply of a node explains most, then that of its host.
    let rank = |error: &HandshakeError| {
        (!matches!(error, HandshakeError::Io(_)), error.is_from_ended_process())
    };
    let none = || io::Error::new(ErrorKind::NotFound, "the name has no address").into();
    Err(errors.into_iter().max_by_key(rank).unwrap_or_else(none))
}

/// Lets the system close the connection if its packets are lost for a while. Only this detects the
/// outage of a connection without a stream.
#[cfg(target_os = "linux")]
fn limit_retransmissions(stream: &TcpStream) {
    let limit = u32::try_from(super::connection::MAX_STALL.as_millis()).unwrap_or(u32::MAX);
    // Some sandboxes lack the option.
    let _ = rustix::net::sockopt::set_tcp_user_timeout(stream, limit);
}
