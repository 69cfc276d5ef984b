//! `inspect` and `dump`.

use std::io::{IsTerminal, stderr, stdout};
use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};

use hamok::backup::{Image, Outline};
use hamok::codecs::Shape;
use hamok::operating::CollectionKind;
use hamok_tokio::admin::{self, AdminError, Inspection, Origin, Taken};
use serde_json::{Value, json};

use crate::arguments::is_stream;
use crate::console::{Console, from_input, is_pipe, list, note, print_lines, table, unless_closed};
use crate::dump::lines_of;
use crate::exit::{Code, Result};
use crate::progress;

/// The fields of [`describe`], in the order in which they are shown.
pub(crate) const FIELDS: &[&str] = &[
    "file",
    "taken",
    "group",
    "server",
    "last_term",
    "last_index",
    "format_version",
    "schema_version",
    "valid_bytes",
    "contains",
    "damage",
];

const GAP: &str = "The end of the log has a gap of zeros, as after a power cut. A server cuts the log after its valid \
    bytes, and starts.";

const IN_STORE: &str = "the entries of a remote map are in its external store; its items here are only the \
    operations that wait for that store";

pub(crate) fn describe(file: &Path, outline: &Outline, taken: Option<Taken>) -> Value {
    // Later years than 9999 cannot be formatted.
    let time = |it: Taken| UNIX_EPOCH + Duration::from_secs(it.unix_time.min(1 << 37));
    json!({
        "file": file.to_string_lossy(),
        "taken": taken.map(|it| humantime::format_rfc3339(time(it)).to_string()),
        "group": outline.group.map(|group| group.to_string()),
        "server": outline.peer.map(|peer| peer.id.to_string()),
        "last_term": outline.last.term,
        "last_index": outline.last.index,
        "format_version": outline.configuration.version(),
        "schema_version": outline.configuration.schema_version(),
        "valid_bytes": outline.valid_bytes,
        "contains": match taken.map_or(Origin::Folder, |taken| taken.origin) {
            Origin::Group => "only committed changes, and all that were acknowledged before it began",
            Origin::Server => "what one server had applied; acknowledged changes may be missing",
            Origin::Folder => "what one server had stored; it may lag behind the group, and its last \
                changes may never have been acknowledged",
        },
    })
}

/// Explains the items of remote maps, if one of these collections is one.
pub(crate) fn note_remote_maps(collections: &[Value]) {
    if collections.iter().any(|it| it["kind"] == CollectionKind::RemoteMap.to_string()) {
        note(format_args!("note: {IN_STORE}"));
    }
}

fn read(path: &Path) -> Result<Inspection> {
    if is_stream(path) {
        let progress = progress::bytes("Reading", None);
        return from_input(|input| admin::inspect_stream(progress.wrap_read(input)));
    }

    let _progress = progress::time("Reading");
    Ok(admin::inspect(path)?)
}

pub(crate) fn inspect(console: Console, path: &Path) -> Result {
    let Inspection { path, taken, outline, image, fault, .. } = read(path)?;
    let members = outline.configuration.members().map(|(peer, member)| {
        json!({
            "id": peer.id.to_string(),
            "address": str::from_utf8(&member.metadata).ok().filter(|it| !it.is_empty()),
            "role": if outline.configuration.is_voter(peer) { "voter" } else { "learner" },
        })
    });
    let collections = image.iter().flat_map(Image::collections).map(|it| {
        json!({
            "collection": it.name(),
            "kind": it.kind().to_string(),
            "items": it.items().count(),
            "bytes": it.items().map(|item| item.key.len() + item.value.len()).sum::<usize>(),
            "types": it.shape().map(Shape::to_string),
        })
    });
    let (members, collections): (Vec<_>, Vec<_>) = (members.collect(), collections.collect());
    note_remote_maps(&collections);

    let mut all = describe(&path, &outline, taken);
    all["damage"] = json!(fault.as_ref().map(ToString::to_string));
    all["gap"] = json!(outline.has_gap);
    let text = format!(
        "{}\n{}\n\n{}\n\n{}",
        list(FIELDS, &all),
        table(&["address", "role", "id"], &members),
        table(&["collection", "kind", "items", "bytes", "types"], &collections),
        match &fault {
            Some(fault) => format!("Not usable: {fault}."),
            None if outline.has_gap => GAP.into(),
            None => "No damage.".into(),
        },
    );
    (all["members"], all["collections"]) = (members.into(), collections.into());
    console.result(text, &all)?;
    Ok(fault.as_ref().map_or(Code::Done, Code::of_fault))
}

/// Of a damaged file, this prints the state before the damage, and then fails.
pub(crate) fn dump(path: &Path, only: Option<&str>) -> Result {
    let Inspection { path, image, fault, .. } = read(path)?;
    let all = image.iter().flat_map(Image::collections);
    let selected: Vec<_> = all.filter(|it| only.is_none_or(|name| it.name() == name)).collect();
    let lines = selected.iter().copied().flat_map(lines_of);

    // The reader of a pipe may print to the terminal, too.
    if stdout().is_terminal() || is_pipe(stdout()) || !stderr().is_terminal() {
        unless_closed(print_lines(lines))?;
    } else {
        let total = selected.iter().map(|it| it.items().count()).sum();
        unless_closed(print_lines(progress::items("Writing", total).wrap_iter(lines)))?;
    }
    if let Some(fault) = fault {
        return Err(AdminError::File { path: Some(path), fault }.into());
    }

    let has_remote_map = selected.iter().any(|it| it.kind() == CollectionKind::RemoteMap);
    match only {
        Some(name) if selected.is_empty() => {
            return Err(Code::Usage.with(format!("there is no collection {name:?}")));
        }
        Some(_) if has_remote_map => return Err(Code::Refused.with(IN_STORE)),
        None if has_remote_map => note(format_args!("note: {IN_STORE}")),
        Some(_) | None => {}
    }
    Ok(Code::Done)
}
