//! The entries of remote maps, as rows of a table.

use hamok::{Bytes, RemoteAnswer, RemoteOperation, RemoteQuery};
use tokio_postgres::Row;

use super::connection::Parameter::{Bigint, Bytea};
use super::connection::{Connection, Error};

/// Entries, and the cursor of the next page.
type Page = (Vec<(Bytes, Bytes)>, Option<Bytes>);

/// The entries of one map, in a transaction.
pub(super) struct Entries<'a> {
    pub(super) connection: &'a Connection,
    pub(super) map: &'a [u8],
}

impl Entries<'_> {
    /// Executes an operation. Returns None if it is from a later version of the library.
    pub(super) async fn change(
        &self,
        operation: &RemoteOperation,
    ) -> Result<Option<RemoteAnswer>, Error> {
        let (mut values, mut flags) = (Vec::new(), Vec::new());
        match operation {
            RemoteOperation::Set(entries) => {
                for (key, value) in entries {
                    let existing = self.insert(key, value).await?;
                    if existing.is_some() {
                        self.update(key, value).await?;
                    }
                    values.push(existing);
                }
            }
            RemoteOperation::Insert(entries) => {
                for (key, value) in entries {
                    values.push(self.insert(key, value).await?);
                }
            }
            RemoteOperation::UpdateIf { key, value, expected } => {
                let is_due = self.locked(key).await?.as_ref() == Some(expected);
                flags.push(is_due && self.update(key, value).await? > 0);
            }
            RemoteOperation::Remove(keys) => {
                for key in keys {
                    let existing = self.locked(key).await?;
                    if existing.is_some() {
                        self.delete(key).await?;
                    }
                    values.push(existing);
                }
            }
            RemoteOperation::RemoveIf { key, expected } => {
                let is_due = self.locked(key).await?.as_ref() == Some(expected);
                flags.push(is_due && self.delete(key).await? > 0);
            }
            RemoteOperation::Delete(keys) => {
                for key in keys {
                    flags.push(self.delete(key).await? > 0);
                }
                return Ok(Some(RemoteAnswer::Flags(flags)));
            }
            RemoteOperation::Clear => {
                let clear = "DELETE FROM hamok_entries WHERE map = $1";
                let count = self.connection.execute(clear, &[Bytea(self.map)]).await?;
                return Ok(Some(RemoteAnswer::Count(count)));
            }
            RemoteOperation::Adopt => return Ok(Some(RemoteAnswer::Nothing)),
            _ => return Ok(None),
        }
        let flagged = !flags.is_empty();
        Ok(Some(if flagged { RemoteAnswer::Flags(flags) } else { RemoteAnswer::Values(values) }))
    }

    /// Executes a query. Returns None if it is from a later version of the library.
    pub(super) async fn read(&self, query: &RemoteQuery) -> Result<Option<RemoteAnswer>, Error> {
        Ok(Some(match query {
            RemoteQuery::Get(keys) => {
                let mut values = Vec::new();
                for key in keys {
                    values.push(self.get(key).await?);
                }
                RemoteAnswer::Values(values)
            }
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

    async fn get(&self, key: &Bytes) -> Result<Option<Bytes>, Error> {
        self.value("SELECT value FROM hamok_entries WHERE map = $1 AND key = $2", key).await
    }

    /// Reads a value and locks its row until the transaction ends.
    async fn locked(&self, key: &Bytes) -> Result<Option<Bytes>, Error> {
        let select = "SELECT value FROM hamok_entries WHERE map = $1 AND key = $2 FOR UPDATE";
        self.value(select, key).await
    }

    async fn value(&self, select: &str, key: &Bytes) -> Result<Option<Bytes>, Error> {
        let found = self.connection.query(select, &[Bytea(self.map), Bytea(key)]).await?;
        Ok(found.first().map(|row| Bytes::copy_from(row.get(0))))
    }

    /// Inserts a value if the key has none. Returns the existing value otherwise.
    async fn insert(&self, key: &Bytes, value: &Bytes) -> Result<Option<Bytes>, Error> {
        let insert = "INSERT INTO hamok_entries VALUES ($1, $2, $3) ON CONFLICT DO NOTHING";
        let entry = [Bytea(self.map), Bytea(key), Bytea(value)];
        loop {
            let existing = self.locked(key).await?;
            if existing.is_some() || self.connection.execute(insert, &entry).await? > 0 {
                return Ok(existing);
            }
        }
    }

    async fn update(&self, key: &Bytes, value: &Bytes) -> Result<u64, Error> {
        let update = "UPDATE hamok_entries SET value = $3 WHERE map = $1 AND key = $2";
        self.connection.execute(update, &[Bytea(self.map), Bytea(key), Bytea(value)]).await
    }

    async fn delete(&self, key: &Bytes) -> Result<u64, Error> {
        let delete = "DELETE FROM hamok_entries WHERE map = $1 AND key = $2";
        self.connection.execute(delete, &[Bytea(self.map), Bytea(key)]).await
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
