//! Remote maps in PostgreSQL. One table contains the entries of all maps, another one their fence
//! rows.
//!
//! `connection.rs` limits the time of each response, and `entries.rs` reads and changes the entries.

mod connection;
mod entries;

use std::error::Error as _;
use std::fmt;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use hamok::{
    GroupId, Index, RemoteAction, RemoteAnswer, RemoteCall, RemoteOperation, RemoteOutcome,
    RemoteQuery, RemoteResult, RemoteRow, RemoteVerdict, StoreError, Term,
};
use tokio::sync::Semaphore;
use tokio_postgres::{Config, Row};

use self::connection::Parameter::{Bigint, Bytea};
use self::connection::{Connection, Error, TIMEOUT};
use self::entries::Entries;
use super::change::Change;
use super::store::RemoteStore;

/// Keeps the entries of remote maps in a PostgreSQL database.
///
/// The server must not lose committed transactions: leave `fsync` and `synchronous_commit` on. Do
/// not connect to a replica. All nodes that may lead or read must use the same database.
///
/// The store creates the tables `hamok_entries` and `hamok_rows` if they do not exist. The
/// [manual](hamok::manual::remote_maps) explains rights and failover.
///
/// # Connections
///
/// Each node opens up to 8 connections, which are not encrypted. They may lead through PgBouncer, in the pool modes
/// `session` and `transaction` and without further settings. Leave `options` out of the URL then, because PgBouncer
/// refuses them by default.
///
/// A connection is replaced if a response takes more than 5 seconds. A change is then repeated with four times the time
/// limit. So a slow change, such as `clear` on a large map, completes in the end. The limit for reads does not grow.
pub struct PostgresStore {
    config: Config,
    /// Connections that no call uses.
    idle: Mutex<Vec<Connection>>,
    /// Limits the number of connections.
    permits: Semaphore,
}

const TABLES: &str = "
    SELECT pg_advisory_xact_lock(7215391023); -- one at a time, even if all nodes start at once
    CREATE TABLE IF NOT EXISTS hamok_entries
        (map bytea, key bytea, value bytea NOT NULL, PRIMARY KEY (map, key));
    CREATE TABLE IF NOT EXISTS hamok_rows
        (map bytea PRIMARY KEY, \"group\" bigint, term bigint, last bigint, outcome bytea);";
/// The tables in the first schema of the search path, where they would be created.
const OWN_TABLES: &str = "SELECT 1 FROM pg_catalog.pg_tables
    WHERE schemaname = current_schema() AND tablename IN ('hamok_entries', 'hamok_rows')";
/// After a timeout, the next attempt of an operation has this many times as long.
const LIMIT_GROWTH: u32 = 4;
const MAX_CONNECTIONS: usize = 8;
/// Each of these has a subtransaction. With more than 64 of them, a transaction slows all others down.
const MAX_SINGLE_OPERATIONS: usize = 60;

impl PostgresStore {
    /// Creates a store that connects to a database, such as
    /// `postgres://user@127.0.0.1:5432/database`, when it is needed.
    ///
    /// # Errors
    /// If the URL is not valid. The error contains no part of the URL.
    pub fn new(url: &str) -> Result<Self, tokio_postgres::Error> {
        let mut config: Config = url.parse().map_err(without_quotation)?;
        config.connect_timeout(TIMEOUT).tcp_user_timeout(TIMEOUT);
        config.keepalives_idle(TIMEOUT).keepalives_interval(TIMEOUT);
        Ok(Self { config, idle: Mutex::default(), permits: Semaphore::new(MAX_CONNECTIONS) })
    }

    async fn try_perform(&self, call: &RemoteCall) -> Result<RemoteResult, Error> {
        let _permit = self.permits.acquire().await.expect("the semaphore is never closed");
        let (map, mut limit) = (call.map().as_bytes(), TIMEOUT);
        let mut change = Change::of(call.action());
        loop {
            let mut connection = self.connect().await?;
            let result = match (&change, call.action()) {
                (Some(change), _) => execute(&mut connection, map, change, limit).await,
                (None, RemoteAction::Read(query)) => read(&mut connection, map, query).await,
                (None, _) => Ok(RemoteResult::Unanswered), // From a later version of the library.
            };
            match &result {
                Ok(_) => self.idle().push(connection),
                Err(error @ Error::Failed(_)) => {
                    // A full disk may have room for the outcome of one operation, but not for those of a batch.
                    if let Some(batch) = change.as_mut().filter(|it| it.operations.len() > 1)
                        && final_error(error).is_some()
                    {
                        batch.operations.truncate(1);
                        continue;
                    }
                }
                Err(error @ Error::TimedOut(_)) => {
                    // The other connections take the same path, so each might take as long to fail.
                    self.idle().clear();
                    // With a fixed limit, a slow operation would block its map for ever.
                    if change.is_some() {
                        tracing::warn!(map = call.map(), %error, "connecting to PostgreSQL again");
                        limit = limit.saturating_mul(LIMIT_GROWTH);
                        continue;
                    }
                }
            }
            return result;
        }
    }

    async fn connect(&self) -> Result<Connection, Error> {
        loop {
            let idle = self.idle().pop();
            match idle {
                Some(connection) if connection.is_closed() => {}
                Some(connection) => return Ok(connection),
                None => break,
            }
        }
        let mut connection = Connection::open(&self.config).await?;
        // `IF NOT EXISTS` needs the right to create tables even if they exist.
        if connection.query(OWN_TABLES, &[]).await?.len() < 2 {
            create_tables(&mut connection).await?;
        }
        Ok(connection)
    }

    fn idle(&self) -> MutexGuard<'_, Vec<Connection>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Replaces the errors that quote a URL. After a mistyped scheme, for example, the client reports all up to the
/// first `=` as an unknown option, including the password.
fn without_quotation(error: tokio_postgres::Error) -> tokio_postgres::Error {
    // The client has no constructor for errors, so the advice becomes the name of an unknown option.
    const ADVICE: &str = "postgres://?(not shown, since it may contain a password; begin the URL with \
        postgres://, percent-encode the password, and check the names of the options)=";
    let reason = error.source().map(ToString::to_string).unwrap_or_default();
    let harmless = ["invalid value for option", "unterminated", "unexpected EOF"];
    if harmless.iter().any(|start| reason.starts_with(start)) {
        return error;
    }
    ADVICE.parse::<Config>().expect_err("there is no such option")
}

/// Does not show the URL, which may contain a password.
impl fmt::Debug for PostgresStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PostgresStore").finish_non_exhaustive()
    }
}

