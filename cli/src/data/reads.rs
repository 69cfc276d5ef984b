//! `get` and `count`.

use clap::Args;
use hamok::operating::CollectionKind;
use hamok::{Queue, Refusal};
use serde_json::json;

use super::other_kinds::OtherKind;
use super::output::Format;
use super::selection::{Prefix, Selection};
use super::target::Target;
use crate::connection::Connection;
use crate::console::{Console, print_lines, unless_closed};
use crate::encoded::{Data, Key};
use crate::exit::{Code, Result};
use crate::lookalikes::GivenKey;

#[derive(Args)]
pub(crate) struct Get {
    #[command(flatten)]
    target: Target,
    /// JSON, or else a string
    #[arg(allow_negative_numbers = true, conflicts_with = "elements")]
    key: Option<String>,
    #[command(flatten)]
    prefix: Prefix,
    /// Print at most this many entries. With an index and without --prefix, they are not in the order of insertion
    #[arg(long, value_name = "COUNT", conflicts_with = "key")]
    limit: Option<usize>,
    /// Print only the keys, one per line
    #[arg(long, conflicts_with_all = ["key", "bytes"])]
    keys: bool,
    #[command(flatten)]
    format: Format,
}

#[derive(Args)]
pub(crate) struct Count {
    #[command(flatten)]
    target: Target,
    #[command(flatten)]
    prefix: Prefix,
}

impl Get {
    pub(super) async fn run(self, console: Console) -> Result {
        let Some(key) = &self.key else { return self.list(console).await };
        let given = self.target.key(key)?;

        let connection = Connection::open(&self.target.servers).await?;
        let (key, value) = match self.read_map(&connection, &given).await {
            Ok(entry) => entry,
            Err(failure) => {
                let other = OtherKind::after(failure, &connection, &self.target).await?;
                let key = other.key(key)?;
                let value = other.get(&key).await?.ok_or_else(|| self.target.missing(&key))?;
                ((key, ()), value)
            }
        };

        let syntax = self.target.syntax;
        let mut object = json!({});
        syntax.add_to(&mut object, "key", &key.0);
        unless_closed(self.format.output(console, syntax, ("value", &value), object)?.print())
    }

    async fn read_map(&self, connection: &Connection, given: &GivenKey) -> Result<(Key, Data)> {
        let key = self.target.find(connection, given).await?;
        let Some(value) = connection.call(self.target.map()?.read(&key)).await? else {
            self.target.confirm_absence(connection, &key).await?;
            return Err(self.target.missing(&given.data));
        };
        Ok((key, value))
    }

    async fn list(&self, console: Console) -> Result {
        if self.format.raw && !self.keys || self.format.bytes {
            let flag = if self.format.raw { "--raw" } else { "--bytes" };
            return Err(Code::Usage.with(format!("{flag} prints one value, so it needs a key")));
        }

        let mut selection = Selection::new(&self.target, &self.prefix)?;
        let connection = Connection::open(&self.target.servers).await?;
        let of_map = match self.limit {
            Some(limit) => selection.read_first(console, &connection, limit).await,
            None => selection.read(console, &connection).await,
        };
        let entries = match of_map {
            Err(failure) if self.prefix.elements.is_empty() => {
                let other = OtherKind::after(failure, &connection, &self.target).await?;
                let entries = other.list(self.limit.unwrap_or(usize::MAX)).await?;
                entries.into_iter().map(|(key, value)| ((key, ()), value)).collect()
            }
            result => result?,
        };

        if self.keys {
            return self.print_keys(console, &entries);
        }
        let lines = entries.iter().map(|(key, value)| self.target.entry(json!({}), key, value));
        let written = print_lines(lines);
        if written.is_ok() && !self.target.syntax.hex && entries.iter().any(is_inexact) {
            console.note("note: JSON does not show all types in this map; to copy it, pass --hex");
        }
        unless_closed(written)
    }

    fn print_keys(&self, console: Console, entries: &[(Key, Data)]) -> Result {
        // A script must not get a part of the list.
        let mut outputs = Vec::new();
        for ((key, ()), _) in entries {
            outputs.push(self.format.output(
                console,
                self.target.syntax,
                ("key", key),
                json!({}),
            )?);
        }

        for output in outputs {
            if let failed @ Err(_) = output.print() {
                return unless_closed(failed);
            }
        }
        Ok(Code::Done)
    }
}

/// Whether a program would miss an entry, or read another type, after an import of its line into another map.
fn is_inexact(((key, ()), value): &(Key, Data)) -> bool {
    key.as_text().is_none() && key.to_json().is_some() && !key.looks_like(key)
        || value.loses_type_in_json()
}

impl Count {
    pub(super) async fn run(self, console: Console) -> Result {
        let mut selection = Selection::new(&self.target, &self.prefix)?;
        let connection = Connection::open(&self.target.servers).await?;

        let count = if self.prefix.elements.is_empty() {
            self.count_all(&connection).await?
        } else {
            selection.read(console, &connection).await?.len() as u64
        };
        console.result(count, &json!({ "count": count }))
    }

    async fn count_all(&self, connection: &Connection) -> Result<u64> {
        match connection.outcome(self.target.map()?.read_len()).await? {
            Err(hamok::Failure::Refused(Refusal::WrongKind { actual: CollectionKind::Queue })) => {
                let queue: Queue<()> = Queue::named(self.target.map.clone())?;
                connection.call(queue.read_len()).await
            }
            outcome => Ok(outcome?),
        }
    }
}
