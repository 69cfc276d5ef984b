//! Remote maps in Redis. Each map has two hashes: one with its entries, and one with its fence row.
//!
//! `url.rs` reads the settings, and `servers.rs` has the connections. Redis runs `execute.lua` for changes, and `read.lua` for reads.

mod servers;
mod url;

use std::{fmt, io};

use hamok::codecs::Bytes;
use hamok::operating::{GroupId, Index, Term};
use hamok::stores::{
    RemoteAction, RemoteAnswer, RemoteCall, RemoteOperation, RemoteOutcome, RemoteQuery,
    RemoteRefusal, RemoteResult, StoreError,
};
use redis::aio::MultiplexedConnection;
use redis::{
    ErrorKind, RedisError, RedisResult, Script, ScriptInvocation, Value, from_redis_value,
};

use self::servers::{Server, Servers};
use super::change::Change;
use super::password::PasswordSource;
use super::store::RemoteStore;

/// Keeps the entries of remote maps in a Redis server or a Redis Cluster.
///
/// The server must not lose acknowledged writes: configure `appendonly yes`, `appendfsync always`
/// and `maxmemory-policy noeviction`. A failover can lose writes nevertheless; the
/// [manual](hamok::manual::remote_maps) explains how to continue. Do not connect to a replica outside
/// a Redis Cluster. All nodes that may lead or read must use the same server or cluster.
///
/// The map `users` consists of the hashes `hamok:{users}:entries` and `hamok:{users}:row`, unless you set another
/// [prefix](Self::key_prefix). A connection is replaced if a response takes more than 5 seconds.
///
/// # TLS
///
/// Enable the feature `redis-tls`, and use `rediss://`. The store trusts the certificates of the system, or those in the
/// file that `SSL_CERT_FILE` names. It reads them for each new connection, so you can replace them while the server runs.
/// It sends no client certificate.
///
/// # Redis Cluster
///
/// Use a host name that leads to several servers of the cluster. After each failure, the store asks the next of them which
/// server has the map. A map is on one server, and calls may wait while its slot is moved. The name of a map must not
/// be empty or begin with `}`, since its keys would then have different slots. With TLS, each server needs a certificate for the host of the URL, or for the host to which the cluster
/// redirects.
///
/// # Errors of the server
///
/// A change fails with [`Failure::Store`](hamok::Failure::Store), and never takes effect, if it adds data to a server at
/// `maxmemory`, or if the key of the entries is not a hash. After any other error, the change waits and is repeated.
/// Examples are a failed login, a missing right, a read-only replica and a full disk. The store reports these errors
/// without passwords, and without the keys and values of a map.
pub struct RedisStore {
    key_prefix: String,
    servers: Servers,
    execute: Script,
    read: Script,
    /// Whether the client may have taken a part of the password for the address of the server.
    hides_address: bool,
}

// A panic can at most leave a connection unusable, which is then replaced.
impl std::panic::UnwindSafe for RedisStore {}

/// The servers of a cluster may redirect to each other until they agree.
const MAX_REDIRECTIONS: usize = 4;
/// The maximum size of a page. Redis serves no other client while it reads one.
const MAX_PAGE: u64 = 10_000;

const LOST_ENTRIES: &str = "Redis has lost all entries of the map; set `maxmemory-policy noeviction`, and call \
    `RemoteMap::adopt` to continue without them";

impl RedisStore {
    /// Creates a store that connects to a server, such as `redis://127.0.0.1:6379`, when it is
    /// needed.
    ///
    /// # Errors
    /// If the URL is not valid, or begins with `rediss://` without the feature `redis-tls`. With
    /// `rediss://`, also if only a part of the file in `SSL_CERT_FILE` can be used, or if the URL ends with `#insecure`
    /// without the feature `tls-rustls-insecure` of the crate `redis`.
    pub fn new(url: &str) -> Result<Self, RedisError> {
        let client = url::parse(url)?;
        let execute = Script::new(include_str!("execute.lua"));
        let read = Script::new(include_str!("read.lua"));
        let hides_address = url::has_secret_address(url, &client);
        let servers = Servers::new(client);
        Ok(Self { key_prefix: "hamok:".into(), servers, execute, read, hides_address })
    }

