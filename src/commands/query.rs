//! Reads of the replicated state.

use alloc::boxed::Box;

use super::emitter::EmitterQuery;
use super::jobs::{JobReceipt, JobTicket};
use super::kind::CollectionKind;
use super::map::MapQuery;
use super::origin::Pusher;
use super::queue::QueueQuery;
use super::record::RecordQuery;
use super::size::size_of_values;
use crate::types::{Bytes, Lease, Name, Ticks};

/// A read of the applied state.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Query {
    Nothing,
    Map {
        name: Name,
        query: MapQuery,
    },
    Queue {
        name: Name,
        query: QueueQuery,
    },
    Record {
        name: Name,
        query: RecordQuery,
    },
    Emitter {
        name: Name,
        query: EmitterQuery,
    },
    /// Whether a lease is open. Also renews it.
    Lease {
        name: Name,
        lease: Lease,
    },
    /// Checks that the name is not used by a collection of another kind.
    Usable {
        name: Name,
        kind: CollectionKind,
    },
    JobResult {
        name: Name,
        query: Box<ResultQuery>,
    },
    /// Is refused while there is no room. A gateway adds the pusher.
    JobRoom {
        name: Name,
        subject: RoomFor,
        pusher: Option<Box<Pusher>>,
    },
}

/// What needs room in a job queue. Only for `hamok-app` and the npm package.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RoomFor {
    /// A further asked job of the reader's user.
    Ask,
    /// A further request of that user.
    Request,
    /// The results of that user that workers have computed.
    OwnResults,
    /// The result of an attempt.
    Result {
        /// The attempt.
        receipt: JobReceipt,
        /// The size of the result.
        bytes: u64,
    },
    /// A wait without a time limit, for the result of this attempt. Only an asked job gets one.
    LongWait(JobReceipt),
}

/// A read of the result of a job.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ResultQuery {
    pub(crate) ticket: JobTicket,
    /// How long a gateway delays its reply while the job has not ended.
    pub(crate) wait: Ticks,
    /// The limited user who reads. Its gateway sets it.
    pub(crate) user: Option<Bytes>,
}

impl Query {
    /// Returns the size of its names and keys in bytes.
    pub(crate) fn size(&self) -> u64 {
        let keys = match self {
            Self::Map { query: MapQuery::Get(keys), .. }
            | Self::Record { query: RecordQuery::Get(keys), .. } => size_of_values(keys),
            Self::Emitter { query: EmitterQuery::HasSubscribers(event), .. } => event.len_u64(),
            Self::Map { query: MapQuery::Range(query), .. } => query.size(),
            Self::Map { query: MapQuery::TimeLeft(key), .. } => key.len_u64(),
            Self::Nothing
            | Self::Map { query: MapQuery::Len, .. }
            | Self::Queue { .. }
            | Self::Lease { .. }
            | Self::JobResult { .. }
            | Self::JobRoom { .. }
            | Self::Usable { .. } => 0,
        };
        keys + self.collection().map_or(0, Name::len_u64)
    }

    /// Returns the name of the collection it reads.
    pub(crate) fn collection(&self) -> Option<&Name> {
        match self {
            Self::Nothing => None,
            Self::Map { name, .. }
            | Self::Queue { name, .. }
            | Self::Record { name, .. }
            | Self::Emitter { name, .. }
            | Self::Lease { name, .. }
            | Self::JobResult { name, .. }
            | Self::JobRoom { name, .. }
            | Self::Usable { name, .. } => Some(name),
        }
    }

    /// Returns whether its answer contains stored values. All other answers are small.
    pub(crate) fn returns_values(&self) -> bool {
        match self {
            Self::Map { query: MapQuery::Get(_) | MapQuery::Range(_), .. }
            | Self::Queue { query: QueueQuery::Front, .. }
            | Self::JobResult { .. }
            | Self::Record { query: RecordQuery::Get(_), .. } => true,
            Self::Nothing
            | Self::Map { query: MapQuery::Len | MapQuery::TimeLeft(_), .. }
            | Self::Queue { query: QueueQuery::Len, .. }
            | Self::Emitter { query: EmitterQuery::HasSubscribers(_), .. }
            | Self::Lease { .. }
            | Self::JobRoom { .. }
            | Self::Usable { .. } => false,
        }
    }

    /// Returns the lease that the read renews.
    pub(crate) fn renews(&self) -> Option<Lease> {
        if let Self::Lease { lease, .. } = self { Some(*lease) } else { None }
    }

    /// Returns the kind that the collection must have, if it exists.
    pub(crate) fn kind(&self) -> Option<CollectionKind> {
        match self {
            Self::Nothing => None,
            Self::Map { .. } => Some(CollectionKind::Map),
            Self::Queue { .. } => Some(CollectionKind::Queue),
            Self::Record { .. } => Some(CollectionKind::Record),
            Self::Emitter { .. } => Some(CollectionKind::Emitter),
            Self::Lease { .. } => Some(CollectionKind::Leases),
            Self::JobResult { .. } | Self::JobRoom { .. } => Some(CollectionKind::Jobs),
            Self::Usable { kind, .. } => Some(*kind),
        }
    }
}
