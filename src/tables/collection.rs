//! One collection, and how the kinds of collections read and change it.

use alloc::boxed::Box;
use alloc::vec::Vec;

use super::contents::{Contents, Cursor, Slot, digest, size_of};
use super::discarded::Discarded;
use super::frozen::{FrozenCollection, Moment};
use super::journal::{Journal, TableEdit};
use super::keyed_slots::{KeyedSlots, Removed};
use super::metadata::{Metadata, RemoteProgress};
use super::owners::Owners;
use super::pages::Place;
use super::slots::Slots;
use super::snapshot_slot::SnapshotSlot;
use crate::commands::{Change, ChangeKind, CollectionKind, Expiry, JobTotals};
use crate::types::{
    Bytes, Digest, Identity, Index, KeyValue, Lifetime, Name, Owner, SetDigest, Shape, SortedSet,
};

/// One collection.
#[derive(Clone, Debug)]
pub(super) struct Collection {
    pub(super) metadata: Metadata,
    /// Greater than all positions used so far.
    pub(super) next_position: u64,
    pub(super) contents: Contents,
    /// The shape of its contents, if a command has stated it.
    pub(super) shape: Option<Shape>,
    hash_seed: u64,
    name: Name,
    /// The digest of its name and its shape.
    identity: Digest,
    /// The digest of the slots.
    pub(super) slots: SetDigest,
    /// The [size](size_of) of the slots. Digests and snapshots omit it.
    pub(super) slot_bytes: u64,
    /// Its whole digest after the last command, if there was one.
    pub(super) edited: Option<Digest>,
    /// The number of freezes before it was created.
    pub(super) created_after: u64,
    /// The frozen state, if it is needed.
    pub(super) frozen: Option<Box<FrozenCollection>>,
    /// Only job queues have them. They follow from the slots, so digests and snapshots omit them.
    pub(super) job_totals: Option<Box<JobTotals>>,
}

/// Read access to one collection.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CollectionRef<'a>(pub(super) &'a Collection);

/// Write access to one collection, for the command of one log entry.
#[derive(Debug)]
pub(crate) struct CollectionMut<'a> {
    pub(super) collection: &'a mut Collection,
    pub(super) discarded: &'a mut Discarded,
    pub(super) owners: &'a mut Owners,
    pub(super) journal: &'a mut Journal,
    pub(super) name: &'a Name,
    pub(super) edit: Edit<'a>,
}

/// The index of a log entry, the committed time, the process runs that have ended, and the changes that
/// the entry makes, in their order.
#[derive(Debug)]
pub(crate) struct Edit<'a> {
    pub(crate) index: Index,
    pub(crate) time: u64,
    pub(crate) ended: &'a SortedSet<Identity>,
    pub(crate) changes: &'a mut Vec<Change>,
}

impl Collection {
    pub(super) fn new(
        name: &Name,
        metadata: Metadata,
        next_position: u64,
        hash_seed: u64,
        created_after: u64,
    ) -> Self {
        Self {
            metadata,
            next_position,
            contents: Contents::new(metadata.kind, next_position, hash_seed),
            shape: None,
            hash_seed,
            name: name.clone(),
            identity: metadata.kind.digest().bytes(name.as_str().as_bytes()),
            slots: SetDigest::default(),
            slot_bytes: 0,
            edited: None,
            created_after,
            frozen: None,
            job_totals: None,
        }
    }

    #[inline(always)]
    pub(super) fn digest(&self) -> Digest {
        self.metadata
            .add_progress(self.identity)
            .number(self.next_position)
            .number(self.slots.get())
    }

    /// Returns the size that the limit of the state counts.
    pub(super) fn bytes(&self) -> u64 {
        let shape = self.shape.as_ref().map_or(0, |shape| shape.as_str().len() as u64);
        COLLECTION_BYTES + shape + self.slot_bytes
    }

    /// Saves what is needed of the state at the freeze, before the first change since.
    pub(super) fn freeze(&mut self, moment: Moment) -> &mut FrozenCollection {
        let frozen = self.frozen.take().filter(|frozen| frozen.moment == moment);
        let frozen = frozen.unwrap_or_else(|| {
            let Self { metadata, next_position, shape, contents, .. } = self;
            Box::new(FrozenCollection::new(
                moment,
                *metadata,
                *next_position,
                shape.clone(),
                contents,
            ))
        });
        self.frozen.insert(frozen)
    }

