//! `get` and `count`.

use clap::Args;
use hamok::{CollectionKind, Queue, Refusal};
use serde_json::json;

use super::output::Format;
use super::selection::{Prefix, Selection};
use super::target::{Target, entry};
use crate::connection::Connection;
use crate::console::{Console, print_lines, unless_closed};
use crate::exit::{Code, Result};

#[derive(Args)]
pub(crate) struct Get {
    #[command(flatten)]
    target: Target,
    /// JSON, or else a string
    #[arg(allow_negative_numbers = true, conflicts_with = "elements")]
    key: Option<String>,
    #[command(flatten)]
    prefix: Prefix,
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
        let key = self.target.key(key)?;
        let map = self.target.map()?;

        let connection = Connection::open(&self.target.servers).await?;
        let Some(value) = connection.call(map.read(&key)).await? else {
            return Err(self.target.missing(&key));
        };

        let mut object = json!({});
        key.0.add_to(&mut object, "key");
        unless_closed(self.format.output(console, &value, object)?.print())
    }

    async fn list(&self, console: Console) -> Result {
        if self.format.raw {
            return Err(Code::Usage.with("--raw prints one value, so it needs a key"));
        }

        let mut selection = Selection::new(&self.target, &self.prefix)?;
        let connection = Connection::open(&self.target.servers).await?;
        let entries = selection.read(console, &connection).await?;
        unless_closed(print_lines(entries.iter().map(|(key, value)| entry(json!({}), key, value))))
    }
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
