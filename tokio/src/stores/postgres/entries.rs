//! The entries of remote maps, as rows of a table.

use std::collections::{BTreeMap, BTreeSet};

use hamok::codecs::Bytes;
use hamok::operating::Index;
use hamok::stores::{RemoteAnswer, RemoteOperation, RemoteQuery, StagedEntries};
use tokio_postgres::Row;

use super::connection::Connection;
use super::connection::Parameter::{Bigint, Bytea, Byteas};
use super::error::Error;

/// Entries, and the cursor of the next page.
type Page = (Vec<(Bytes, Bytes)>, Option<Bytes>);

/// The entries of one map, in a transaction.
pub(super) struct Entries<'a> {
    pub(super) connection: &'a Connection,
    pub(super) map: &'a [u8],
}

/// How an attempt to change entries has ended.
pub(super) enum Attempt {
    Done(Vec<RemoteAnswer>),
    /// A new key was not inserted, usually because another program has inserted it meanwhile. Roll back, and try again.
    Collided {
        /// The number of keys that had a row at the start of the attempt.
        existing: usize,
    },
}

/// A stored value whose row is locked until the transaction ends.
struct Locked {
    size: u64,
    /// `None` if it is large, and was not needed yet.
    value: Option<Bytes>,
}

impl Entries<'_> {
    /// Executes the first operations, until the stored values that they need exceed the budget. Returns their answers.
    pub(super) async fn change(
        &self,
        operations: &[(Index, &RemoteOperation)],
        budget: u64,
    ) -> Result<Attempt, Error> {
        if let [(_, RemoteOperation::Clear)] = operations {
            let clear = "DELETE FROM hamok_entries WHERE map = $1";
            let count = self.connection.execute(clear, &[Bytea(self.map)]).await?;
            return Ok(Attempt::Done(vec![RemoteAnswer::Count(count)]));
        }

        let keys: Vec<Vec<Bytes>> = operations.iter().map(|(_, it)| it.keys()).collect();
        let mut locked = self.lock(keys.iter().flatten().collect()).await?;
        let existing = locked.len();

        let (mut count, mut bytes, mut large) = (0, 0, BTreeSet::new());
        for ((_, operation), keys) in operations.iter().zip(&keys) {
            count += 1;
            if matches!(operation, RemoteOperation::Delete(_)) {
                continue;
            }
            for (key, found) in keys.iter().filter_map(|key| Some((key, locked.get(key)?))) {
                bytes += found.size;
                large.extend(found.value.is_none().then(|| key.clone()));
            }
            if bytes >= budget {
                break;
            }
        }
        let large = Vec::from_iter(large);
        for (key, value) in large.iter().zip(self.get(&large).await?) {
            locked.entry(key.clone()).and_modify(|found| found.value = value);
        }

        // A deletion does not look at the value.
        let found = locked.into_iter().map(|(key, found)| (key, found.value.unwrap_or_default()));
        let mut staged = StagedEntries::new(found);
        let (mut answers, mut bytes) = (Vec::new(), 0);
        for (_, operation) in &operations[..count] {
            let answer = staged.execute(operation).expect("no batch has `Clear`");
            bytes += answer.size();
            answers.push(answer);
            if bytes >= budget {
                break;
            }
        }
        let is_written = self.write(&staged).await?;
        Ok(if is_written { Attempt::Done(answers) } else { Attempt::Collided { existing } })
    }

    /// Executes a query. Returns None if it is from a later version of the library.
    pub(super) async fn read(&self, query: &RemoteQuery) -> Result<Option<RemoteAnswer>, Error> {
        Ok(Some(match query {
            RemoteQuery::Get(keys) => RemoteAnswer::Values(self.get(keys).await?),
            RemoteQuery::Len => {
                let count = "SELECT count(*) FROM hamok_entries WHERE map = $1";
                let count: i64 = self.connection.query(count, &[Bytea(self.map)]).await?[0].get(0);
                RemoteAnswer::Count(count.cast_unsigned())
            }
            RemoteQuery::Keys { cursor, limit } => {
                let (entries, next) = self.page(cursor.as_ref(), *limit).await?;
                RemoteAnswer::Keys { keys: entries.into_iter().map(|(key, _)| key).collect(), next }
            }
            RemoteQuery::Entries { cursor, limit } => {
                let (entries, next) = self.page(cursor.as_ref(), *limit).await?;
                RemoteAnswer::Entries { entries, next }
            }
            _ => return Ok(None),
        }))
    }

    // The statements that read have a subquery for each key. With a join, outdated statistics could make PostgreSQL
    // scan the whole map.
    async fn get(&self, keys: &[Bytes]) -> Result<Vec<Option<Bytes>>, Error> {
        if keys.is_empty() {
            return Ok(Vec::new());
        }

        let select = "SELECT (SELECT value FROM hamok_entries WHERE map = $1 AND key = wanted)
            FROM unnest($2::bytea[]) WITH ORDINALITY AS keys (wanted, place) ORDER BY place";
        let keys: Vec<&[u8]> = keys.iter().map(|key| &**key).collect();
        let rows = self.connection.query(select, &[Bytea(self.map), Byteas(&keys)]).await?;
        Ok(rows.iter().map(|row| row.get::<_, Option<&[u8]>>(0).map(Bytes::copy_from)).collect())
    }

    /// Locks the rows of those keys that have one.
    async fn lock(&self, keys: BTreeSet<&Bytes>) -> Result<BTreeMap<Bytes, Locked>, Error> {
        let select = "SELECT key, octet_length(value), CASE WHEN octet_length(value) <= 2048 THEN value END
            FROM unnest($2::bytea[]) AS wanted,
            LATERAL (SELECT key, value FROM hamok_entries WHERE map = $1 AND key = wanted FOR UPDATE) AS found";
        let keys: Vec<&[u8]> = keys.into_iter().map(|key| &**key).collect();

        let mut locked = BTreeMap::new();
        for row in self.connection.query(select, &[Bytea(self.map), Byteas(&keys)]).await? {
            let size = u64::from(row.get::<_, i32>(1).cast_unsigned());
            let value = row.get::<_, Option<&[u8]>>(2).map(Bytes::copy_from);
            locked.insert(Bytes::copy_from(row.get(0)), Locked { size, value });
        }
        Ok(locked)
    }

    /// Returns false if one of the new keys exists by now.
    async fn write(&self, staged: &StagedEntries) -> Result<bool, Error> {
        let changes = staged.changes();
        let inserted = self.insert(&changes.inserted, "DO NOTHING").await?;
        if inserted < changes.inserted.len() as u64 {
            return Ok(false);
        }
        self.insert(&changes.updated, "DO UPDATE SET value = excluded.value").await?;
        self.delete(&changes.removed).await?;
        Ok(true)
    }

    async fn delete(&self, keys: &[Bytes]) -> Result<(), Error> {
        if keys.is_empty() {
            return Ok(());
        }

        // If the statistics lack the map, PostgreSQL scans all of it for `key = ANY`. So a subquery finds each row.
        // Partitions share addresses, which needs the second condition. `IS TRUE` keeps that one from the index.
        let delete = if self.connection.has_row_addresses {
            "DELETE FROM hamok_entries WHERE ctid = ANY (ARRAY(
                SELECT (SELECT ctid FROM hamok_entries WHERE map = $1 AND key = wanted)
                FROM unnest($2::bytea[]) AS wanted
            )) AND (map = $1 AND key = ANY ($2)) IS TRUE"
        } else {
            "DELETE FROM hamok_entries WHERE map = $1 AND key = ANY ($2)"
        };
        let keys: Vec<&[u8]> = keys.iter().map(|key| &**key).collect();
        self.connection.execute(delete, &[Bytea(self.map), Byteas(&keys)]).await?;
        Ok(())
    }

    /// Returns the number of rows that were written.
    async fn insert(&self, entries: &[(Bytes, Bytes)], on_conflict: &str) -> Result<u64, Error> {
        if entries.is_empty() {
            return Ok(0);
        }

        let insert = format!(
            "INSERT INTO hamok_entries SELECT $1::bytea, * FROM unnest($2::bytea[], $3::bytea[])
            ON CONFLICT (map, key) {on_conflict}"
        );
        let (keys, values): (Vec<&[u8]>, Vec<&[u8]>) =
            entries.iter().map(|(key, value)| (&**key, &**value)).unzip();
        self.connection.execute(&insert, &[Bytea(self.map), Byteas(&keys), Byteas(&values)]).await
    }

    /// Reads a page in the order of the keys. The cursor is the last key of a full page.
    async fn page(&self, after: Option<&Bytes>, limit: u64) -> Result<Page, Error> {
        let select = "SELECT key, value FROM hamok_entries
            WHERE map = $1 AND key >= $2 ORDER BY key LIMIT $3";
        // The lowest key after the cursor.
        let from = after.map_or_else(Vec::new, |key| [&**key, &[0]].concat());
        let limit = i64::try_from(limit).unwrap_or(i64::MAX).max(1);
        let parameters = [Bytea(self.map), Bytea(&from), Bigint(limit)];
        let rows = self.connection.query(select, &parameters).await?;
        let entry = |row: &Row| (Bytes::copy_from(row.get(0)), Bytes::copy_from(row.get(1)));
        let entries: Vec<(Bytes, Bytes)> = rows.iter().map(entry).collect();
        let full = i64::try_from(entries.len()).is_ok_and(|count| count == limit);
        let next = entries.last().filter(|_| full).map(|(key, _)| key.clone());
        Ok((entries, next))
    }
}
