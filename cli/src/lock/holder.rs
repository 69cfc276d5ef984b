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

impl Holder {
    pub(crate) async fn run(self, console: Console) -> Result {
        let lock: Lock<Data, Encoded> = Lock::named(self.name.clone())?;
        let connection = Connection::open(&self.servers).await?;
        connection.follow_with_details(&lock).await?;

        let (holders, waiting) = connection.client.read(|view| -> Result<_> {
            let lock = view.lock(&lock);
            // Only this method reports a collection of another kind.
            lock.holder()?;
            Ok((lock.holders().flatten().collect::<Vec<_>>(), lock.waiting()))
        })?;
        if holders.is_empty() {
            return Err(Code::NotFound.with(format!("the lock {:?} is free", self.name)));
        }

        let mut lines = Vec::new();
        let mut objects = Vec::new();
        for holder in holders {
            let mut object = json!({});
            holder.value.add_to(&mut object, "value");
            lines.push(match object.get("value") {
                Some(Value::String(text)) => one_line(text),
                Some(value) => value.to_string(),
                None => object.to_string(),
            });
            objects.push(object);
        }
        console.result(lines.join("\n"), &json!({ "holders": objects, "waiting": waiting }))
    }
}
