//! Remote maps in PostgreSQL. One table contains the entries of all maps, another one their fence
//! rows.
//!
//! `url.rs` reads the settings into `options.rs`, and `refusal.rs` has their error. `security.rs` decides on TLS.
//! `connector.rs` opens connections to the addresses of `hosts.rs`, with `tls.rs`, `verifier.rs`, `version_1.rs` and
//! `warnings.rs`. `idle.rs` keeps connections between calls. `connection.rs` limits the time of each response, and
//! `time_limits.rs` raises that limit.
//! `entries.rs` reads and changes the entries. `error.rs` decides whether a call fails or waits.

mod connection;
mod connector;
mod entries;
mod error;
mod hosts;
mod idle;
mod options;
mod refusal;
mod security;
mod time_limits;
#[cfg(feature = "postgres-tls")]
mod tls;
mod url;
#[cfg(feature = "postgres-tls")]
mod verifier;
#[cfg(feature = "postgres-tls")]
mod version_1;
#[cfg(feature = "postgres-tls")]
mod warnings;

use std::time::Duration;
use std::{fmt, io};

use hamok::operating::{GroupId, Index, Term};
use hamok::stores::{
    RemoteAction, RemoteAnswer, RemoteCall, RemoteOperation, RemoteOutcome, RemoteQuery,
    RemoteResult, RemoteRow, RemoteVerdict, StoreError,
};
use tokio::sync::Semaphore;
use tokio::time::timeout;
use tokio_postgres::Row;

use self::connection::Parameter::{Bigint, Bytea};
use self::connection::{Connection, TIMEOUT};
use self::connector::Connector;
use self::entries::{Attempt, Entries};
use self::error::Error;
use self::idle::IdleConnections;
pub use self::refusal::PostgresUrlError;
use self::time_limits::TimeLimits;
use super::change::Change;
use super::password::PasswordSource;
use super::store::RemoteStore;