impl RemoteStore for PostgresStore {
    async fn perform(&self, call: &RemoteCall) -> RemoteResult {
        self.try_perform(call).await.unwrap_or_else(|error| {
            tracing::warn!(map = call.map(), %error, "PostgreSQL did not execute a call");
            RemoteResult::Unanswered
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
        connection.run(TABLES).await.inspect_err(|error| {
            tracing::warn!(
                %error,
                "cannot create the tables `hamok_entries` and `hamok_rows`; grant `CREATE` on the \
                 schema, or create them as the manual's chapter on remote maps shows"
            );
        })?;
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
    loop {
        match entries.change(operations, budget).await {
            Ok(Some(answers)) => {
                connection.run("RELEASE operation").await?;
                return Ok(Ok(answers));
            }
            Ok(None) => connection.run("ROLLBACK TO operation").await?,
            Err(error) => {
                let reason = final_error(&error).ok_or(error)?;
                connection.run("ROLLBACK TO operation; RELEASE operation").await?;
                return Ok(Err(reason));
            }
        }
    }
}

/// Invalid data (22), a violated constraint (23) and an exceeded limit (54) are permanent errors. A full disk (53100)
/// counts as one, since the deletions that help wait behind this operation.
fn final_error(error: &Error) -> Option<StoreError> {
    let Error::Failed(error) = error else { return None };
    let error = error.as_db_error()?;
    let code = error.code().code();
    let is_final = ["22", "23", "53100", "54"].iter().any(|class| code.starts_with(class));
    is_final.then(|| StoreError::new(&error.to_string()))
}

/// Reads the fence row and the requested entries in one transaction.
async fn read(
    connection: &mut Connection,
    map: &[u8],
    query: &RemoteQuery,
) -> Result<RemoteResult, Error> {
    let snapshot = "START TRANSACTION ISOLATION LEVEL REPEATABLE READ, READ ONLY";
    connection.begin(snapshot, TIMEOUT).await?;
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_of_the_url_are_kept() {
        let url = "postgres://ada@localhost/game?options=-c%20search_path%3Dlobby";
        let store = PostgresStore::new(url).expect("the URL is valid");
        let options = store.config.get_options().expect("there are options");
        assert_eq!(options, "-c search_path=lobby");
    }
}
