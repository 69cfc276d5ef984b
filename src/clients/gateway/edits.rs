//! The lock requests and claims that were edited last. A client with many holdings only compares those.

use alloc::collections::VecDeque;

use crate::collections::jobs::held as jobs;
use crate::collections::lock::state as lock;
use crate::commands::CollectionKind;
use crate::tables::{Edited, TableEdit};
use crate::types::{Index, Name};

#[derive(Debug, Default)]
pub(super) struct RecentEdits {
    edits: VecDeque<HoldingEdit>,
    /// The number of all edits, including the forgotten ones.
    total: u64,
}

#[derive(Debug)]
pub(super) struct HoldingEdit {
    pub(super) name: Name,
    /// The request or the claim. `None` stands for all of the collection.
    pub(super) holding: Option<Index>,
}

impl RecentEdits {
    pub(super) fn add(&mut self, Edited { name, kind, edit }: &Edited) {
        if !matches!(kind, CollectionKind::Lock | CollectionKind::Jobs) {
            return;
        }

        let holding = match edit {
            TableEdit::Written(entry, _) | TableEdit::Removed(entry) => {
                let index = if *kind == CollectionKind::Lock {
                    lock::request_of(entry.key())
                } else {
                    jobs::claim_of(entry)
                };
                let Some(index) = index else { return };
                Some(index)
            }
            TableEdit::Emptied | TableEdit::Progressed => None,
        };

        if self.edits.len() == MAX_EDITS {
            self.edits.pop_front();
        }
        self.edits.push_back(HoldingEdit { name: name.clone(), holding });
        self.total += 1;
    }

    /// Records that unknown collections have changed.
    pub(super) fn add_gap(&mut self) {
        self.edits.clear();
        self.total += 1;
    }

    pub(super) fn total(&self) -> u64 {
        self.total
    }

    /// Returns the edits after this number, unless some are forgotten.
    pub(super) fn after(&self, count: u64) -> Option<impl ExactSizeIterator<Item = &HoldingEdit>> {
        let new = usize::try_from(self.total - count).ok()?;
        Some(self.edits.range(self.edits.len().checked_sub(new)?..))
    }
}

const MAX_EDITS: usize = 4096;