/// Keeps the entries of remote maps in a PostgreSQL database.
///
/// The server must not lose committed transactions: leave `fsync` and `synchronous_commit` on. Do
/// not connect to a replica. All nodes that may lead or read must use the same database. A compatible server must have
/// `SET CONSTRAINTS`, which [CockroachDB lacks](https://github.com/cockroachdb/cockroach/issues/174629). Otherwise each change waits.
///
/// The store creates the tables `hamok_entries` and `hamok_rows` if they do not exist. The
/// [manual](hamok::manual::remote_maps) explains rights and failover.
///
/// # The URL
///
/// A URL means [what it means to libpq](https://www.postgresql.org/docs/current/libpq-connect.html), or [`new`](Self::new) refuses
/// it. Variables such as `PGSSLMODE` and `PGHOST` set the options that the URL lacks. The store reads no file with passwords; use
/// [`password_from`](Self::password_from) for that. It also has safer defaults for TLS and for timeouts.
///
/// # TLS
///
/// **Without `sslmode`, a connection to another machine has `verify-full`.** That needs the feature `postgres-tls`. If all hosts
/// are `localhost`, loopback addresses or Unix sockets, the default is `prefer`.
///
/// | `sslmode` | uses TLS | checks the CA | checks the host name |
/// |---|---|---|---|
/// | `disable` | no | no | no |
/// | `allow` | if the server refuses a connection without it | no | no |
/// | `prefer` | unless that fails | no | no |
/// | `require` | yes | with `sslrootcert` | no |
/// | `verify-ca` | yes | yes | no |
/// | `verify-full` | yes | yes | yes |
///
/// - `sslrootcert` is a PEM file with CAs, or with the certificate of the server. It turns `allow` and `prefer` into `require`,
///   so a server with another certificate gets no unencrypted connection. Unlike libpq, the store lets each certificate in that file
///   sign others, even one with `CA:FALSE`.
/// - `sslrootcert=system` trusts the CAs of the system, or those in `SSL_CERT_FILE`. It implies `verify-full`. Those CAs also
///   apply if there is neither an `sslmode` nor a file.
/// - `sslcert` and `sslkey` are PEM files with a client certificate and its unencrypted key.
/// - From `require` on, the default files are `root.crt`, `postgresql.crt` and `postgresql.key`, if they exist in `~/.postgresql`.
///   On Windows, that folder is `%APPDATA%\postgresql`.
/// - `channel_binding=require` needs TLS, and a login with SCRAM. The default is `prefer`.
/// - A Unix socket has no TLS, whatever `sslmode` is.
///
/// Each new connection reads the files again, so you can renew them while the server runs. If they cannot be used then,
/// the store logs a warning, and keeps their former contents. In `new`, a named file must be usable.
///
/// The store supports no revocation list. The host name must be in the
/// `subjectAltName` of the certificate. So a server's certificate of X.509 version 1 fails `verify-full`. For the check of
/// the CA, the direct issuer of such a certificate must be in `sslrootcert`, and have no name constraints. The dates of a
/// root certificate are not checked. Keys on the curve P-521 do not work, nor does channel binding with a signature of
/// RSA-PSS.
///
/// # Hosts
///
/// Each new connection tries the hosts of the URL in their order, unless it has `load_balance_hosts=random`. Each address
/// of a host has `connect_timeout` seconds for the login: 8 by default, and no limit with 0. To follow a failover, name all
/// servers, and set `target_session_attrs` to `primary` or `read-write`.
///
/// A parameter `host` cannot follow another host. So for a Unix socket, write `postgres://game@/game?host=/cloudsql/instance`.
///
/// `keepalives_idle`, `keepalives_interval` and `tcp_user_timeout` are 5 seconds by default. The last one is in milliseconds.
///
/// # Connections
///
/// Each node opens [up to 8 connections](Self::max_connections), and [closes idle ones](Self::idle_timeout). They may
/// lead through PgBouncer, in the pool modes `session` and `transaction` and without further settings. Leave `options` out
/// of the URL then, because PgBouncer refuses them by default.
///
/// A connection is replaced if a response takes more than 5 seconds. A change is then repeated with four times the time
/// limit, up to a day. So a slow change, such as `clear` on a large map, completes in the end. The limit for reads does
/// not grow. [`give_up`](hamok::RemoteMap::give_up) waits until a running statement has reached its limit; to end that
/// earlier, use `pg_cancel_backend`.
///
/// # Errors of the database
///
/// A change fails with [`Failure::Store`](hamok::Failure::Store), and never takes effect, in these cases:
///
/// - It violates a constraint or a row security policy. A deferred constraint is checked before the outcome is stored.
/// - A trigger raises an error, or skips the insertion of a row.
/// - Its key is too long, or `hamok_entries` cannot grow.
///
/// The caller gets the whole message of the server, which may quote the row.
///
/// After any other error, the change waits and is repeated. Examples are a failed login, a missing `GRANT`, a read-only
/// server, a lock and a deadlock. To make a change wait, a trigger raises a code of the class 08, 25, 40, 55 or 57. The
/// store reports these errors without passwords, keys and values, and therefore without the message of a trigger.
pub struct PostgresStore {
    connector: Connector,
    idle: IdleConnections,
    time_limits: TimeLimits,
    /// Limits the number of connections.
    permits: Semaphore,
}

// The settings for TLS are only replaced as a whole, so a panic cannot damage them.
impl std::panic::UnwindSafe for PostgresStore {}
impl std::panic::RefUnwindSafe for PostgresStore {}

