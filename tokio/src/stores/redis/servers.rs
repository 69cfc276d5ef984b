//! The connections to Redis, and which server of a Redis Cluster contains which map.
//!
//! A call only uses the two keys of one map, which are in the same slot. So it suffices to ask the
//! server of the URL, and to follow its redirection.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use redis::aio::MultiplexedConnection;
use redis::{
    AsyncConnectionConfig, Client, ConnectionAddr, InfoDict, RedisError, RedisResult,
    ServerErrorKind,
};

/// The server of the URL, and those to which calls were redirected.
pub(super) struct Servers {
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
}

/// The maximum time until the server answers. A call may still take effect later. The fence row
/// ensures that this happens only once.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Limits the memory for maps that were dropped.
const MAX_REDIRECTED_MAPS: usize = 100_000;

impl Servers {
    pub(super) fn new(client: Client) -> Self {
        Self { first: Server::new(client), redirected: Mutex::default() }
    }

    /// Returns the server to which calls on a map are sent.
    pub(super) fn of(&self, map: &str) -> Arc<Server> {
        Arc::clone(self.redirected().by_map.get(map).unwrap_or(&self.first))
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
        if let Ok(mut connection) = server.connection.try_lock() {
            *connection = None;
        }
    }

    fn redirected(&self) -> MutexGuard<'_, Redirected> {
        self.redirected.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Server {
    fn new(client: Client) -> Arc<Self> {
        Arc::new(Self { client, connection: tokio::sync::Mutex::default() })
    }

    pub(super) fn address(&self) -> &ConnectionAddr {
        self.client.get_connection_info().addr()
    }

    pub(super) async fn connect(&self) -> RedisResult<MultiplexedConnection> {
        // Calls must not queue up behind a lost server, each for the time of an attempt.
        let connection = tokio::time::timeout(2 * TIMEOUT, self.connection.lock()).await;
        let mut connection = connection.map_err(std::io::Error::from)?;
        if let Some(connection) = &*connection {
            return Ok(connection.clone());
        }
        #[cfg(feature = "redis-tls")]
        if let ConnectionAddr::TcpTls { .. } = self.address() {
            // The client panics if the program contains two providers and has installed none. An
            // installed one remains.
            #[expect(deprecated, reason = "the connections between nodes use `ring`, too")]
            let _ = rustls::crypto::ring::default_provider().install_default();
        }
        let config = AsyncConnectionConfig::new()
            .set_connection_timeout(Some(TIMEOUT))
            .set_response_timeout(Some(TIMEOUT));
        let mut new = self.client.get_multiplexed_async_connection_with_config(&config).await?;
        if let Some(policy) = eviction_policy(&mut new).await {
            tracing::warn!(
                server = %self.address(),
                policy,
                "Redis may evict whole remote maps; set `maxmemory-policy noeviction`"
            );
        }
        *connection = Some(new.clone());
        Ok(new)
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

/// Returns the policy of a server that evicts keys without an expiry. The user may lack the right to
/// ask for it.
async fn eviction_policy(connection: &mut MultiplexedConnection) -> Option<String> {
    let memory: InfoDict = redis::cmd("INFO").arg("memory").query_async(connection).await.ok()?;
    let policy: String = memory.get("maxmemory_policy")?;
    (policy.starts_with("allkeys") && memory.get::<u64>("maxmemory")? > 0).then_some(policy)
}
