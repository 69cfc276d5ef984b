//! A large write to a map in the history. It shares its values with the log and the state, and is encoded on demand.

use crate::commands::{Change, ChangeKind, EntryChange};
use crate::types::{Index, KeyValue, Name, Shape};

#[derive(Clone, Debug)]
pub(super) struct SharedWrite {
    old: Option<KeyValue>,
    new: KeyValue,
    shape: Option<Shape>,
}

/// A copy of a smaller entry takes less memory than its own allocation.
const LEAST_BYTES: u64 = 200;
/// An entry is copied if it would keep more other bytes in memory, such as those of a bulk command.
const MOST_WASTE: usize = 64;
/// At least the size of a message without its entries, its name and its shape.
const MESSAGE_BYTES: u64 = 64;

impl SharedWrite {
    pub(super) fn can_store(change: &Change) -> bool {
        use EntryChange::{Insert, Update};
        matches!(&change.kind, ChangeKind::Map(Insert(new) | Update { new, .. }) if new.len_u64() >= LEAST_BYTES)
    }

    /// Takes the parts of a change that it [can store](Self::can_store).
    pub(super) fn new(kind: ChangeKind, shape: Option<Shape>) -> Self {
        let (old, mut new) = if let ChangeKind::Map(EntryChange::Update { mut old, new }) = kind {
            old.detach(MOST_WASTE);
            (Some(old), new)
        } else if let ChangeKind::Map(EntryChange::Insert(new)) = kind {
            (None, new)
        } else {
            unreachable!("only writes to maps are shared")
        };

        new.detach(MOST_WASTE);
        Self { old, new, shape }
    }

    pub(super) fn key(&self) -> &[u8] {
        self.new.key()
    }

    pub(super) fn to_change(&self, index: Index, name: Name) -> Change {
        let Self { old, new, shape } = self.clone();
        let change = match old {
            Some(old) => EntryChange::Update { old, new },
            None => EntryChange::Insert(new),
        };
        Change { index, name, kind: ChangeKind::Map(change), shape }
    }

    /// Returns an upper bound for the size of its message.
    pub(super) fn message_bytes(&self, name: &Name) -> u64 {
        let old = self.old.as_ref().map_or(0, KeyValue::len_u64);
        let shape = self.shape.as_ref().map_or(0, |shape| shape.as_str().len() as u64);
        MESSAGE_BYTES + old + self.new.len_u64() + name.len_u64() + shape
    }

    pub(super) fn prefetch_for_drop(&self) {
        self.new.prefetch_for_drop();
        if let Some(old) = &self.old {
            old.prefetch_for_drop();
        }
    }
}
