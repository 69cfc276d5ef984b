//! The latest edits of the collections whose events do not describe their whole state. A gateway passes them on.

use alloc::vec::Vec;

use crate::commands::CollectionKind;
use crate::types::{KeyValue, Lifetime, Name};

/// It is not part of the replicated state.
#[derive(Debug, Default)]
pub(crate) struct Journal {
    is_kept: bool,
    edits: Vec<Edited>,
}

#[derive(Debug)]
pub(crate) struct Edited {
    pub(crate) name: Name,
    pub(crate) kind: CollectionKind,
    pub(crate) edit: TableEdit,
}

#[derive(Debug)]
pub(crate) enum TableEdit {
    Written(KeyValue, Lifetime),
    Removed(KeyValue),
    /// The collection was cleared or dropped.
    Emptied,
    /// A remote map has queued or completed an operation.
    Progressed,
}

impl Journal {
    /// Returns the edits since the last call. Further ones are only recorded if `is_kept`.
    pub(crate) fn take(&mut self, is_kept: bool) -> Vec<Edited> {
        self.is_kept = is_kept;
        core::mem::take(&mut self.edits)
    }

    #[inline]
    pub(super) fn records(&self, kind: CollectionKind) -> bool {
        use CollectionKind::{Jobs, Leases, Lock, RemoteMap, Schedule};
        self.is_kept && matches!(kind, Jobs | Leases | Lock | RemoteMap | Schedule)
    }

    #[inline]
    pub(super) fn add(
        &mut self,
        name: &Name,
        kind: CollectionKind,
        edit: impl FnOnce() -> TableEdit,
    ) {
        if self.records(kind) {
            self.edits.push(Edited { name: name.clone(), kind, edit: edit() });
        }
    }
}
