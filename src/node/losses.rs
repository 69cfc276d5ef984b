//! Finds the owned entries that this process has lost, and reports them.
//!
//! The group removes the entries of an ended process in several steps, and refuses its new ones until the last step. So the
//! report waits for that step. Otherwise the program's first attempt to restore an entry would fail.

use alloc::vec::Vec;

use crate::calls::PendingCalls;
use crate::commands::CollectionKind;
use crate::interface::{Event, LostKeys};
use crate::replica::ReplicatedState;
use crate::types::{Bytes, Identity, Lifetime, Name, SortedMap, SortedSet};

#[derive(Debug, Default)]
pub(super) struct Losses {
    /// The lost keys that are not reported yet.
    lost: SortedMap<Name, SortedSet<Bytes>>,
    /// What the process owned before the snapshot that is being loaded.
    before_snapshot: Vec<(Name, Bytes)>,
}

impl Losses {
    pub(super) fn add(&mut self, name: Name, key: Bytes) {
        self.lost.entry(name).or_default().insert(key);
    }

    #[inline]
    pub(super) fn is_empty(&self) -> bool {
        self.lost.is_empty()
    }

    pub(super) fn on_loading_started(&mut self, me: Identity, state: &ReplicatedState) {
        self.before_snapshot.clear();
        for (name, collection) in state.owned_by(me.into()) {
            if matches!(collection.kind(), CollectionKind::Map | CollectionKind::Schedule) {
                let entries = collection.owned_by(me.into());
                self.before_snapshot.extend(entries.map(|it| (name.clone(), it.key().into())));
            }
        }
    }

    /// A snapshot does not show why a key is gone. It may also cover both a command of this process and the end of the process.
    pub(super) fn on_loaded(
        &mut self,
        me: Identity,
        state: &ReplicatedState,
        pending: &PendingCalls,
    ) {
        let mut owned = core::mem::take(&mut self.before_snapshot);
        owned.extend(pending.owned_by_executed_commands(state));

        for (name, key) in owned {
            let lifetime = state.collection(name.as_str()).and_then(|found| found.lifetime(&key));
            if lifetime != Some(Lifetime::Owned(me.into())) {
                self.add(name, key);
            }
        }
    }

    /// Returns an event for each collection, once the process can own entries again.
    #[cold]
    pub(super) fn take_events(&mut self, me: Identity, state: &ReplicatedState) -> Vec<Event> {
        if state.has_ended(me) {
            return Vec::new();
        }

        let mut events = Vec::new();
        for (collection, keys) in core::mem::take(&mut self.lost) {
            let shape = state.shape(&collection).cloned();
            let keys = keys.into_iter().collect();
            events.push(Event::OwnershipLost(LostKeys { collection, keys, shape }));
        }
        events
    }
}