    /// Calls `get` for the password of each new connection, in place of the password in the URL. Use it for a password
    /// that expires, such as a token of IAM or Entra ID. An open connection stays open until the server closes it or
    /// refuses a call.
    ///
    /// The future runs in the [runtime of the stores](RemoteStore), so it must not block. If it fails, or takes more than
    /// 10 seconds, the store is unavailable, and calls `get` again for its next attempt. The error is logged.
    #[must_use]
    pub fn password_from<F>(mut self, get: impl Fn() -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = io::Result<String>> + Send + 'static,
    {
        self.servers.password = Some(PasswordSource::new(get));
        self
    }

    /// Sets the text with which all keys in Redis begin. The default is `hamok:`.
    ///
    /// With `game:`, the map `users` consists of `game:{users}:entries` and `game:{users}:row`. This ACL then suffices:
    ///
    /// ```text
    /// ~game:* +evalsha +script|load +type +unlink +hget +hmget +hlen +hscan +hset +hdel
    /// ```
    ///
    /// Add `+select` for another database than 0, and `+info` for the warnings of an eviction policy and of `appendonly no`.
    ///
    /// All nodes must use the same prefix. To change it, stop them, and rename both keys of each map. In a Redis Cluster,
    /// use a prefix without braces, since those select the slot.
    #[must_use]
    pub fn key_prefix(mut self, prefix: impl Into<String>) -> Self {
        self.key_prefix = prefix.into();
        self
    }

    fn log_failure(&self, map: &str, server: &Server, error: &str) {
        let hidden = "(not shown; check the URL, and percent-encode its password)";
        let address = if self.hides_address { hidden.into() } else { server.address().to_string() };
        tracing::warn!(map, server = %address, %error, "Redis did not execute a call");
    }

    /// Prepares a call of a script on the two keys of a map.
    fn invocation<'a>(&self, script: &'a Script, map: &str) -> ScriptInvocation<'a> {
        let mut invocation = script.prepare_invoke();
        for part in ["entries", "row"] {
            invocation.key(format!("{}{{{map}}}:{part}", self.key_prefix));
        }
        invocation
    }

    async fn try_perform(&self, server: &Server, call: &RemoteCall) -> RedisResult<RemoteResult> {
        let mut connection = self.servers.connect(server).await?;
        if let RemoteAction::Read(query) = call.action() {
            return read(self.invocation(&self.read, call.map()), &mut connection, query).await;
        }
        match Change::of(call.action()) {
            Some(change) => self.execute(&mut connection, call.map(), &change).await,
            None => Ok(RemoteResult::Unanswered), // From a later version of the library.
        }
    }

    async fn execute(
        &self,
        connection: &mut MultiplexedConnection,
        map: &str,
        change: &Change<'_>,
    ) -> RedisResult<RemoteResult> {
        let fence = change.fence;
        let mut script = self.invocation(&self.execute, map);
        for number in [fence.group.get(), fence.term.get(), fence.previous.get()] {
            script.arg(format!("{number:020}"));
        }
        script.arg(u8::from(fence.adopt)).arg(change.budget);
        for (index, operation) in &change.operations {
            let Some((name, arguments)) = encode(operation) else {
                return Ok(RemoteResult::Unanswered);
            };
            script.arg(format!("{:020}", index.get())).arg(name).arg(arguments.len());
            for argument in arguments {
                script.arg(&**argument);
            }
        }

        let (verdict, detail): (String, Value) = script.invoke_async(connection).await?;
        if verdict == "completed" {
            return Ok(RemoteResult::Completed(change.outcome(outcomes(change, detail)?)));
        }
        let detail: String = from_redis_value(detail)?;
        let number: u64 = detail.parse().unwrap_or_default();
        Ok(match &*verdict {
            "stale term" => RemoteResult::Refused(RemoteRefusal::StaleTerm {
                highest: Term::try_from(number).unwrap_or(Term::MAX),
            }),
            "other group" => {
                RemoteResult::Refused(RemoteRefusal::OtherGroup { group: GroupId::new(number) })
            }
            "out of order" => RemoteResult::Refused(RemoteRefusal::OutOfOrder {
                last: Index::try_from(number).unwrap_or(Index::MAX),
            }),
            _ => RemoteResult::Unanswered,
        })
    }
}

