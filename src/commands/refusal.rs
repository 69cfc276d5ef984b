//! Why the group refuses a command.

use core::fmt;

use serde::{Deserialize, Serialize};

use super::kind::CollectionKind;

/// Why a committed command was refused. The result is the same on every node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Refusal {
    /// The sequence number is not in `answered_below..answered_below + window`. See
    /// [`Request::in_session`](crate::embedding::Request::in_session).
    OutsideWindow {
        /// [`SessionLimits::window`](crate::embedding::SessionLimits::window) of the group.
        window: u64,
    },
    /// A collection of another kind already has this name.
    WrongKind {
        /// The kind of the existing collection.
        actual: CollectionKind,
    },
    /// A node must be a member of the group to subscribe to events, acquire locks and own entries.
    NotAMember,
    /// The queue of the remote map has reached its [limit](crate::embedding::RemoteQueueLimits). Retry when
    /// the external store has caught up.
    RemoteQueueFull {
        /// The number of queued operations.
        operations: u64,
    },
    /// A remote map cannot be dropped while operations are queued for the external store.
    OperationsQueued {
        /// The number of queued operations.
        operations: u64,
    },
    /// A lock cannot be dropped while a process holds it.
    LockHeld,
    /// The lock is in use with another [number of permits](crate::Lock::with_permits).
    OtherPermits {
        /// The number of permits.
        actual: u32,
    },
    /// A command cannot be part of a [`Transaction`](crate::Transaction).
    NotTransactional,
    /// The [`Schedule`](crate::Schedule) has reached its limit of 65,536 transactions.
    ScheduleFull,
    /// The collection has recorded another codec than that of the handle, or other types. A local read returns
    /// [both](crate::ValueError::OtherShape). See [Changing your types](crate::manual::changing_types).
    ///
    /// A scheduled transaction is checked when it is scheduled, and again when it runs. A custom codec is only
    /// checked if it implements `Codec::shape`. The types are recorded until the collection is dropped, or
    /// [forgets](crate::Collection::forget_codec) them.
    OtherShape,
    /// This process did not respond for too long, and the group still removes what it has owned. Until
    /// this is complete, the process can own nothing else.
    ProcessEnded,
    /// The [lease](crate::Leases) has ended, so it can no longer own entries.
    LeaseEnded,
    /// There are already 65,536 [leases](crate::Leases) in this collection.
    TooManyLeases,
    /// A collection of leases cannot be dropped while some are open.
    LeasesOpen,
    /// A call on a [prefix](crate::MapPrefix) or a [range](crate::MapRange) needs the complete
    /// [index](crate::Map::build_index) of its map.
    NoIndex,
    /// The call adds data, but the state of the group exceeds its [limit](crate::operating::set_state_limit). The
    /// same call succeeds once data was removed or the limit was raised.
    StateFull {
        /// The limit in bytes.
        limit: u64,
    },
    /// The collection contains the leases of [clients](crate::manual::clients), which only the group opens
    /// and ends.
    ReservedName,
    /// The results that the group keeps for this user leave no [room](crate::Service#results) for another one. The same
    /// call succeeds once some of them were forgotten or have expired.
    ResultsFull {
        /// The budget for the results of all users, or else the limit for those of this user, in bytes.
        limit: u64,
    },
    /// The user has 1,024 [requests](crate::Service#requests) in this queue. The same call succeeds once one has ended.
    TooManyRequests,
    /// The keys of the collection have another type than those of the handle, which would not find them. See
    /// [`Cbor`](crate::Cbor#keys).
    OtherKeys,
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OutsideWindow { window } => {
                write!(f, "sequence number outside the session's window of {window}")
            }
            Self::WrongKind { actual } => write!(f, "the collection is of kind {actual}"),
            Self::NotAMember => f.write_str("the node is not a member"),
            Self::RemoteQueueFull { operations } => {
                write!(f, "queue full: {operations} operations wait for the external store")
            }
            Self::OperationsQueued { operations } => {
                write!(f, "{operations} operations still wait for the external store")
            }
            Self::LockHeld => f.write_str("a process holds the lock"),
            Self::OtherPermits { actual } => write!(f, "the lock is in use with {actual} permits"),
            Self::NotTransactional => {
                f.write_str("the transaction contains a command that cannot be part of it")
            }
            Self::ScheduleFull => f.write_str("the schedule has too many transactions"),
            Self::OtherShape => f.write_str(
                "the collection has another codec or other types; use those that `hamok inspect` shows",
            ),
            Self::OtherKeys => f.write_str(
                "the keys of the collection have another type; use the one that `hamok inspect` shows",
            ),
            Self::ProcessEnded => f.write_str("the group removes what this process has owned"),
            Self::LeaseEnded => f.write_str("the lease has ended"),
            Self::TooManyLeases => f.write_str("too many leases are open"),
            Self::NoIndex => {
                f.write_str("the map has no index; call `build_index` until it returns false")
            }
            Self::StateFull { limit } => write!(
                f,
                "the state of the group exceeds its limit of {limit} bytes; remove data, or raise \
                 the limit"
            ),
            Self::ReservedName => f.write_str("the name is reserved for the leases of clients"),
            Self::ResultsFull { limit } => write!(
                f,
                "the results of this user leave no room within {limit} bytes; wait until some have ended"
            ),
            Self::TooManyRequests => {
                f.write_str("this user has too many requests in the queue; wait until one has ended")
            }
            Self::LeasesOpen => f.write_str("some leases are open"),
        }
    }
}
