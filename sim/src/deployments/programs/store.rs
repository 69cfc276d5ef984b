//! The faults that a test gives the store of its remote maps. By default, it has none.

use hamok::codecs::Codec;
use hamok::{Collection, RemoteMap};

use super::application::Application;
use super::journal::Kind;
use super::stage::Stage;
use crate::setup::{Fault, Stream};
use crate::world::{KeyFault, StoreOutage};

impl Application {
    /// Puts the remote maps into a [plain store](hamok::stores::PlainStore), in which a change may run twice. By default, the
    /// store has a [row](hamok::stores::RemoteRow), like those for Redis and PostgreSQL.
    pub fn plain_store(mut self) -> Self {
        self.description.store.is_plain = true;
        self
    }

    /// Adds random [outages of the store](StoreOutage), of up to 20 seconds, in any profile. A script
    /// [begins its own](crate::Script::begin_store_outage). Any rate above 0 for [`Fault::RemoteDown`] adds the same outages.
    pub fn store_outages(mut self) -> Self {
        self.description.has_store_outages = true;
        self
    }

    /// Lets the store execute [batches](hamok::stores::RemoteBatch), and fail those with more operations than this, for good.
    /// A plain store executes only one operation at a time.
    pub fn store_batch_limit(mut self, operations: usize) -> Self {
        self.description.store.faults.batch_limit = Some(operations);
        self
    }

    /// Lets the store refuse these keys of a map, also after the other faults have ended.
    ///
    /// # Panics
    /// If a key cannot be encoded.
    #[track_caller]
    pub fn refuse_keys<K, V, C: Codec<K>>(
        mut self,
        map: &RemoteMap<K, V, C>,
        keys: impl IntoIterator<Item = K>,
        fault: KeyFault,
    ) -> Self {
        for key in keys {
            let encoded = C::encode(&key).expect("the key can be encoded");
            self.description.store.faults.refuse(map.name(), &encoded, fault);
        }
        self
    }
}

impl Stage {
    /// Begins or ends the random outage of a tick. Each period may have one, and the store works for the rest of it.
    pub(super) fn draw_store_outage(&mut self, tick: u64) {
        const PERIOD: u64 = 300;

        let period = tick / PERIOD;
        let offset = tick % PERIOD;
        let mut rng = self.world.draws.rng(Stream::RemoteDown, period, 0);
        let start = rng.between(0, 90);
        if offset == start + rng.between(5, 200) {
            self.set_store_outage(None);
        } else if offset == start && self.world.draws.chance(750_000, Stream::RemoteDown, period, 0)
        {
            self.set_store_outage(Some(*rng.pick(&StoreOutage::ALL)));
            self.count(Fault::RemoteDown);
        }
    }

    pub(super) fn set_store_outage(&mut self, outage: Option<StoreOutage>) {
        if outage == self.world.store.faults.outage {
            return;
        }

        let text = match outage {
            Some(StoreOutage::Whole) => "the store fails all calls",
            Some(StoreOutage::Writes) => "the store fails all writes",
            Some(StoreOutage::LateWrites) => "the store fails all writes, but executes them later",
            None => "the store works again",
        };
        self.log(None, Kind::Fault, text);
        self.world.set_store_outage(outage);
    }
}
