//! What the group has changed, as the first node has applied it.

use std::time::Duration;

use hamok::embedding::{Identity, Stored};
use hamok::events::Change;
use hamok::internal::{Entry, SortedSet};
use hamok::operating::{CollectionKind, Index};

/// In the order of the log.
#[derive(Default)]
pub(crate) struct Commits(pub(super) Vec<Commit>);

/// A call or a log entry that has changed a collection.
pub(super) struct Commit {
    /// For a remote map, that of its operation, as in the replies to its calls.
    pub(super) index: Index,
    /// The entry that has reported it. One entry may report several operations of a remote map.
    reported_by: Index,
    pub(super) at: Duration,
    /// The entry with the call.
    pub(super) entry: Option<Entry>,
    pub(super) changes: Vec<Change>,
    reporter: Identity,
}

impl Commits {
    /// Adds a change that a node reports, unless another node has reported it.
    pub(crate) fn add(&mut self, at: Duration, reporter: Identity, change: &Change, log: &Stored) {
        let reported_by = change.index();
        let index = change.operation().unwrap_or(reported_by);
        // The leases of clients have a reserved name.
        if change.collection().starts_with('\0') {
            return;
        }

        let is_new = self.0.last().is_none_or(|last| {
            let is_next_operation = last.reporter == reporter && last.index != index;
            last.reported_by < reported_by || last.reported_by == reported_by && is_next_operation
        });
        if is_new {
            let entry = log.entry(index).cloned();
            self.0.push(Commit { index, reported_by, at, entry, changes: Vec::new(), reporter });
        }
        if let Some(last) = self.0.last_mut()
            && last.index == index
            && last.reported_by == reported_by
            && last.reporter == reporter
        {
            last.changes.push(change.clone());
        }
    }

    /// Returns the names of the queues of values and of jobs.
    pub(super) fn queues(&self) -> SortedSet<&str> {
        let changes = self.0.iter().flat_map(|commit| &commit.changes);
        let is_of_queue = |change: &&Change| {
            matches!(change.kind(), CollectionKind::Queue | CollectionKind::Jobs)
        };
        changes.filter(is_of_queue).map(Change::collection).collect()
    }
}

impl Commit {
    /// Returns whether the external store has executed it. That may happen after later entries were applied.
    pub(super) fn is_remote(&self) -> bool {
        self.index != self.reported_by
    }
}
