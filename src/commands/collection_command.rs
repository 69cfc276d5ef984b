//! Commands on one collection of any kind.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::emitter::SubscriptionChange;
use super::jobs::JobsCommand;
use super::kind::CollectionKind;
use super::lease::LeaseCommand;
use super::lock::LockCommand;
use super::map::{Expiry, MapCommand, PrefixCommand};
use super::queue::QueueCommand;
use super::record::RecordCommand;
use super::remote_operation::RemoteCommand;
use super::schedule::ScheduleCommand;
use super::size::{size_of_entries, size_of_values};
use crate::types::{Bytes, Digest, Element, Identity, KeyValue, Owner, Peer};

/// An operation on one collection.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum CollectionCommand {
    Map(MapCommand),
    Queue(QueueCommand),
    Record(RecordCommand),
    Emitter {
        subscriber: Peer,
        change: SubscriptionChange,
    },
    RemoteMap(RemoteCommand),
    /// Creates the collection with these contents. Does nothing if it exists.
    Create(Contents),
    /// Replaces all contents of the collection.
    Import {
        contents: Contents,
        events: bool,
    },
    Drop(CollectionKind),
    /// An operation on a map that determines when the written entries expire.
    ExpiringMap {
        expiry: Expiry,
        command: MapCommand,
    },
    /// `owner` is `None` until a node executes the request, whose process it is.
    Lock {
        owner: Option<Identity>,
        command: LockCommand,
    },
    Jobs(JobsCommand),
    Schedule(ScheduleCommand),
    Lease(LeaseCommand),
    /// Drops the collection if it has no contents and no settings.
    DropIfEmpty(CollectionKind),
    Prefix(PrefixCommand),
    /// Removes the contents of a job queue or a schedule, and keeps its ids and its shape.
    Clear(CollectionKind),
    /// Removes the recorded shape, and keeps the contents.
    ForgetShape(CollectionKind),
}

/// The complete contents of a collection.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Contents {
    Map(Vec<KeyValue>),
    Queue(Vec<Bytes>),
    Record(Vec<KeyValue>),
    /// The entries of a map, some of which expire.
    ExpiringMap(Vec<(KeyValue, Expiry)>),
}

impl CollectionCommand {
    /// Returns the kind of collection that the command expects.
    pub(crate) fn kind(&self) -> CollectionKind {
        match self {
            Self::Map(_) | Self::ExpiringMap { .. } | Self::Prefix(_) => CollectionKind::Map,
            Self::Queue(_) => CollectionKind::Queue,
            Self::Record(_) => CollectionKind::Record,
            Self::Emitter { .. } => CollectionKind::Emitter,
            Self::RemoteMap(_) => CollectionKind::RemoteMap,
            Self::Lock { .. } => CollectionKind::Lock,
            Self::Jobs(_) => CollectionKind::Jobs,
            Self::Schedule(_) => CollectionKind::Schedule,
            Self::Lease(_) => CollectionKind::Leases,
            Self::Create(contents) | Self::Import { contents, .. } => contents.kind(),
            Self::Drop(kind)
            | Self::DropIfEmpty(kind)
            | Self::Clear(kind)
            | Self::ForgetShape(kind) => *kind,
        }
    }

    pub(crate) fn size(&self) -> u64 {
        match self {
            Self::Map(command) | Self::ExpiringMap { command, .. } => command.size(),
            Self::Queue(QueueCommand::Push(values)) => size_of_values(values),
            Self::Record(command) => command.size(),
            Self::Emitter { change, .. } => change.size(),
            Self::RemoteMap(RemoteCommand::Run { operation, .. }) => operation.size(),
            Self::Create(contents) | Self::Import { contents, .. } => contents.size(),
            Self::Queue(QueueCommand::Pop(_) | QueueCommand::Clear)
            | Self::RemoteMap(RemoteCommand::Adopt | RemoteCommand::GiveUp)
            | Self::Drop(_)
            | Self::Clear(_)
            | Self::ForgetShape(_)
            | Self::DropIfEmpty(_)
            | Self::Prefix(PrefixCommand::BuildIndex) => 0,
            Self::Prefix(PrefixCommand::Delete { prefix, .. }) => prefix.len_u64(),
            Self::Lock { command, .. } => command.size(),
            Self::Jobs(command) => command.size(),
            Self::Schedule(command) => command.size(),
            Self::Lease(command) => command.size(),
        }
    }

