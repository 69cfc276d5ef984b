//! `watch`.

use std::io;
use std::time::Duration;

use clap::Args;
use hamok::events::MapEvent;
use hamok_tokio::Missed;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::selection::{Prefix, Selection};
use super::target::Target;
use crate::connection::Connection;
use crate::console::{Console, LogOptions, note, print_lines, start_log, unless_closed};
use crate::encoded::{Data, Key};
use crate::exit::{Code, Result};

#[derive(Args)]
pub(crate) struct Watch {
    #[command(flatten)]
    target: Target,
    #[command(flatten)]
    prefix: Prefix,
}

const CHECK_INTERVAL: Duration = Duration::from_secs(2);

impl Watch {
    pub(super) async fn run(self, console: Console) -> Result {
        start_log(LogOptions::default(), note);
        let mut selection = Selection::new(&self.target, &self.prefix)?;
        let connection = Connection::open(&self.target.servers).await?;
        selection.follow(console, &connection).await?;

        tokio::select! {
            result = self.print_changes(&connection, &selection) => result,
            result = keep_checking(&connection, &selection) => result,
        }
    }

    async fn print_changes(&self, connection: &Connection, selection: &Selection) -> Result {
        let mut changes = connection.client.changes(&selection.map);
        let mut next = Some(Err(Missed::Restored));
        while let Some(item) = next {
            let written = match item {
                Ok(change) => {
                    print_lines(line_of(&self.target, change, changes.index().get(), selection))
                }
                // A stream of the whole map begins with this if only prefixes are followed.
                Err(Missed::NotFollowed) => Ok(()),
                Err(Missed::Refused(reason)) => return Err(connection.refused(reason)),
                Err(_) => {
                    check_readable(connection, selection).await?;
                    let entries = changes.catch_up(|view| selection.entries(view))?;
                    print_contents(&self.target, &entries, changes.index().get())
                }
            };
            if written.is_err() {
                return unless_closed(written);
            }
            next = changes.next().await;
        }
        Err(Code::Unavailable.with("the client has stopped"))
    }
}

/// A program may create the collection later, with another codec or kind. No change of it would reach the stream.
async fn keep_checking(connection: &Connection, selection: &Selection) -> Result {
    loop {
        sleep(CHECK_INTERVAL).await;
        check_readable(connection, selection).await?;
    }
}

/// Fails if the collection has other types or another kind. An unavailable group does not end `watch`.
async fn check_readable(connection: &Connection, selection: &Selection) -> Result<()> {
    match connection.client.call(selection.map.read(&selection.probe)).await {
        Err(refused @ hamok::Failure::Refused(_)) => Err(refused.into()),
        Ok(_) | Err(_) => Ok(()),
    }
}

fn print_contents(target: &Target, entries: &[(Key, Data)], index: u64) -> io::Result<()> {
    let first = json!({ "event": "contents", "index": index, "entries": entries.len() });
    let line = || json!({ "event": "entry", "index": index });
    let lines = entries.iter().map(|(key, value)| target.entry(line(), key, value));
    print_lines([first].into_iter().chain(lines))
}

fn line_of(
    target: &Target,
    change: MapEvent<Key, Data>,
    index: u64,
    selection: &Selection,
) -> Option<Value> {
    let line = |event| json!({ "event": event, "index": index });
    let if_selected = |event, key, value| {
        selection.includes(&key).then(|| target.entry(line(event), &key, &value))
    };
    match change {
        MapEvent::Insert { key, value } => if_selected("insert", key, value),
        MapEvent::Update { key, new, .. } => if_selected("update", key, new),
        MapEvent::Remove { key, value } => if_selected("remove", key, value),
        MapEvent::Expired { key, value } => if_selected("expired", key, value),
        MapEvent::Clear | MapEvent::Dropped => Some(line("clear")),
        _ => None,
    }
}
