//! Calls that limit the state of the group, and make room in it.

use alloc::string::String;

use super::call::Call;
use super::collection::Handle;
use super::results::{count, flag, index, nothing};
use crate::commands::{
    CollectionCommand, CollectionKind, MapCommand, Operation, QueueCommand, RecordCommand,
};
use crate::interface::{NodeRequest, Request, RequestKind};
use crate::types::{Index, NameTooLong};

/// Sets the limit of the state for the whole group, or removes it with `None`.
///
/// While [`Load::data_bytes`](crate::operating::Load::data_bytes) exceeds the limit, calls that add data fail with
/// [`Refusal::StateFull`](crate::Refusal::StateFull).
///
/// | while the state exceeds its limit | calls |
/// |---|---|
/// | are refused | every write of an entry, a field or a value, even if it replaces one; `import`; a new collection, job, lease or scheduled transaction; a transaction with such a part |
/// | continue up to a tenth above the limit | due transactions of schedules; transactions that complete a job or require its receipt; `subscribe`; the replacement of a scheduled transaction; the first call on a remote map |
/// | always continue | reads, removals, pops, renewals, the other calls on jobs, locks, sessions, events, remote maps and administration |
///
/// Beyond that tenth, a due transaction that adds data waits, and so do the later ones of its schedule. If the
/// group has refused any call since a job was claimed, a failure that its worker reports does not count. One
/// command can exceed the limit, since the group checks the size before each command.
///
/// The [results of jobs](crate::Service#results) have their own budget beside the limit.
///
/// A new group starts with the [limit of its founder](crate::Config::state_limit). A group from before
/// release 0.1.2 has none. Keep it at most three quarters of the [`max_snapshot_bytes`](crate::Config::max_snapshot_bytes) of
/// every member, so that new members can catch up.
///
/// ```
/// use hamok::operating::set_state_limit;
/// use hamok::{Cluster, Failure, Queue, Refusal};
///
/// const LINES: Queue<String> = Queue::new("lines");
///
/// let mut cluster = Cluster::new(3)?;
/// cluster.call(set_state_limit(Some(1000)))?;
/// cluster.call(LINES.push("x".repeat(2000)))?;
///
/// let refused = cluster.call(LINES.push("y"));
/// assert_eq!(refused, Err(Failure::Refused(Refusal::StateFull { limit: 1000 })));
///
/// cluster.call(LINES.pop())?;
/// cluster.call(LINES.push("y"))?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub fn set_state_limit(bytes: Option<u64>) -> Call<()> {
    Call::new(Request::command(Operation::SetLimit(bytes)), nothing)
}

/// Empties a collection, for a program that does not have its types. Returns the number of removed items.
///
/// There is no such call for locks, leases, emitters and remote maps. A job queue continues its ids, and
/// loses its claims. For it and for a schedule, the event is that of a drop.
///
/// # Errors
/// If the name is too long.
pub fn clear_collection(
    name: &str,
    kind: CollectionKind,
) -> Result<Option<Call<u64>>, NameTooLong> {
    let command = match kind {
        CollectionKind::Map => CollectionCommand::Map(MapCommand::Clear),
        CollectionKind::Queue => CollectionCommand::Queue(QueueCommand::Clear),
        CollectionKind::Record => CollectionCommand::Record(RecordCommand::Clear),
        CollectionKind::Jobs | CollectionKind::Schedule => CollectionCommand::Clear(kind),
        CollectionKind::Lock
        | CollectionKind::Leases
        | CollectionKind::Emitter
        | CollectionKind::RemoteMap => return Ok(None),
    };
    Ok(Some(Call::new(Handle::named(String::from(name))?.command(command), count)))
}

/// Like [`Collection::drop_collection`](crate::Collection::drop_collection), for a program that does not have
/// the types of the collection.
///
/// # Errors
/// If the name is too long.
pub fn drop_collection(name: &str, kind: CollectionKind) -> Result<Call<bool>, NameTooLong> {
    Ok(Call::new(Handle::named(String::from(name))?.command(CollectionCommand::Drop(kind)), flag))
}

/// Makes the node that executes this call begin a snapshot, which then replaces its log. Returns at once, with
/// the last applied index. The snapshot is complete when [`Status::snapshot`](crate::operating::Status::snapshot) has
/// reached that index.
pub fn take_snapshot() -> Call<Index> {
    Call::new(Request::new(RequestKind::NodeRequest(NodeRequest::Snapshot)), index)
}
