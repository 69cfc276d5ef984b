//! Operations on the entries of maps and records, and the counts of job queues.

use super::collection::{CollectionMut, CollectionRef};
use super::contents::{Contents, Slot};
use crate::commands::{ChangeKind, CollectionKind, EntryChange, Expiry, JobTotals};
use crate::types::Owner;
use crate::types::{KeyValue, List};

impl<'a> CollectionRef<'a> {
    /// Returns the entries that belong to this owner, in their order.
    pub(crate) fn owned_by(self, owner: Owner) -> impl Iterator<Item = &'a KeyValue> + use<'a> {
        self.0.keyed().into_iter().flat_map(move |slots| slots.all_of(owner))
    }

    /// Loads the entries of these keys into the caches of the processor.
    pub(crate) fn prefetch<'k>(self, keys: impl Iterator<Item = &'k [u8]>) {
        if let Some(slots) = self.0.keyed() {
            slots.prefetch(keys);
        }
    }

    /// Returns whether the map has an index of prefixes, which may be incomplete.
    pub(crate) fn has_index(self) -> bool {
        self.0.metadata.indexed_from.is_some()
    }

    pub(crate) fn has_complete_index(self) -> bool {
        self.0.metadata.indexed_from == Some(0)
    }

    pub(crate) fn job_totals(self) -> JobTotals {
        self.0.job_totals.as_deref().copied().unwrap_or_default()
    }
}

impl CollectionMut<'_> {
    pub(crate) fn job_totals_mut(&mut self) -> &mut JobTotals {
        self.collection.job_totals.get_or_insert_default()
    }

    /// Adds up to `limit` keys to the index of prefixes, which is created if it does not exist.
    pub(crate) fn extend_index(&mut self, limit: u64) {
        if !self.as_ref().has_index() {
            self.collection.begin_index(self.next_position());
        }
        if let Contents::Keyed(slots) = &mut self.collection.contents {
            self.collection.metadata.indexed_from = slots.extend_index(limit);
        }
    }

    /// Returns whether the collection contains this entry.
    pub(crate) fn contains(&self, entry: &KeyValue) -> bool {
        self.as_ref().entry(entry.key()) == Some(entry)
    }

    /// Returns whether the key has this value.
    pub(crate) fn has_value(&self, key: &[u8], expected: &[u8]) -> bool {
        self.as_ref().entry(key).is_some_and(|entry| entry.value() == expected)
    }

    /// Writes entries. Returns the replaced ones.
    #[inline(always)]
    pub(crate) fn set_entries(&mut self, entries: &[KeyValue], expiry: Expiry) -> List<KeyValue> {
        if let [entry] = entries {
            let old = self.write_and_report(entry, expiry);
            return old.map_or_else(List::new, |old| List::from([old]));
        }
        entries.iter().filter_map(|entry| self.set_entry(entry, expiry)).collect()
    }

    /// Writes the entries whose keys do not exist. Returns the existing entries of the other keys.
    pub(crate) fn insert_entries(
        &mut self,
        entries: &[KeyValue],
        expiry: Expiry,
    ) -> List<KeyValue> {
        let mut existing = List::new();
        for entry in entries {
            match self.as_ref().entry(entry.key()) {
                Some(found) => existing.push(found.clone()),
                None => drop(self.set_entry(entry, expiry)),
            }
        }
        existing
    }

    /// Removes keys. Returns the removed entries.
    pub(crate) fn remove_entries(
        &mut self,
        keys: impl IntoIterator<Item = impl AsRef<[u8]>>,
    ) -> List<KeyValue> {
        let mut removed = List::new();
        for key in keys {
            let Some(entry) = self.remove(key.as_ref()) else { continue };
            self.report_entry(EntryChange::Remove(entry.clone()));
            removed.push(entry);
        }
        removed
    }

    /// Removes all entries. Returns how many there were. Clearing an empty collection is not a
    /// change.
    pub(crate) fn clear_entries(&mut self) -> u64 {
        let removed = self.clear();
        if removed > 0 {
            self.report_entry(EntryChange::Clear);
        }
        removed
    }

    /// Writes one entry. An existing key keeps its position. Returns the previous entry.
    pub(crate) fn set_entry(&mut self, entry: &KeyValue, expiry: Expiry) -> Option<KeyValue> {
        self.write_and_report(entry, expiry)
    }

    /// It is inlined only for the most frequent command, which sets one entry.
    #[inline(always)]
    fn write_and_report(&mut self, entry: &KeyValue, expiry: Expiry) -> Option<KeyValue> {
        let old = self.write_slot(entry.clone(), expiry);
        let new = entry.clone();
        self.report_entry(match &old {
            Some(old) => EntryChange::Update { old: old.clone(), new },
            None => EntryChange::Insert(new),
        });
        old
    }

    #[inline(always)]
    fn report_entry(&mut self, change: EntryChange) {
        self.report(if self.as_ref().kind() == CollectionKind::Record {
            ChangeKind::Record(change)
        } else {
            ChangeKind::Map(change)
        });
    }
}

impl Slot {
    /// Returns the change that removes the entry in this slot.
    pub(crate) fn removal(&self) -> EntryChange {
        EntryChange::Remove(KeyValue::new(&self.key, &self.value))
    }

    /// Returns the change that writes the entry in this slot, where `old` is the previous slot.
    pub(crate) fn writing(&self, old: Option<&Self>) -> EntryChange {
        let new = KeyValue::new(&self.key, &self.value);
        match old {
            Some(old) => EntryChange::Update { old: KeyValue::new(&old.key, &old.value), new },
            None => EntryChange::Insert(new),
        }
    }
}
