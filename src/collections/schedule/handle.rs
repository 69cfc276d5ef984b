//! The handle and the events of a schedule.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::collections::call::{Call, Types};
use crate::collections::codec::{Codec, DefaultCodec, ValueError};
use crate::collections::collection::{Collection, Handle};
use crate::collections::encode_as::{EncodeAs, encode, to_find};
use crate::collections::handle_basics::handle_basics;
use crate::collections::results::{decode_key, decode_lost, flag};
use crate::collections::shapes::{check_data, types_of_keys};
use crate::collections::transaction::builder::Transaction;
use crate::commands::{
    Change, ChangeKind, CollectionCommand, CollectionKind, Expiry, ScheduleChange, ScheduleCommand,
    ScheduleFailure,
};
use crate::interface::{LostKeys, Request};
use crate::types::{Lease, Owner, Ticks};

/// Transactions that the group executes later, even if the process that has scheduled them no longer
/// runs.
///
/// Each has a key, with which it can be cancelled or replaced. The group executes it once after some
/// time, [regularly](Schedule::every), or when its [process](Schedule::when_process_ends) or a
/// [lease](Schedule::when_lease_ends) ends. So no process has to watch others or to clean up after them.
///
/// - A scheduled transaction can schedule further transactions. Those run only after the time of the group has advanced
///   again.
/// - Entries that expire at the same time as a transaction is due may be removed before or after it.
/// - A scheduled transaction runs without your types, so it cannot decode a value in an
///   [older form](crate::manual::changing_types). Its condition `has` accepts two encodings: the new form, and the form
///   that was stored when you scheduled the transaction. Its calls only compare encodings.
///
/// ```
/// use hamok::{Cluster, Map, Schedule, Ticks, Transaction};
///
/// const SEATS: Map<u64, String> = Map::new("seats");
/// const RESERVATIONS: Schedule<u64> = Schedule::new("reservations");
///
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let mut cluster = Cluster::new(3)?;
///
/// // Ada has 100 ticks to pay. Otherwise, the seat is free again.
/// let mut release = Transaction::new();
/// release.require(SEATS.has(17, "reserved for ada"));
/// release.add(SEATS.delete(17));
/// let mut reserve = Transaction::new();
/// reserve.require(SEATS.lacks(17));
/// reserve.add(SEATS.set(17, "reserved for ada"));
/// reserve.add(RESERVATIONS.after(17, Ticks::new(100), release));
/// cluster.call(reserve.commit())??;
///
/// cluster.advance(Ticks::new(150));
/// assert!(cluster.node(1).map(&SEATS).is_empty());
/// # Ok(())
/// # }
/// ```
pub struct Schedule<K, C = DefaultCodec> {
    handle: Handle,
    types: Types<K, K, C>,
}

/// The end of a scheduled transaction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum ScheduleEvent<K> {
    /// A transaction was executed. The events of its calls come before.
    Executed {
        /// Its key.
        key: K,
    },
    /// A transaction was not executed. It is only tried again if it is [repeated](Schedule::every).
    Failed {
        /// Its key.
        key: K,
        /// Why it was not executed.
        failure: ScheduleFailure,
    },
    /// The schedule was dropped, with its transactions.
    Dropped,
}

handle_basics!(Schedule<K, C>, "schedule");

impl<K, C: Codec<K>> Schedule<K, C> {
    /// Lets the group execute a transaction after `time`, which the group measures like that of
    /// [map entries](crate::Map::expires_after). Replaces the transaction of the same key. Returns
    /// whether there was one.
    ///
    /// The transaction cannot write entries that [belong to a process](crate::Map::owned).
    pub fn after(
        &self,
        key: impl EncodeAs<K, C>,
        time: Ticks,
        transaction: Transaction,
    ) -> Call<bool> {
        self.set(key, Expiry::After(time.get()), Ticks::ZERO, transaction)
    }

