//! `publish` and `subscribe`.

use clap::Args;
use hamok::{Collection, Emitter};
use hamok_tokio::Missed;
use serde_json::json;

use crate::connection::{Connection, Servers};
use crate::console::{Console, LogOptions, note, print_lines, start_log, unless_closed};
use crate::encoded::{Data, Encoded};
use crate::exit::{Code, Result};
use crate::input::{Binary, Syntax};

#[derive(Args)]
pub(crate) struct Publish {
    #[command(flatten)]
    servers: Servers,
    /// The name of the emitter
    emitter: String,
    /// The name of the event
    event: String,
    /// JSON, or else a string; - reads JSON from standard input
    #[arg(allow_negative_numbers = true)]
    payload: String,
    #[command(flatten)]
    syntax: Syntax,
    #[command(flatten)]
    binary: Binary,
}

#[derive(Args)]
pub(crate) struct Subscribe {
    #[command(flatten)]
    servers: Servers,
    /// The name of the emitter
    emitter: String,
    /// Only the events with this name
    event: Option<String>,
}

type DataEmitter = Emitter<Data, Data, Encoded>;

impl Publish {
    pub(super) async fn run(self, console: Console) -> Result {
        let emitter = DataEmitter::named(self.emitter)?;
        let payload = self.syntax.value(self.binary, "payload", &self.payload)?;
        let call = emitter.publish(&self.event, payload);

        let delivered = Connection::run(&self.servers, async |connection| {
            // The server would not report a collection of another kind.
            connection.call(emitter.ready()).await?;
            // A retry could deliver the event twice.
            Ok(connection.in_time(connection.client.call(call)).await??)
        })
        .await?;

        let received = delivered.received.len();
        let unanswered = delivered.unanswered.len();
        if unanswered > 0 {
            console.note(format_args!(
                "warning: {unanswered} of the subscribed members did not acknowledge the event"
            ));
        }
        console.result("Published.", &json!({ "received": received, "unanswered": unanswered }))
    }
}

impl Subscribe {
    pub(super) async fn run(self, console: Console) -> Result {
        start_log(LogOptions::default(), note);
        let emitter = DataEmitter::named(self.emitter)?;
        let connection = Connection::open(&self.servers).await?;

        let mut events = connection.client.emitted(&emitter).with_reconnects();
        if let Some(event) = &self.event {
            // The subscription of a client has no metadata.
            connection.call(emitter.subscribe(event, Data(Vec::new()))).await?;
        } else {
            connection.call(emitter.follow()).await?;
        }
        console.note("Subscribed.");

        while let Some(item) = events.next().await {
            match item {
                Ok(emitted) => {
                    let mut line = json!({ "event": emitted.event });
                    emitted.payload.add_to(&mut line, "payload");
                    let written = print_lines([line]);
                    if written.is_err() {
                        return unless_closed(written);
                    }
                }
                Err(Missed::Refused(reason)) => return Err(connection.refused(reason)),
                Err(ended @ Missed::FollowEnded) => return Err(Code::Refused.with(ended)),
                Err(missed) => console.note(format_args!("warning: {missed}")),
            }
        }
        Err(Code::Unavailable.with("the client has stopped"))
    }
}
