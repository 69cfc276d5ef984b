//! `collections`, `limit` and `snapshot`.

use hamok_tokio::admin::{AdminError, CollectionSize, Rejection};
use pollster::block_on;
use serde_json::{Value, json};

use crate::arguments::{Limit, Removal, Server};
use crate::connect::{Chosen, choose, client};
use crate::console::{Console, list, table};
use crate::contents::note_remote_maps;
use crate::exit::{Code, Result};

/// The fields of [`describe`], in the order in which they are shown.
pub(crate) const COLUMNS: &[&str] = &["collection", "kind", "items", "bytes"];

pub(crate) fn collections(console: Console, server: &Server, removal: Option<Removal>) -> Result {
    let client = client(&server.address, &server.access)?;
    let all = block_on(client.collections())?;
    let (name, verb) = match &removal {
        Some(Removal::Clear { name }) => (name, "clear"),
        Some(Removal::Drop { name }) => (name, "drop"),
        None => {
            let all: Vec<Value> = all.iter().map(describe).collect();
            note_remote_maps(&all);
            return console.result(table(COLUMNS, &all), &json!({ "collections": all }));
        }
    };
    let Some(CollectionSize { kind, items, bytes, .. }) = all.iter().find(|it| it.name == *name)
    else {
        let (missing, address) = (Rejection::NoSuchCollection(name.clone()), &server.address);
        return Err(
            Code::Refused.with(format!("{missing}; `hamok collections {address}` lists them"))
        );
    };
    console.note(format!(
        "This will {verb} the {kind} {name:?} on all servers. It has {items} items and {bytes} bytes.\n\
         Only a backup can bring them back."
    ));
    console.confirm("Continue?")?;
    let removed = match removal {
        Some(Removal::Clear { .. }) => Some(block_on(client.clear_collection(name))?),
        Some(Removal::Drop { .. }) | None => {
            block_on(client.drop_collection(name)).map(|()| None)?
        }
    };
    let text = removed.map_or("Done.".into(), |count| format!("Removed {count} items."));
    console.result(text, &json!({ "action": verb, "collection": name, "removed": removed }))
}

pub(crate) fn limit(console: Console, server: &Server, new: Option<Limit>) -> Result {
    let Chosen { address, client } = choose(&server.address, &server.access)?;
    let state = block_on(client.status())?.state;
    let mut state = state.ok_or(AdminError::OtherVersion(address))?;
    if let Some(Limit(limit)) = new {
        match limit {
            None => console.confirm("Without a limit, a bug can fill the memory of all servers. Continue?")?,
            Some(limit) if limit < state.bytes && limit <= state.highest_limit => console.confirm(&format!(
                "The state already has {} bytes, so calls that add data will be refused. Continue?",
                state.bytes
            ))?,
            Some(_) => {}
        }
        block_on(client.set_state_limit(limit))?;
        state.limit = limit;
    }
    let all = json!({
        "state_bytes": state.bytes,
        "state_limit": state.limit,
        "highest_limit": state.highest_limit,
    });
    let text = list(&["state_bytes", "state_limit", "highest_limit"], &for_text(all.clone()));
    console.result(text.trim_end(), &all)
}

pub(crate) fn snapshot(console: Console, server: &Server) -> Result {
    let Chosen { address, client } = choose(&server.address, &server.access)?;
    let index = block_on(client.snapshot())?;
    let text = format!("{address} has a snapshot up to index {index}.");
    console.result(text, &json!({ "index": index }))
}

pub(crate) fn describe(it: &CollectionSize) -> Value {
    json!({ "collection": it.name, "kind": it.kind, "items": it.items, "bytes": it.bytes })
}

/// Makes a missing limit visible, if the server has reported its state.
pub(crate) fn for_text(mut fields: Value) -> Value {
    if fields["state_limit"].is_null() && !fields["state_bytes"].is_null() {
        fields["state_limit"] = "none".into();
    }
    fields
}
