//! Sends a client what its lease owns. The values of its jobs and lock requests are only read if one has changed.

use core::mem::take;

use super::queue::Queue;
use super::work::Work;
use crate::collections::jobs::held as jobs;
use crate::collections::lock::state as lock;
use crate::commands::CollectionKind;
use crate::node::Serving;
use crate::protocol::{Held, ToClient};
use crate::tables::CollectionRef;
use crate::types::{Identity, Index, Name, SortedMap};

/// The holdings that a client has got.
#[derive(Debug, Default)]
pub(super) struct Holdings {
    stamps: SortedMap<Name, Stamp>,
    /// The index at which they were compared last.
    compared_at: Index,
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
        queue: &mut Queue,
        node: &Serving<'_>,
        work: &mut Work,
    ) {
        if self.compared_at == node.applied {
            return;
        }
        self.compared_at = node.applied;

        let client = Identity::of_client(lease);
        let mut before = take(&mut self.stamps);
        for (name, found) in node.state.owned_by(client.into()) {
            let Some(stamp) = Stamp::of(found, client) else { continue };
            work.entries += 1 + stamp.slots;

            if before.remove(name).as_ref() != Some(&stamp) {
                let queued = queue.bytes();
                queue.reply(&ToClient::Holdings(name.clone(), Some(read(found, client, work))));
                work.bytes += queue.bytes() - queued;
            }
            self.stamps.insert(name.clone(), stamp);
        }

        // The client owns nothing in the remaining collections.
        for (name, _) in before {
            queue.reply(&ToClient::Holdings(name, None));
        }
    }
}

impl Stamp {
    /// Returns `None` for a kind of collection without holdings.
    fn of(found: CollectionRef<'_>, client: Identity) -> Option<Self> {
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