    pub(super) fn set_shape(&mut self, shape: Option<Shape>) {
        self.identity = self.metadata.kind.digest().bytes(self.name.as_str().as_bytes());
        if let Some(shape) = &shape {
            self.identity = self.identity.bytes(shape.as_str().as_bytes());
        }
        self.shape = shape;
    }

    /// Frees the slots in later steps.
    pub(super) fn discard(self, discarded: &mut Discarded) {
        if let Some(frozen) = self.frozen {
            frozen.discard(discarded);
        }
        self.contents.discard(discarded);
    }

    /// Creates the index of prefixes for the positions from `from` on, which no slot has yet.
    pub(super) fn begin_index(&mut self, from: u64) {
        if let Contents::Keyed(slots) = &mut self.contents {
            slots.begin_index(from);
            self.metadata.indexed_from = Some(from);
        }
    }

    pub(super) fn keyed(&self) -> Option<&KeyedSlots> {
        match &self.contents {
            Contents::Keyed(slots) => Some(slots),
            Contents::Queue { .. } => None,
        }
    }
}

impl<'a> CollectionRef<'a> {
    pub(crate) fn name(self) -> &'a str {
        self.0.name.as_str()
    }

    pub(crate) fn kind(self) -> CollectionKind {
        self.0.metadata.kind
    }

    /// Returns the shape of the contents, if it is known.
    pub(crate) fn shape(self) -> Option<&'a Shape> {
        self.0.shape.as_ref()
    }

    /// Returns the progress of a remote map.
    pub(crate) fn progress(self) -> RemoteProgress {
        self.0.metadata.progress
    }

    /// Returns the slot of a key. O(1), or O(log n) for emitters.
    pub(crate) fn get(self, key: &[u8]) -> Option<Slot> {
        let slots = self.0.keyed()?;
        slots.get(slots.find(key)?).map(Slot::from)
    }

    /// Returns the entry of a key. O(1), or O(log n) for emitters.
    pub(crate) fn entry(self, key: &[u8]) -> Option<&'a KeyValue> {
        let slots = self.0.keyed()?;
        slots.get(slots.find(key)?).map(|slot| &slot.entry)
    }

    /// Returns the entry of a key, and a value that sorts it by its last write. The new keys of one command keep their order.
    pub(crate) fn entry_with_age(self, key: &[u8]) -> Option<((Index, u64), &'a KeyValue)> {
        let slots = self.0.keyed()?;
        let slot = slots.get(slots.find(key)?)?;
        Some(((slot.version, slot.position), &slot.entry))
    }

    /// Returns whether an entry belongs to this owner. O(log n).
    pub(crate) fn has_owner(self, owner: Owner) -> bool {
        self.0.keyed().is_some_and(|slots| slots.first_of(owner).is_some())
    }

    /// Returns whether an entry has a deadline or an owner. O(1).
    pub(crate) fn has_lifetimes(self) -> bool {
        self.0.keyed().is_some_and(KeyedSlots::has_lifetimes)
    }

    /// Returns the lifetime of an entry.
    pub(crate) fn lifetime(self, key: &[u8]) -> Option<Lifetime> {
        let slots = self.0.keyed()?;
        Some(slots.lifetime(slots.get(slots.find(key)?)?.position))
    }

    /// Returns the entries of a kind with keys and their lifetimes, ordered by position.
    pub(crate) fn entries_with_lifetimes(
        self,
    ) -> impl Iterator<Item = (&'a KeyValue, Lifetime)> + use<'a> {
        let slots = self.0.keyed().into_iter();
        slots
            .flat_map(|slots| slots.iter().map(|slot| (&slot.entry, slots.lifetime(slot.position))))
    }

    /// Returns the entries whose deadline is before `time`, ordered by deadline.
    pub(crate) fn expired(self, time: u64) -> impl Iterator<Item = &'a KeyValue> + use<'a> {
        self.0.keyed().into_iter().flat_map(move |slots| slots.expired(time))
    }

    /// Returns the entries of a kind with keys, ordered by position.
    pub(crate) fn entries(self) -> impl DoubleEndedIterator<Item = &'a KeyValue> + use<'a> {
        self.0.keyed().into_iter().flat_map(KeyedSlots::iter).map(|slot| &slot.entry)
    }

    /// O(1).
    pub(crate) fn len(self) -> u64 {
        self.0.contents.len()
    }

    /// Returns the size that the limit of the state counts. O(1).
    pub(crate) fn bytes(self) -> u64 {
        self.0.bytes()
    }

    /// Returns the slots ordered by position.
    pub(crate) fn slots(self) -> Slots<'a> {
        Slots::of(&self.0.contents)
    }

    /// Returns the first slot. O(1).
    pub(crate) fn first(self) -> Option<Slot> {
        self.slot_at(self.start()).map(|(_, slot, _)| slot)
    }

    /// Returns the cursor of the first slot.
    pub(crate) fn start(self) -> Cursor {
        self.0.contents.start()
    }

    /// Returns the slot at the cursor with its position, and the next cursor. `None` at the end.
    /// O(1).
    pub(crate) fn slot_at(self, cursor: Cursor) -> Option<(u64, Slot, Cursor)> {
        self.0.contents.at(cursor)
    }

    /// Returns the slot at a position of a kind without keys. O(1).
    pub(crate) fn at_position(self, position: u64) -> Option<Slot> {
        self.0.contents.at_position(position)
    }

    /// Returns the slots of an emitter whose keys begin with `prefix`, ordered by key. O(log n).
    pub(crate) fn with_prefix(self, prefix: Bytes) -> impl Iterator<Item = Slot> + use<'a> {
        let slots = self.0.keyed().into_iter();
        slots.flat_map(move |slots| slots.with_prefix(prefix.clone())).map(Slot::from)
    }

    /// Returns the first key of [`with_prefix`](Self::with_prefix), without reading its slot.
    pub(crate) fn first_key(self, prefix: &[u8]) -> Option<&'a [u8]> {
        self.0.keyed()?.first_key(prefix)
    }
}

