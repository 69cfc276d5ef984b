//! The connections to Redis, and which server of a Redis Cluster contains which map.
//!
//! A call only uses the two keys of one map, which are in the same slot. So it suffices to ask the
//! server of the URL, and to follow its redirection.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use redis::aio::MultiplexedConnection;
use redis::io::AsyncDNSResolver;
use redis::{
    AsyncConnectionConfig, Client, ConnectionAddr, ConnectionInfo, InfoDict, RedisError,
    RedisFuture, RedisResult, ServerErrorKind,
};
use tokio::net::lookup_host;

use crate::stores::password::PasswordSource;

/// The server of the URL, and those to which calls were redirected.
pub(super) struct Servers {
    pub(super) password: Option<PasswordSource>,
    first: Arc<Server>,
    redirected: Mutex<Redirected>,
}

#[derive(Default)]
struct Redirected {
    by_address: BTreeMap<String, Arc<Server>>,
    by_map: BTreeMap<String, Arc<Server>>,
}

pub(super) struct Server {
    client: Client,
    /// The connection that all calls share, until it fails.
    connection: tokio::sync::Mutex<Option<MultiplexedConnection>>,
    turns: Turns,
}

/// Which address of a host the next connection tries first. The client would take the one that accepts first, which a server
/// that hangs does every time.
#[derive(Default)]
struct Turns(AtomicUsize);

/// Resolves each name to this address. The client checks a certificate against the name that it resolves.
struct ResolveTo(SocketAddr);

/// The maximum time until the server answers. A call may still take effect later. The fence row
/// ensures that this happens only once.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Limits the memory for maps that were dropped.
const MAX_REDIRECTED_MAPS: usize = 100_000;

impl Servers {
    pub(super) fn new(client: Client) -> Self {
        Self { password: None, first: Server::new(client), redirected: Mutex::default() }
    }

    /// Returns the server to which calls on a map are sent.
    pub(super) fn of(&self, map: &str) -> Arc<Server> {
        Arc::clone(self.redirected().by_map.get(map).unwrap_or(&self.first))
    }

    /// Returns the connection to a server, and opens it if necessary.
    pub(super) async fn connect(&self, server: &Server) -> RedisResult<MultiplexedConnection> {
        // Calls must not queue up behind a lost server, each for the time of an attempt.
        let connection = tokio::time::timeout(2 * TIMEOUT, server.connection.lock()).await;
        let mut connection = connection.map_err(io::Error::from)?;
        if let Some(connection) = &*connection {
            return Ok(connection.clone());
        }

        let mut info = server.client.get_connection_info().clone();
        if let Some(source) = &self.password {
            let password = source.get().await.map_err(io::Error::other)?;
            let login = info.redis_settings().clone().set_password(password);
            info = info.set_redis_settings(login);
        }
        let mut new = self.open(server, &info).await?;
        warn_of_settings(server, &mut new).await;
        *connection = Some(new.clone());
        Ok(new)
    }

    /// Records the new server of a map, if the error of `from` names one. Returns whether it does.
    pub(super) fn follow(&self, map: &str, from: &Server, error: &RedisError) -> bool {
        let Some(client) = from.redirection(error) else { return false };
        let address = client.get_connection_info().addr().to_string();
        let Redirected { by_address, by_map } = &mut *self.redirected();
        if by_map.len() >= MAX_REDIRECTED_MAPS {
            by_map.clear();
        }
        let server = by_address.entry(address).or_insert_with(|| Server::new(client));
        by_map.insert(map.to_owned(), Arc::clone(server));
        // Closes the connections to servers without maps.
        by_address.retain(|_, server| Arc::strong_count(server) > 1);
        true
    }

    /// Lets the next call on a map search for its server and connect again. Other calls may still
    /// receive their responses.
    pub(super) fn on_failure(&self, map: &str, server: &Server) {
        self.redirected().by_map.remove(map);
        // Otherwise another call connects, or will detect the failure itself.
        if let Ok(mut connection) = server.connection.try_lock()
            && connection.is_some()
        {
            *connection = None;
            server.turns.pass();
        }
    }

