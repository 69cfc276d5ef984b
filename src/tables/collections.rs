//! All collections, by name, and the snapshots of them.

use alloc::boxed::Box;
use core::borrow::Borrow;
use core::ops::Bound;

use super::collection::{Collection, CollectionMut, CollectionRef, Edit};
use super::deadlines::Deadlines;
use super::directory::Directory;
use super::discarded::Discarded;
use super::frozen::{Moment, Next};
use super::job_queues::JobQueues;
use super::journal::{Journal, TableEdit};
use super::metadata::Metadata;
use super::owners::Owners;
use super::snapshot_slot::SnapshotSlot;
use crate::commands::{CollectionKind, JobTotals};
use crate::types::{Index, Lifetime, Name, SetDigest, Shape, SortedMap};

/// All collections.
#[derive(Debug)]
pub(crate) struct Collections {
    directory: Directory,
    freeze: Option<Freeze>,
    /// The number of freezes so far.
    freezes: u64,
    hash_seed: u64,
    digest: SetDigest,
    /// The sum of their sizes.
    bytes: u64,
    job_queues: JobQueues,
    deadlines: Deadlines,
    owners: Owners,
    pub(crate) journal: Journal,
    /// Memory of slots that are no longer in use.
    discarded: Discarded,
}

/// The frozen state of all collections, as far as it was not returned.
#[derive(Debug)]
struct Freeze {
    moment: Moment,
    /// The last collection that was returned. Its slots may be left.
    returned: Option<Name>,
    /// The collections that were dropped since.
    dropped: SortedMap<Name, Box<Collection>>,
}

/// A collection as it was at the freeze, without its slots.
#[derive(Debug)]
pub(crate) struct FrozenHeader {
    pub(crate) name: Name,
    pub(crate) metadata: Metadata,
    pub(crate) next_position: u64,
    pub(crate) shape: Option<Shape>,
}

impl Collections {
    /// Creates a state without collections. Its hash tables depend on the seed, but nothing else.
    pub(crate) fn new(hash_seed: u64) -> Self {
        Self {
            directory: Directory::default(),
            freeze: None,
            freezes: 0,
            hash_seed,
            digest: SetDigest::default(),
            bytes: 0,
            job_queues: JobQueues::default(),
            deadlines: Deadlines::default(),
            owners: Owners::default(),
            journal: Journal::default(),
            discarded: Discarded::default(),
        }
    }

    pub(crate) fn get<N: Ord + ?Sized>(&self, name: &N) -> Option<CollectionRef<'_>>
    where
        Name: Borrow<N>,
    {
        self.directory.get(name)
    }

    pub(crate) fn directory(&self) -> &Directory {
        &self.directory
    }

