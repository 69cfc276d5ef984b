//! Which keys a call uses, and whether a command may change what a condition checks. In doubt, it may.
//!
//! `js/src/updates/overlap.ts` is its twin.

use alloc::vec::Vec;

use crate::commands::{
    CollectionCommand, ConditionKind, JobId, JobsCommand, MapCommand, MapQuery, Operation,
    PrefixCommand, Query, RecordCommand, RecordQuery,
};
use crate::interface::{NodeRequest, Request, RequestKind};
use crate::types::{Bytes, KeyValue};

/// Some keys of a map, or some fields of a record.
#[derive(Clone, Copy, Debug)]
pub enum Keys<'a> {
    /// Only this one.
    One(&'a [u8]),
    /// All that begin with these bytes.
    WithPrefix(&'a [u8]),
}

/// What a call may read or write.
#[derive(Debug)]
pub enum Footprint<'a> {
    /// All collections: a `sync` makes them visible, and the end of a process may remove entries from any.
    Everything,
    /// These keys, each with the name of its collection.
    Keys(Vec<(&'a str, Keys<'a>)>),
}

const ALL: Keys<'static> = Keys::WithPrefix(&[]);

impl Keys<'_> {
    /// Returns whether this key is one of them.
    #[must_use]
    pub fn contain(self, key: &[u8]) -> bool {
        match self {
            Self::One(only) => key == only,
            Self::WithPrefix(prefix) => key.starts_with(prefix),
        }
    }
}

impl<'a> Footprint<'a> {
    /// Returns `None` for a request that has no place in the [order of calls](crate::manual::guarantees#order-of-calls).
    #[must_use]
    pub fn of(request: &'a Request) -> Option<Self> {
        let mut used = Vec::new();
        match &*request.kind {
            RequestKind::Command { operation, .. } if operation.is_remote() => return None,
            RequestKind::Command { operation: Operation::Collection { name, command }, .. } => {
                visit_written(command, &mut |keys| used.push((name.as_str(), keys)));
            }
            RequestKind::Command { operation: Operation::Transaction(transaction), .. } => {
                for it in &transaction.conditions {
                    used.push((
                        it.name.as_str(),
                        checked_key(&it.condition).map_or(ALL, Keys::One),
                    ));
                }
                for (name, command) in &transaction.commands {
                    visit_written(command, &mut |keys| used.push((name.as_str(), keys)));
                }
            }
            RequestKind::Command { operation: Operation::Process { .. }, .. } => {
                return Some(Self::Everything);
            }
            // A lease would end while its renewal waits.
            RequestKind::Read(query) if query.renews().is_some() => return None,
            RequestKind::Read(query) => {
                let Some(name) = query.collection() else { return Some(Self::Everything) };
                visit_read(query, &mut |keys| used.push((name.as_str(), keys)));
            }
            RequestKind::Command { .. }
            | RequestKind::Subscription { .. }
            | RequestKind::NodeRequest(NodeRequest::Follow { .. }) => {}
            RequestKind::Ready(_)
            | RequestKind::RemoteRead(_)
            | RequestKind::Publish(_)
            | RequestKind::NodeRequest(_)
            | RequestKind::AdminRequest(_) => return None,
        }
        Some(Self::Keys(used))
    }
}

/// Returns whether a command may change the result of a condition on the same collection.
pub(super) fn may_change(command: &CollectionCommand, condition: &ConditionKind) -> bool {
    if let ConditionKind::Claimed(receipt) = condition {
        return may_end_attempt(command, receipt.job());
    }
    checked_key(condition).is_none_or(|key| may_write(command, key))
}