    async fn open(
        &self,
        server: &Server,
        info: &ConnectionInfo,
    ) -> RedisResult<MultiplexedConnection> {
        let (ConnectionAddr::Tcp(host, port) | ConnectionAddr::TcpTls { host, port, .. }) =
            info.addr()
        else {
            return open_with(info.clone(), &config()).await;
        };

        let found = tokio::time::timeout(TIMEOUT, lookup_host((host.as_str(), *port))).await;
        let targets = found.map_err(io::Error::from)??.collect();
        server.turns.open_any(targets, |target| self.open_at(target, info)).await
    }

    /// Accepts a certificate for the server's own host, or for the host of the URL. A cluster redirects to IP addresses
    /// by default, but the certificate of a provider only has the name of the cluster.
    async fn open_at(
        &self,
        target: SocketAddr,
        info: &ConnectionInfo,
    ) -> RedisResult<MultiplexedConnection> {
        let config = config().set_dns_resolver(ResolveTo(target));
        let error = match open_with(info.clone(), &config).await {
            Ok(connection) => return Ok(connection),
            Err(error) => error,
        };

        let mut address = info.addr().clone();
        if let ConnectionAddr::TcpTls { host, .. } = &mut address
            && let ConnectionAddr::TcpTls { host: of_url, .. } = self.first.address()
            && host != of_url
            && is_wrong_name(&error)
        {
            host.clone_from(of_url);
            return open_with(info.clone().set_addr(address), &config).await;
        }
        Err(error)
    }

    fn redirected(&self) -> MutexGuard<'_, Redirected> {
        self.redirected.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Server {
    fn new(client: Client) -> Arc<Self> {
        Arc::new(Self {
            client,
            connection: tokio::sync::Mutex::default(),
            turns: Turns::default(),
        })
    }

    pub(super) fn address(&self) -> &ConnectionAddr {
        self.client.get_connection_info().addr()
    }

    /// Returns a client with the same settings for the server in `MOVED slot host:port`.
    fn redirection(&self, error: &RedisError) -> Option<Client> {
        let errors = error.clone().into_server_errors()?;
        let (_, moved) = errors.iter().find(|(_, it)| it.kind() == Some(ServerErrorKind::Moved))?;
        let (_slot, target) = moved.details()?.split_once(' ')?;
        let (new_host, new_port) = target.rsplit_once(':')?;
        let mut address = self.address().clone();
        let (ConnectionAddr::Tcp(host, port) | ConnectionAddr::TcpTls { host, port, .. }) =
            &mut address
        else {
            return None;
        };
        // An empty host is that of this server.
        if !new_host.is_empty() {
            new_host.clone_into(host);
        }
        *port = new_port.parse().ok()?;
        Client::open(self.client.get_connection_info().clone().set_addr(address)).ok()
    }
}

impl Turns {
    /// Tries the addresses in turn, until one works. That one is then the first.
    async fn open_any<T, F: Future<Output = RedisResult<T>>>(
        &self,
        mut targets: Vec<SocketAddr>,
        open: impl Fn(SocketAddr) -> F,
    ) -> RedisResult<T> {
        // A name server may return them in another order each time.
        targets.sort_unstable();

        let mut failures = Vec::new();
        for _ in 0..targets.len() {
            let target = targets[self.0.load(Relaxed) % targets.len()];
            match open(target).await {
                Ok(connection) => return Ok(connection),
                Err(error) => failures.push((target, error)),
            }
            self.pass();
        }

        // A server often listens at only one address of its host, whose error has the cause.
        let clearest = failures
            .into_iter()
            .min_by_key(|(target, error)| (error.is_connection_refusal(), *target));
        Err(clearest
            .map_or_else(|| io::Error::other("the host has no address").into(), |(_, error)| error))
    }