/// Does not show the URL, which may contain a password.
impl fmt::Debug for RedisStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RedisStore").finish_non_exhaustive()
    }
}

impl RemoteStore for RedisStore {
    /// An error contains no password, key or value.
    async fn perform(&self, call: &RemoteCall) -> RemoteResult {
        let (map, mut redirections) = (call.map(), 0);
        loop {
            let server = self.servers.of(map);
            let error = match self.try_perform(&server, call).await {
                Ok(result) => return result,
                Err(error) => error,
            };
            if redirections == MAX_REDIRECTIONS || !self.servers.follow(map, &server, &error) {
                let error = describe(&error);
                self.log_failure(map, &server, &error);
                self.servers.on_failure(map, &server);
                return RemoteResult::Unavailable(error.into());
            }
            redirections += 1;
        }
    }

    fn executes_batches(&self) -> bool {
        true
    }
}

/// Returns a text for operators.
fn describe(error: &RedisError) -> String {
    // The client quotes such a response, with its keys and values.
    if matches!(error.kind(), ErrorKind::Parse | ErrorKind::UnexpectedReturnType) {
        return "the response has an unexpected form; check that the URL leads to Redis, and that no \
            other program changes the row of the map".into();
    }

    // A server quotes the arguments of an unknown command. Those of `HELLO` contain the password.
    let text = error.to_string();
    let text = text.split_once(", with args").map_or(&*text, |(start, _)| start);

    // For the client, a server with too many connections refuses the login, too.
    let advice = if error.kind() == ErrorKind::AuthenticationFailed {
        "; authentication failed, so check the user and the password, and then whether the server is at `maxclients`"
    } else if error.is_connection_dropped() && !error.is_connection_refusal() && !error.is_timeout()
    {
        "; if this repeats, check `maxclients`, `proto-max-bulk-len`, and whether the server requires TLS"
    } else if error.code() == Some("NOPERM") {
        "; the reference of `RedisStore::key_prefix` has the rules for an ACL"
    } else {
        ""
    };
    format!("{text}{advice}")
}

/// The name of an operation in the script, and its arguments.
fn encode(operation: &RemoteOperation) -> Option<(&'static str, Vec<&Bytes>)> {
    Some(match operation {
        RemoteOperation::Set(entries) => ("set", pairs(entries)),
        RemoteOperation::Insert(entries) => ("insert", pairs(entries)),
        RemoteOperation::UpdateIf { key, value, expected } => {
            ("update_if", vec![key, value, expected])
        }
        RemoteOperation::Remove(keys) => ("remove", keys.iter().collect()),
        RemoteOperation::RemoveIf { key, expected } => ("remove_if", vec![key, expected]),
        RemoteOperation::Delete(keys) => ("delete", keys.iter().collect()),
        RemoteOperation::Clear => ("clear", vec![]),
        RemoteOperation::Adopt => ("adopt", vec![]),
        _ => return None, // From a later version of the library.
    })
}

fn pairs(entries: &[(Bytes, Bytes)]) -> Vec<&Bytes> {
    entries.iter().flat_map(|(key, value)| [key, value]).collect()
}

/// Reads the outcomes of the first operations. Those of an earlier, longer batch are left for the next call.
fn outcomes(change: &Change<'_>, detail: Value) -> RedisResult<Vec<RemoteOutcome>> {
    let stored: Vec<Value> = from_redis_value(detail)?;
    let mut outcomes = Vec::new();
    for (stored, (index, operation)) in stored.into_iter().zip(&change.operations) {
        let [stored_index, ended]: [Value; 2] = from_redis_value(stored)?;
        if from_redis_value::<u64>(stored_index)? != index.get() {
            break;
        }

        let [kind, detail]: [Value; 2] = from_redis_value(ended)?;
        outcomes.push(match &*from_redis_value::<String>(kind)? {
            "done" => RemoteOutcome::Done(answer(operation, detail)?),
            _ => RemoteOutcome::Failed(StoreError::new(&from_redis_value::<String>(detail)?)),
        });
    }
    Ok(outcomes)
}

