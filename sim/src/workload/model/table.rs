//! Entries in the order of their insertion, with deadlines and owners. Simple, and not fast.

use hamok::Lease;
use hamok::embedding::Identity;
use hamok::operating::Index;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Owner {
    Process(Identity),
    Lease(Lease),
}

/// What a call requests for the entries that it writes.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Expiry {
    Never,
    Unchanged,
    After(u64),
    With(Owner),
}

/// The entry of the log that is applied, and the time of the group.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Now {
    pub(super) index: Index,
    pub(super) time: u64,
    /// Whether the entry has set a deadline.
    pub(super) has_armed: bool,
}

pub(super) struct Slot<K, V> {
    pub(super) key: K,
    pub(super) value: V,
    pub(super) written: Index,
    pub(super) deadline: Option<u64>,
    pub(super) owner: Option<Owner>,
}

pub(super) struct Table<K, V>(pub(super) Vec<Slot<K, V>>);

impl<K: Copy + PartialEq, V> Table<K, V> {
    pub(super) fn slot(&self, key: K) -> Option<&Slot<K, V>> {
        self.0.iter().find(|slot| slot.key == key)
    }

    pub(super) fn get(&self, key: K) -> Option<V>
    where
        V: Clone,
    {
        self.slot(key).map(|slot| slot.value.clone())
    }

    /// Returns the previous value.
    pub(super) fn write(&mut self, now: &mut Now, key: K, value: V, expiry: Expiry) -> Option<V> {
        let before = self.0.iter_mut().find(|slot| slot.key == key);
        let (deadline, owner) = match expiry {
            Expiry::Never => (None, None),
            Expiry::Unchanged => before.as_ref().map_or((None, None), |it| (it.deadline, it.owner)),
            Expiry::After(ticks) => (Some(now.time + ticks), None),
            Expiry::With(owner) => (None, Some(owner)),
        };
        now.has_armed |= matches!(expiry, Expiry::After(1..));
        let slot = Slot { key, value, written: now.index, deadline, owner };
        if let Some(before) = before {
            return Some(std::mem::replace(before, slot).value);
        }
        self.0.push(slot);
        None
    }

    pub(super) fn remove(&mut self, key: K) -> Option<V> {
        let position = self.0.iter().position(|slot| slot.key == key)?;
        Some(self.0.remove(position).value)
    }

    pub(super) fn keys(&self) -> Vec<K> {
        self.0.iter().map(|slot| slot.key).collect()
    }

    pub(super) fn first_deadline(&self) -> Option<u64> {
        self.0.iter().filter_map(|slot| slot.deadline).min()
    }

    /// Returns the keys whose deadline has passed, the earliest first.
    pub(super) fn due(&self, time: u64) -> Vec<K> {
        let is_due = |slot: &&Slot<K, V>| slot.deadline.is_some_and(|deadline| deadline < time);
        let mut due: Vec<_> = self.0.iter().filter(is_due).collect();
        due.sort_by_key(|slot| slot.deadline);
        due.into_iter().map(|slot| slot.key).collect()
    }

    pub(super) fn owned(&self, owner: Owner) -> Vec<K> {
        self.0.iter().filter(|slot| slot.owner == Some(owner)).map(|slot| slot.key).collect()
    }

    pub(super) fn owners(&self) -> impl Iterator<Item = Owner> {
        self.0.iter().filter_map(|slot| slot.owner)
    }
}

impl<K, V> Default for Table<K, V> {
    fn default() -> Self {
        Self(Vec::new())
    }
}
