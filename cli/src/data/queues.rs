//! `push` and `pop`.

use std::thread;

use clap::Args;
use hamok::Queue;
use serde_json::{Value, json};
use tokio::sync::oneshot;

use super::output::Format;
use crate::connection::{Connection, Servers};
use crate::console::Console;
use crate::encoded::{Data, Encoded};
use crate::exit::{Code, Failure, Result};
use crate::input::{Binary, Syntax};
use crate::signals::Signals;

#[derive(Args)]
pub(crate) struct Push {
    #[command(flatten)]
    servers: Servers,
    /// The name of the queue
    queue: String,
    /// JSON, or else strings; - reads JSON from standard input
    #[arg(allow_negative_numbers = true, required = true)]
    values: Vec<String>,
    #[command(flatten)]
    syntax: Syntax,
    #[command(flatten)]
    binary: Binary,
}

#[derive(Args)]
pub(crate) struct Pop {
    #[command(flatten)]
    servers: Servers,
    /// The name of the queue
    queue: String,
    #[command(flatten)]
    format: Format,
}

type DataQueue = Queue<Data, Encoded>;

impl Push {
    pub(super) async fn run(self, console: Console) -> Result {
        let queue = DataQueue::named(self.queue)?;
        let mut values = Vec::new();
        for value in &self.values {
            values.push(self.syntax.value(self.binary, "value", value)?);
        }

        Connection::call_once(&self.servers, queue.push_all(&values)).await?;
        console.result("Stored.", &json!({ "pushed": values.len() }))
    }
}

impl Pop {
    pub(super) async fn run(self, console: Console) -> Result {
        let queue = DataQueue::named(self.queue.clone())?;
        let connection = Connection::open(&self.servers).await?;

        // From here on, this process may have the only copy of a value, so a signal must not end it at once.
        let mut signals = Signals::catch()?;
        let result = self.pop(console, &connection, &queue, &mut signals).await;
        connection.client.shutdown().await;

        let Some(signal) = signals.last() else { return result.map(|_| Code::Done) };
        let failure = match result {
            // Ctrl-C also ends the reader.
            Ok(value) => Code::Failed.with(format!("interrupted after printing {}", shown(&value))),
            Err(failure) => failure,
        };
        // The standard output may be blocked.
        Console { json: false, ..console }.fail(&failure);
        signal.exit()
    }

    /// Removes and prints a value.
    async fn pop(
        &self,
        console: Console,
        connection: &Connection,
        queue: &DataQueue,
        signals: &mut Signals,
    ) -> Result<Data> {
        let value = match connection.call(queue.pop()).await {
            Ok(Some(value)) => value,
            Ok(None) => {
                return Err(Code::NotFound.with(format!("the queue {:?} is empty", self.queue)));
            }
            Err(failure) if failure.code == Code::Unavailable => {
                return Err(failure.at("the first value of the queue may be lost"));
            }
            Err(failure) => return Err(failure),
        };

        let printed = tokio::select! {
            biased;
            _ = signals.next() => Err(Code::Failed.with("interrupted")),
            printed = self.print(console, &value) => printed,
        };
        match printed {
            Ok(()) => Ok(value),
            Err(failure) => Err(put_back(connection, queue, &value, failure).await),
        }
    }

    /// Prints on another thread, since a full pipe blocks.
    async fn print(&self, console: Console, value: &Data) -> Result<()> {
        let output = self.format.output(console, Syntax::default(), ("value", value), json!({}))?;
        let (done, written) = oneshot::channel();
        thread::Builder::new().spawn(move || done.send(output.print()))?;

        let written = written.await.map_err(|error| Code::Failed.with(error))?;
        written.map_err(|error| Failure::from(error).at("standard output"))
    }
}

/// Pushes a value that was not printed, and adds to the failure where the value is now.
async fn put_back(
    connection: &Connection,
    queue: &DataQueue,
    value: &Data,
    Failure { code, text }: Failure,
) -> Failure {
    let Err(second) = connection.call(queue.push(value)).await else {
        return code.with(format!("{text}; the value is back in the queue, at its end"));
    };

    let object = shown(value);
    Code::Unavailable.with(format!(
        "{text}; cannot return the value to the queue: {}; this may be its only copy: {object}",
        second.text
    ))
}

fn shown(value: &Data) -> Value {
    let mut object = json!({});
    value.add_to(&mut object, "value");
    object
}
