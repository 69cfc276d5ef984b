//! Whether a command may change what a condition checks. In doubt, it may.
//!
//! `js/src/updates/overlap.ts` is its twin.

use crate::commands::{
    CollectionCommand, ConditionKind, JobId, JobsCommand, MapCommand, PrefixCommand, RecordCommand,
};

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
#[expect(clippy::wildcard_enum_match_arm, reason = "any other command may")]
pub(super) fn may_write(command: &CollectionCommand, key: &[u8]) -> bool {
    match command {
        CollectionCommand::Map(command) | CollectionCommand::ExpiringMap { command, .. } => {
            may_write_entry(command, key)
        }
        CollectionCommand::Prefix(PrefixCommand::Delete { prefix, .. }) => key.starts_with(prefix),
        CollectionCommand::Record(RecordCommand::Clear) => true,
        CollectionCommand::Record(RecordCommand::Delete { field }) => **field == *key,
        CollectionCommand::Record(command) => command.written().iter().any(|it| it.key() == key),
        _ => true,
    }
}

fn may_write_entry(command: &MapCommand, key: &[u8]) -> bool {
    match command {
        MapCommand::Set(_)
        | MapCommand::Insert(_)
        | MapCommand::UpdateIf { .. }
        | MapCommand::UpdateIfVersion { .. } => command.written().iter().any(|it| it.key() == key),
        MapCommand::Remove(keys) | MapCommand::Delete(keys) => keys.iter().any(|it| **it == *key),
        MapCommand::RemoveIf(entry) => entry.key() == key,
        MapCommand::Renew(written)
        | MapCommand::Add { key: written, .. }
        | MapCommand::AddCbor { key: written, .. } => **written == *key,
        MapCommand::Clear => true,
    }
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