const TABLES: &str = "
    SELECT pg_advisory_xact_lock(7215391023); -- one at a time, even if all nodes start at once
    CREATE TABLE IF NOT EXISTS hamok_entries
        (map bytea, key bytea, value bytea NOT NULL, PRIMARY KEY (map, key));
    CREATE TABLE IF NOT EXISTS hamok_rows
        (map bytea PRIMARY KEY, \"group\" bigint, term bigint, last bigint, outcome bytea);";
/// The tables in the first schema of the search path, where they would be created.
const OWN_TABLES: &str = "SELECT 1 FROM pg_catalog.pg_tables
    WHERE schemaname = current_schema() AND tablename IN ('hamok_entries', 'hamok_rows')";
const ROW_ADDRESSES: &str = "SELECT 1 FROM pg_catalog.pg_attribute
    WHERE attrelid = to_regclass('hamok_entries') AND attname = 'ctid'";
const MAX_CONNECTIONS: usize = 8;
const LAST_IDLE_TIMEOUT: Duration = Duration::from_secs(60);
const SPARE_IDLE_TIMEOUT: Duration = Duration::from_secs(2);
/// The time for which a call waits until another one frees a connection.
const BUSY_TIMEOUT: Duration = Duration::from_secs(30);
/// The number of attempts to insert a row that neither appears nor exists.
const MAX_COLLISIONS: usize = 16;
/// Each of these has a subtransaction. With more than 64 of them, a transaction slows all others down.
const MAX_SINGLE_OPERATIONS: usize = 60;

impl PostgresStore {
    /// Creates a store that connects to a database, such as
    /// `postgres://user@127.0.0.1:5432/database` or `host=127.0.0.1 user=ada`, when it is needed.
    ///
    /// # Errors
    /// If the URL or a variable is not valid or not supported, if a file for [TLS](Self#tls) cannot be used, or if the
    /// connections need TLS without the feature `postgres-tls`.
    pub fn new(url: &str) -> Result<Self, PostgresUrlError> {
        let mut options = url::parse(url)?;
        options.add_variables(|name| std::env::var_os(name))?;
        Ok(Self {
            connector: Connector::new(options)?,
            idle: IdleConnections::new(LAST_IDLE_TIMEOUT, SPARE_IDLE_TIMEOUT),
            time_limits: TimeLimits::default(),
            permits: Semaphore::new(MAX_CONNECTIONS),
        })
    }

    /// Calls `get` for the password of each new connection, in place of the password in the URL. Use it for a password
    /// that expires, such as a token of RDS IAM. Open connections stay open.
    ///
    /// The future runs in the [runtime of the stores](RemoteStore), so it must not block. If it fails, or takes more than
    /// 10 seconds, the store is unavailable, and calls `get` again for its next attempt. The error is logged.
    ///
    /// ```
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// let store = hamok_tokio::PostgresStore::new("postgres://game@localhost/game")?.password_from(|| async {
    ///     let text = tokio::task::spawn_blocking(|| std::fs::read_to_string("/run/secrets/db")).await??;
    ///     Ok(text.trim_end().to_owned())
    /// });
    /// # Ok(()) }
    /// ```
    #[must_use]
    pub fn password_from<F>(mut self, get: impl Fn() -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = io::Result<String>> + Send + 'static,
    {
        self.connector.password = Some(PasswordSource::new(get));
        self
    }

    /// Sets how many connections this store opens at most. The default is 8. Further calls wait for a connection.
    ///
    /// Every member connects for its reads. Divide the limit of the database by the number of members, such as 20 by 5.
    /// With more, members that read without a pause can leave the leader no connection for changes.
    ///
    /// # Panics
    /// If `count` is 0.
    #[must_use]
    pub fn max_connections(mut self, count: usize) -> Self {
        assert!(count > 0, "`max_connections` must be at least 1");
        self.permits = Semaphore::new(count.min(Semaphore::MAX_PERMITS));
        self
    }

    /// Sets the time after which every unused connection is closed. This may happen up to 250 ms later.
    ///
    /// By default, one unused connection stays open for 60 seconds, and all others for 2 seconds. `Duration::MAX` keeps
    /// all of them open.
    #[must_use]
    pub fn idle_timeout(mut self, timeout: Duration) -> Self {
        self.idle = IdleConnections::new(timeout, timeout);
        self
    }

    async fn try_perform(&self, call: &RemoteCall) -> Result<RemoteResult, Error> {
        let permit = timeout(BUSY_TIMEOUT, self.permits.acquire()).await;
        let _permit = permit.map_err(|_| Error::Busy(BUSY_TIMEOUT))?;

        if let RemoteAction::Read(query) = call.action() {
            let mut connection = self.connect().await?;
            let result = read(&mut connection, call.map().as_bytes(), query).await;
            self.release(connection, &result);
            return result;
        }
        let Some(mut change) = Change::of(call.action()) else {
            return Ok(RemoteResult::Unanswered); // From a later version of the library.
        };
        match self.change(call.map(), &change).await {
            // A full disk may have room for the outcome of one operation, but not for those of a batch.
            Err(error) if change.operations.len() > 1 && error.rejection().is_some() => {
                change.operations.truncate(1);
                self.change(call.map(), &change).await
            }
            result => result,
        }
    }

    async fn change(&self, map: &str, change: &Change<'_>) -> Result<RemoteResult, Error> {
        let mut connection = self.connect().await?;
        let limit = self.time_limits.take(map);
        let begun = tokio::time::Instant::now();
        let result = execute(&mut connection, map.as_bytes(), change, limit).await;
        // The server may reach the limit first, and then just close the connection.
        if matches!(result, Err(Error::TimedOut(_))) || result.is_err() && begun.elapsed() >= limit
        {
            self.time_limits.on_timeout(map, limit);
        }
        self.release(connection, &result);
        result
    }

    async fn connect(&self) -> Result<Connection, Error> {
        if let Some(connection) = self.idle.take() {
            return Ok(connection);
        }

        // The state of a handshake would enlarge the future of every call.
        let mut connection = Box::pin(self.connector.open()).await?;
        // `IF NOT EXISTS` needs the right to create tables even if they exist.
        if connection.query(OWN_TABLES, &[]).await?.len() < 2 {
            create_tables(&mut connection).await?;
        }
        connection.has_row_addresses = !connection.query(ROW_ADDRESSES, &[]).await?.is_empty();
        Ok(connection)
    }

    /// Keeps a connection unless it has failed. After a failover, a new one may lead to the new primary.
    fn release(&self, connection: Connection, result: &Result<RemoteResult, Error>) {
        match result {
            Ok(_) => self.idle.put(connection),
            // The other connections take the same path, so each might take as long to fail.
            Err(Error::TimedOut(_)) => self.idle.clear(),
            Err(_) => {}
        }
    }
}

/// Does not show the URL, which may contain a password.
impl fmt::Debug for PostgresStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PostgresStore").finish_non_exhaustive()
    }
}

