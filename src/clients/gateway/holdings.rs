//! Sends a client what its lease owns. The values of its jobs and lock requests are only read if one has changed.

use alloc::vec::Vec;

use super::edits::{HoldingEdit, RecentEdits};
use super::queue::Queue;
use super::work::Work;
use crate::collections::jobs::held as jobs;
use crate::collections::lock::state as lock;
use crate::commands::CollectionKind;
use crate::node::Serving;
use crate::protocol::{Held, ToClient};
use crate::tables::CollectionRef;
use crate::types::Shape;
use crate::types::{Identity, Index, Name, SortedMap, SortedSet};

/// The holdings that a client has got.
#[derive(Debug, Default)]
pub(super) struct Holdings {
    /// Whether the client accepts a message with only the requests or claims that have changed.
    pub(super) takes_parts: bool,
    sent: SortedMap<Name, Sent>,
    /// The number of these collections, and of the requests and claims in them.
    count: usize,
    /// The maps and schedules among them. [`RecentEdits`] does not cover those.
    with_entries: SortedSet<Name>,
    /// The index at which they were compared last.
    compared_at: Index,
    /// The number of edits until then. `None` before the first comparison.
    compared_edits: Option<u64>,
}

/// What a client has got of one collection.
#[derive(Debug)]
struct Sent {
    kind: CollectionKind,
    /// By the indexes of its requests or claims.
    stamps: SortedMap<Index, Stamp>,
}

/// Identifies the state of a request, or of a claim and its jobs. A write raises `newest`, and a removal without one
/// lowers `slots`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Stamp {
    slots: u64,
    newest: Index,
}

/// The requests or claims of a collection that must be compared.
enum Suspects {
    All,
    Edited(SortedSet<Index>),
}

#[derive(Default)]
struct Difference {
    changed: Vec<Index>,
    ended: Vec<Index>,
}

/// The holdings of a client in the state of the group.
#[derive(Clone, Copy)]
struct Owned<'a> {
    found: CollectionRef<'a>,
    client: Identity,
}

impl Holdings {
    /// Lets the next update have all holdings.
    pub(super) fn forget(&mut self) {
        *self = Self { takes_parts: self.takes_parts, ..Self::default() };
    }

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
        for (name, suspects) in self.may_differ(client, edits, node) {
            let found = node.state.collection(name.as_str());
            let owned = found.and_then(|found| Owned::of(found, client));
            if let Some(message) = self.compare(name, owned, suspects, work) {
                let queued = queue.bytes();
                queue.reply(&message);
                work.bytes += queue.bytes() - queued;
            }
        }

        self.compared_at = node.applied;
        self.compared_edits = Some(edits.total());
        #[cfg(debug_assertions)]
        self.assert_complete(client, node);
    }

    /// Returns what must be compared: the edited holdings, or all of the client if those are fewer.
    fn may_differ(
        &self,
        client: Identity,
        edits: &RecentEdits,
        node: &Serving<'_>,
    ) -> SortedMap<Name, Suspects> {
        let mut suspects = SortedMap::new();
        let edited = self.compared_edits.and_then(|count| edits.after(count));
        let Some(edited) = edited.filter(|edited| edited.len() < self.count) else {
            let owned = node.state.owned_by(client.into()).map(|(name, _)| name);
            for name in self.sent.keys().chain(owned) {
                suspects.insert(name.clone(), Suspects::All);
            }
            return suspects;
        };

        for HoldingEdit { name, holding } in edited {
            let known =
                suspects.entry(name.clone()).or_insert_with(|| Suspects::Edited(SortedSet::new()));
            match (&mut *known, holding) {
                (Suspects::Edited(indexes), Some(index)) => drop(indexes.insert(*index)),
                (Suspects::All, _) | (_, None) => *known = Suspects::All,
            }
        }

        for name in self.with_entries.iter() {
            suspects.insert(name.clone(), Suspects::All);
        }
        for kind in WITH_ENTRIES {
            for name in node.state.collections_with_entries(client.into(), kind) {
                suspects.insert(name.clone(), Suspects::All);
            }
        }
        suspects
    }

    /// Returns the message that a client needs for one collection, and records that it has got it.
    fn compare(
        &mut self,
        name: Name,
        owned: Option<Owned<'_>>,
        suspects: Suspects,
        work: &mut Work,
    ) -> Option<ToClient> {
        let before = self.remove(&name);
        let Some(owned) = owned else {
            return before.map(|_| ToClient::Holdings { name, held: None, ended: None });
        };

        let kind = owned.found.kind();
        let before = before.filter(|sent| sent.kind == kind);
        let is_new = before.is_none();
        let mut sent = before.unwrap_or(Sent { kind, stamps: SortedMap::new() });

        let indexes = match suspects {
            Suspects::Edited(indexes) if !is_new => indexes,
            Suspects::Edited(_) | Suspects::All => {
                sent.stamps.keys().copied().chain(owned.indexes()).collect()
            }
        };
        let Difference { changed, ended } = sent.compare(owned, &indexes, work);
        self.insert(name.clone(), sent);

        if !is_new && changed.is_empty() && ended.is_empty() {
            None
        } else if !is_new && self.takes_parts {
            let held = Some(owned.read(&changed, work));
            Some(ToClient::Holdings { name, held, ended: Some(ended) })
        } else {
            let all = owned.indexes();
            work.entries += all.len().saturating_sub(indexes.len()) as u64;
            Some(ToClient::Holdings { name, held: Some(owned.read(&all, work)), ended: None })
        }
    }

    fn remove(&mut self, name: &Name) -> Option<Sent> {
        let sent = self.sent.remove(name)?;
        self.count -= 1 + sent.stamps.len();
        self.with_entries.remove(name);
        Some(sent)
    }

    fn insert(&mut self, name: Name, sent: Sent) {
        self.count += 1 + sent.stamps.len();
        if WITH_ENTRIES.contains(&sent.kind) {
            self.with_entries.insert(name.clone());
        }
        self.sent.insert(name, sent);
    }

    /// Checks that no change was missed, unless there are many holdings.
    #[cfg(debug_assertions)]
    fn assert_complete(&self, client: Identity, node: &Serving<'_>) {
        if self.count > 64 {
            return;
        }

        let mut count = 0;
        for (name, found) in node.state.owned_by(client.into()) {
            let Some(owned) = Owned::of(found, client) else { continue };
            let sent = self.sent.get(name).expect("a holding has begun unnoticed");
            count += 1;

            for index in owned.indexes() {
                let stamp = sent.stamps.get(&index).copied();
                assert_eq!(
                    stamp,
                    owned.stamp(index),
                    "the holding {index} in {name:?} is outdated"
                );
                count += 1;
            }
        }
        assert_eq!(self.count, count, "a holding has ended unnoticed");
    }
}

