//! Executes operations of a remote map in memory, for stores that can only read and write entries.

use alloc::vec;
use alloc::vec::Vec;

use crate::commands::{RemoteAnswer, RemoteOperation};
use crate::types::{Bytes, SortedMap};

/// A copy of some entries of a remote map, on which operations are executed before their changes are written.
///
/// Read the [`keys`](RemoteOperation::keys) of the operations from the store, [`execute`](Self::execute) them, and write
/// the [`changes`](Self::changes), all in one transaction.
#[derive(Debug)]
pub struct StagedEntries {
    entries: SortedMap<Bytes, Staged>,
}

#[derive(Debug)]
struct Staged {
    is_stored: bool,
    is_written: bool,
    value: Option<Bytes>,
}

/// What to write to a store, so that it contains the [`StagedEntries`]. No key appears twice.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct StagedChanges {
    /// The entries whose keys the store does not contain.
    pub inserted: Vec<(Bytes, Bytes)>,
    /// The entries whose keys it contains.
    pub updated: Vec<(Bytes, Bytes)>,
    /// The keys to remove from the store.
    pub removed: Vec<Bytes>,
}

impl StagedEntries {
    /// Creates a copy of the entries that were read. All other keys count as missing.
    #[must_use]
    pub fn new(found: impl IntoIterator<Item = (Bytes, Bytes)>) -> Self {
        let mut entries = SortedMap::new();
        for (key, value) in found {
            entries.insert(key, Staged { is_stored: true, is_written: false, value: Some(value) });
        }
        Self { entries }
    }

    /// Executes an operation. Returns `None` for [`Clear`](RemoteOperation::Clear), which needs the whole map.
    pub fn execute(&mut self, operation: &RemoteOperation) -> Option<RemoteAnswer> {
        let mut values = Vec::new();
        match operation {
            RemoteOperation::Set(entries) => {
                for (key, value) in entries {
                    values.push(self.replace(key, Some(value.clone())));
                }
            }
            RemoteOperation::Insert(entries) => {
                for (key, value) in entries {
                    let existing = self.get(key).cloned();
                    if existing.is_none() {
                        self.replace(key, Some(value.clone()));
                    }
                    values.push(existing);
                }
            }
            RemoteOperation::Remove(keys) => {
                for key in keys {
                    values.push(self.replace(key, None));
                }
            }
            RemoteOperation::UpdateIf { key, value, expected } => {
                return Some(self.replace_if(key, expected, Some(value.clone())));
            }
            RemoteOperation::RemoveIf { key, expected } => {
                return Some(self.replace_if(key, expected, None));
            }
            RemoteOperation::Delete(keys) => {
                let flags = keys.iter().map(|key| self.replace(key, None).is_some());
                return Some(RemoteAnswer::Flags(flags.collect()));
            }
            RemoteOperation::Adopt => return Some(RemoteAnswer::Nothing),
            RemoteOperation::Clear => return None,
        }
        Some(RemoteAnswer::Values(values))
    }

    /// Returns what the operations have written and removed, in the order of the keys.
    #[must_use]
    pub fn changes(&self) -> StagedChanges {
        let mut changes = StagedChanges::default();
        for (key, staged) in self.entries.iter().filter(|(_, staged)| staged.is_written) {
            match (staged.value.clone(), staged.is_stored) {
                (Some(value), false) => changes.inserted.push((key.clone(), value)),
                (Some(value), true) => changes.updated.push((key.clone(), value)),
                (None, true) => changes.removed.push(key.clone()),
                (None, false) => {}
            }
        }
        changes
    }

    fn get(&self, key: &Bytes) -> Option<&Bytes> {
        self.entries.get(key)?.value.as_ref()
    }

    fn replace(&mut self, key: &Bytes, value: Option<Bytes>) -> Option<Bytes> {
        let missing = || Staged { is_stored: false, is_written: false, value: None };
        let staged = self.entries.entry(key.clone()).or_insert_with(missing);
        staged.is_written = true;
        core::mem::replace(&mut staged.value, value)
    }

    fn replace_if(&mut self, key: &Bytes, expected: &Bytes, value: Option<Bytes>) -> RemoteAnswer {
        let matches = self.get(key) == Some(expected);
        if matches {
            self.replace(key, value);
        }
        RemoteAnswer::Flags(vec![matches])
    }
}