impl RemoteStore for PostgresStore {
    /// An error contains no password, key or value.
    async fn perform(&self, call: &RemoteCall) -> RemoteResult {
        self.try_perform(call).await.unwrap_or_else(|error| {
            let error = error.describe(&self.connector.settings);
            tracing::warn!(map = call.map(), %error, "PostgreSQL did not execute a call");
            RemoteResult::Unavailable(error.into())
        })
    }

    fn executes_batches(&self) -> bool {
        true
    }
}

/// Creates the tables. Without the right to do so, those in a later schema of the search path suffice.
async fn create_tables(connection: &mut Connection) -> Result<(), Error> {
    let must_use_others = "SELECT 1 WHERE NOT has_schema_privilege(current_schema(), 'CREATE')
        AND to_regclass('hamok_entries') IS NOT NULL AND to_regclass('hamok_rows') IS NOT NULL";
    if connection.query(must_use_others, &[]).await?.is_empty() {
        connection.begin("BEGIN", TIMEOUT).await?;
        connection.run(TABLES).await.map_err(|error| Error::NoTables(error.into()))?;
        connection.run("COMMIT").await?;
    }
    Ok(())
}

/// Executes operations in one transaction. `limit` is the time for each statement.
async fn execute(
    connection: &mut Connection,
    map: &[u8],
    change: &Change<'_>,
    limit: Duration,
) -> Result<RemoteResult, Error> {
    let fence = change.fence;
    connection.begin("START TRANSACTION", limit).await?;
    // Only an existing row can be locked.
    let insert = "INSERT INTO hamok_rows (map) VALUES ($1) ON CONFLICT DO NOTHING";
    connection.execute(insert, &[Bytea(map)]).await?;
    let locked = "SELECT \"group\", term, last, outcome FROM hamok_rows WHERE map = $1 FOR UPDATE";
    let row = connection.query(locked, &[Bytea(map)]).await?.first().map(row).transpose()?;
    let result = match row.map(|row| fence.judge(row.as_ref())) {
        Some(RemoteVerdict::Refuse(reason)) => RemoteResult::Refused(reason),
        Some(RemoteVerdict::Repeat(outcome)) => RemoteResult::Completed(outcome),
        Some(RemoteVerdict::Execute) => {
            let outcomes = run_all(&Entries { connection, map }, change).await?;
            RemoteResult::Completed(change.outcome(outcomes))
        }
        None => RemoteResult::Unanswered, // Another program has just deleted the row.
    };
    let RemoteResult::Completed(outcome) = result else {
        connection.run("ROLLBACK").await?;
        return Ok(result);
    };
    let RemoteRow { group, term, last, outcome } = fence.row(outcome);
    let update = "UPDATE hamok_rows SET \"group\" = $2, term = $3, last = $4, outcome = $5
        WHERE map = $1";
    let [group, term, last] =
        [group.get(), term.get(), last.get()].map(|number| Bigint(number.cast_signed()));
    connection.execute(update, &[Bytea(map), group, term, last, Bytea(&outcome.encode())]).await?;
    connection.run("COMMIT").await?;
    Ok(RemoteResult::Completed(outcome))
}

/// The fence row. None if it was just inserted.
fn row(row: &Row) -> Result<Option<RemoteRow>, Error> {
    let Some(group) = row.try_get::<_, Option<i64>>("group")? else { return Ok(None) };
    let number = |column| row.try_get::<_, i64>(column).map(i64::cast_unsigned);
    // The operation was executed, even if this version cannot read its outcome.
    let unknown = RemoteOutcome::Done(RemoteAnswer::TooLarge { bytes: 0 });
    Ok(Some(RemoteRow {
        group: GroupId::new(group.cast_unsigned()),
        term: Term::try_from(number("term")?).unwrap_or(Term::MAX),
        last: Index::try_from(number("last")?).unwrap_or(Index::MAX),
        outcome: RemoteOutcome::decode(row.try_get("outcome")?).unwrap_or(unknown),
    }))
}