fn answer(operation: &RemoteOperation, detail: Value) -> RedisResult<RemoteAnswer> {
    Ok(match operation {
        RemoteOperation::Set(_) | RemoteOperation::Insert(_) | RemoteOperation::Remove(_) => {
            RemoteAnswer::Values(values(detail)?)
        }
        RemoteOperation::Clear => {
            let [count]: [u64; 1] = from_redis_value(detail)?;
            RemoteAnswer::Count(count)
        }
        RemoteOperation::Adopt => RemoteAnswer::Nothing,
        RemoteOperation::UpdateIf { .. }
        | RemoteOperation::RemoveIf { .. }
        | RemoteOperation::Delete(_)
        | _ => RemoteAnswer::Flags(from_redis_value(detail)?),
    })
}

fn values(detail: Value) -> RedisResult<Vec<Option<Bytes>>> {
    let values: Vec<Option<Vec<u8>>> = from_redis_value(detail)?;
    Ok(values.into_iter().map(|value| value.map(Bytes::from)).collect())
}

/// Reads the fence row and the requested entries at one moment.
async fn read(
    mut script: ScriptInvocation<'_>,
    connection: &mut MultiplexedConnection,
    query: &RemoteQuery,
) -> RedisResult<RemoteResult> {
    match query {
        RemoteQuery::Get(keys) => {
            keys.iter().fold(script.arg("HGET"), |script, key| script.arg(&**key))
        }
        RemoteQuery::Len => script.arg("HLEN"),
        RemoteQuery::Keys { cursor, limit } | RemoteQuery::Entries { cursor, limit } => {
            let from = cursor.as_ref().map_or(b"0".as_slice(), |cursor| cursor);
            script.arg("HSCAN").arg(from).arg("COUNT").arg((*limit).clamp(1, MAX_PAGE))
        }
        _ => return Ok(RemoteResult::Unanswered), // From a later version of the library.
    };
    let mut detail: Vec<Value> = script.invoke_async(connection).await?;
    if detail.is_empty() {
        return Ok(RemoteResult::Unavailable(StoreError::new(LOST_ENTRIES)));
    }

    let (group, last): (Option<u64>, Option<u64>) = from_redis_value(detail.remove(0))?;
    let row = group
        .zip(last)
        .map(|(group, last)| (GroupId::new(group), Index::try_from(last).unwrap_or(Index::MAX)));
    let answer = match query {
        RemoteQuery::Get(_) => RemoteAnswer::Values(values(Value::Array(detail))?),
        RemoteQuery::Len => RemoteAnswer::Count(from_redis_value(detail.remove(0))?),
        RemoteQuery::Keys { .. } | RemoteQuery::Entries { .. } | _ => {
            page(query, detail.remove(0))?
        }
    };
    Ok(RemoteResult::Read { row, outcome: RemoteOutcome::Done(answer) })
}

/// Redis returns the next cursor, or 0 at the end, and alternating keys and values.
fn page(query: &RemoteQuery, detail: Value) -> RedisResult<RemoteAnswer> {
    let [next, found]: [Value; 2] = from_redis_value(detail)?;
    let next: Vec<u8> = from_redis_value(next)?;
    let next = (next != b"0").then(|| next.into());
    let found: Vec<(Vec<u8>, Vec<u8>)> = from_redis_value(found)?;
    let found = found.into_iter().map(|(key, value)| (Bytes::from(key), Bytes::from(value)));
    if let RemoteQuery::Keys { .. } = query {
        return Ok(RemoteAnswer::Keys { keys: found.map(|(key, _)| key).collect(), next });
    }
    Ok(RemoteAnswer::Entries { entries: found.collect(), next })
}
