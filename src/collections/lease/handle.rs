//! The handle and the events of leases.

use serde::{Deserialize, Serialize};

use crate::collections::call::{Call, Failure, Types};
use crate::collections::codec::{Codec, DefaultCodec, Postcard, ValueError};
use crate::collections::collection::{Collection, Handle};
use crate::collections::encode_as::{EncodeAs, encode};
use crate::collections::handle_basics::handle_basics;
use crate::collections::results::{flag, values};
use crate::collections::shapes::{check_data, types_of_value};
use crate::commands::{
    Change, ChangeKind, CollectionCommand, CollectionKind, LeaseChange, LeaseCommand, Query,
};
use crate::interface::RequestKind;
use crate::types::{Lease, Ticks};

/// Leases: they end if they are not renewed, with everything that belongs to them.
///
/// A lease represents somebody who is not a member of the group, such as a player or a browser. The
/// server to which the player is connected opens the lease, and [renews](Leases::renew) it while the
/// player is connected. After a reconnection, another server can continue. When nobody renews the
/// lease in time, the group ends it:
///
/// 1. It removes all [map entries that belong to the lease](crate::Map::owned_by).
/// 2. It executes the transactions that were [scheduled](crate::Schedule::when_lease_ends) for this.
/// 3. It removes the lease, and emits [`LeaseEvent::Ended`].
///
/// Renewals are not logged, so they cost little. Concurrent ones share a round of heartbeats. A new leader restarts
/// the time of every lease, and without a majority, no lease ends. Each lease has a value, which all nodes can read.
///
/// For entries that end with a member of the group, use [`Map::owned`](crate::Map::owned). It needs
/// no renewals.
///
/// ```
/// use hamok::{Cluster, Leases, Map, Ticks};
///
/// const PLAYERS: Leases<String> = Leases::new("players");
/// const SEATS: Map<u64, String> = Map::new("seats");
///
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let mut cluster = Cluster::new(3)?;
/// let ada = cluster.call_on(1, PLAYERS.open("ada", Ticks::new(100)))?;
/// cluster.call_on(1, SEATS.owned_by(ada).set(17, "ada"))?;
///
/// // The server fails, and Ada connects to another one.
/// cluster.crash(1);
/// cluster.advance(Ticks::new(60));
/// assert!(cluster.call_on(2, PLAYERS.renew(ada))?);
/// cluster.advance(Ticks::new(60));
/// assert!(cluster.node(3).map(&SEATS).contains_key(17)?);
///
/// // She does not return, and the seat becomes free.
/// cluster.advance(Ticks::new(60));
/// assert!(cluster.node(3).map(&SEATS).is_empty());
/// # Ok(())
/// # }
/// ```
pub struct Leases<T, C = DefaultCodec> {
    handle: Handle,
    types: Types<T, T, C>,
}

/// A change of a lease.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum LeaseEvent<T> {
    /// A lease was opened.
    Opened {
        /// The lease.
        lease: Lease,
        /// Its value.
        value: T,
    },
    /// A lease has ended. The events of everything that it owned come before.
    Ended {
        /// The lease.
        lease: Lease,
        /// Its value.
        value: T,
    },
    /// The collection was dropped.
    Dropped,
}

handle_basics!(Leases<T, C>, "collection");

impl<T, C> Leases<T, C> {
    /// Renews a lease. Returns whether it is open.
    ///
    /// If so, it lasts from this call at least for the time with which it was opened, whichever node
    /// leads. The leader measures the time in its ticks. Reads linearizably, and writes nothing.
    pub fn renew(&self, lease: Lease) -> Call<bool> {
        let query = Query::Lease { name: self.handle.to_name(), lease };
        Call::new(self.handle.request(RequestKind::Read(query)), flag)
    }

    /// Ends a lease. Returns whether it was open.
    ///
    /// From now on, nothing can belong to it. The group removes what it owns with the next tick, and
    /// emits [`LeaseEvent::Ended`].
    pub fn end(&self, lease: Lease) -> Call<bool> {
        self.handle.call(Ok(CollectionCommand::Lease(LeaseCommand::End(lease))), flag)
    }
}

impl<T, C: Codec<T>> Leases<T, C> {
    /// Opens a lease that ends when it was not [renewed](Leases::renew) for `time`, and at least for
    /// two [election timeouts](crate::Config::election_timeout).
    ///
    /// Renew it at least three times per `time`, since messages may be lost. After a failure of the
    /// leader, the time starts again. Emits [`LeaseEvent::Opened`].
    pub fn open(&self, value: impl EncodeAs<T, C>, time: Ticks) -> Call<Lease> {
        let command = encode::<T, C>(value).map(|value| LeaseCommand::Open {
            value,
            time: time.get(),
            mark: 0,
        });
        self.handle
            .call(command.map(CollectionCommand::Lease), |answer| {
                let values = values(answer)?;
                Ok(Postcard::decode(values.first().ok_or(Failure::WrongReply)?)?)
            })
            .with_types(types_of_value::<T, C>())
    }

    /// Decodes a change. Returns `None` if it belongs to another collection.
    ///
    /// # Errors
    /// If the value cannot be decoded.
    pub fn event(&self, change: &Change) -> Option<Result<LeaseEvent<T>, ValueError>> {
        let kind = change.kind_in(self.name())?;
        if let ChangeKind::Lease(what) = kind {
            if let Err(error) =
                check_data(self.name(), change.shape.as_ref(), types_of_value::<T, C>())
            {
                return Some(Err(error));
            }
            let decoded = match *what {
                LeaseChange::Opened { lease, ref value } => {
                    C::decode(value).map(|value| LeaseEvent::Opened { lease, value })
                }
                LeaseChange::Ended { lease, ref value } => {
                    C::decode(value).map(|value| LeaseEvent::Ended { lease, value })
                }
            };
            return Some(decoded.map_err(|error| error.in_collection(self.name())));
        }
        kind.drops(CollectionKind::Leases).then_some(Ok(LeaseEvent::Dropped))
    }
}
