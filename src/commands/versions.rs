//! The format version that a group needs for each operation.
//!
//! Each `match` names all variants, so a new one does not compile until it has its version here.

#![deny(clippy::wildcard_enum_match_arm, clippy::match_wildcard_for_single_variants)]

use super::collection_command::{CollectionCommand, Contents};
use super::command::{Operation, ProcessCommand};
use super::emitter::SubscriptionChange;
use super::jobs::JobsCommand;
use super::lease::LeaseCommand;
use super::lock::LockCommand;
use super::map::{MapCommand, PrefixCommand};
use super::queue::QueueCommand;
use super::record::RecordCommand;
use super::remote_operation::{RemoteCommand, RemoteOperation};
use super::schedule::ScheduleCommand;
use super::transaction::{ConditionKind, TransactionCommand};
use crate::types::OLDEST_RUNNING_VERSION;

impl Operation {
    /// Returns the first format version in which a group accepts this operation and all of its parts.
    pub(crate) fn first_version(&self) -> u8 {
        match self {
            Self::OpenSession | Self::Submit(_) => OLDEST_RUNNING_VERSION,
            Self::Collection { command, .. } => command.first_version(),
            Self::Transaction(transaction) => transaction.first_version(),
            Self::Process { command, .. } => command.first_version(),
            Self::SetLimit(_)
            | Self::OpenClientSession(_)
            | Self::OpenClientLease(..)
            | Self::CloseClientSession => OLDEST_RUNNING_VERSION,
        }
    }
}

impl TransactionCommand {
    pub(crate) fn first_version(&self) -> u8 {
        let conditions = self.conditions.iter().map(|it| it.condition.first_version());
        let commands = self.commands.iter().map(|(_, command)| command.first_version());
        conditions.chain(commands).fold(OLDEST_RUNNING_VERSION, u8::max)
    }
}

impl CollectionCommand {
    pub(crate) fn first_version(&self) -> u8 {
        match self {
            Self::Map(command) | Self::ExpiringMap { command, .. } => command.first_version(),
            Self::Queue(command) => command.first_version(),
            Self::Record(command) => command.first_version(),
            Self::RemoteMap(command) => command.first_version(),
            Self::Jobs(command) => command.first_version(),
            Self::Schedule(command) => command.first_version(),
            Self::Lease(command) => command.first_version(),
            Self::Prefix(command) => command.first_version(),
            Self::Lock { command, .. } => command.first_version(),
            Self::Emitter { change, .. } => change.first_version(),
            Self::Create(contents) | Self::Import { contents, .. } => contents.first_version(),
            Self::Drop(_) | Self::DropIfEmpty(_) | Self::Clear(_) => OLDEST_RUNNING_VERSION,
            Self::ForgetShape(_) => 9,
        }
    }
}

impl MapCommand {
    fn first_version(&self) -> u8 {
        match self {
            Self::Set(_)
            | Self::Insert(_)
            | Self::UpdateIf { .. }
            | Self::UpdateIfVersion { .. }
            | Self::Remove(_)
            | Self::RemoveIf(_)
            | Self::Delete(_)
            | Self::Clear
            | Self::Renew(_)
            | Self::Add { .. }
            | Self::AddCbor { .. } => OLDEST_RUNNING_VERSION,
        }
    }
}

impl PrefixCommand {
    fn first_version(&self) -> u8 {
        match self {
            Self::BuildIndex | Self::Delete { .. } => OLDEST_RUNNING_VERSION,
        }
    }
}

impl QueueCommand {
    fn first_version(&self) -> u8 {
        match self {
            Self::Push(_) | Self::Pop(_) | Self::Clear => OLDEST_RUNNING_VERSION,
        }
    }
}

impl RecordCommand {
    fn first_version(&self) -> u8 {
        match self {
            Self::Set(_)
            | Self::Insert(_)
            | Self::UpdateIf { .. }
            | Self::Delete { .. }
            | Self::Clear => OLDEST_RUNNING_VERSION,
        }
    }
}

impl SubscriptionChange {
    fn first_version(&self) -> u8 {
        match self {
            Self::Subscribe { .. }
            | Self::Unsubscribe { .. }
            | Self::UpdateMetadata { .. }
            | Self::Clear => OLDEST_RUNNING_VERSION,
        }
    }
}