/// Runs the first operations of a change, and returns their outcomes.
async fn run_all(entries: &Entries<'_>, change: &Change<'_>) -> Result<Vec<RemoteOutcome>, Error> {
    if change.operations.len() > 1
        && let Ok(answers) = run(entries, &change.operations, change.budget).await?
    {
        return Ok(answers.into_iter().map(RemoteOutcome::Done).collect());
    }

    // Each operation runs by itself, so that only those fail that cause an error.
    let (mut outcomes, mut bytes) = (Vec::new(), 0);
    for operation in change.operations.chunks(1).take(MAX_SINGLE_OPERATIONS) {
        match run(entries, operation, change.budget).await? {
            Ok(mut answers) => {
                bytes += answers[0].size();
                outcomes.push(RemoteOutcome::Done(answers.swap_remove(0)));
            }
            Err(error) => outcomes.push(RemoteOutcome::Failed(error)),
        }
        if bytes >= change.budget {
            break;
        }
    }
    Ok(outcomes)
}

/// Runs operations together. A permanent error of the database leaves the entries unchanged.
async fn run(
    entries: &Entries<'_>,
    operations: &[(Index, &RemoteOperation)],
    budget: u64,
) -> Result<Result<Vec<RemoteAnswer>, StoreError>, Error> {
    let connection = entries.connection;
    connection.run("SAVEPOINT operation").await?;
    let reason = match change_entries(entries, operations, budget).await {
        Ok(Some(answers)) => return Ok(Ok(answers)),
        Ok(None) => {
            StoreError::new("a trigger or a policy on `hamok_entries` skips or hides the row")
        }
        Err(error) => error.rejection().ok_or(error)?,
    };
    connection.run("ROLLBACK TO operation; RELEASE operation").await?;
    Ok(Err(reason))
}

/// Changes the entries and releases the savepoint. Returns `None` if a row can be neither found nor inserted.
async fn change_entries(
    entries: &Entries<'_>,
    operations: &[(Index, &RemoteOperation)],
    budget: u64,
) -> Result<Option<Vec<RemoteAnswer>>, Error> {
    let (mut collisions, mut most_existing) = (0, 0);
    while collisions < MAX_COLLISIONS {
        match entries.change(operations, budget).await? {
            Attempt::Done(answers) => {
                // At the commit, a deferred constraint would also undo the record of the failure.
                entries.connection.run("SET CONSTRAINTS ALL IMMEDIATE; RELEASE operation").await?;
                return Ok(Some(answers));
            }
            // Another program inserts the same keys. This happens at most once for each key.
            Attempt::Collided { existing } if existing > most_existing => most_existing = existing,
            Attempt::Collided { .. } => collisions += 1,
        }
        entries.connection.run("ROLLBACK TO operation").await?;
    }
    Ok(None)
}

/// Reads the fence row and the requested entries in one transaction.
async fn read(
    connection: &mut Connection,
    map: &[u8],
    query: &RemoteQuery,
) -> Result<RemoteResult, Error> {
    let mut start = "START TRANSACTION ISOLATION LEVEL REPEATABLE READ, READ ONLY".to_owned();
    if let RemoteQuery::Keys { .. } | RemoteQuery::Entries { .. } = query {
        // Without statistics, PostgreSQL would read and sort the rest of the map for each page.
        start.push_str("; SET LOCAL enable_sort = off");
    }
    connection.begin(&start, TIMEOUT).await?;
    let row = "SELECT \"group\", last FROM hamok_rows WHERE map = $1 AND last IS NOT NULL";
    let row = connection.query(row, &[Bytea(map)]).await?.first().map(|row| {
        let [group, last] = [0, 1].map(|at| row.get::<_, i64>(at).cast_unsigned());
        (GroupId::new(group), Index::try_from(last).unwrap_or(Index::MAX))
    });
    let answer = Entries { connection, map }.read(query).await?;
    connection.run("ROLLBACK").await?;
    Ok(match answer {
        Some(answer) => RemoteResult::Read { row, outcome: RemoteOutcome::Done(answer) },
        None => RemoteResult::Unanswered,
    })
}
