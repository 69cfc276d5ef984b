//! Maps in an external store. Their operations and their sequential model are those of maps.

use hamok::Cbor;
use hamok::RemoteMap;
use hamok::events::RemoteMapEvent;
use hamok::stores::{RemoteAction, RemoteCall, RemoteFence};

use super::call::{AnyTicket, typed};
use super::generator::{Drawn, Generator};
use super::map::{self, MapOperation, call_on, pairs};
use super::state::{Change, Report};

/// A map of text to text in the external store.
type TextRemoteMap = RemoteMap<String, String, Cbor>;

/// The names of the remote maps.
pub(super) const NAMES: map::Names =
    ["far-keys", "far-bulk1", "far-bulk2", "far-bulk3", "far-bulk4"];

/// The name of the remote map in a plain store.
pub(crate) const PLAIN: &str = "plain";
/// The name of the remote map with refused keys in a store with a row.
pub(crate) const WITH_ROW: &str = "with-row";

/// Returns the fence of a call, unless it is a read.
pub(crate) fn fence_of(call: &RemoteCall) -> Option<&RemoteFence> {
    match call.action() {
        RemoteAction::Execute { fence, .. }
        | RemoteAction::ExecuteBatch { fence, .. }
        | RemoteAction::Fail { fence, .. } => Some(fence),
        RemoteAction::Read(_) | _ => None,
    }
}

/// Draws an operation on a remote map.
pub(super) fn draw(generator: &mut Generator<'_>, reads: bool) -> Drawn<MapOperation> {
    let (name, operation) = map::operation(generator, &NAMES, reads);
    let map = TextRemoteMap::new(name);
    Drawn { name, call: call_on!(map, &operation), operation }
}

/// Reads a reported change. Returns `None` if it is not a change to a remote map of text.
pub(super) fn report(change: &hamok::events::Change) -> Option<Report> {
    let map = TextRemoteMap::named(change.collection().to_owned()).ok()?;
    let change = match map.event(change)?.ok()? {
        RemoteMapEvent::Insert { key, value } => Change::Insert { key, value },
        RemoteMapEvent::Update { key, old, new } => Change::Update { key, old, new },
        RemoteMapEvent::Remove { key, value } => Change::Remove { key, value },
        RemoteMapEvent::Clear => Change::Clear,
        RemoteMapEvent::ApplyFailed { .. } => return Some(Report::Failed),
        RemoteMapEvent::Dropped | _ => return None,
    };
    Some(Report::Change(change))
}