impl RemoteCommand {
    fn first_version(&self) -> u8 {
        match self {
            Self::Run { operation, .. } => operation.first_version(),
            Self::Adopt | Self::GiveUp => OLDEST_RUNNING_VERSION,
        }
    }
}

impl RemoteOperation {
    fn first_version(&self) -> u8 {
        match self {
            Self::Set(_)
            | Self::Insert(_)
            | Self::UpdateIf { .. }
            | Self::Remove(_)
            | Self::RemoveIf { .. }
            | Self::Delete(_)
            | Self::Clear
            | Self::Adopt => OLDEST_RUNNING_VERSION,
        }
    }
}

impl JobsCommand {
    fn first_version(&self) -> u8 {
        match self {
            Self::Push { .. }
            | Self::Claim { .. }
            | Self::Release(_)
            | Self::Complete(_)
            | Self::Retry { .. }
            | Self::Extend { .. }
            | Self::Remove(_)
            | Self::RetryFailed(_)
            | Self::PushAs { .. }
            | Self::Ask { .. }
            | Self::Answer { .. }
            | Self::Request { .. }
            | Self::Forget { .. } => OLDEST_RUNNING_VERSION,
            Self::Decline { .. } => 9,
        }
    }
}

impl ScheduleCommand {
    fn first_version(&self) -> u8 {
        match self {
            Self::Set { transaction, .. } => TransactionCommand::decode(transaction)
                .map_or(OLDEST_RUNNING_VERSION, |it| it.first_version()),
            Self::Cancel(_) => OLDEST_RUNNING_VERSION,
        }
    }
}

impl LockCommand {
    fn first_version(&self) -> u8 {
        match self {
            Self::Acquire { .. } | Self::Release { .. } => OLDEST_RUNNING_VERSION,
        }
    }
}

impl LeaseCommand {
    fn first_version(&self) -> u8 {
        match self {
            Self::Open { .. } | Self::End(_) => OLDEST_RUNNING_VERSION,
        }
    }
}

impl Contents {
    fn first_version(&self) -> u8 {
        match self {
            Self::Map(_) | Self::Queue(_) | Self::Record(_) | Self::ExpiringMap(_) => {
                OLDEST_RUNNING_VERSION
            }
        }
    }
}

impl ProcessCommand {
    fn first_version(&self) -> u8 {
        match self {
            Self::End | Self::RemoveEntries => OLDEST_RUNNING_VERSION,
        }
    }
}

impl ConditionKind {
    fn first_version(&self) -> u8 {
        match self {
            Self::Contains(_)
            | Self::Lacks(_)
            | Self::Within { .. }
            | Self::Held(_)
            | Self::Claimed(_)
            | Self::HasKey(_)
            | Self::ContainsEither { .. }
            | Self::Exists(_)
            | Self::HasContents => OLDEST_RUNNING_VERSION,
            Self::WithinCbor { .. } => 9,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::CollectionKind;
    use crate::types::{Bytes, KeyValue};

    #[track_caller]
    fn assert_encoding(value: impl serde::Serialize, bytes: &[u8]) {
        assert_eq!(postcard::to_vec(&value).as_deref(), Ok(bytes));
    }

    #[test]
    fn the_encoding_of_version_3_is_stable() {
        let process = |command| Operation::Process { process: None, command };
        assert_encoding(process(ProcessCommand::End), &[4, 0, 0]);
        assert_encoding(process(ProcessCommand::RemoveEntries), &[4, 0, 1]);
        let bytes = || Bytes::copy_from(&[7]);
        let delete = PrefixCommand::Delete { prefix: bytes(), limit: 9 };
        assert_encoding(CollectionCommand::DropIfEmpty(CollectionKind::Queue), &[13, 1]);
        assert_encoding(CollectionCommand::Prefix(PrefixCommand::BuildIndex), &[14, 0]);
        assert_encoding(CollectionCommand::Prefix(delete), &[14, 1, 1, 7, 9]);
        let either =
            ConditionKind::ContainsEither { entry: KeyValue::new(&[2], &[3]), other_form: bytes() };
        assert_encoding(ConditionKind::HasKey(bytes()), &[5, 1, 7]);
        assert_encoding(either, &[6, 1, 2, 1, 3, 1, 7]);
        assert_encoding(ConditionKind::Exists(true), &[7, 1]);
        assert_encoding(ConditionKind::HasContents, &[8]);
    }
}