    /// Returns the names, kinds and lengths, ordered by name.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&Name, CollectionKind, u64)> {
        self.directory.after(None).map(|(name, found)| (name, found.kind(), found.len()))
    }

    /// Returns the first collection after `name`, or the first of all.
    pub(crate) fn next_after(&self, name: Option<&Name>) -> Option<(&Name, CollectionRef<'_>)> {
        self.directory.after(name).next()
    }

    pub(crate) fn digest(&self) -> u64 {
        self.digest.get()
    }

    /// Returns the sum of the sizes of all collections.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    pub(crate) fn job_queues(&self) -> &JobQueues {
        &self.job_queues
    }

    /// Returns the job queues with results or requests.
    pub(crate) fn queues_using_budget(&self) -> impl Iterator<Item = CollectionRef<'_>> {
        self.job_queues.using_budget.iter().map(|name| self.get(name).expect("it is listed"))
    }

    pub(crate) fn queue_without_room(&self) -> Option<&Name> {
        self.job_queues.without_room.first()
    }

    pub(crate) fn queue_with_undecodable_jobs(&self) -> Option<CollectionRef<'_>> {
        self.get(self.job_queues.with_undecodable.first()?)
    }

    pub(crate) fn deadlines(&self) -> &Deadlines {
        &self.deadlines
    }

    /// Returns the process runs that own entries.
    pub(crate) fn owners(&self) -> &Owners {
        &self.owners
    }

    /// Changes a collection, which is created if it does not exist.
    ///
    /// # Errors
    /// The actual kind, if it is not `kind`.
    #[inline]
    pub(crate) fn edit<R>(
        &mut self,
        name: &Name,
        kind: CollectionKind,
        edit: Edit<'_>,
        execute: impl FnOnce(&mut CollectionMut<'_>) -> R,
    ) -> Result<R, CollectionKind> {
        let Self {
            directory, freeze, digest, bytes, deadlines, owners, journal, discarded, ..
        } = self;
        let collection = match directory.get_mut(name) {
            Some(found) => found,
            None => {
                let created =
                    Collection::new(name, Metadata::new(kind), 0, self.hash_seed, self.freezes);
                *bytes += created.bytes();
                digest.add(created.digest());
                directory.insert(name.clone(), created);
                directory.get_mut(name).expect("it was just inserted")
            }
        };
        if collection.metadata.kind != kind {
            return Err(collection.metadata.kind);
        }
        match freeze {
            Some(freeze) if freeze.needs(name, collection) => {
                collection.freeze(freeze.moment);
            }
            // The snapshot was abandoned.
            Some(_) | None => {
                if let Some(frozen) = collection.frozen.take() {
                    frozen.discard(discarded);
                }
            }
        }
        digest.remove(collection.edited.unwrap_or_else(|| collection.digest()));
        let deadline = collection.contents.first_deadline();
        *bytes -= collection.bytes();
        let totals = (kind == CollectionKind::Jobs).then(|| CollectionRef(collection).job_totals());
        let result =
            execute(&mut CollectionMut { collection, discarded, owners, journal, name, edit });
        *bytes += collection.bytes();
        if let Some(totals) = &totals {
            self.job_queues.replace(name, totals, &CollectionRef(collection).job_totals());
        }
        let edited = collection.digest();
        digest.add(*collection.edited.insert(edited));
        if collection.contents.first_deadline() != deadline {
            deadlines.replace(kind, name, deadline, collection.contents.first_deadline());
        }
        Ok(result)
    }

    /// Removes a collection. O(log n); its slots are freed later.
    pub(crate) fn drop_collection(&mut self, name: &Name) {
        let Some(mut collection) = self.directory.remove(name) else { return };
        self.journal.add(name, collection.metadata.kind, || TableEdit::Emptied);
        self.digest.remove(collection.digest());
        self.bytes -= collection.bytes();
        let totals = CollectionRef(&collection).job_totals();
        self.job_queues.replace(name, &totals, &JobTotals::default());
        let deadline = collection.contents.first_deadline();
        self.deadlines.replace(collection.metadata.kind, name, deadline, None);
        for owner in collection.contents.owners() {
            self.owners.remove(owner, collection.metadata.kind, name);
        }
        match &mut self.freeze {
            Some(freeze) if freeze.needs(name, &collection) => {
                collection.freeze(freeze.moment);
                freeze.dropped.insert(name.clone(), Box::new(collection));
            }
            Some(_) | None => collection.discard(&mut self.discarded),
        }
    }

    /// Frees slots that are no longer in use, reducing `budget` by one for each. Returns whether any
    /// are left.
    #[inline]
    pub(crate) fn free_discarded(&mut self, budget: &mut u64) -> bool {
        self.discarded.free(budget)
    }

    pub(crate) fn discard(mut self, discarded: &mut Discarded) {
        self.unfreeze();
        discarded.append(self.discarded);
        discarded.add(self.deadlines.into_names());
        discarded.add(self.owners.into_names());
        let mut collections = self.directory;
        let mut slots = Discarded::default();
        discarded.add_costs(core::iter::from_fn(move || {
            let mut budget = 1;
            if !slots.free(&mut budget) {
                collections.pop()?.discard(&mut slots);
            }
            Some(1)
        }));
    }

    /// Freezes the current state, which contains the entries up to `at`, for
    /// [`next_frozen`](Self::next_frozen). O(1).
    ///
    /// # Panics
    /// If the state is frozen.
    pub(crate) fn freeze(&mut self, at: Index) {
        assert!(self.freeze.is_none(), "the collections are already frozen");
        self.freezes += 1;
        let moment = Moment { number: self.freezes, at };
        self.freeze = Some(Freeze { moment, returned: None, dropped: SortedMap::new() });
    }

    /// Returns the next frozen collection, ordered by name. Its slots follow. Skipping a collection
    /// reduces `budget` by one.
    pub(crate) fn next_frozen(&mut self, budget: &mut u64) -> Next<FrozenHeader> {
        let Some(freeze) = &mut self.freeze else { return Next::End };
        loop {
            let returned = freeze.returned.as_ref();
            let live = self.directory.after(returned).next().map(|(name, _)| name);
            let dropped = freeze
                .dropped
                .range((returned.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded))
                .next();
            let names = live.into_iter().chain(dropped.map(|(name, _)| name));
            let Some(name) = names.min().cloned() else { return Next::End };
            // A live collection of the same name is a later one.
            let collection = match freeze.dropped.get_mut(&name) {
                Some(dropped) => &mut **dropped,
                None => self.directory.get_mut(&name).expect("it is listed"),
            };
            if collection.created_after < freeze.moment.number {
                let frozen = collection.freeze(freeze.moment);
                let (metadata, next_position) = (frozen.metadata, frozen.next_position);
                let shape = frozen.shape.clone();
                freeze.returned = Some(name.clone());
                return Next::Some(FrozenHeader { name, metadata, next_position, shape });
            }
            freeze.returned = Some(name);
            if *budget == 0 {
                return Next::Later;
            }
            *budget -= 1;
        }
    }

    /// Returns the next frozen slot, by position, of the collection that was returned last. Skipping
    /// a slot reduces `budget` by one.
    pub(crate) fn next_frozen_slot(&mut self, budget: &mut u64) -> Next<SnapshotSlot> {
        let Self { directory, freeze, discarded, .. } = self;
        let Some(freeze) = freeze else { return Next::End };
        let Some(name) = &freeze.returned else { return Next::End };
        let dropped = freeze.dropped.get_mut(name).map(|dropped| &mut **dropped);
        let Some(collection) = dropped.or_else(|| directory.get_mut(name)) else {
            return Next::End;
        };
        let Collection { frozen, contents, .. } = collection;
        let Some(state) = frozen else { return Next::End };
        let next = state.next_slot(contents, budget);
        if matches!(next, Next::End) {
            if let Some(frozen) = frozen.take() {
                frozen.discard(discarded);
            }
            if let Some(dropped) = freeze.dropped.remove(name) {
                dropped.discard(discarded);
            }
        }
        next
    }

    /// Replaces the memory of slots by that of equal ones from a snapshot, which are ordered by
    /// position. Ignores those that were removed or written since.
    pub(crate) fn share(&mut self, name: &Name, saved: impl Iterator<Item = SnapshotSlot>) {
        if let Some(collection) = self.directory.get_mut(name) {
            collection.contents.share(saved);
        }
    }

    /// Discards the rest of the frozen state.
    pub(crate) fn unfreeze(&mut self) {
        for collection in self.freeze.take().into_iter().flat_map(|freeze| freeze.dropped) {
            collection.1.discard(&mut self.discarded);
        }
    }

    /// Adds a collection from a snapshot, which contains them ordered by name. Returns whether it
    /// is valid.
    #[must_use]
    pub(crate) fn load(&mut self, name: Name, metadata: Metadata, next_position: u64) -> bool {
        let is_next = self.directory.last().is_none_or(|(last, _)| *last < name);
        let is_valid = is_next && next_position <= MAX_POSITIONS && self.is_last_complete();
        if is_valid {
            self.create(name, metadata, next_position);
        }
        is_valid
    }

    /// Whether the collection that was loaded last can be complete.
    pub(crate) fn is_last_complete(&self) -> bool {
        self.directory.last().is_none_or(|(_, last)| last.is_complete())
    }

    /// Returns the collection that was loaded last.
    pub(crate) fn last_loaded(&self) -> Option<(&Name, CollectionKind)> {
        self.directory.last().map(|(name, found)| (name, found.metadata.kind))
    }

    /// Adds to the totals of the job queue that was loaded last.
    pub(crate) fn count_loaded(&mut self, count: impl FnOnce(&mut JobTotals)) {
        let Some((name, queue)) = self.directory.last_mut() else { return };
        let totals = queue.job_totals.get_or_insert_default();
        let old = **totals;
        count(totals);
        self.job_queues.replace(name, &old, totals);
    }

    /// Sets the shape of the collection that was loaded last, which has no slots yet. Returns whether
    /// this is valid.
    #[must_use]
    pub(crate) fn load_shape(&mut self, shape: Shape) -> bool {
        let Some((_, collection)) = self.directory.last_mut() else { return false };
        let is_valid = collection.shape.is_none() && collection.contents.len() == 0;
        if is_valid {
            self.digest.remove(collection.digest());
            self.bytes -= collection.bytes();
            collection.set_shape(Some(shape));
            self.bytes += collection.bytes();
            self.digest.add(collection.digest());
        }
        is_valid
    }

    /// Creates the index of the map that was loaded last, which has no slots yet. Returns whether this is
    /// valid.
    #[must_use]
    pub(crate) fn load_index(&mut self, from: u64) -> bool {
        let Some((_, map)) = self.directory.last_mut() else { return false };
        let is_new = map.metadata == Metadata::new(CollectionKind::Map) && map.contents.len() == 0;
        let is_valid = is_new && from <= map.next_position;
        if is_valid {
            self.digest.remove(map.digest());
            map.begin_index(from);
            self.digest.add(map.digest());
        }
        is_valid
    }

    /// Adds a slot to the collection that was loaded last, ordered by position. Returns whether it
    /// is valid.
    #[must_use]
    pub(crate) fn load_slot(&mut self, slot: SnapshotSlot) -> bool {
        let Some((name, collection)) = self.directory.last_mut() else { return false };
        self.digest.remove(collection.digest());
        let deadline = collection.contents.first_deadline();
        let lifetime = slot.lifetime;
        self.bytes -= collection.bytes();
        let is_valid = collection.load_slot(slot);
        self.bytes += collection.bytes();
        self.digest.add(collection.digest());
        let loaded = collection.contents.first_deadline();
        self.deadlines.replace(collection.metadata.kind, name, deadline, loaded);
        if is_valid {
            self.owners.on_changed(collection.metadata.kind, name, Lifetime::Unlimited, lifetime);
        }
        is_valid
    }

    fn create(&mut self, name: Name, metadata: Metadata, next_position: u64) {
        let collection =
            Collection::new(&name, metadata, next_position, self.hash_seed, self.freezes);
        self.digest.add(collection.digest());
        self.bytes += collection.bytes();
        self.directory.insert(name, collection);
    }
}

