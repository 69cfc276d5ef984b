//! The format version that a group needs for each operation.

use super::collection_command::CollectionCommand;
use super::command::Operation;
use super::schedule::ScheduleCommand;
use super::transaction::{ConditionKind, TransactionCommand};
use crate::types::OLDEST_VERSION;

impl Operation {
    /// Returns the first format version that has this operation and all of its parts.
    pub(crate) fn first_version(&self) -> u8 {
        match self {
            Self::OpenSession | Self::Submit(_) => OLDEST_VERSION,
            Self::Collection { command, .. } => command.first_version(),
            Self::Transaction(transaction) => transaction.first_version(),
            Self::Process { .. } => 3,
        }
    }
}

impl TransactionCommand {
    fn first_version(&self) -> u8 {
        let conditions = self.conditions.iter().map(|it| it.condition.first_version());
        let commands = self.commands.iter().map(|(_, command)| command.first_version());
        conditions.chain(commands).fold(OLDEST_VERSION, u8::max)
    }
}

impl CollectionCommand {
    fn first_version(&self) -> u8 {
        match self {
            Self::Schedule(ScheduleCommand::Set { transaction, .. }) => {
                TransactionCommand::decode(transaction)
                    .map_or(OLDEST_VERSION, |it| it.first_version())
            }
            Self::Map(_)
            | Self::Queue(_)
            | Self::Record(_)
            | Self::Emitter { .. }
            | Self::RemoteMap(_)
            | Self::Create(_)
            | Self::Import { .. }
            | Self::Drop(_)
            | Self::ExpiringMap { .. }
            | Self::Lock { .. }
            | Self::Jobs(_)
            | Self::Schedule(ScheduleCommand::Cancel(_))
            | Self::Lease(_) => OLDEST_VERSION,
            Self::DropIfEmpty(_) | Self::Prefix(_) => 3,
        }
    }
}

impl ConditionKind {
    pub(crate) fn first_version(&self) -> u8 {
        match self {
            Self::Contains(_)
            | Self::Lacks(_)
            | Self::Within { .. }
            | Self::Held(_)
            | Self::Claimed(_) => OLDEST_VERSION,
            Self::HasKey(_) | Self::ContainsEither { .. } | Self::Exists(_) | Self::HasContents => {
                3
            }
        }
    }
}
