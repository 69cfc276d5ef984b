//! A copy of the replicated state without its sessions, and what ends when a new group gets it.

use alloc::vec::Vec;
use core::iter::{from_fn, once};

use super::snapshot_items::{Item, VERSION};
use super::state::ReplicatedState;
use crate::collections::QueuedOperations;
use crate::collections::jobs::backup::release_all;
use crate::commands::CollectionKind;
use crate::tables::Directory;
use crate::types::{Bytes, Index, Name, Owner, SetDigest};

/// The state at one moment, without sessions. It shares the memory of the live state.
#[derive(Clone, Debug)]
pub(crate) struct SavedState {
    head: Vec<Item>,
    pub(crate) directory: Directory,
    pub(crate) digest: u64,
    pub(crate) time: u64,
}

impl SavedState {
    /// Returns the chunks of a snapshot, in the order that `snapshot_chunks.rs` describes.
    pub(crate) fn chunks(&self) -> impl Iterator<Item = Bytes> {
        let collections = self.directory.after(None).flat_map(|(name, found)| {
            let (metadata, next_position) = found.header();
            once(Item::Collection { name: name.clone(), metadata, next_position })
                .chain(found.shape().cloned().map(Item::Shape))
                .chain(metadata.indexed_from.map(Item::IndexedFrom))
                .chain(found.snapshot_slots().map(Item::Slot))
        });
        let end = Item::End { digest: self.digest };
        let mut items = self.head.iter().cloned().chain(collections).chain([end]);
        let mut chunk = Vec::from([VERSION]);
        from_fn(move || {
            let mut full = 1;
            while chunk.len() <= CHUNK_BYTES {
                full = chunk.len();
                let Some(item) = items.next() else { break };
                item.write(&mut chunk);
            }
            // A large item is alone in its chunk, so that the chunk fits into a message.
            let full = if full == 1 { chunk.len() } else { full };
            let bytes = (full > 1).then(|| Bytes::copy_from(&chunk[..full]));
            chunk.drain(1..full);
            bytes
        })
    }
}

impl ReplicatedState {
    /// Returns a copy without the sessions. O(1).
    pub(crate) fn save(&self) -> SavedState {
        SavedState {
            head: self.first_items(),
            directory: self.directory().clone(),
            digest: self.digest_with(SetDigest::default().get()),
            time: self.time,
        }
    }

    /// Ends all processes and leases, and drops the operations for external stores. Acts like log entries
    /// from `index` on, and returns the last index that it has used. Drops the collections in `left_out`.
    pub(crate) fn end_all_owners(&mut self, mut index: Index, left_out: &[&str]) -> Index {
        // Leases must end what they own first. Scheduled transactions may create a collection again.
        self.drop_all(left_out, |kind| kind != CollectionKind::Leases);
        for name in self.names_of(CollectionKind::Jobs) {
            self.edit(index, &name, &mut Vec::new(), release_all);
        }
        for name in self.names_of(CollectionKind::RemoteMap) {
            self.edit(index, &name, &mut Vec::new(), |map| {
                map.clear();
                let progress = map.progress_mut();
                (progress.adopted, progress.queued_bytes) = (Index::ZERO, 0);
            });
        }
        self.queued = QueuedOperations::default();
        self.stalls.clear();
        let leases = self.collections.owners().leases_after(None).map(Owner::Lease);
        let owners: Vec<Owner> = self.owners().map(Owner::Process).chain(leases).collect();
        self.end_owners(index, &owners);
        // Leases end with the next tick.
        let mut ticks = 1;
        while ticks > 0 || self.time_to_deadline() == Some(0) {
            index = index.next();
            self.pass_time(index, core::mem::take(&mut ticks));
        }
        self.drop_all(left_out, |_| true);
        index
    }

    fn drop_all(&mut self, names: &[&str], has_kind: fn(CollectionKind) -> bool) {
        for name in names.iter().filter_map(|name| Name::new(name).ok()) {
            if self.collection(name.as_str()).is_some_and(|found| has_kind(found.kind())) {
                self.collections.drop_collection(&name);
            }
        }
    }

    /// Acts as if [`SKIPPED_ENTRIES`] entries had passed until `index`, without ending any session. So no
    /// later job gets an id that a former group has used.
    pub(crate) fn skip_entries(&mut self, index: Index) {
        self.sessions.set_time_entries(self.sessions.time_entries() + SKIPPED_ENTRIES);
        for name in self.names_of(CollectionKind::Jobs) {
            self.edit(index, &name, &mut Vec::new(), |jobs| jobs.skip_to(first_id(index)));
        }
    }

    /// Returns the lowest id of a new job, also in a queue that was created after entries were skipped.
    pub(super) fn first_job_id(&self, index: Index) -> u64 {
        if self.rules().skips_job_ids { first_id(index) } else { 0 }
    }

    fn names_of(&self, kind: CollectionKind) -> Vec<Name> {
        self.collections().filter(|it| it.1 == kind).map(|it| it.0.clone()).collect()
    }
}

fn first_id(index: Index) -> u64 {
    index.get() - index.get() % SKIPPED_ENTRIES
}

/// By how many entries a restore or a recovery advances the log. No group appends as many.
pub(crate) const SKIPPED_ENTRIES: u64 = crate::log::Stored::SKIPPED_ENTRIES;
const CHUNK_BYTES: usize = 32 << 10;