/// Returns `None` for a condition that is not about one key of a map or a record.
pub(super) fn checked_key(condition: &ConditionKind) -> Option<&[u8]> {
    match condition {
        ConditionKind::Contains(entry) | ConditionKind::ContainsEither { entry, .. } => {
            Some(entry.key())
        }
        ConditionKind::Lacks(key)
        | ConditionKind::HasKey(key)
        | ConditionKind::Within { key, .. }
        | ConditionKind::WithinCbor { key, .. } => Some(key),
        ConditionKind::Held(_)
        | ConditionKind::Claimed(_)
        | ConditionKind::Exists(_)
        | ConditionKind::HasContents => None,
    }
}

/// Returns whether a command may write or remove a key of its collection.
pub(super) fn may_write(command: &CollectionCommand, key: &[u8]) -> bool {
    let mut may_write = false;
    visit_written(command, &mut |keys| may_write |= keys.contain(key));
    may_write
}

type Visit<'a, 'b> = &'b mut dyn FnMut(Keys<'a>);

/// Visits the keys that a command may write, remove or compare.
#[expect(clippy::wildcard_enum_match_arm, reason = "any other command may use all keys")]
fn visit_written<'a>(command: &'a CollectionCommand, visit: Visit<'a, '_>) {
    match command {
        CollectionCommand::Map(command) | CollectionCommand::ExpiringMap { command, .. } => {
            visit_written_entries(command, visit);
        }
        CollectionCommand::Prefix(PrefixCommand::Delete { prefix, .. }) => {
            visit(Keys::WithPrefix(prefix));
        }
        CollectionCommand::Record(RecordCommand::Clear) => visit(ALL),
        CollectionCommand::Record(RecordCommand::Delete { field }) => visit(Keys::One(field)),
        CollectionCommand::Record(command) => {
            visit_entries(command.written(), visit);
            visit_entries(command.compared(), visit);
        }
        _ => visit(ALL),
    }
}

fn visit_written_entries<'a>(command: &'a MapCommand, visit: Visit<'a, '_>) {
    match command {
        MapCommand::Set(_)
        | MapCommand::Insert(_)
        | MapCommand::UpdateIf { .. }
        | MapCommand::UpdateIfVersion { .. } => visit_entries(command.written(), visit),
        MapCommand::Remove(keys) | MapCommand::Delete(keys) => visit_keys(keys, visit),
        MapCommand::RemoveIf(entry) => visit(Keys::One(entry.key())),
        MapCommand::Renew(key) | MapCommand::Add { key, .. } | MapCommand::AddCbor { key, .. } => {
            visit(Keys::One(key));
        }
        MapCommand::Clear => visit(ALL),
    }
}

#[expect(clippy::wildcard_enum_match_arm, reason = "any other query may use all keys")]
fn visit_read<'a>(query: &'a Query, visit: Visit<'a, '_>) {
    match query {
        Query::Map { query: MapQuery::Get(keys), .. }
        | Query::Record { query: RecordQuery::Get(keys), .. } => visit_keys(keys, visit),
        Query::Map { query: MapQuery::TimeLeft(key), .. } => visit(Keys::One(key)),
        Query::Map { query: MapQuery::Range(query), .. } => {
            visit(Keys::WithPrefix(query.range.common_prefix()));
        }
        _ => visit(ALL),
    }
}

fn visit_entries<'a>(entries: &'a [KeyValue], visit: Visit<'a, '_>) {
    entries.iter().for_each(|entry| visit(Keys::One(entry.key())));
}

fn visit_keys<'a>(keys: &'a [Bytes], visit: Visit<'a, '_>) {
    keys.iter().for_each(|key| visit(Keys::One(key)));
}

#[expect(clippy::wildcard_enum_match_arm, reason = "any other command may")]
fn may_end_attempt(command: &CollectionCommand, job: JobId) -> bool {
    match command {
        CollectionCommand::Jobs(JobsCommand::Push { .. } | JobsCommand::Ask { .. }) => false,
        CollectionCommand::Jobs(
            JobsCommand::Complete(receipt) | JobsCommand::Answer { receipt, .. },
        ) => receipt.job() == job,
        _ => true,
    }
}
