//! Sends a client what its lease owns. The values of its jobs and lock requests are only read if one has changed.

use alloc::collections::VecDeque;

use super::queue::Queue;
use super::work::Work;
use crate::collections::jobs::held as jobs;
use crate::collections::lock::state as lock;
use crate::commands::CollectionKind;
use crate::node::Serving;
use crate::protocol::{Held, ToClient};
use crate::tables::{CollectionRef, Edited};
use crate::types::{Identity, Index, Name, SortedMap, SortedSet};

/// The holdings that a client has got.
#[derive(Debug, Default)]
pub(super) struct Holdings {
    stamps: SortedMap<Name, Stamp>,
    /// The maps and schedules among them. [`RecentEdits`] does not cover those.
    with_entries: SortedSet<Name>,
    /// The index at which they were compared last.
    compared_at: Index,
    /// The number of edits until then. `None` before the first comparison.
    compared_edits: Option<u64>,
}

/// The locks and job queues that were edited last. A client with many holdings only compares those.
#[derive(Debug, Default)]
pub(super) struct RecentEdits {
    names: VecDeque<Name>,
    /// The number of all edits, including the forgotten ones.
    total: u64,
}

/// Identifies the holdings in one collection. A write raises `newest`, and a removal without one lowers `slots`.
#[derive(Debug, PartialEq, Eq)]
struct Stamp {
    kind: CollectionKind,
    slots: u64,
    newest: Index,
}

impl Holdings {
    /// Adds the holdings that differ from those that the client has.
    pub(super) fn update(
        &mut self,
        lease: Index,
        edits: &RecentEdits,
        queue: &mut Queue,
        node: &Serving<'_>,
        work: &mut Work,
    ) {
        if self.compared_at == node.applied {
            return;
        }

        let client = Identity::of_client(lease);
        for name in self.may_differ(client, edits, node).into_keys() {
            let before = self.stamps.remove(&name);
            self.with_entries.remove(&name);

            let found = node.state.collection(name.as_str());
            let Some((found, stamp)) = found.and_then(|it| Some((it, Stamp::of(it, client)?)))
            else {
                if before.is_some() {
                    queue.reply(&ToClient::Holdings(name, None));
                }
                continue;
            };

            work.entries += 1 + stamp.slots;
            if before.as_ref() != Some(&stamp) {
                let queued = queue.bytes();
                queue.reply(&ToClient::Holdings(name.clone(), Some(read(found, client, work))));
                work.bytes += queue.bytes() - queued;
            }
            if WITH_ENTRIES.contains(&stamp.kind) {
                self.with_entries.insert(name.clone());
            }
            self.stamps.insert(name, stamp);
        }

        self.compared_at = node.applied;
        self.compared_edits = Some(edits.total);
        #[cfg(debug_assertions)]
        self.assert_complete(client, node);
    }

    /// Returns the collections that must be compared: the edited ones, or all of the client if those are fewer.
    fn may_differ(
        &self,
        client: Identity,
        edits: &RecentEdits,
        node: &Serving<'_>,
    ) -> SortedSet<Name> {
        let mut names = SortedSet::new();
        let mut add = |name: &Name| {
            names.insert(name.clone());
        };

        let edited = self.compared_edits.and_then(|count| edits.after(count));
        if let Some(edited) = edited.filter(|edited| edited.len() < self.stamps.len()) {
            edited.chain(self.with_entries.iter()).for_each(&mut add);
            for kind in WITH_ENTRIES {
                node.state.collections_with_entries(client.into(), kind).for_each(&mut add);
            }
        } else {
            let owned = node.state.owned_by(client.into()).map(|(name, _)| name);
            self.stamps.keys().chain(owned).for_each(add);
        }
        names
    }

    /// Checks that no change was missed, unless there are many holdings.
    #[cfg(debug_assertions)]
    fn assert_complete(&self, client: Identity, node: &Serving<'_>) {
        if self.stamps.len() > 64 {
            return;
        }

        let mut count = 0;
        for (name, found) in node.state.owned_by(client.into()) {
            let stamp = Stamp::of(found, client);
            assert_eq!(
                self.stamps.get(name),
                stamp.as_ref(),
                "the holdings in {name:?} are outdated"
            );
            count += usize::from(stamp.is_some());
        }
        assert_eq!(self.stamps.len(), count, "a holding has ended unnoticed");
    }
}

impl RecentEdits {
    pub(super) fn add(&mut self, edit: &Edited) {
        if !matches!(edit.kind, CollectionKind::Lock | CollectionKind::Jobs) {
            return;
        }

        if self.names.len() == MAX_EDITS {
            self.names.pop_front();
        }
        self.names.push_back(edit.name.clone());
        self.total += 1;
    }

    /// Records that unknown collections have changed.
    pub(super) fn add_gap(&mut self) {
        self.names.clear();
        self.total += 1;
    }

    /// Returns the collections of the edits after this number, unless some are forgotten.
    fn after(&self, count: u64) -> Option<impl ExactSizeIterator<Item = &Name>> {
        let new = usize::try_from(self.total - count).ok()?;
        Some(self.names.range(self.names.len().checked_sub(new)?..))
    }
}

impl Stamp {
    /// Returns `None` if the client has no holdings in the collection.
    fn of(found: CollectionRef<'_>, client: Identity) -> Option<Self> {
        if !found.has_owner(client.into()) {
            return None;
        }

        let mut stamp = Self { kind: found.kind(), slots: 0, newest: Index::ZERO };
        match found.kind() {
            CollectionKind::Lock | CollectionKind::Jobs => {}
            CollectionKind::Map | CollectionKind::Schedule => return Some(stamp),
            CollectionKind::Queue
            | CollectionKind::Record
            | CollectionKind::Emitter
            | CollectionKind::RemoteMap
            | CollectionKind::Leases => return None,
        }

        for entry in found.owned_by(client.into()) {
            stamp.add(found, entry.key());
            if stamp.kind == CollectionKind::Jobs {
                for key in jobs::keys_of_jobs(entry) {
                    stamp.add(found, key.as_ref());
                }
            }
        }
        Some(stamp)
    }

    fn add(&mut self, found: CollectionRef<'_>, key: &[u8]) {
        if let Some(slot) = found.get(key) {
            self.slots += 1;
            self.newest = self.newest.max(slot.version);
        }
    }
}

fn read(found: CollectionRef<'_>, client: Identity, work: &mut Work) -> Held {
    if found.kind() == CollectionKind::Lock {
        // It reads all holders.
        let holders = found.len().min(lock::permits(found).map_or(0, u64::from));
        work.entries += holders;
        work.bytes += found.bytes() / found.len().max(1) * holders;
        Held::Requests(lock::held_by(found, client))
    } else if found.kind() == CollectionKind::Jobs {
        Held::Claims(found.shape().cloned(), jobs::held_by(found, client))
    } else {
        Held::Entries(found.kind())
    }
}

/// The kinds in which a client only learns whether it owns entries.
const WITH_ENTRIES: [CollectionKind; 2] = [CollectionKind::Map, CollectionKind::Schedule];
const MAX_EDITS: usize = 4096;