    fn pass(&self) {
        self.0.fetch_add(1, Relaxed);
    }
}

impl AsyncDNSResolver for ResolveTo {
    fn resolve<'a, 'b: 'a>(
        &'a self,
        _: &'b str,
        _: u16,
    ) -> RedisFuture<'a, Box<dyn Iterator<Item = SocketAddr> + Send + 'a>> {
        Box::pin(async move { Ok(Box::new(std::iter::once(self.0)) as _) })
    }
}

fn config() -> AsyncConnectionConfig {
    AsyncConnectionConfig::new()
        .set_connection_timeout(Some(TIMEOUT))
        .set_response_timeout(Some(TIMEOUT))
}

async fn open_with(
    info: ConnectionInfo,
    config: &AsyncConnectionConfig,
) -> RedisResult<MultiplexedConnection> {
    #[cfg(feature = "redis-tls")]
    if let ConnectionAddr::TcpTls { .. } = info.addr() {
        // The client panics if the program contains two providers and has installed none. An
        // installed one remains.
        #[expect(deprecated, reason = "the connections between nodes use `ring`, too")]
        let _ = rustls::crypto::ring::default_provider().install_default();
        forget_authorities();
    }
    Client::open(info)?.get_multiplexed_async_connection_with_config(config).await
}

/// Lets the next connection read the trusted authorities again, since they may have been renewed.
#[cfg(feature = "redis-tls")]
#[allow(dead_code, unused_imports, reason = "the features of the client decide which is used")]
fn forget_authorities() {
    // The client has neither its cache nor this function if the program enables another source of authorities,
    // such as `tls-rustls-webpki-roots`. Otherwise the import shadows this one.
    fn invalidate_cert_bundle() {}
    {
        use redis::*;
        invalidate_cert_bundle();
    }
}

/// The client does not expose the error of rustls, but only its text.
fn is_wrong_name(error: &RedisError) -> bool {
    error.to_string().contains("certificate not valid for name")
}

/// Logs the settings with which a server loses entries. The user may lack the right to ask for them.
async fn warn_of_settings(server: &Server, connection: &mut MultiplexedConnection) {
    let Ok(info) = redis::cmd("INFO").query_async::<InfoDict>(connection).await else { return };
    let server = server.address();

    if let Some(policy) = info.get::<String>("maxmemory_policy")
        && policy.starts_with("allkeys")
        && info.get::<u64>("maxmemory").is_some_and(|limit| limit > 0)
    {
        tracing::warn!(%server, policy, "Redis may evict whole remote maps; set `maxmemory-policy noeviction`");
    }
    if info.get::<u8>("aof_enabled") == Some(0) {
        tracing::warn!(%server, "Redis has `appendonly no`, so a crash loses writes; set `appendonly yes`");
    }
}

#[cfg(test)]
mod tests {
    use std::future::ready;
    use std::io::ErrorKind::{ConnectionRefused, TimedOut};

    use super::*;

    fn open(turns: &Turns, ports: &[u16]) -> RedisResult<u16> {
        let targets = ports.iter().map(|port| SocketAddr::from(([127, 0, 0, 1], *port))).collect();
        pollster::block_on(turns.open_any(targets, |target| {
            ready(match target.port() {
                1 => Err(io::Error::from(ConnectionRefused).into()),
                2 => Err(io::Error::from(TimedOut).into()),
                port => Ok(port),
            })
        }))
    }

    #[test]
    fn an_address_keeps_its_turn_until_it_fails() {
        let turns = Turns::default();
        assert_eq!(open(&turns, &[1, 2, 3, 4]).ok(), Some(3));
        assert_eq!(open(&turns, &[4, 3, 2, 1]).ok(), Some(3));
        turns.pass();
        assert_eq!(open(&turns, &[2, 3, 4, 1]).ok(), Some(4));
        turns.pass();
        assert_eq!(open(&turns, &[1, 2, 3, 4]).ok(), Some(3));
    }

    #[test]
    fn an_address_that_refuses_hides_no_other_error() {
        let turns = Turns::default();
        for _ in 0..2 {
            assert!(open(&turns, &[1, 2]).unwrap_err().is_timeout());
            turns.pass();
        }
        assert!(open(&turns, &[]).is_err());
    }
}