impl Sent {
    /// Renews the stamps of these requests or claims.
    fn compare(
        &mut self,
        owned: Owned<'_>,
        indexes: &SortedSet<Index>,
        work: &mut Work,
    ) -> Difference {
        let mut difference = Difference::default();
        work.entries += 1;

        for &index in indexes.iter() {
            let Some(stamp) = owned.stamp(index) else {
                work.entries += 1;
                if self.stamps.remove(&index).is_some() {
                    difference.ended.push(index);
                }
                continue;
            };

            work.entries += stamp.slots;
            if self.stamps.insert(index, stamp) != Some(stamp) {
                difference.changed.push(index);
            }
        }
        difference
    }
}

impl<'a> Owned<'a> {
    /// Returns `None` if the client has no holdings in the collection.
    fn of(found: CollectionRef<'a>, client: Identity) -> Option<Self> {
        let is_reported = match found.kind() {
            CollectionKind::Lock
            | CollectionKind::Jobs
            | CollectionKind::Map
            | CollectionKind::Schedule => true,
            CollectionKind::Queue
            | CollectionKind::Record
            | CollectionKind::Emitter
            | CollectionKind::RemoteMap
            | CollectionKind::Leases => false,
        };
        (is_reported && found.has_owner(client.into())).then_some(Self { found, client })
    }

    /// Returns all requests or claims.
    fn indexes(self) -> Vec<Index> {
        let entries = self.found.owned_by(self.client.into());
        if self.found.kind() == CollectionKind::Lock {
            entries.filter_map(|entry| lock::request_of(entry.key())).collect()
        } else if self.found.kind() == CollectionKind::Jobs {
            entries.filter_map(jobs::claim_of).collect()
        } else {
            Vec::new()
        }
    }

    /// Returns `None` if the client has no request or claim with this index.
    fn stamp(self, index: Index) -> Option<Stamp> {
        let mut stamp = Stamp::default();
        let mut add = |key: &[u8]| {
            if let Some(slot) = self.found.get(key) {
                stamp.slots += 1;
                stamp.newest = stamp.newest.max(slot.version);
            }
        };

        if self.found.kind() == CollectionKind::Lock {
            add(lock::own_entry(self.found, self.client, index)?.key());
        } else {
            let claim = jobs::own_entry(self.found, self.client, index)?;
            add(claim.key());
            for key in jobs::keys_of_jobs(claim) {
                add(key.as_ref());
            }
        }
        Some(stamp)
    }

    fn read(self, indexes: &[Index], work: &mut Work) -> Held {
        let Self { found, client } = self;
        if found.kind() == CollectionKind::Lock {
            // It reads all holders.
            let holders = found.len().min(lock::permits(found).map_or(0, u64::from));
            work.entries += holders;
            work.bytes += found.bytes() / found.len().max(1) * holders;
            Held::Requests(lock::held_by(found, client, indexes))
        } else if found.kind() == CollectionKind::Jobs {
            Held::Claims(
                found.shape().map(Shape::without_parts),
                jobs::held_by(found, client, indexes),
            )
        } else {
            Held::Entries(found.kind())
        }
    }
}

/// The kinds in which a client only learns whether it owns entries.
const WITH_ENTRIES: [CollectionKind; 2] = [CollectionKind::Map, CollectionKind::Schedule];
