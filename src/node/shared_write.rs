//! A large write to a map in the history. It shares its values with the log and the state, and is encoded on demand.

use crate::commands::{Change, ChangeKind, EntryChange};
use crate::types::{Index, KeyValue, Name, Shape};

#[derive(Clone, Debug)]
pub(super) struct SharedWrite {
    old: Option<KeyValue>,
    new: KeyValue,
    shape: Option<Shape>,
    pub(super) message_bytes: u64,
}

/// A copy of a smaller entry takes less memory than its own allocation.
const LEAST_BYTES: u64 = 200;
/// An entry is copied if it would keep more other bytes in memory, such as those of a bulk command.
const MOST_WASTE: usize = 64;

impl SharedWrite {
    pub(super) fn can_store(change: &Change) -> bool {
        use EntryChange::{Insert, Update};
        matches!(&change.kind, ChangeKind::Map(Insert(new) | Update { new, .. }) if new.len_u64() >= LEAST_BYTES)
    }

    /// Takes the parts of a change that it [can store](Self::can_store).
    pub(super) fn new(kind: ChangeKind, shape: Option<Shape>, message_bytes: u64) -> Self {
        let (old, mut new) = if let ChangeKind::Map(EntryChange::Update { mut old, new }) = kind {
            old.detach(MOST_WASTE);
            (Some(old), new)
        } else if let ChangeKind::Map(EntryChange::Insert(new)) = kind {
            (None, new)
        } else {
            unreachable!("only writes to maps are shared")
        };

        new.detach(MOST_WASTE);
        Self { old, new, shape, message_bytes }
    }

    pub(super) fn key(&self) -> &[u8] {
        self.new.key()
    }

    pub(super) fn to_change(&self, index: Index, name: Name) -> Change {
        let Self { old, new, shape, .. } = self.clone();
        let change = match old {
            Some(old) => EntryChange::Update { old, new },
            None => EntryChange::Insert(new),
        };
        Change { index, name, kind: ChangeKind::Map(change), shape }
    }

    pub(super) fn prefetch_for_drop(&self) {
        self.new.prefetch_for_drop();
        if let Some(old) = &self.old {
            old.prefetch_for_drop();
        }
    }
}