impl CollectionMut<'_> {
    pub(crate) fn get(&self, key: &[u8]) -> Option<Slot> {
        self.as_ref().get(key)
    }

    pub(crate) fn as_ref(&self) -> CollectionRef<'_> {
        CollectionRef(self.collection)
    }

    /// Returns the index of the log entry that contains the command.
    pub(crate) fn index(&self) -> Index {
        self.edit.index
    }

    /// Returns the committed time.
    pub(crate) fn time(&self) -> u64 {
        self.edit.time
    }

    /// Returns whether the group removes what a process run owns.
    pub(crate) fn has_ended(&self, process: Identity) -> bool {
        self.edit.ended.contains(&process)
    }

    /// Returns a number that the collection has not used. The next new slot gets it as its position.
    pub(crate) fn next_position(&self) -> u64 {
        self.collection.next_position
    }

    /// Lets the next new slot get at least this position. Only for kinds with keys.
    pub(crate) fn skip_to(&mut self, position: u64) {
        self.collection.next_position = self.collection.next_position.max(position);
    }

    /// Records a change, which all nodes report as an event.
    #[inline(always)]
    pub(crate) fn report(&mut self, kind: ChangeKind) {
        let (index, name) = (self.edit.index, self.name.clone());
        self.edit.changes.push(Change { index, name, kind, shape: self.collection.shape.clone() });
    }

    pub(crate) fn set_shape(&mut self, shape: Option<Shape>) {
        self.collection.set_shape(shape);
    }

    /// Returns the progress of a remote map. Other kinds do not use it.
    pub(crate) fn progress_mut(&mut self) -> &mut RemoteProgress {
        self.journal.add(self.name, self.collection.metadata.kind, || TableEdit::Progressed);
        &mut self.collection.metadata.progress
    }

    /// Adds a value at the end of a kind without keys.
    pub(crate) fn push(&mut self, mut value: Bytes) {
        value.detach(MOST_WASTE);
        let version = self.edit.index;
        let position = self.collection.take_position();
        self.collection.slots.add(digest(&value, version, position, Lifetime::Unlimited));
        self.collection.slot_bytes += size_of(&value);
        let Contents::Queue { values, .. } = &mut self.collection.contents else {
            unreachable!("values without keys are only pushed to queues")
        };
        values.push_back((value, version));
    }

    /// Removes the first slot of a kind without keys.
    pub(crate) fn pop(&mut self) -> Option<Slot> {
        let Collection { contents, slots, slot_bytes, frozen, .. } = &mut *self.collection;
        let Contents::Queue { first_position, values } = contents else { return None };
        let (mut value, version) = values.pop_front()?;
        let position = *first_position;
        let next_position = position + 1;
        *first_position = next_position;
        *slot_bytes -= size_of(&value);
        slots.remove(digest(&value, version, position, Lifetime::Unlimited));
        if let Some(frozen) = frozen {
            frozen
                .preserve(version, position, || SnapshotSlot::of_value(&value, version, position));
            frozen.on_removed(|next| next.after_pop(next_position));
        }
        value.detach(MOST_WASTE);
        Some(Slot { key: Bytes::default(), value, version })
    }

    /// Writes the slot of a key. An existing slot keeps its position, a new one is added at the
    /// end. Returns the previous entry.
    pub(crate) fn write(&mut self, entry: KeyValue, expiry: Expiry) -> Option<KeyValue> {
        let kind = self.collection.metadata.kind;
        if self.journal.records(kind) {
            let before = self.as_ref().lifetime(entry.key()).unwrap_or(Lifetime::Unlimited);
            let lifetime = expiry.lifetime(self.edit.time, before);
            self.journal.add(self.name, kind, || TableEdit::Written(entry.clone(), lifetime));
        }
        self.write_slot(entry, expiry)
    }

    /// Like [`write`](Self::write), for the kinds that the journal never records.
    pub(super) fn write_slot(&mut self, mut entry: KeyValue, expiry: Expiry) -> Option<KeyValue> {
        entry.detach(MOST_WASTE);
        let (version, collection) = (self.edit.index, &mut *self.collection);
        let Contents::Keyed(keyed) = &mut collection.contents else { return None };
        let Some(place) = keyed.find(entry.key()) else {
            self.add(entry, expiry);
            return None;
        };
        let before = keyed.get(place).expect("a place just found");
        let (position, earlier) = (before.position, before.version);
        let replaced = keyed.lifetime(position);
        if let Some(frozen) = &mut collection.frozen {
            frozen.preserve(earlier, position, || before.to_snapshot(replaced));
        }
        collection.slots.remove(before.digest);
        collection.slot_bytes += size_of(entry.encoded());
        collection.slot_bytes -= size_of(before.entry.encoded());
        let lifetime = expiry.lifetime(self.edit.time, replaced);
        if lifetime != replaced {
            self.owners.on_changed(collection.metadata.kind, self.name, replaced, lifetime);
            keyed.set_lifetime(place, lifetime);
        }
        let digest = digest(entry.encoded(), version, position, lifetime);
        collection.slots.add(digest);
        let mut old = keyed.replace(place, entry, version, digest);
        old.detach(MOST_WASTE);
        Some(old)
    }

    /// Adds the slot of a new key.
    #[inline(never)]
    fn add(&mut self, entry: KeyValue, expiry: Expiry) {
        let (version, position) = (self.edit.index, self.collection.take_position());
        let lifetime = expiry.lifetime(self.edit.time, Lifetime::Unlimited);
        self.collection.slot_bytes += size_of(entry.encoded());
        let Collection { contents: Contents::Keyed(keyed), slots, metadata, .. } = self.collection
        else {
            return;
        };
        self.owners.on_changed(metadata.kind, self.name, Lifetime::Unlimited, lifetime);
        let digest = digest(entry.encoded(), version, position, lifetime);
        slots.add(digest);
        keyed.push(SnapshotSlot { position, entry, version, lifetime }, digest);
    }

    /// Removes the slot of a key. Returns its entry.
    pub(crate) fn remove(&mut self, key: &[u8]) -> Option<KeyValue> {
        let place = self.collection.keyed()?.find(key)?;
        self.remove_at(place)
    }

    /// Removes the slot that expires first, if its deadline has passed. Returns its entry.
    pub(crate) fn remove_expired(&mut self) -> Option<KeyValue> {
        let (deadline, place) = self.collection.keyed()?.first_deadline()?;
        if deadline < self.edit.time { self.remove_at(place) } else { None }
    }

    /// Returns the entry that expires first, if its deadline has passed.
    pub(crate) fn first_expired(&self) -> Option<&KeyValue> {
        let slots = self.collection.keyed()?;
        let (deadline, place) = slots.first_deadline()?;
        if deadline < self.edit.time { slots.get(place).map(|slot| &slot.entry) } else { None }
    }

    /// Removes the first slot that belongs to this owner. Returns its entry.
    pub(crate) fn remove_owned(&mut self, owner: Owner) -> Option<KeyValue> {
        let place = self.collection.keyed()?.first_of(owner)?;
        self.remove_at(place)
    }

    fn remove_at(&mut self, place: Place) -> Option<KeyValue> {
        let Collection { contents, slots, slot_bytes, metadata, frozen, .. } =
            &mut *self.collection;
        let Contents::Keyed(keyed) = contents else { return None };
        let Removed { mut slot, lifetime, moved_from } = keyed.remove(place);
        self.owners.on_changed(metadata.kind, self.name, lifetime, Lifetime::Unlimited);
        slots.remove(slot.digest);
        *slot_bytes -= size_of(slot.entry.encoded());
        if let Some(frozen) = frozen {
            frozen.preserve(slot.version, slot.position, || slot.to_snapshot(lifetime));
            frozen.on_removed(|next| next.after_removal(place, slot.next, moved_from));
        }
        slot.entry.detach(MOST_WASTE);
        self.journal.add(self.name, metadata.kind, || TableEdit::Removed(slot.entry.clone()));
        Some(slot.entry)
    }

    /// Removes all slots. Returns how many there were. O(1).
    pub(crate) fn clear(&mut self) -> u64 {
        let collection = &mut *self.collection;
        let removed = collection.contents.len();
        if removed == 0 {
            return 0;
        }
        self.journal.add(self.name, collection.metadata.kind, || TableEdit::Emptied);
        for owner in collection.contents.owners() {
            self.owners.remove(owner, collection.metadata.kind, self.name);
        }
        let (kind, next) = (collection.metadata.kind, collection.next_position);
        let empty = Contents::new(kind, next, collection.hash_seed);
        let contents = core::mem::replace(&mut collection.contents, empty);
        (collection.slots, collection.slot_bytes) = (SetDigest::default(), 0);
        collection.job_totals = None;
        if collection.metadata.indexed_from.is_some() {
            collection.begin_index(0);
        }
        let unneeded = match &mut collection.frozen {
            Some(frozen) => frozen.on_cleared(contents),
            None => Some(contents),
        };
        if let Some(contents) = unneeded {
            contents.discard(self.discarded);
        }
        removed
    }
}

