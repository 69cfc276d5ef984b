//! Maps of numbers.

use alloc::vec;
use core::ops::RangeInclusive;

use super::handle::Map;
use super::key_codecs::CounterCodec;
use crate::collections::call::Call;
use crate::collections::codec::Codec;
use crate::collections::collection::sealed::Sealed;
use crate::collections::encode_as::{EncodeAs, encode, encode_entry};
use crate::collections::results::first_value;
use crate::collections::shapes::types_of_map;
use crate::commands::{CollectionCommand, Expiry, MapCommand, Operation, TransactionCommand};
use crate::interface::{Request, RequestKind, UsedTypes};
use crate::types::{Bytes, Ticks};

/// Maps of numbers, such as counters.
impl<K, C: Codec<K> + CounterCodec> Map<K, i64, C> {
    /// Adds `number` to the value of `key`. Returns the sum.
    ///
    /// A key without a value counts as 0. Unlike a loop of [`update_if`](Map::update_if), it never has
    /// to be repeated because of concurrent changes. Returns `None` and changes nothing if the sum does
    /// not fit into an `i64`. Emits an event unless the value stays the same. O(1).
    ///
    /// With [`expires_after`](Map::expires_after), each call starts the time again. To count per minute,
    /// use [`add_in_window`](Map::add_in_window).
    ///
    /// ```
    /// use hamok::{Cluster, Map};
    ///
    /// const VISITS: Map<String, i64> = Map::new("visits");
    ///
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// let mut cluster = Cluster::new(3)?;
    /// assert_eq!(cluster.call_on(1, VISITS.add("home", 1))?, Some(1));
    /// assert_eq!(cluster.call_on(2, VISITS.add("home", 1))?, Some(2));
    /// # Ok(())
    /// # }
    /// ```
    pub fn add(&self, key: impl EncodeAs<K, C>, number: i64) -> Call<Option<i64>> {
        self.add_within(key, number, i64::MIN..=i64::MAX)
    }

    /// Like [`add`](Map::add), but also returns `None` and changes nothing if the sum is not within
    /// `limits`. For example, a number of free seats never becomes negative.
    ///
    /// ```
    /// # use hamok::{Cluster, Map};
    /// const FREE_SEATS: Map<u64, i64> = Map::new("free seats");
    ///
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let mut cluster = Cluster::new(1)?;
    /// cluster.call(FREE_SEATS.set(17, 1))?;
    /// assert_eq!(cluster.call(FREE_SEATS.add_within(17, -1, 0..=4))?, Some(0));
    /// assert_eq!(cluster.call(FREE_SEATS.add_within(17, -1, 0..=4))?, None);
    /// # Ok(())
    /// # }
    /// ```
    pub fn add_within(
        &self,
        key: impl EncodeAs<K, C>,
        number: i64,
        limits: RangeInclusive<i64>,
    ) -> Call<Option<i64>> {
        let key = encode::<K, C>(key);
        let limits = limits.into_inner();
        let command = key.map(|key| addition::<C>(key, number, limits));
        self.write(command, first_value::<K, i64, C>)
    }

    /// Like [`add`](Map::add), but a new entry expires after `window`, and later calls keep that time.
    ///
    /// So it counts within a fixed window that begins with the first call, as a rate limit needs. The
    /// expiry of the handle is ignored, and an entry that another call has written keeps its own. A new
    /// entry emits two events: it is inserted with 0, and updated.
    ///
    /// ```
    /// # use hamok::{Cluster, Map, Ticks};
    /// const REQUESTS: Map<String, i64> = Map::new("requests");
    /// const MINUTE: Ticks = Ticks::new(1200);
    ///
    /// # let mut cluster = Cluster::new(1)?;
    /// assert_eq!(cluster.call(REQUESTS.add_in_window("ada", 1, MINUTE))?, Some(1));
    /// cluster.advance(Ticks::new(1000));
    /// assert_eq!(cluster.call(REQUESTS.add_in_window("ada", 1, MINUTE))?, Some(2));
    /// cluster.advance(Ticks::new(1000));
    /// assert_eq!(cluster.call(REQUESTS.add_in_window("ada", 1, MINUTE))?, Some(1));
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn add_in_window(
        &self,
        key: impl EncodeAs<K, C>,
        number: i64,
        window: Ticks,
    ) -> Call<Option<i64>> {
        // A transaction instead of a new command, so that it needs no later format version than `add`.
        let request = encode_entry::<K, i64, C>(key, 0).map(|zero| {
            let name = || self.handle().to_name();
            let add = addition::<C>(zero.key().into(), number, (i64::MIN, i64::MAX));
            let (expiry, command) =
                (Expiry::After(window.get()), MapCommand::Insert([zero].into()));
            let begin = CollectionCommand::ExpiringMap { expiry, command };
            let commands = vec![(name(), begin), (name(), CollectionCommand::Map(add))];
            let operation =
                Operation::Transaction(TransactionCommand { conditions: vec![], commands });
            let handles = vec![(name(), types_of_map::<K, i64, C>())];
            let types = UsedTypes { handles, ..UsedTypes::default() }.into();
            Request {
                types,
                ..self.handle().request(RequestKind::Command { operation, id: None, bound: None })
            }
        });
        Call::of_parts(request, first_value::<K, i64, C>)
    }
}

fn addition<C: CounterCodec>(key: Bytes, number: i64, limits: (i64, i64)) -> MapCommand {
    if C::IS_CBOR {
        MapCommand::AddCbor { key, number, limits }
    } else {
        MapCommand::Add { key, number, limits }
    }
}
