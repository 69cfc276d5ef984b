//! Map entries that end by themselves.

use alloc::vec::Vec;

use super::handle::Map;
use crate::collections::call::Call;
use crate::collections::codec::{Codec, ValueError};
use crate::collections::collection::Collection;
use crate::collections::encode_as::{EncodeAs, to_find};
use crate::collections::results::{decode_lost, flag};
use crate::collections::shapes::types_of_map;
use crate::commands::{Expiry, MapCommand};
use crate::interface::LostKeys;
use crate::types::{Lease, Owner, Ticks};

impl<K, V, C> Map<K, V, C> {
    /// Returns a handle whose calls let the entries that they write expire after `time`.
    ///
    /// The group removes an expired entry on all nodes at once, and emits
    /// [`MapEvent::Expired`](crate::events::MapEvent::Expired). Until then, all reads and conditions see it.
    /// Each further write through the handle, or [`renew`](Map::renew), starts the time again. For an
    /// [update](crate::manual::rules), the handle also needs [`renews_unchanged`](Map::renews_unchanged).
    ///
    /// The leader measures the time in its ticks, and the next leader continues. So an entry never
    /// expires early, except by as much as the ticks of the leaders are too fast. It may expire
    /// [late](crate::manual::guarantees#deadlines) after an outage or a change of the leader.
    ///
    /// ```
    /// use hamok::{Cluster, Map, Ticks};
    ///
    /// const ONLINE: Map<String, u64> = Map::new("online").expires_after(Ticks::new(50));
    ///
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// let mut cluster = Cluster::new(3)?;
    /// cluster.call(ONLINE.set("alice", 1))?;
    /// cluster.advance(Ticks::new(40));
    /// cluster.call(ONLINE.renew("alice"))?;
    /// cluster.advance(Ticks::new(40));
    /// assert!(cluster.node(1).map(&ONLINE).contains_key("alice")?);
    /// cluster.advance(Ticks::new(20));
    /// assert!(!cluster.node(1).map(&ONLINE).contains_key("alice")?);
    /// # Ok(())
    /// # }
    /// ```
    #[must_use]
    pub const fn expires_after(mut self, time: Ticks) -> Self {
        self.expiry = Some(Expiry::After(time.get()));
        self
    }

    /// Returns a handle that states whether an [update](crate::manual::rules) renews an entry that it leaves unchanged.
    ///
    /// An update through [`expires_after`](Map::expires_after) needs this, since no default is right. If its function returns
    /// `Ok` and changes nothing, the caller may be a holder that extends its claim, or a rival that has found the entry taken.
    ///
    /// - With `true`, the update writes the entry, which gets a new deadline. Return an error to leave the entry alone.
    /// - With `false`, the update has no effect on the entry.
    ///
    /// Without it, such an update fails with [`UnclearRenewal`](crate::EncodeError::UnclearRenewal). So does an update with
    /// `true` through any other handle.
    ///
    /// ```
    /// use hamok::{Cluster, Map, Ticks};
    ///
    /// const VISITS: Map<String, u64> = Map::new("visits").expires_after(Ticks::new(50)).renews_unchanged(true);
    ///
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// let mut cluster = Cluster::new(3)?;
    /// for _ in 0..3 {
    ///     cluster.update(&VISITS, "ada", |first_page| Ok::<_, String>(*first_page.get_or_insert(7)))??;
    ///     cluster.advance(Ticks::new(40));
    ///     assert!(cluster.node(1).map(&VISITS).contains_key("ada")?);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    #[must_use]
    pub const fn renews_unchanged(mut self, renews: bool) -> Self {
        self.renews_unchanged = Some(renews);
        self
    }

    /// Returns a handle whose calls let the entries that they write end with the process that
    /// executes them.
    ///
    /// The group removes them when that process has not responded for
    /// [`Config::lock_timeout`](crate::Config::lock_timeout), or when it has restarted, and emits
    /// [`MapEvent::Expired`](crate::events::MapEvent::Expired) for each. They need no renewal. A process that
    /// continues after such a silence learns which entries it has [lost](Map::lost). The entries
    /// of a client end with [its lease](crate::manual::clients#what-a-client-owns) instead.
    ///
    /// Before a process exits, [`remove_owned_entries`](crate::embedding::remove_owned_entries) removes its entries without
    /// that delay. [`end_process`](crate::embedding::end_process) also releases its locks and jobs.
    ///
    /// If a process owns very many entries, the group removes them in several steps. Deadlines, locks and jobs do
    /// not wait for these steps. So the next holder of a lock may still see entries of the previous holder.
    ///
    /// Exports do not contain owned entries.
    ///
    /// ```
    /// use hamok::{Cluster, Map, Ticks};
    ///
    /// const ONLINE: Map<String, String> = Map::new("online").owned();
    ///
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// let mut cluster = Cluster::new(3)?;
    /// cluster.call_on(1, ONLINE.set("alice", "server 1"))?;
    /// cluster.call_on(2, ONLINE.set("bob", "server 2"))?;
    /// cluster.crash(2);
    /// cluster.advance(Ticks::new(200));
    /// let online: Result<Vec<String>, _> = cluster.node(1).map(&ONLINE).keys().collect();
    /// assert_eq!(online?, ["alice"]);
    /// # Ok(())
    /// # }
    /// ```
    #[must_use]
    pub const fn owned(mut self) -> Self {
        self.expiry = Some(Expiry::WithOwner(None));
        self
    }

    /// Returns a handle whose calls let the entries that they write end with a [lease](crate::Leases).
    ///
    /// The group removes them when the lease has ended, and emits
    /// [`MapEvent::Expired`](crate::events::MapEvent::Expired) for each. Afterwards, calls through this handle are
    /// refused with [`Refusal::LeaseEnded`](crate::Refusal::LeaseEnded).
    #[must_use]
    pub const fn owned_by(mut self, lease: Lease) -> Self {
        self.expiry = Some(Expiry::WithOwner(Some(Owner::Lease(lease))));
        self
    }

    /// Returns a handle whose calls do not change when an existing entry expires. New entries never
    /// expire.
    ///
    /// Without this, [`set`](Map::set) and [`set_all`](Map::set_all) write entries that never
    /// expire. [`update_if`](Map::update_if) and [`update_if_by`](Map::update_if_by) always keep the
    /// time, unless the handle [sets another](Map::expires_after).
    #[must_use]
    pub const fn keeps_expiry(mut self) -> Self {
        self.expiry = Some(Expiry::Unchanged);
        self
    }
}

impl<K, V, C: Codec<K> + Codec<V>> Map<K, V, C> {
    /// Decodes the keys of the [owned](Map::owned) entries that this process has lost. Returns `None` if they belong to another
    /// collection.
    ///
    /// [`Event::OwnershipLost`](crate::events::Event::OwnershipLost) has the exact rules.
    ///
    /// # Errors
    /// If a key cannot be decoded.
    pub fn lost(&self, lost: &LostKeys) -> Option<Result<Vec<K>, ValueError>> {
        decode_lost::<K, C>(lost, self.name(), types_of_map::<K, V, C>())
    }

    /// Starts the time again after which `key` expires, and keeps its value. Returns whether it has
    /// one.
    ///
    /// The handle determines [the time](Map::expires_after). Without one, the entry no longer
    /// expires. Emits no event, but a concurrent [`update_if_by`](Map::update_if_by) may fail.
    pub fn renew(&self, key: impl EncodeAs<K, C>) -> Call<bool> {
        self.write(to_find::<K, C>(key).map(MapCommand::Renew), flag)
    }
}
