//! What an entry changes without an event. Streams and clients need it, too.

use alloc::vec::Vec;

use crate::types::{Bytes, Identity, Index, Name};

/// Its meaning does not depend on its order among the changes of its entry.
#[derive(Clone, Debug, Hash)]
pub(crate) enum Mark {
    /// The key has a new version.
    Renewed(Name, Bytes),
    /// The contents have changed in a way that no event describes, for example by an import.
    Replaced(Name),
    /// The key of a map or a schedule was removed, since this process has ended.
    Lost(Identity, Name, Bytes),
}

/// The marks of the last entry that had some. They are not part of the replicated state.
#[derive(Debug, Default)]
pub(crate) struct Marks {
    index: Index,
    marks: Vec<Mark>,
}

impl Marks {
    pub(super) fn add(&mut self, index: Index, mark: Mark) {
        if core::mem::replace(&mut self.index, index) != index {
            self.marks.clear();
        }
        self.marks.push(mark);
    }

    pub(crate) fn at(&self, index: Index) -> &[Mark] {
        if self.index == index { &self.marks } else { &[] }
    }
}