    /// Lets the group execute a transaction after each `period`, until it is cancelled. Otherwise like
    /// [`after`](Schedule::after).
    ///
    /// If the key already has a transaction with this period, the new one replaces it and keeps its
    /// rhythm. So all servers can make the call when they start. Another period starts from now.
    ///
    /// If the group had no majority, it executes the transaction once afterwards, and not once for each
    /// period. A transaction can cancel itself.
    ///
    /// ```
    /// use hamok::{Cluster, Jobs, Schedule, Ticks, Transaction};
    ///
    /// const REPORTS: Jobs<String> = Jobs::new("reports");
    /// const REGULARLY: Schedule<String> = Schedule::new("regularly");
    ///
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// let mut cluster = Cluster::new(3)?;
    /// for server in 1..=3 {
    ///     let mut report = Transaction::new();
    ///     report.add(REPORTS.push("sales"));
    ///     cluster.call_on(server, REGULARLY.every("report", Ticks::new(100), report))?;
    /// }
    /// cluster.advance(Ticks::new(350));
    /// assert_eq!(cluster.node(1).jobs(&REPORTS).iter().count(), 3);
    /// # Ok(())
    /// # }
    /// ```
    pub fn every(
        &self,
        key: impl EncodeAs<K, C>,
        period: Ticks,
        transaction: Transaction,
    ) -> Call<bool> {
        let period = period.max(Ticks::new(1));
        self.set(key, Expiry::After(period.get()), period, transaction)
    }

    /// Lets the group execute a transaction when the process that executes this call has ended, after
    /// everything that it [owned](crate::Map::owned) was removed. Otherwise like
    /// [`after`](Schedule::after).
    ///
    /// The group detects the end like that of the holder of a [lock](crate::Lock).
    pub fn when_process_ends(
        &self,
        key: impl EncodeAs<K, C>,
        transaction: Transaction,
    ) -> Call<bool> {
        self.set(key, Expiry::WithOwner(None), Ticks::ZERO, transaction)
    }

    /// Lets the group execute a transaction when a [lease](crate::Leases) has ended, after everything that
    /// it owned was removed. Otherwise like [`after`](Schedule::after).
    pub fn when_lease_ends(
        &self,
        key: impl EncodeAs<K, C>,
        lease: Lease,
        transaction: Transaction,
    ) -> Call<bool> {
        self.set(key, Expiry::WithOwner(Some(Owner::Lease(lease))), Ticks::ZERO, transaction)
    }

    /// Removes the transaction of a key. Returns whether there was one. Emits no event.
    pub fn cancel(&self, key: impl EncodeAs<K, C>) -> Call<bool> {
        let command = to_find::<K, C>(key).map(ScheduleCommand::Cancel);
        self.handle
            .call(command.map(CollectionCommand::Schedule), flag)
            .with_types(types_of_keys::<K, C>())
    }

    /// Decodes a change. Returns `None` if it belongs to another collection.
    ///
    /// # Errors
    /// If the key cannot be decoded.
    pub fn event(&self, change: &Change) -> Option<Result<ScheduleEvent<K>, ValueError>> {
        let kind = change.kind_in(self.name())?;
        if let ChangeKind::Schedule(what) = kind {
            if let Err(error) =
                check_data(self.name(), change.shape.as_ref(), types_of_keys::<K, C>())
            {
                return Some(Err(error));
            }
            let decoded = match *what {
                ScheduleChange::Executed { ref key } => {
                    decode_key::<K, C>(key).map(|key| ScheduleEvent::Executed { key })
                }
                ScheduleChange::Failed { ref key, failure } => {
                    decode_key::<K, C>(key).map(|key| ScheduleEvent::Failed { key, failure })
                }
            };
            return Some(decoded.map_err(|error| error.in_collection(self.name())));
        }
        kind.drops(CollectionKind::Schedule).then_some(Ok(ScheduleEvent::Dropped))
    }

    /// Decodes the keys of the transactions that the group has executed for [the end](Schedule::when_process_ends) of this
    /// process, although it still runs. Returns `None` if they belong to another collection.
    ///
    /// [`Event::OwnershipLost`](crate::events::Event::OwnershipLost) has the exact rules.
    ///
    /// # Errors
    /// If a key cannot be decoded.
    pub fn lost(&self, lost: &LostKeys) -> Option<Result<Vec<K>, ValueError>> {
        decode_lost::<K, C>(lost, self.name(), types_of_keys::<K, C>())
    }

    fn set(
        &self,
        key: impl EncodeAs<K, C>,
        expiry: Expiry,
        period: Ticks,
        transaction: Transaction,
    ) -> Call<bool> {
        let request = encode::<K, C>(key).and_then(|key| {
            let (transaction, mut types) = transaction.encode_for_schedule()?;
            types.handles.push((self.handle.to_name(), types_of_keys::<K, C>()));
            let command = ScheduleCommand::Set { key, expiry, period: period.get(), transaction };
            let request = self.handle.command(CollectionCommand::Schedule(command));
            Ok(Request { types: types.into(), ..request })
        });
        Call::encoded(request, flag)
    }
}