impl Freeze {
    /// Whether the frozen state of a collection must be kept: it existed, and was not completely
    /// returned.
    fn needs(&self, name: &Name, collection: &Collection) -> bool {
        let is_returned = self.returned.as_ref().is_some_and(|returned| name <= returned);
        let has_slots_left =
            || collection.frozen.as_ref().is_some_and(|frozen| frozen.moment == self.moment);
        collection.created_after < self.moment.number && (!is_returned || has_slots_left())
    }
}

#[cfg(test)]
impl Collections {
    /// Asserts that digests, lengths and indexes are consistent with the slots.
    pub(crate) fn check(&self) {
        let mut digest = SetDigest::default();
        let mut deadlines = Deadlines::default();
        let mut owners = Owners::default();
        let mut job_queues = JobQueues::default();
        for (name, CollectionRef(collection)) in self.directory.after(None) {
            collection.check();
            job_queues.replace(
                name,
                &JobTotals::default(),
                &CollectionRef(collection).job_totals(),
            );
            digest.add(collection.digest());
            let deadline = collection.contents.first_deadline();
            deadlines.replace(collection.metadata.kind, name, None, deadline);
            for (_, lifetime) in CollectionRef(collection).entries_with_lifetimes() {
                owners.on_changed(collection.metadata.kind, name, Lifetime::Unlimited, lifetime);
            }
        }
        assert_eq!(self.job_queues, job_queues);
        assert_eq!(self.digest, digest);
        assert_eq!(self.deadlines, deadlines);
        assert_eq!(self.owners, owners);
    }
}

/// The highest `next_position` accepted from a snapshot. It leaves enough room to count on from
/// there.
const MAX_POSITIONS: u64 = 1 << 62;
