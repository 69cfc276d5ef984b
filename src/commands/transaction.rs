//! Commands on several collections that are executed together.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::collection_command::CollectionCommand;
use super::jobs::{JobReceipt, JobsCommand, MAX_CLAIMED};
use super::kind::CollectionKind;
use super::lease::LeaseCommand;
use super::map::{MapCommand, PrefixCommand};
use super::queue::QueueCommand;
use super::record::RecordCommand;
use crate::types::{Bytes, Index, KeyValue, Name, Shape};

/// Commands that are executed together if all conditions hold.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct TransactionCommand {
    pub(crate) conditions: Vec<NamedCondition>,
    pub(crate) commands: Vec<(Name, CollectionCommand)>,
}

/// A transaction that waits for its execution.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ScheduledTransaction {
    pub(crate) period: u64,
    /// The shapes that the collections must have.
    pub(crate) shapes: Vec<(Name, Shape)>,
    pub(crate) transaction: TransactionCommand,
}

/// A condition on the collection with this name and kind. One that does not exist is empty.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct NamedCondition {
    pub(crate) name: Name,
    pub(crate) kind: CollectionKind,
    pub(crate) condition: ConditionKind,
}

/// What a transaction requires of a collection.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum ConditionKind {
    /// A map or a record contains this entry.
    Contains(KeyValue),
    /// A map or a record has no value for this key.
    Lacks(Bytes),
    /// The number of this key is within these limits. A key without a value counts as 0.
    Within { key: Bytes, limits: (i64, i64) },
    /// This request holds the lock.
    Held(Index),
    /// This attempt at a job has not ended.
    Claimed(JobReceipt),
    /// A map or a record has a value for this key.
    HasKey(Bytes),
    /// A map or a record contains this entry, or its key has the same value in another encoding.
    ContainsEither { entry: KeyValue, other_form: Bytes },
    /// Whether the collection exists.
    Exists(bool),
    /// The collection exists and is not empty.
    HasContents,
    /// Like `Within`, for a number in CBOR.
    WithinCbor { key: Bytes, limits: (i64, i64) },
}

impl TransactionCommand {
    /// Returns the size of its names, keys and values in bytes.
    pub(crate) fn size(&self) -> u64 {
        let conditions =
            self.conditions.iter().map(|it| it.name.len_u64() + it.condition.size()).sum::<u64>();
        let commands = self.commands.iter().map(|(name, command)| name.len_u64() + command.size());
        conditions + commands.sum::<u64>()
    }

    /// Returns the names of the collections that it uses, with the expected kinds. `None` as kind if
    /// the command cannot be part of a transaction.
    pub(crate) fn collections(&self) -> impl Iterator<Item = (&Name, Option<CollectionKind>)> {
        let conditions = self.conditions.iter().map(|it| (&it.name, Some(it.kind)));
        let commands = self.commands.iter();
        conditions.chain(commands.map(|(name, command)| (name, command.kind_in_transaction())))
    }

    /// Returns the collections whose keys or values it may use, with the expected kinds.
    pub(crate) fn typed_collections(&self) -> impl Iterator<Item = (&Name, CollectionKind)> {
        let conditions = self.conditions.iter().filter(|it| it.condition.has_key());
        let commands = self.commands.iter().map(|(name, command)| (name, command.kind()));
        conditions.map(|it| (&it.name, it.kind)).chain(commands)
    }

    /// Returns the fields of records whose values it may write, return or compare.
    pub(crate) fn fields(&self) -> Vec<(&Name, &KeyValue)> {
        let mut fields = Vec::new();
        for NamedCondition { name, kind, condition } in &self.conditions {
            if let ConditionKind::Contains(entry) | ConditionKind::ContainsEither { entry, .. } =
                condition
                && *kind == CollectionKind::Record
            {
                fields.push((name, entry));
            }
        }
        for (name, command) in &self.commands {
            if let CollectionCommand::Record(command) = command {
                let used = command.written().iter().chain(command.compared());
                fields.extend(used.map(|field| (name, field)));
            }
        }
        fields
    }

    /// Returns whether a command schedules another transaction.
    pub(crate) fn schedules(&self) -> bool {
        let mut commands = self.commands.iter();
        commands.any(|(_, command)| matches!(command, CollectionCommand::Schedule(_)))
    }

    /// Returns whether a command writes entries that belong to the process that executes it.
    pub(crate) fn writes_owned_entries(&self) -> bool {
        self.commands.iter().any(|(_, command)| command.lacks_owner())
    }

    /// Encodes the transaction for a schedule.
    pub(crate) fn encode(&self) -> Bytes {
        postcard::to_vec(self).expect("a transaction serialises into memory").into()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        postcard::from_bytes(bytes).ok()
    }

