//! `holder`: shows who holds a lock.

use clap::Args;
use hamok::Lock;
use serde_json::{Value, json};

use crate::connection::{Connection, Servers};
use crate::console::{Console, one_line};
use crate::encoded::{Data, Encoded};
use crate::exit::{Code, Result};

#[derive(Args)]
pub(crate) struct Holder {
    #[command(flatten)]
    servers: Servers,
    /// The name of the lock
    name: String,
}

pub(super) struct Holders {
    /// A line for each of them.
    pub(super) texts: Vec<String>,
    json: Value,
}

impl Holder {
    pub(crate) async fn run(self, console: Console) -> Result {
        let holders = read(&Connection::open(&self.servers).await?, &self.name).await?;
        if holders.texts.is_empty() {
            return Err(Code::NotFound.with(format!("the lock {:?} is free", self.name)));
        }
        console.result(holders.texts.join("\n"), &holders.json)
    }
}

pub(super) async fn read(connection: &Connection, name: &str) -> Result<Holders> {
    let lock: Lock<Data, Encoded> = Lock::named(name.into())?;
    connection.follow_with_details(&lock).await?;

    let (holders, waiting) = connection.client.read(|view| -> Result<_> {
        let lock = view.lock(&lock);
        // Only this method reports a collection of another kind.
        lock.holder()?;
        Ok((lock.holders().flatten().collect::<Vec<_>>(), lock.waiting()))
    })?;

    let mut texts = Vec::new();
    let mut objects = Vec::new();
    for holder in holders {
        let mut object = json!({});
        holder.value.add_to(&mut object, "value");
        texts.push(match object.get("value") {
            Some(Value::String(text)) => one_line(text),
            Some(value) => value.to_string(),
            None => object.to_string(),
        });
        objects.push(object);
    }
    Ok(Holders { texts, json: json!({ "holders": objects, "waiting": waiting }) })
}