impl Collection {
    fn take_position(&mut self) -> u64 {
        let position = self.next_position;
        self.next_position += 1;
        position
    }
}

/// The maximum number of other bytes in the memory that a stored entry or value shares.
const MOST_WASTE: usize = 64;
/// The size of an empty collection, with the longest name. Changing it requires a new format version.
const COLLECTION_BYTES: u64 = 512;

#[cfg(test)]
impl Collection {
    /// Asserts that the digest and the positions are consistent with the slots.
    pub(super) fn check(&self) {
        if let Contents::Keyed(slots) = &self.contents {
            slots.check();
        }
        let keyed = self.keyed().is_some();
        let (mut slots, mut size) = (SetDigest::default(), 0);
        let mut cursor = self.contents.start();
        while let Some((position, slot, next)) = self.contents.at(cursor) {
            let entry = KeyValue::new(&slot.key, &slot.value);
            let bytes = if keyed { entry.encoded() } else { &slot.value };
            let lifetime = self.keyed().map(|slots| slots.lifetime(position));
            let lifetime = lifetime.unwrap_or(Lifetime::Unlimited);
            slots.add(digest(bytes, slot.version, position, lifetime));
            size += size_of(bytes);
            assert!(position < self.next_position, "{position}");
            cursor = next;
        }
        assert_eq!((self.slots, self.slot_bytes), (slots, size));
    }
}