    /// Returns a measure of the work, which is limited by [`MAX_STEPS`].
    pub(crate) fn steps(&self) -> u64 {
        let commands = self.commands.iter().map(|(_, command)| command.steps());
        commands.fold(self.conditions.len() as u64, u64::saturating_add)
    }
}

impl ScheduledTransaction {
    pub(crate) fn encode(&self) -> Vec<u8> {
        postcard::to_vec(self).expect("it serialises into memory")
    }

    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        postcard::from_bytes(bytes).ok()
    }
}

impl CollectionCommand {
    /// Returns the number of keys and values that the command can change, or 1.
    pub(crate) fn steps(&self) -> u64 {
        let items = match self {
            Self::Map(command) | Self::ExpiringMap { command, .. } => match command {
                MapCommand::Set(entries) | MapCommand::Insert(entries) => entries.len() as u64,
                MapCommand::Remove(keys) | MapCommand::Delete(keys) => keys.len() as u64,
                MapCommand::UpdateIf { .. }
                | MapCommand::UpdateIfVersion { .. }
                | MapCommand::RemoveIf(_)
                | MapCommand::Clear
                | MapCommand::Renew(_)
                | MapCommand::Add { .. }
                | MapCommand::AddCbor { .. } => 1,
            },
            Self::Record(RecordCommand::Insert(fields)) => fields.len() as u64,
            Self::Record(RecordCommand::UpdateIf { fields, expected }) => {
                (fields.len() + expected.len()) as u64
            }
            Self::Queue(QueueCommand::Push(values)) => values.len() as u64,
            Self::Queue(QueueCommand::Pop(count)) => *count,
            Self::Prefix(PrefixCommand::Delete { limit, .. }) => *limit,
            Self::Jobs(JobsCommand::Release(_)) => MAX_CLAIMED,
            Self::Record(_)
            | Self::Queue(_)
            | Self::Jobs(_)
            | Self::Schedule(_)
            | Self::Lease(_)
            | Self::Lock { .. }
            | Self::Emitter { .. }
            | Self::RemoteMap(_)
            | Self::Create(_)
            | Self::Import { .. }
            | Self::Drop(_)
            | Self::Clear(_)
            | Self::ForgetShape(_)
            | Self::DropIfEmpty(_)
            | Self::Prefix(PrefixCommand::BuildIndex) => 1,
        };
        items.max(1)
    }

    /// Returns the kind of collection that the command expects, or `None` if it cannot be part of a
    /// transaction: it needs another process, replaces a whole collection, waits, or needs an index of its
    /// own.
    pub(crate) fn kind_in_transaction(&self) -> Option<CollectionKind> {
        match self {
            Self::Map(_)
            | Self::ExpiringMap { .. }
            | Self::Prefix(PrefixCommand::Delete { .. }) => Some(CollectionKind::Map),
            Self::Queue(_) => Some(CollectionKind::Queue),
            Self::Record(_) => Some(CollectionKind::Record),
            Self::Jobs(
                JobsCommand::Claim { .. }
                | JobsCommand::Request { .. }
                | JobsCommand::Forget { .. }
                | JobsCommand::Decline { .. },
            ) => None,
            Self::Jobs(_) => Some(CollectionKind::Jobs),
            Self::Schedule(_) => Some(CollectionKind::Schedule),
            Self::Lease(LeaseCommand::End(_)) => Some(CollectionKind::Leases),
            Self::Lease(LeaseCommand::Open { .. })
            | Self::Prefix(PrefixCommand::BuildIndex)
            | Self::Lock { .. }
            | Self::Emitter { .. }
            | Self::RemoteMap(_)
            | Self::Create(_)
            | Self::Import { .. }
            | Self::Drop(_)
            | Self::Clear(_)
            | Self::ForgetShape(_)
            | Self::DropIfEmpty(
                CollectionKind::Lock | CollectionKind::Emitter | CollectionKind::RemoteMap,
            ) => None,
            Self::DropIfEmpty(kind) => Some(*kind),
        }
    }
}

impl ConditionKind {
    fn has_key(&self) -> bool {
        !matches!(self, Self::Held(_) | Self::Claimed(_) | Self::Exists(_) | Self::HasContents)
    }

    fn size(&self) -> u64 {
        match self {
            Self::Contains(entry) => entry.len_u64(),
            Self::ContainsEither { entry, other_form } => entry.len_u64() + other_form.len_u64(),
            Self::Lacks(key)
            | Self::HasKey(key)
            | Self::Within { key, .. }
            | Self::WithinCbor { key, .. } => key.len_u64(),
            Self::Held(_) | Self::Claimed(_) | Self::Exists(_) | Self::HasContents => 0,
        }
    }
}

/// The most [steps](TransactionCommand::steps) of one transaction.
pub(crate) const MAX_STEPS: u64 = 1024;