    /// Whether the result depends on the committed time.
    pub(super) fn needs_time(&self) -> bool {
        match self {
            Self::ExpiringMap { expiry, .. }
            | Self::Schedule(ScheduleCommand::Set { expiry, .. }) => {
                matches!(expiry, Expiry::After(_))
            }
            Self::Create(contents) | Self::Import { contents, .. } => {
                matches!(contents, Contents::ExpiringMap(_))
            }
            // Each of them may give a job to a waiting claim.
            Self::Jobs(_) => true,
            Self::Map(_)
            | Self::Queue(_)
            | Self::Record(_)
            | Self::Emitter { .. }
            | Self::RemoteMap(_)
            | Self::Drop(_)
            | Self::Clear(_)
            | Self::ForgetShape(_)
            | Self::DropIfEmpty(_)
            | Self::Prefix(_)
            | Self::Lock { .. }
            | Self::Schedule(ScheduleCommand::Cancel(_))
            | Self::Lease(_) => false,
        }
    }

    /// Sets the owner of the entries that it writes, if they are to have one, and the mark of a lease.
    pub(super) fn set_owner(&mut self, owner: Identity) {
        match self {
            Self::Lock { owner: place, .. }
            | Self::Jobs(JobsCommand::Claim { owner: place, .. }) => {
                place.get_or_insert(owner);
            }
            Self::Schedule(ScheduleCommand::Set { expiry, .. })
            | Self::ExpiringMap { expiry, .. } => expiry.set_owner(owner),
            Self::Lease(LeaseCommand::Open { mark, .. }) => {
                *mark = Digest::of(Element::Lease).identity(owner).get();
            }
            Self::Create(Contents::ExpiringMap(entries)) => {
                entries.iter_mut().for_each(|(_, expiry)| expiry.set_owner(owner));
            }
            Self::Map(_)
            | Self::Queue(_)
            | Self::Record(_)
            | Self::Emitter { .. }
            | Self::RemoteMap(_)
            | Self::Create(_)
            | Self::Import { .. }
            | Self::Drop(_)
            | Self::Clear(_)
            | Self::ForgetShape(_)
            | Self::DropIfEmpty(_)
            | Self::Prefix(_)
            | Self::Jobs(_)
            | Self::Schedule(_)
            | Self::Lease(_) => {}
        }
    }

    /// Returns the owner of the written entries.
    #[inline]
    pub(crate) fn owner(&self) -> Option<Owner> {
        match self {
            Self::Lock { owner, .. } | Self::Jobs(JobsCommand::Claim { owner, .. }) => {
                owner.map(Owner::from)
            }
            Self::Schedule(ScheduleCommand::Set { expiry, .. })
            | Self::ExpiringMap { expiry, .. } => expiry.owner(),
            Self::Create(Contents::ExpiringMap(entries))
            | Self::Import { contents: Contents::ExpiringMap(entries), .. } => {
                entries.iter().find_map(|(_, expiry)| expiry.owner())
            }
            Self::Map(_)
            | Self::Queue(_)
            | Self::Record(_)
            | Self::Emitter { .. }
            | Self::RemoteMap(_)
            | Self::Create(_)
            | Self::Import { .. }
            | Self::Drop(_)
            | Self::Clear(_)
            | Self::ForgetShape(_)
            | Self::DropIfEmpty(_)
            | Self::Prefix(_)
            | Self::Jobs(_)
            | Self::Schedule(_)
            | Self::Lease(_) => None,
        }
    }
}

impl Contents {
    pub(crate) fn kind(&self) -> CollectionKind {
        match self {
            Self::Map(_) | Self::ExpiringMap(_) => CollectionKind::Map,
            Self::Queue(_) => CollectionKind::Queue,
            Self::Record(_) => CollectionKind::Record,
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        match self {
            Self::Map(entries) | Self::Record(entries) => entries.is_empty(),
            Self::Queue(values) => values.is_empty(),
            Self::ExpiringMap(entries) => entries.is_empty(),
        }
    }

    /// Returns the fields, if these are the contents of a record.
    pub(crate) fn fields(&self) -> &[KeyValue] {
        if let Self::Record(fields) = self { fields } else { &[] }
    }

    fn size(&self) -> u64 {
        match self {
            Self::Map(entries) | Self::Record(entries) => size_of_entries(entries),
            Self::Queue(values) => size_of_values(values),
            Self::ExpiringMap(entries) => entries.iter().map(|(entry, _)| entry.len_u64()).sum(),
        }
    }
}

impl CollectionCommand {
    /// Returns whether [`set_owner`](Self::set_owner) would insert an owner.
    pub(crate) fn lacks_owner(&self) -> bool {
        const OWNED: Expiry = Expiry::WithOwner(None);
        if let Self::Create(Contents::ExpiringMap(entries)) = self {
            return entries.iter().any(|(_, expiry)| *expiry == OWNED);
        }
        matches!(
            self,
            Self::Lock { owner: None, .. }
                | Self::Jobs(JobsCommand::Claim { owner: None, .. })
                | Self::Schedule(ScheduleCommand::Set { expiry: OWNED, .. })
                | Self::ExpiringMap { expiry: OWNED, .. }
        )
    }
}
